/* The state of the core in chandy_lamport.h, for its own two files and for tests. */
#ifndef CAIRN_SNAPSHOT_CHANDY_LAMPORT_PARTS_H
#define CAIRN_SNAPSHOT_CHANDY_LAMPORT_PARTS_H

#include "protocols/snapshot/chandy_lamport.h"

#define LEAD_MAX    ((uint64_t)1 << 20)
#define REPEATS_MAX 16 /* of attempts that were abandoned for a held message, between two commits */

typedef enum phase { IDLE, QUERIED, PLEDGED, DECIDED, RECORDED, COMPLETE, DURABLE } phase;

typedef struct cl_program {
    bool seen;      /* it has reached a safe point */
    bool unaligned; /* the last one had no step */
    bool at;        /* it is at one now, */
    uint64_t here;  /* with this step */
    uint64_t floor; /* the highest step that it has left, plus 1 */
    bool finished;
} cl_program;

/* The wave that this process has last passed on to its children. */
typedef struct cl_wave {
    uint32_t pending; /* bit i: child i has not answered */
    bool answered;    /* this process has; or, as the root, it has acted on the answers */
    uint64_t highest; /* step among the answers */
} cl_wave;

struct cl {
    uint32_t parent; /* SPANNING_NONE at the root */
    uint32_t children[SPANNING_FANOUT], child_count;
    uint32_t height; /* of the tree */
    cl_program program;
    cl_channel *open;

    /* Of the attempt `latest`, unless the phase is IDLE. */
    uint64_t latest;
    phase phase;
    cl_wave wave;
    uint64_t step; /* PLEDGED: this process's pledge. From DECIDED on: S */
    bool has_marker;
    uint32_t unacknowledged;
    bool sends_late_markers;

    uint64_t committed; /* the newest attempt that is known to be */
    uint64_t wanted;    /* the highest attempt that was requested in this subtree */
    bool lost;

    /* At the root. */
    bool others_finished;
    bool hurries;
    uint32_t repeats;
    uint64_t lead;       /* steps between the fastest process and the proposal for S */
    uint64_t queried_at; /* its own step when it sent QUERY */
};

static inline bool is_root(const cl *core)
{
    return core->parent == SPANNING_NONE;
}

/* A program whose safe points have no steps can always record at its next one. */
static inline bool has_passed(const cl *core, uint64_t step)
{
    return !core->program.unaligned && core->program.floor > step;
}

#endif
