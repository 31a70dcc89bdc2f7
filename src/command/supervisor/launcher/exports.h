/* The variables that a transparent program gets on every host, although the carrier would not pass
 * them there. Open MPI's mpirun passes hardly any, whereas a program of MPICH's family expects the
 * whole environment, as Hydra gives it.
 *
 * They go through a private file in DIR (companion/task.c reads it). Options for mpirun would apply
 * to the companions too, which may need other libraries, and would have to fit a command line. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_EXPORTS_H
#define CAIRN_SUPERVISOR_LAUNCHER_EXPORTS_H

#include "command/supervisor/launcher/launcher.h"

/* Writes the file if the launch needs one, and sets `path` to it or to "". `command` has the changes
 * that the supervisor makes to the launcher's environment. */
cairn_status cairn_exports_write(const cairn_launch_plan *plan, cairn_command *command, char path[CAIRN_PATH_BYTES],
                                 cairn_error *error);

#endif
