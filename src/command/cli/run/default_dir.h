/* The DIR of a run without --dir. */
#ifndef CAIRN_CLI_RUN_DEFAULT_DIR_H
#define CAIRN_CLI_RUN_DEFAULT_DIR_H

#include "command/cli/run/settings.h"
#include "foundation/os/path.h"

/* `cairn run` names it after the first word of the job, and `cairn COMMAND` after the program or
 * script that the command runs. Each takes the other's name if only that has an unfinished
 * transparent run of this very job. A task of an array may then append its number (task.h). */
void run_default_dir(char dir[CAIRN_PATH_BYTES], const run_settings *settings);
/* Whether the start's DIR has an unfinished run of this job on one rank, and not as a job script. */
bool run_continues_one_rank(const run_settings *settings);
/* Whether a DIR that the start may choose has snapshots of named state from this very job. */
bool run_has_named_snapshots(const run_settings *settings);

#endif
