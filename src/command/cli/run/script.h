/* When a transparent run without --script is that of a job script. */
#ifndef CAIRN_CLI_RUN_SCRIPT_H
#define CAIRN_CLI_RUN_SCRIPT_H

#include "command/supervisor/options.h"

/* Before the start. A run that has snapshots keeps its mode, whatever has become of its text. */
bool run_chooses_script(const cairn_run_options *options);
/* After a refusal: whether the ranks have met a launcher, and have rolled their files back.
 * Standard input is then ready to be read again. */
bool run_may_start_as_script(const cairn_run_options *options);

#endif
