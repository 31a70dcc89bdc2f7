/* The life of a step, as the script's supervisor sees it (docs/internals/steps.md). This is a pure
 * core, which ../steps/life.c and tests/sim/supervisor drive. After an event the driver carries out
 * one action at a time, and the next one depends on its answer.
 *
 * Invariants:
 *   S1  A step that has a result is never started, and only such a step loses its snapshots.
 *   S2  A step has at most one child. None starts before the script is restored, or after a step
 *       has stopped. A new step waits until those that had begun have their processors.
 *   S3  A step whose stand-in is gone is ended only when the floor lies after the stand-in's end,
 *       or if it is tied.
 *   S4  A step's streams are removed only when the floor lies after its stand-in's end.
 *   S5  A child that exits without a result, or dies more than --restarts times, stops the run.
 *   S6  A tied step is never launched again by itself. If it fails, no step starts until the script
 *       has rolled back, and no end of the script counts.
 *   S7  A rollback of the script revokes the steps that its snapshot does not know, and reopens the
 *       tied ones whose results it does not have. S1 holds for all others.
 *   S8  While the script is held, only reopened steps start. */
#ifndef CAIRN_SUPERVISOR_CORES_STEP_LIFE_H
#define CAIRN_SUPERVISOR_CORES_STEP_LIFE_H

#include <stdbool.h>
#include <stdint.h>

typedef enum cairn_step_state {
    CAIRN_STEP_UNREQUESTED, /* it stays so if the script has rolled back to before its creation */
    CAIRN_STEP_WAITING,
    CAIRN_STEP_RUNNING,
    CAIRN_STEP_ENDED, /* the script may still read its output */
    CAIRN_STEP_FORGOTTEN
} cairn_step_state;

typedef enum cairn_step_request_kind {
    CAIRN_STEP_NO_REQUEST,
    CAIRN_STEP_REQUESTED,
    CAIRN_STEP_PROVISIONAL /* the script may still return to before it (rundir/steps/provisional.h) */
} cairn_step_request_kind;

/* It starts with its number, and zeros. */
typedef struct cairn_step_life {
    uint64_t number;
    cairn_step_state state;
    uint32_t deaths;  /* of its children, in a row */
    bool is_resuming; /* it had begun, and its child may still be queued for processors */
    bool is_told_to_end;
    bool is_reopened;     /* it has yet to roll back */
    bool only_rolls_back; /* its child was started for that */

    /* These describe the current launch of the script. */
    bool is_abandoned; /* it had no stand-in when the outstanding snapshot was requested */
    uint64_t outlived; /* steps from this number on were created after its stand-in's end; 0: unknown */
} cairn_step_life;

/* What the steps of a script have in common. It starts with `restarts`, and zeros. */
typedef struct cairn_step_set {
    uint32_t restarts;
    bool is_restored;        /* the script is known to have run in this launch */
    uint64_t newest_request; /* the highest step of this launch that is not provisional */
    bool is_stopping;
    bool is_held;  /* the script waits until the reopened steps have rolled back */
    uint64_t torn; /* a tied step that has failed since the script last rolled back; 0: none */

    /* These two describe the current tick. */
    bool has_queued;     /* a step that had begun has yet to get its processors */
    bool needs_snapshot; /* of the script */

    uint64_t stopper; /* the first step that has stopped by itself, or cannot continue; 0: none */
    uint64_t failed;  /* the first that cannot continue */
    int exit_status;  /* of the run then */
} cairn_step_set;

#define CAIRN_STEP_EVENTS(X)                                                                                           \
    X(FOUND, "its directory is found")                                                                                 \
    X(NEWS, "the script may have requested it")                                                                        \
    X(RESUME, "steps that had begun may start")                                                                        \
    X(START, "new steps may start")                                                                                    \
    X(CHILD_ENDED, "its supervisor has ended")                                                                         \
    X(TIDY, "the script may be past it")                                                                               \
    X(SNAPSHOT_DUE, "a snapshot of the script may be requested")                                                       \
    X(SNAPSHOT_COMMITTED, "the requested snapshot of the script is committed")                                         \
    X(SCRIPT_LAUNCHED, "the script is launched, or gone")                                                              \
    X(SCRIPT_FINISHED, "the script has finished")

