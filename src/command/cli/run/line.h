/* Command lines for messages, in the form of `cairn run` or with `cairn` in front of the job. They
 * are quoted, so that the user can paste them. Options are "NAME" or "NAME=VALUE". */
#ifndef CAIRN_CLI_RUN_LINE_H
#define CAIRN_CLI_RUN_LINE_H

#include "command/cli/run/settings.h"

/* Appends "CAIRN run OPTIONS -- JOB". */
void run_line_of_run(cairn_pack *line, const char *cairn, const cairn_strings *options, const char *const *job);
/* Appends "CAIRN OPTIONS JOB", without the options that this form implies. */
void run_line_in_front(cairn_pack *line, const char *cairn, const cairn_strings *options, const char *const *job);

#endif
