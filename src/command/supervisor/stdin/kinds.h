/* Decides what a rollback can do about each descriptor that the caller has given (os/given.h). */
#ifndef CAIRN_SUPERVISOR_STDIN_KINDS_H
#define CAIRN_SUPERVISOR_STDIN_KINDS_H

#include "command/supervisor/launcher/input.h"

/* Whether it is a directory, or a device such as /dev/zero that can simply be opened again. */
bool cairn_kinds_is_stateless(int fd);
/* Completes the list, once standard input has been chosen. */
void cairn_kinds_decide(const cairn_job_input *input, const cairn_run_options *options);

#endif
