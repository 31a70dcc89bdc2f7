/* Time for the last snapshot. From the durations of the run's snapshots, the supervisor chooses the
 * grace period or warns that --grace is too short, and stops a job early enough before its
 * allocation ends. */
#ifndef CAIRN_SUPERVISOR_MONITOR_TIME_LIMIT_H
#define CAIRN_SUPERVISOR_MONITOR_TIME_LIMIT_H

#include "command/client/snapshot_time.h"

/* An ample grace period has a snapshot that is under way, the last one, one in reserve for a busy
 * file system, and the time to reach a safe point. */
#define CAIRN_GRACE_SNAPSHOTS    3
#define CAIRN_GRACE_STEP_SECONDS 30

/* What is known at a tick. Times are those of cairn_monotonic. */
typedef struct cairn_time_limit_facts {
    double now;
    double grace;
    bool is_default;         /* the user has not chosen `grace`, which is only a minimum then */
    double snapshot_seconds; /* from cairn_snapshot_estimate */
    bool is_estimated;       /* it has not been measured, or comes mostly from the job's memory */
    bool is_periodic;        /* snapshots are not only taken on request */
    bool is_step;            /* its script's supervisor stops it too */
    bool is_interactive;     /* the batch system's signal does not reach this process */
} cairn_time_limit_facts;

/* Starts as all zeros, but for the first member. */
typedef struct cairn_time_limit {
    /* Returns the seconds until the allocation ends, or HUGE_VAL. It may be slow. */
    double (*read_seconds_left)(void);
    double began;        /* the first tick at which the ranks computed */
    double end, read_at; /* of the allocation */
    double warned_of;    /* the duration of a snapshot in the last warning */
    bool has_measured;   /* it has asked for a snapshot for that purpose */
} cairn_time_limit;

typedef enum cairn_time_limit_action {
    CAIRN_TIME_LIMIT_WAIT,
    CAIRN_TIME_LIMIT_WARN,    /* the last snapshot may not fit into the grace period */
    CAIRN_TIME_LIMIT_MEASURE, /* take a snapshot, since it is not known how long one takes */
    CAIRN_TIME_LIMIT_STOP
} cairn_time_limit_action;

/* The ample grace period for snapshots of that duration. */
double cairn_time_limit_advice(double snapshot_seconds);

/* Call it at each tick at which the ranks compute and no stop has been requested. */
cairn_time_limit_action cairn_time_limit_check(cairn_time_limit *limit, const cairn_time_limit_facts *facts);
/* The seconds that a stop gets if it begins now. The default is as long as the snapshots need. A
 * given grace period is extended only if the allocation is known to last so long. */
double cairn_time_limit_grace(const cairn_time_limit *limit, const cairn_time_limit_facts *facts);

#endif
