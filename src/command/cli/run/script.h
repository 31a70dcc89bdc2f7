/* When a transparent run without --script is that of a job script. */
#ifndef CAIRN_CLI_RUN_SCRIPT_H
#define CAIRN_CLI_RUN_SCRIPT_H

#include "command/cli/run/detect.h"
#include "command/supervisor/options.h"

/* Before the start. A run that has snapshots keeps its mode, whatever has become of its text. */
run_mode run_choose_mode(const cairn_run_options *options);
/* Whether the script in DIR is still one on a guess. */
bool run_has_guessed(const char *dir);
/* Whether this start begins a run, or continues one that is still a script on a guess. */
bool run_may_guess(const cairn_run_options *options);
/* Whether the ranks of the job's launcher are the run's own (supervisor/launcher_run.h). An
 * unfinished run stays what it is, and otherwise this needs `may_begin`. *ranks is that run's
 * number, or 1. */
bool run_takes_launcher(const cairn_run_options *options, bool may_begin, uint32_t *ranks);
/* After a refusal: whether the ranks have met a launcher, or a guessed script MPI_Init, and the
 * files are rolled back. If so, this discards the run's snapshots, and makes standard input ready
 * to be read again. */
bool run_may_change_mode(const cairn_run_options *options);

#endif
