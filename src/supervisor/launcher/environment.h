/* The environment through which the supervisor configures the ranks. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_ENVIRONMENT_H
#define CAIRN_SUPERVISOR_LAUNCHER_ENVIRONMENT_H

#include "supervisor/launcher/launcher.h"

/* Sets the variables that do not depend on the launcher. */
void cairn_launch_environment(const cairn_launch_plan *plan, cairn_command *command);

#endif
