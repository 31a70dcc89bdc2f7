/* What the files behind set.h share. */
#ifndef CAIRN_SUPERVISOR_STEPS_PARTS_H
#define CAIRN_SUPERVISOR_STEPS_PARTS_H

#include "command/supervisor/steps/set.h"
#include "foundation/os/pid_handle.h"
#include "foundation/rundir/paths.h"

typedef enum step_state {
    STEP_UNREQUESTED, /* it stays so if the script has rolled back to before its creation */
    STEP_WAITING,
    STEP_RUNNING,
    STEP_ENDED, /* the script may still read its output */
    STEP_FORGOTTEN
} step_state;

typedef struct step {
    uint64_t number;
    step_state state;
    pid_t child;
    double started;
    uint32_t deaths;  /* of its children, in a row */
    bool is_resuming; /* it had begun, and its child may still be queued for processors */
    bool is_told_to_end;

    /* These describe the current launch of the script. */
    cairn_pid_handle standin;
    bool is_abandoned; /* it had no stand-in when the outstanding snapshot was requested */
    uint64_t outlived; /* steps from this number on were created after its stand-in's end; 0: unknown */
} step;

struct cairn_steps {
    const cairn_run_options *options;
    cairn_console *console;
    double started;
    bool has_started_one;
    int notices[2];

    step *of; /* without those that are forgotten, so that old steps cost nothing */
    size_t count, capacity;
    uint64_t next; /* the first number that has no directory */

    pid_t launcher;               /* of the script */
    bool is_restored;             /* the script is known to have run in this launch */
    uint64_t newest_request;      /* the highest step that it has requested in this launch */
    char reply[CAIRN_PATH_BYTES]; /* to the outstanding request for a snapshot; "": there is none */
    double retry_at;
    size_t turn; /* the index of the step that was last rung */

    int stop_signal;   /* the last that was sent; 0: none */
    size_t lost_hosts; /* that have an event */
    cairn_steps_outcome outcome;
};

/* --- find.c --- */
const char *cairn_steps_path(char path[CAIRN_PATH_BYTES], const cairn_steps *steps, uint64_t number);
bool cairn_steps_has_file(const cairn_steps *steps, uint64_t number, cairn_rundir_entry entry);
/* These two may move the list. The second includes the first. */
void cairn_steps_find_directories(cairn_steps *steps);
void cairn_steps_find_requests(cairn_steps *steps);

/* --- children.c --- */
void cairn_steps_start_children(cairn_steps *steps);
void cairn_steps_pass_notices(const cairn_steps *steps);

#endif
