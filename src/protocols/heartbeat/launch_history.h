/* What has happened in a launch, as the root of the tree publishes it beside the heartbeats
 * (file.h). The supervisor makes the run's events of it. It may miss a publication, so counts and
 * seconds are sums since the publishing process began.
 *
 * Times are those of the publisher's monotonic clock; 0: it has not happened. The structs have no
 * padding. */
#ifndef CAIRN_HEARTBEAT_LAUNCH_HISTORY_H
#define CAIRN_HEARTBEAT_LAUNCH_HISTORY_H

#include <stdint.h>

/* The ranks have begun to compute: after the launch, or after a recovery in place. */
typedef struct beat_start {
    double at;
    double failed_at; /* of a recovery */
    uint64_t snapshot;
    uint64_t view;
    uint32_t replaced, first_replaced; /* how many processes, and the lowest */
} beat_start;

typedef struct beat_commits {
    uint64_t count;
    double duration, pause;
    /* Of the newest one. */
    double at;
    uint64_t number, steps, level;
} beat_commits;

/* The snapshots that have failed since the last commit on their level, or on a more durable one. */
typedef struct beat_misses {
    uint64_t count;
    uint64_t number;  /* of the newest */
    uint32_t level;   /* the most durable */
    uint32_t is_full; /* the newest has found no space */
} beat_misses;

/* The newest snapshot that was not written because it would not have fitted. */
typedef struct beat_shortage {
    uint64_t number;
    char text[128]; /* continues "it ": what it needs, and what is free */
} beat_shortage;

/* Why the next snapshot comes when it does. */
typedef enum beat_reason {
    BEAT_REASON_UNKNOWN,
    BEAT_REASON_OFF,      /* none is due: only a request takes one */
    BEAT_REASON_GIVEN,    /* the user has chosen the interval */
    BEAT_REASON_OPTIMUM,  /* Young and Daly's, for `cost` and `mtbf` */
    BEAT_REASON_SHORTEST, /* that optimum is below the shortest interval */
    BEAT_REASON_SHARE,    /* at that optimum, snapshots would take too much of the job's time */
    BEAT_REASON_RETRY,    /* the last attempt has failed */
    BEAT_REASON_REST,     /* the job computes for as long as the last snapshot has held it up */
    BEAT_REASON_RISK      /* a longer interval would put too much work at risk */
} beat_reason;

typedef struct beat_schedule {
    double due_at;         /* of the next snapshot on any level; 0: there is none */
    double cost;           /* seconds that a snapshot takes, by which the interval is chosen; 0: unknown */
    double mtbf;           /* the mean seconds between failures that are assumed */
    uint32_t reason;       /* beat_reason */
    uint32_t is_estimated; /* `cost` comes from the job's memory, and has not been measured */
} beat_schedule;

typedef struct launch_history {
    double now;
    beat_start first, latest; /* that this process has seen */
    beat_commits commits;
    beat_misses misses;
    double period;                    /* seconds from one snapshot in DIR to the next; 0: none are scheduled */
    uint32_t survived, last_survived; /* how many processes the job continues without, and the last */

    /* Ranks of released versions lack the rest, which a reader then finds zero. */
    beat_schedule schedule;
    uint64_t written_bytes; /* by all ranks, for the commits */
    uint64_t stop_snapshot; /* the last snapshot, after which the ranks have stopped; 0: none */
} launch_history;

#endif
