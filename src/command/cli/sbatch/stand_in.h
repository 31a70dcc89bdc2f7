/* An sbatch in PATH may lead to Cairn: the stand-in that Cairn installs (command/sbatch.c), or a
 * user's wrapper. Cairn's own calls skip the first kind, but cannot tell the second from a site's
 * wrapper. So each call lists in its environment the programs that it has been through, and a
 * `cairn sbatch` that finds such a list passes the call on to the next one. */
#ifndef CAIRN_CLI_SBATCH_STAND_IN_H
#define CAIRN_CLI_SBATCH_STAND_IN_H

#include "foundation/base/string_list.h"
#include "foundation/os/path.h"

/* The stand-in gives `cairn sbatch` this first argument. */
#define STAND_IN_OPTION "--stand-in"

/* Whether a program is the stand-in of any installation. */
bool stand_in_is(const char *program);
/* Prints the directory for PATH, and returns an exit status. */
int stand_in_print_path(void);

/* For a call of sbatch with these arguments: chooses the program, and adds the changes of its
 * environment. */
cairn_status stand_in_bypass(const char *const *arguments, char program[CAIRN_PATH_BYTES], cairn_strings *environment,
                             cairn_error *error);
/* Whether such a call has led to this process. */
bool stand_in_has_returned(void);
/* Replaces this process by the next sbatch, or returns an exit status. NULL stands for the
 * arguments of the call that has returned. */
int stand_in_pass_on(const char *const *arguments);
/* A job inherits the environment of that call, but is no part of it. */
void stand_in_enter_job(void);

#endif
