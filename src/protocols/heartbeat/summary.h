/* The heartbeats of any set of ranks, summed up in a value of fixed size. A pure core.
 *
 * Merging is associative and commutative, and all zeros is the summary of no rank. The struct has
 * no padding: it is sent between ranks as it is, and written to DIR in pieces (file.h). */
#ifndef CAIRN_HEARTBEAT_SUMMARY_H
#define CAIRN_HEARTBEAT_SUMMARY_H

#include "foundation/rundir/heartbeat.h"

#define BEAT_NAMED 3

typedef struct beat_name {
    uint32_t process;
    uint32_t is_silent;
    char host[72];
} beat_name;

/* Progress as the job reports it. A total of 0 counts as none made. */
typedef struct beat_fraction {
    uint64_t done, total;
} beat_fraction;

/* In the order in which they follow each other for one snapshot. */
typedef enum beat_transfer_kind {
    BEAT_NO_TRANSFER,
    BEAT_SAVING,
    BEAT_CHECKING,  /* a restore reads the parts once for their checksums, */
    BEAT_RESTORING, /* and then into their places */
    BEAT_ROLLBACK   /* of the program's files; the bytes are those of their journal */
} beat_transfer_kind;

/* A snapshot on its way to or from the disk. Of several, a sum has the newest. */
typedef struct beat_transfer {
    uint64_t snapshot;
    uint64_t kind;        /* beat_transfer_kind */
    uint64_t done, total; /* bytes of state, summed */
    uint64_t age_ms;      /* since the snapshot or restore began; the maximum */
    uint64_t moving_ms;   /* since `done` was 0; the maximum */
} beat_transfer;

typedef struct beat_summary {
    /* Numbers of ranks. */
    uint32_t ranks;  /* whose heartbeats are included */
    uint32_t silent; /* of those: they no longer report, and their last heartbeat is included */
    uint32_t hidden; /* they used to report through a silent rank, and are not included */
    uint32_t in_phase[CAIRN_PHASE_FINISHED + 1];
    uint32_t blocked; /* in a wait that --watch deadlock records */
    uint32_t behind;  /* at `fewest_steps` */

    /* Maxima. */
    uint32_t lost;
    uint32_t lacks_consensus;
    uint32_t gained_mib; /* a sum: the state that has been added since a snapshot was last timed */
    uint64_t snapshot;
    uint64_t most_steps; /* the step of a safe point plus 1; 0: there was none */
    beat_fraction most;

    /* Minima. */
    uint64_t idle_ms; /* since a rank did something */
    uint64_t fewest_steps;
    beat_fraction least;

    /* Sums. */
    uint64_t activity, done, messages, bytes;

    beat_name slowest[BEAT_NAMED]; /* the first of `behind`: silent ranks, then by number */
    beat_name first_silent;

    /* Ranks of released versions lack the rest, which a reader then finds zero. */
    beat_transfer transfer;
} beat_summary;

/* The summary of one rank. */
beat_summary beat_summary_of(const cairn_heartbeat *heartbeat, uint64_t idle_ms, bool is_blocked);
/* The two sets of ranks are disjoint. */
void beat_summary_merge(beat_summary *into, const beat_summary *other);

/* From 0 to 1. */
double beat_fraction_value(beat_fraction fraction);

#endif
