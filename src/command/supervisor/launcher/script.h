/* The launch of a serial command or a job script, which needs no launcher. Its companion is a child
 * of the supervisor, and starts no MPI. It knows neither the allocation nor the user's parameters
 * of MPI: those are for the steps. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_SCRIPT_H
#define CAIRN_SUPERVISOR_LAUNCHER_SCRIPT_H

#include "command/supervisor/launcher/launcher.h"

/* The options of the script's own rank, from those of the whole run. DIR remembers the latter for
 * the steps. The result shares their storage. */
cairn_run_options cairn_script_options(const cairn_run_options *of_run);
/* The companion inherits this descriptor, since it could not open it from another user namespace. */
int cairn_script_command_file(void);

#endif