/* The answer is yes or no, or whether the action has succeeded. Those up to NEXT_NUMBER only look. */
#define CAIRN_STEP_ACTIONS(X)                                                                                          \
    X(NOTHING, "")                                                                                                     \
    X(HAS_REQUEST, "") /* the answer is a cairn_step_request_kind */                                                   \
    X(HAS_BEGUN, "")                                                                                                   \
    X(HAS_LOCK, "") /* its child has, and so has its processors */                                                     \
    X(HAS_RESULT, "")                                                                                                  \
    X(HAS_TIE, "")                                                                                                     \
    X(HAS_STANDIN, "")                                                                                                 \
    X(NEXT_NUMBER, "") /* the answer is the first number that has no directory */                                      \
    X(START_CHILD, "start its supervisor")                                                                             \
    X(REPORT_DEATH, "report that its supervisor was killed")                                                           \
    X(REPORT_LOSS, "warn that its last snapshot may be missing")                                                       \
    X(END_SCRIPT, "end the script's launch, since the step is tied to it")                                             \
    X(READ_LOSS, "note what its stop has lost")                                                                        \
    X(RAISE_FLOOR, "raise the script's floor, since its stand-in is gone")                                             \
    X(TELL_TO_END, "tell it to end")                                                                                   \
    X(FORCE_CHILD, "force its supervisor to end")                                                                      \
    X(WRITE_RESULT, "record that it was killed")                                                                       \
    X(DISCARD_STATE, "remove its snapshots, since it has a result")                                                    \
    X(DISCARD_STREAMS, "remove its streams")

#define CAIRN_STEP_EVENT_ENUM(name, text)  CAIRN_STEP_ON_##name,
#define CAIRN_STEP_ACTION_ENUM(name, text) CAIRN_STEP_DO_##name,
typedef enum cairn_step_event_kind { CAIRN_STEP_EVENTS(CAIRN_STEP_EVENT_ENUM) } cairn_step_event_kind;
typedef enum cairn_step_action { CAIRN_STEP_ACTIONS(CAIRN_STEP_ACTION_ENUM) } cairn_step_action;

typedef struct cairn_step_event {
    cairn_step_event_kind kind;
    bool has_result;         /* FOUND and CHILD_ENDED */
    bool is_tied;            /* CHILD_ENDED */
    int signal, exit_status; /* CHILD_ENDED */
    double seconds;          /* CHILD_ENDED: how long the child has lived */
    uint64_t snapshot;       /* SNAPSHOT_COMMITTED */

    cairn_step_action action; /* NOTHING at first, and when the event is dealt with */
    uint64_t answer;          /* to that action */
} cairn_step_event;

/* Sets the event's next action. Returns false if there is none. */
bool cairn_step_life_step(cairn_step_set *set, cairn_step_life *life, cairn_step_event *event);
/* Begins a tick. Returns false during a stop, when the steps get none of a tick's events. */
bool cairn_step_set_tick(cairn_step_set *set);
/* The script is launched, or gone. The requests of the earlier launch must be found before. */
void cairn_step_set_relaunch(cairn_step_set *set);

/* The first snapshots of the script that know a provisional step, and that have a tied one's result.
 * 0: the step is not of that kind. */
typedef struct cairn_step_marks {
    uint64_t provisional, tie;
} cairn_step_marks;

typedef enum cairn_step_fate { CAIRN_STEP_STAYS, CAIRN_STEP_IS_REVOKED, CAIRN_STEP_IS_REOPENED } cairn_step_fate;

/* What becomes of a step if the script returns to this snapshot. The driver ends all steps that do not
 * stay, and only then revokes or reopens them. */
cairn_step_fate cairn_step_fate_of(cairn_step_marks marks, uint64_t snapshot);
/* The driver has done that. */
void cairn_step_life_roll_back(cairn_step_set *set, cairn_step_life *life, cairn_step_fate fate);

const char *cairn_step_event_text(cairn_step_event_kind kind);
/* It is empty for an action that only looks. */
const char *cairn_step_action_text(cairn_step_action action);
bool cairn_step_life_check(const cairn_step_life *life, const char **broken);

#endif
