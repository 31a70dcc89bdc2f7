/* What the files behind set.h share. */
#ifndef CAIRN_SUPERVISOR_STEPS_PARTS_H
#define CAIRN_SUPERVISOR_STEPS_PARTS_H

#include "command/supervisor/cores/step_life.h"
#include "command/supervisor/steps/set.h"
#include "foundation/os/pid_handle.h"
#include "foundation/rundir/paths.h"

typedef struct step {
    cairn_step_life life;
    pid_t child;
    uint64_t provisional;  /* its mark, until it is confirmed and has ended; 0: none */
    bool is_tied;          /* when it was found or its child ended, and it is not yet confirmed */
    bool needs_allocation; /* it has ranks, in an interactive job */
    double started;
    cairn_pid_handle standin; /* in the current launch of the script */
} step;

struct cairn_steps {
    const cairn_run_options *options;
    cairn_console *console;
    double started;
    bool has_had_ties; /* before this launch of the script, which may therefore be held */
    int notices[2];

    step *of; /* without those that are forgotten, so that old steps cost nothing */
    size_t count, capacity;
    uint64_t next; /* the first number that has no directory */

    pid_t launcher;               /* of the script */
    char reply[CAIRN_PATH_BYTES]; /* to the outstanding request for a snapshot; "": there is none */
    double retry_at;
    size_t turn; /* the index of the step that was last rung */

    size_t lost_hosts; /* that have an event */
    cairn_step_set set;
    char loss[CAIRN_STEPS_LOSS_BYTES];
};

/* --- life.c --- */
const char *cairn_steps_path(char path[CAIRN_PATH_BYTES], const cairn_steps *steps, uint64_t number);
bool cairn_steps_has_file(const cairn_steps *steps, uint64_t number, cairn_rundir_entry entry);
/* For a step that has ended. */
void cairn_steps_warn_if_rolled_back(const cairn_steps *steps, uint64_t number);
/* It may move the list. */
void cairn_steps_find_requests(cairn_steps *steps);
/* These give an event to the step with this index, or to each, and may move the list. */
void cairn_steps_tell(cairn_steps *steps, size_t index, cairn_step_event event);
void cairn_steps_tell_each(cairn_steps *steps, cairn_step_event_kind kind);

/* --- revoke.c --- */
/* Confirms the provisional and tied steps that this snapshot or the script's floor knows. */
void cairn_steps_confirm(cairn_steps *steps, uint64_t snapshot);

/* Lets the reopened steps roll back while the restored script is held. */
void cairn_steps_review_hold(cairn_steps *steps);
/* No step will roll back any more, so a script that is held must give up. */
void cairn_steps_cancel_hold(const cairn_steps *steps);

/* --- children.c --- */
void cairn_steps_pass_notices(const cairn_steps *steps);

#endif
