/* Whether a transparent run without --script is that of a job script, or of a launcher. */
#ifndef CAIRN_CLI_RUN_SCRIPT_H
#define CAIRN_CLI_RUN_SCRIPT_H

#include "command/supervisor/options.h"

/* Whether the job is a launcher, or this start continues a script in DIR. */
bool run_implies_script(const cairn_run_options *options);
/* Whether the ranks of the job's launcher are the run's own (supervisor/launcher_run.h). An
 * unfinished run stays what it is. *ranks is that run's
 * number, or 1. */
bool run_takes_launcher(const cairn_run_options *options, uint32_t *ranks);

#endif
