/* A program that names its state needs no companion, and Cairn launches its ranks itself. So `cairn` before
 * such a program, or before a launcher's line for it, is a spelling of `cairn run`. */
#ifndef CAIRN_CLI_RUN_NAMED_H
#define CAIRN_CLI_RUN_NAMED_H

#include "command/cli/run/settings.h"

/* Whether the job, perhaps behind a launcher, is such a program. */
bool run_names_state(const run_settings *settings);
/* Turns the launcher's line into options, and runs the job. Returns the exit status. */
int run_start_named(run_settings *settings);

#endif
