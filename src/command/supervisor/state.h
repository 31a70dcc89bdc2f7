/* The state of a supervisor, as supervisor.c, present_hosts.c and conclusion.c share it. */
#ifndef CAIRN_SUPERVISOR_STATE_H
#define CAIRN_SUPERVISOR_STATE_H

#include "command/supervisor/cores/launch_end.h"
#include "command/supervisor/costs.h"
#include "command/supervisor/launcher_run.h"
#include "command/supervisor/lock.h"
#include "command/supervisor/monitor/monitor.h"
#include "command/supervisor/output.h"
#include "command/supervisor/restart/move.h"
#include "command/supervisor/restart/policy.h"

#define CONTINUE (-1) /* instead of an exit status */

typedef struct supervisor {
    cairn_run_options options; /* with the defaults that depend on the program */
    const cairn_run_options *given;
    double started;
    cairn_console console;
    cairn_program program;
    cairn_launcher_traits traits;
    cairn_job_input input;
    cairn_job_output *output; /* with --transparent or --undo-files */
    cairn_hosts hosts;
    uint32_t warned_hosts;   /* of the lost ones */
    uint32_t hosts_left_out; /* the lost ones that the last launch has gone without; they come first */
    uint32_t slots;          /* of the last launch */
    char allocation_hostfile[CAIRN_PATH_BYTES];
    cairn_dir_lock lock;
    cairn_run run;
    cairn_move move;
    cairn_launcher_call call;
    cairn_monitor_control control;
    cairn_progress_display progress;
    cairn_costs costs;

    cairn_launch_end end;
    cairn_restarts restarts;
    uint32_t failure_count;
    cairn_verdict failure; /* the last one */
    bool is_failure_unannounced;
    bool has_launched;
    bool only_rolls_back; /* the step is reopened, so its ranks undo their files and end */
    bool is_forced;       /* DIR may have files of --force */
    bool is_judged;       /* the job is done, and the user has been told whether its result is exact */
    bool begins_again;    /* another attempt of --own-restart follows */
    unsigned spurious_crashes;
} supervisor;

/* --- present_hosts.c --- */
cairn_status cairn_supervisor_list_hosts(supervisor *s, cairn_error *error);
/* Sets plan->placement, and warns if it has too few slots. */
void cairn_supervisor_place(supervisor *s, cairn_launch_plan *plan);
/* Marks the hosts of a failed launch that do not respond. Returns one that is new, or NULL. */
const char *cairn_supervisor_find_silent(supervisor *s, const cairn_launch_plan *plan);

/* --- conclusion.c --- */
/* Acts on the verdict on a launch whose processes are gone. Returns the exit status, or CONTINUE
 * for another launch. */
int cairn_conclude_launch(supervisor *s, const cairn_monitor *monitor, cairn_verdict verdict);
/* The script has ended this step with a signal before its launch. Returns the exit status. */
int cairn_conclude_unlaunched(supervisor *s, int signal);
/* Something has failed in a run that has lost its DIR. Says so, and returns the exit status. */
int cairn_supervisor_fail_for_loss(supervisor *s);
/* Returns the exit status, which tells of lost output unless it tells of a failure already. */
int cairn_supervisor_sync_output(supervisor *s, int exit_status);

#endif
