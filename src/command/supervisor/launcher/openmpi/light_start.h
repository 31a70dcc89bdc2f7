/* Shortens the start of mpirun and of companions that are all on one host, and use no network. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_OPENMPI_LIGHT_START_H
#define CAIRN_SUPERVISOR_LAUNCHER_OPENMPI_LIGHT_START_H

#include "command/supervisor/launcher/launcher.h"

/* Sets only variables that the user has not set, and that the program will not inherit. */
void cairn_openmpi_start_lightly(const cairn_launch_plan *plan, cairn_command *command);

#endif
