/* Command lines for messages, in the form of `cairn run` or with `cairn` in front of the job. They
 * are quoted, so that the user can paste them. Options are "NAME" or "NAME=VALUE". */
#ifndef CAIRN_CLI_RUN_LINE_H
#define CAIRN_CLI_RUN_LINE_H

#include "command/cli/run/settings.h"

#define RUN_LINE_BYTES 400 /* a message has space for so much */

/* Appends "CAIRN run OPTIONS -- JOB". */
void run_line_of_run(cairn_pack *line, const char *cairn, const cairn_strings *options, const char *const *job);
/* Appends "CAIRN OPTIONS JOB", without the options that this form implies. */
void run_line_in_front(cairn_pack *line, const char *cairn, const cairn_strings *options, const char *const *job);

/* Writes and returns the end of a message about a job that `cairn run` cannot save. */
const char *run_line_hint(char text[RUN_LINE_BYTES], const run_settings *settings);

#endif
