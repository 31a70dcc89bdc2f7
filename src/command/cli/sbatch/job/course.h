/* The course of one start of a job: whether it may run, and whether the run then ends, is requeued
 * or goes to a successor (../chain.h). This is a pure core, which drive.c, guard.c and
 * tests/sim/supervisor drive. After an event the driver carries out one action at a time, and the
 * next one depends on its answer.
 *
 * Invariants:
 *   J1  A successor runs only if the state names the job before it, and the run has not ended.
 *   J2  A start on a node that was cut off may outlive the beginning of the next one. So after each
 *       wait for the batch system it checks that the state is still its own, before it writes that.
 *   J3  The state has the run's end, or its successor, before any other job is changed.
 *   J4  A run ends early only on the user's order, at a stated limit or after an error, and then
 *       with a message and a status that is not 0.
 *   J5  A start decides once what becomes of the run.
 *   J6  A start whose nodes cannot resume the run is followed by one on other nodes, while there may
 *       be such, and at most JOB_UNFIT_STARTS_MAX times in a row.
 *   J7  A guard leaves no job running without its script. It requeues or cancels it, or tries
 *       again. */
#ifndef CAIRN_CLI_SBATCH_JOB_COURSE_H
#define CAIRN_CLI_SBATCH_JOB_COURSE_H

#include <stdbool.h>
#include <stdint.h>

#define JOB_UNDECIDED        (-1) /* instead of an exit status */
#define JOB_IDLE_STARTS_MAX  5
#define JOB_UNFIT_STARTS_MAX 20

typedef enum job_event {
    JOB_ON_BEGIN,     /* the script is to run unless this decides on an exit status */
    JOB_ON_SIGTERM,   /* this does not wait for the last snapshot, since SIGKILL may come first */
    JOB_ON_RUN_ENDED, /* `cairn run` has exited */
    JOB_ON_NODE_LOST  /* in the guard: the node of the batch script is lost */
} job_event;

/* A comment names the answer, unless that is yes or no. */
#define JOB_ACTIONS(X)                                                                                                 \
    X(NOTHING, "")                                                                                                     \
    X(REFUSE_STALE, "refuse to start")                                                                                 \
    X(REFUSE_ENDED, "refuse to start")                                                                                 \
    X(ASK_PREDECESSOR, "ask whether the job before was cancelled")                                                     \
    X(FORGET_SUCCESSOR, "forget the successor, which is this job")                                                     \
    X(ASK_TO_YIELD, "ask a supervisor that holds DIR to yield")                                                        \
    X(STORE_SUBMISSION, "store the submission") /* an exit status */                                                   \
    X(RECORD_START, "record the start")         /* an exit status */                                                   \
    X(ASK_IF_CHAINED, "ask whether requeueing is forbidden")                                                           \
    X(SUBMIT_SUCCESSOR, "submit a successor")                                                                          \
    X(RECORD_SUCCESSOR, "record the successor") /* an exit status */                                                   \
    X(HAND_OVER, "make dependent jobs wait for the successor")                                                         \
    X(CHECK_SUPERSEDED, "check whether another start has the run")                                                     \
    X(LEAVE, "leave the run to another start")                                                                         \
    X(AWAIT_NODE_DOWN, "wait until a lost node is set down")                                                           \
    X(ASK_FATE, "ask what has become of this start") /* a cairn_scheduler_fate */                                      \
    X(CHECK_OWN_STATUS, "check whether the status is the script's own")                                                \
    X(READ_STOP, "read the stop request") /* a cairn_stop_kind */                                                      \
    X(CHECK_HELD, "check whether DIR is held")                                                                         \
    X(CHOOSE_NODES, "ask whether other nodes may resume the run")                                                      \
    X(RECORD_UNFIT, "record the nodes to avoid")                                                                       \
    X(EXCLUDE_NODES, "exclude those nodes from the next start")                                                        \
    X(REQUEUE, "requeue the job") /* a cairn_scheduler_fate */                                                         \
    X(AWAIT_SYSTEM, "wait for the batch system, if it may come back")                                                  \
    X(ASK_SUCCESSOR, "ask whether the successor is gone")                                                              \
    X(RECORD_CONTINUES, "record that the successor is to run")                                                         \
    X(ANNOUNCE_END, "tell the user why the run ends")                                                                  \
    X(RECORD_END, "record the run's end")                                                                              \
    X(END_CHAIN, "take dependent jobs back, and cancel the successor")                                                 \
    X(REMOVE_BULK, "remove the finished run's snapshots")                                                              \
    X(READ_STATE, "read whether the state names this job")                                                             \
    X(CANCEL_JOB, "cancel this job")

#define JOB_ACTION_ENUM(name, text) JOB_##name,
typedef enum job_action { JOB_ACTIONS(JOB_ACTION_ENUM) } job_action;

/* What the submission and the state say. The driver renews it before each step. */
typedef struct job_facts {
    bool is_first_start;      /* of this submission */
    bool is_new_link;         /* this job is a successor, and the state does not name it */
    bool names_predecessor;   /* the state names the job before it */
    bool is_told_to_continue; /* that job, or its guard, has recorded that the successor is to run */
    bool has_successor;
    int status; /* with which the run has ended, or JOB_UNDECIDED */
    uint64_t starts, idle_starts;
    uint64_t unfit_starts; /* in a row, before this one */
    uint64_t requeues_max;
    bool is_out_of_time;  /* the total time of all starts is used up */
    bool forbids_requeue; /* only the guard knows that in advance */
    int run_status;       /* of `cairn run`, for JOB_ON_RUN_ENDED */
    bool has_unfit_nodes; /* that has met a node which cannot resume the run */
} job_facts;

typedef struct job_course {
    job_action action; /* the one to carry out; JOB_NOTHING: the event is dealt with */
    const char *why;   /* some actions print it */
    int exit_status;   /* of the job; it starts as JOB_UNDECIDED, and the rest as zeros */
    bool must_repeat;  /* the guard's event, since the batch system has not answered */

    /* The rest is private. */
    job_event event;
    job_action asked; /* the request whose reply waits for JOB_CHECK_SUPERSEDED */
    int reply;
    bool is_unanswered; /* the last try to requeue was */
    bool avoids_nodes;
} job_course;

/* These two set `action`. */
void job_course_begin(job_course *course, const job_facts *facts, job_event event);
void job_course_step(job_course *course, const job_facts *facts, int answer);

const char *job_action_text(job_action action);
bool job_course_check(const job_course *course, const char **broken);

#endif
