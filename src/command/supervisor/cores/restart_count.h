/* Whether a failure counts against --restarts, and from which snapshot the next launch starts. This
 * is a pure core, which ../restart/policy.c and tests/sim/supervisor drive.
 *
 * --restarts limits the failures in a row without progress. Progress is a new snapshot, and a step
 * or a reported amount of work that is higher than at any earlier failure.
 *
 * The same crash twice without progress may come from bad state in the snapshot. A *trial* then
 * goes back by one snapshot.
 *
 * Invariants:
 *   R1  A run gives up at the first failure beyond --restarts in a row without progress.
 *   R2  A trial that is behind returns to the newer snapshot if the crash recurs or the run fails.
 *   R3  There is no other trial until the run has got past the place of the crash. */
#ifndef CAIRN_SUPERVISOR_CORES_RESTART_COUNT_H
#define CAIRN_SUPERVISOR_CORES_RESTART_COUNT_H

#include <stdbool.h>
#include <stdint.h>

/* How far a run has got. Steps are counted plus 1; 0: not known. */
typedef struct cairn_run_reach {
    uint64_t snapshot; /* the newest one that a relaunch can use */
    bool is_local;
    uint64_t saved_steps; /* in that snapshot */
    uint64_t steps, done; /* that the ranks have reported */
} cairn_run_reach;

/* It starts with `best` and `allowed`, and zeros. */
typedef struct cairn_restarts {
    uint32_t allowed;
    uint32_t count; /* failures in a row, with the last one */
    cairn_run_reach best;
    uint64_t unmeasured; /* times that a new snapshot alone has counted as progress */
    int crash;           /* the signal, if the last failure was a crash */
    struct {
        enum { CAIRN_TRIAL_NONE, CAIRN_TRIAL_RUNNING, CAIRN_TRIAL_OVER } phase;
        int signal;
        cairn_run_reach left; /* where the run had crashed */
        uint64_t last;        /* the highest snapshot number by then */
    } trial;
} cairn_restarts;

typedef enum cairn_trial_move { CAIRN_TRIAL_STAY, CAIRN_TRIAL_GO_BACK, CAIRN_TRIAL_RETURN } cairn_trial_move;

/* Counts a failure. `crash` is its signal, or 0. */
cairn_trial_move cairn_restarts_count(cairn_restarts *restarts, const cairn_run_reach *now, int crash,
                                      bool has_crashed_twice);
bool cairn_restarts_allow_launch(const cairn_restarts *restarts);
/* After CAIRN_TRIAL_GO_BACK: there is an older snapshot, and then the run has durably moved to it. */
void cairn_trial_found(cairn_restarts *restarts, const cairn_run_reach *now);
void cairn_trial_moved(cairn_restarts *restarts, uint64_t highest_snapshot);
/* Ends a trial, if one is running. CAIRN_TRIAL_RETURN is to `trial.left`. */
cairn_trial_move cairn_trial_end(cairn_restarts *restarts, const cairn_run_reach *now);

#endif
