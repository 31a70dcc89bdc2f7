/* Finds the launcher and the program among the words of a command. No script is read. */
#ifndef CAIRN_CLI_RUN_DETECT_H
#define CAIRN_CLI_RUN_DETECT_H

#include <stdbool.h>

/* Whether the job is one call of a launcher, perhaps behind a command such as env or time. */
bool run_is_launcher(const char *const *job);
/* The program and its arguments, behind a launcher and such commands. */
const char *const *run_program_of(const char *const *job);

/* The names after which the default DIR is called (default_dir.h). The first is that of the job, or
 * of a launcher's program. The second also looks behind an interpreter, for its script or module. */
const char *run_name_of(const char *const *job);
const char *run_script_name_of(const char *const *job);

#endif
