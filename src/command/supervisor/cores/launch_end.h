/* What follows the end of a launch: another launch, or the supervisor's exit. This is a pure core,
 * which ../conclusion.c and tests/sim/supervisor drive. The driver carries out one action at a
 * time, and the next one depends on its answer.
 *
 * Invariants:
 *   E1  A run finishes, and a step gets a result, only when its output is durable.
 *   E2  A result is the program's own. A failure that a stop may have caused is no step's result.
 *   E3  Nothing is launched after a result, a refusal or a request to stop.
 *   E4  Each relaunch counts against --restarts, except the one without libcairnmpi.
 *   E5  A stop waits for the steps, and a step that cannot continue gives the exit status.
 *   E6  The pause before a launch is bounded. */
#ifndef CAIRN_SUPERVISOR_CORES_LAUNCH_END_H
#define CAIRN_SUPERVISOR_CORES_LAUNCH_END_H

#include "command/supervisor/kind.h"
#include "command/supervisor/monitor/verdict.h"

#define CAIRN_BACKOFF_SECONDS_MAX 30U

/* An action without a comment has no answer. */
#define CAIRN_END_ACTIONS(X)                                                                                           \
    X(ANNOUNCE_ENDING, "announce that a rank has ended the run")                                                       \
    X(COUNT_COSTS, "count the costs")                                                                                  \
    X(ANNOUNCE_FAILURE, "announce the failure")                                                                        \
    X(RECORD_FAILURE, "record the program's failure")                                                                  \
    X(LEAVE_RESUMABLE, "leave the step without a result")                                                              \
    X(SYNC_OUTPUT, "make the output durable") /* an exit status */                                                     \
    X(TELL_SCRIPT, "tell the script of the failure")                                                                   \
    X(SUGGEST, "suggest an older snapshot, if it has crashed")                                                         \
    X(CLOSE_FAILURE, "report a deadlock, and end a trial")                                                             \
    X(REVOKE, "revoke --from")                                                                                         \
    X(FINISH, "finish the run") /* an exit status */                                                                   \
    X(ANNOUNCE_REASON, "say why the job has stopped")                                                                  \
    X(AWAIT_STEPS, "stop any steps") /* the exit status of one that cannot continue, or 0 */                           \
    X(ANNOUNCE_STOP, "announce the stop")                                                                              \
    X(COUNT_FAILURE, "count the failure") /* whether --restarts allows a launch */                                     \
    X(GIVE_UP, "give up")                                                                                              \
    X(CHECK_HOSTS, "check the lost hosts") /* whether the job can continue without them */                             \
    X(PAUSE, "pause")                                                                                                  \
    X(CHECK_INPUT, "check the input") /* whether it is unchanged */                                                    \
    X(RELAUNCH, "launch again")                                                                                        \
    X(EXIT, "exit")

#define CAIRN_END_ENUM(name, text) CAIRN_END_##name,
typedef enum cairn_end_action { CAIRN_END_ACTIONS(CAIRN_END_ENUM) } cairn_end_action;

/* The driver renews these before each step. */
typedef struct cairn_end_facts {
    const cairn_run_kind *kind;
    const cairn_verdict *verdict;
    bool is_stopping, is_forced, has_nothing_to_save; /* as in cairn_shutdown */
    bool outlasts_failure;                            /* as in steps/end.h */
    bool has_run;                                     /* a rank has got as far as running the job */
    bool is_cluster_at_fault;                         /* a host is lost, or the launcher could not start */
} cairn_end_facts;

/* It starts as all zeros, and lasts for all launches of a supervisor. */
typedef struct cairn_launch_end {
    cairn_end_action action; /* the one to carry out */
    const char *why;
    int exit_status;
    bool has_result;    /* the exit status is the job's own, and that of a step is final */
    bool is_refused;    /* the ranks cannot use the snapshot, and have rolled no file back */
    bool names_failure; /* the announcement of the stop includes the verdict */
    unsigned backoff;   /* the seconds of the pause */

    /* The rest is private. */
    cairn_end_action sequel; /* follows the program's own failure, or a stop */
    bool is_synced;
} cairn_launch_end;

/* Each of these three sets `action`. CAIRN_END_RELAUNCH and CAIRN_END_EXIT are the last ones. */
void cairn_launch_end_begin(cairn_launch_end *end, const cairn_end_facts *facts);
/* The script has ended its step before the launch. */
void cairn_launch_end_cancel(cairn_launch_end *end, const cairn_end_facts *facts);
void cairn_launch_end_step(cairn_launch_end *end, const cairn_end_facts *facts, int answer);

const char *cairn_end_action_text(cairn_end_action action);
bool cairn_launch_end_check(const cairn_launch_end *end, const char **broken);

#endif
