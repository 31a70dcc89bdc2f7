/* A program that names its state needs no companion, and Cairn launches its ranks itself. So `cairn` before
 * such a program, or before a launcher's line for it, is a spelling of `cairn run`. */
#ifndef CAIRN_CLI_RUN_NAMED_H
#define CAIRN_CLI_RUN_NAMED_H

#include "command/cli/run/settings.h"
#include "command/supervisor/translation/call.h"

/* The settings point into this once they have taken a launcher's line. Begin with all zeros. */
typedef struct run_named_line {
    cairn_call call;
    cairn_pack others;
} run_named_line;

/* Whether the job, perhaps behind a launcher, is such a program. */
bool run_names_state(const run_settings *settings);
/* Turns the launcher's line into options. Returns RUN_CONTINUE or an exit status. */
int run_named_take_line(run_settings *settings, run_named_line *line);
void run_named_free_line(run_named_line *line);
/* Does that, and runs the job. Returns the exit status. */
int run_start_named(run_settings *settings);

#endif
