/* Starting Open MPI's daemons with SIGTERM blocked. GNU env can do so since coreutils 8.31. With an
 * older one Cairn's own command does, which the other hosts must then have at the same path. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_NO_SIGTERM_H
#define CAIRN_SUPERVISOR_LAUNCHER_NO_SIGTERM_H

#include "foundation/base/limits.h"

#include <stdbool.h>

/* As the first argument of `cairn`; the others are those of env. It is not for users. */
#define CAIRN_NO_SIGTERM_OPTION "--block-signal=TERM"

/* Writes the words that precede variables and a command. Returns false if there are none. */
bool cairn_no_sigterm_prefix(char prefix[static CAIRN_PATH_BYTES]);
/* Executes `env` with the arguments that follow argv[1]. Returns an exit status after a failure. */
int cairn_no_sigterm_run(char **argv);

#endif
