/* The command line of `cairn run` and `cairn resume`, as the table in usage.c stores it. */
#ifndef CAIRN_CLI_RUN_SETTINGS_H
#define CAIRN_CLI_RUN_SETTINGS_H

#include "command/supervisor/options.h"
#include "foundation/usage/usage.h"

#define RUN_CONTINUE (-1) /* instead of an exit status */

/* The table does not store these: two may be repeated, and of each pair the later one counts. */
enum {
    OPTION_KILL_RANK = 256,
    OPTION_WITHOUT,
    OPTION_INCREMENTAL,
    OPTION_NO_INCREMENTAL,
    OPTION_UNDO_FILES,
    OPTION_NO_UNDO_FILES,
    OPTION_PAUSE_CLOCK,
    OPTION_NO_PAUSE_CLOCK
};

typedef struct run_settings {
    cairn_run_options run;
    /* Options that run.c converts for the supervisor. */
    bool transparent, script, named_state;
    const char *resume_with;
    const char *mpi; /* is refused; without a row, --mpi would pass for --mpirun-args */
    const char *launcher, *mpirun_args, *srun_args;
    const char *workdir;

    bool is_in_front;       /* the run has the form `cairn COMMAND` (front.c), also if it is being resumed */
    bool is_named_in_front; /* that form was typed for named state, and has become a `cairn run` */
    bool may_be_wrapper;    /* a rehearsal's job may turn out to name its state */
    /* Adds options once DIR is chosen, and returns RUN_CONTINUE or an exit status; or is NULL. */
    int (*complete)(struct run_settings *settings);

    const cairn_usage *usage; /* of the command */
    cairn_strings given;      /* all options in their order, as "NAME" or "NAME=VALUE"; the caller frees it */
} run_settings;

run_settings run_default_settings(const cairn_usage *usage);

/* These return RUN_CONTINUE, or an exit status. */
/* Reads options up to argv[optind]. With `operand`, one operand may stand among them. */
int run_read_options(run_settings *settings, int argc, char **argv, const char **operand);
int run_take_option(run_settings *settings, const cairn_usage_row *row, const char *value);

/* The checks for a job script that do not depend on its allocation. */
int run_check_for_script(const run_settings *settings);

/* Checks the settings, and runs their job. Returns the exit status. */
int run_start(const run_settings *settings);

#endif
