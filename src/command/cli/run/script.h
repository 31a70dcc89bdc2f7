/* When a transparent run without --script is that of a job script. */
#ifndef CAIRN_CLI_RUN_SCRIPT_H
#define CAIRN_CLI_RUN_SCRIPT_H

#include "command/cli/run/detect.h"
#include "command/supervisor/options.h"

/* Before the start. A run that has snapshots keeps its mode, whatever has become of its text. */
run_mode run_choose_mode(const cairn_run_options *options);
/* Whether the script in DIR is still one on a guess. */
bool run_has_guessed(const char *dir);
/* Whether the run in DIR is one call of a launcher that has failed before its first snapshot.
 * Its step has ended, so a resume could only repeat the exit status. */
bool run_is_over(const char *dir);
/* After a refusal: whether the ranks have met a launcher, or a guessed script MPI_Init, and the
 * files are rolled back. Standard input is then ready to be read again. */
bool run_may_change_mode(const cairn_run_options *options);

#endif
