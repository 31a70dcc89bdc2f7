/* Tells a job script from a program that is to run in every rank. */
#ifndef CAIRN_CLI_RUN_DETECT_H
#define CAIRN_CLI_RUN_DETECT_H

#include <stdbool.h>

/* Whether the command is a launcher, or a script whose text calls one or has #SBATCH lines. In
 * doubt it is not: the call of a launcher is noticed when it happens, whereas an MPI program that
 * is taken for a script would run on one rank. */
bool run_is_script(const char *const *job);

/* The name after which the default DIR is called: behind a launcher, that of its program. */
const char *run_name_of(const char *const *job);

#endif
