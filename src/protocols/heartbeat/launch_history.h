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

typedef struct launch_history {
    double now;
    beat_start first, latest; /* that this process has seen */
    beat_commits commits;
    beat_misses misses;
    double period;                    /* seconds from one snapshot in DIR to the next; 0: none are scheduled */
    uint32_t survived, last_survived; /* how many processes the job continues without, and the last */
} launch_history;

#endif
