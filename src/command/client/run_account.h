/* Where the time of a run has gone, summed up from its events (rundir/events.h).
 *
 * The ranks compute from a RUN_EVENT_COMPUTING until a failure or the end. When they next begin
 * with snapshot N, all work since N was recorded is lost, and is charged to the failure. */
#ifndef CAIRN_CLIENT_RUN_ACCOUNT_H
#define CAIRN_CLIENT_RUN_ACCOUNT_H

#include "foundation/rundir/events.h"

#define CAIRN_RUN_UNKNOWN (-1.0) /* for seconds and shares; test with < 0 */

typedef struct cairn_run_failure {
    const cairn_run_event *event; /* its time, cause and recovery */
    uint64_t snapshot;            /* from which the run has continued, or will; 0: the beginning */
    double lost;                  /* seconds of work that are done again; may be unknown */
    double down;                  /* seconds until the ranks computed or failed again; unknown until then */
} cairn_run_failure;

/* All in seconds. `total` is the sum of `computing`, `paused`, `lost` and `overhead`. A program
 * that does not use Cairn's snapshots has only `total` and `idle`; then `availability` is unknown. */
typedef struct cairn_run_account {
    double total;        /* with a supervisor */
    double idle;         /* between supervisors, such as in a batch queue */
    double computing;    /* work that no failure has undone */
    double paused;       /* by snapshots */
    double lost;         /* to failures, and to stops without a last snapshot */
    double overhead;     /* starting, restarting and stopping */
    double availability; /* computing / total */
    double writing;      /* from recording to commit, mostly while the job computes */
    double at_risk;      /* the work that a failure would undo now; unknown unless the ranks compute */
    uint64_t snapshots;
    cairn_run_failure *failures; /* oldest first; they borrow from the events */
    size_t failure_count, failure_capacity;
} cairn_run_account;

/* Accounts for the time until `now`, or until the last event if that is an end. `newest` is the
 * snapshot that a restart would use. Returns false without memory. Free it in either case. */
bool cairn_run_account_of(const cairn_run_events *events, double now, uint64_t newest, cairn_run_account *account);
void cairn_run_account_free(cairn_run_account *account);

#endif
