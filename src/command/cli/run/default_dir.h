/* The DIR of a run without --dir, and what an earlier run there decides about a start. */
#ifndef CAIRN_CLI_RUN_DEFAULT_DIR_H
#define CAIRN_CLI_RUN_DEFAULT_DIR_H

#include "command/cli/run/settings.h"
#include "foundation/os/path.h"

/* `cairn run` names it after the first word of the job, and `cairn COMMAND` after the program or
 * script that the command runs. Each takes the other's name if only that has an unfinished
 * transparent run of this very job. A task of an array may then append its number (task.h). */
void run_default_dir(char dir[CAIRN_PATH_BYTES], const run_settings *settings);

/* The ways to run a command once. */
typedef enum run_form {
    RUN_FORM_NONE,
    RUN_FORM_SCRIPT,
    RUN_FORM_ENCLOSED, /* a script within --container */
    RUN_FORM_RANK      /* one rank of Cairn's launcher */
} run_form;

/* The form of this job's unfinished run in the start's DIR. */
run_form run_continued_form(const cairn_run_options *options);

typedef enum run_stored {
    RUN_STORED_NOTHING,
    RUN_STORED_NAMED_STATE, /* snapshots of it */
    RUN_STORED_RANKS,       /* an unfinished transparent run */
    RUN_STORED_SCRIPT       /* the same of a command that runs once */
} run_stored;

/* What this very job has left in a DIR that the start may choose. */
run_stored run_find_stored(const run_settings *settings);

#endif
