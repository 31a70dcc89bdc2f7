/* What follows from a failed launch: whether it counts against --restarts, and from which snapshot
 * the next one starts.
 *
 * --restarts limits the failures in a row without progress. Progress is a new snapshot, and a step
 * or a reported amount of work that is higher than at any earlier failure.
 *
 * The same crash twice without progress may come from bad state in the snapshot. A *trial* then
 * goes back by one snapshot. If the crash recurs, the run returns to the newer one, and there is no
 * other trial until it has got past that place. */
#ifndef CAIRN_SUPERVISOR_RESTART_POLICY_H
#define CAIRN_SUPERVISOR_RESTART_POLICY_H

#include "command/supervisor/monitor/evidence.h"
#include "command/supervisor/record.h"

/* How far a run has got. Steps are counted plus 1; 0: not known. */
typedef struct cairn_reach {
    uint64_t snapshot; /* the newest one that a relaunch can use */
    bool is_local;
    uint64_t saved_steps; /* in that snapshot */
    uint64_t steps, done; /* that the ranks have reported */
} cairn_reach;

typedef struct cairn_restarts {
    uint32_t count; /* failures in a row, with the last one */

    /* The rest is private. */
    cairn_reach best;
    uint64_t unmeasured; /* times that a new snapshot alone has counted as progress */
    int crash;           /* the signal, if the last failure was a crash */
    struct {
        enum { CAIRN_TRIAL_NONE, CAIRN_TRIAL_RUNNING, CAIRN_TRIAL_OVER } phase;
        int signal;
        cairn_reach left; /* where the run had crashed */
        uint64_t last;    /* the highest snapshot number by then */
    } trial;
} cairn_restarts;

/* Call it before the first launch. */
cairn_restarts cairn_restarts_begin(const cairn_run *run);
/* Counts a failure, when its processes are gone. Returns whether another launch is allowed. It may
 * change the snapshot from which the run resumes, which it prints. */
bool cairn_restarts_note(cairn_restarts *restarts, cairn_run *run, const cairn_evidence *evidence,
                         const cairn_verdict *verdict);
/* The run ends with a failure. A trial that has not caught up returns to the newer snapshot. */
void cairn_restarts_end(cairn_restarts *restarts, cairn_run *run);
/* A transparent program has ended the run with this status. After a crash, prints how to go back. */
void cairn_restarts_suggest(const cairn_run *run, int exit_status);

#endif
