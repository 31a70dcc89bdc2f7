/* The hosts of a launch, for Hydra. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_HYDRA_HOSTS_H
#define CAIRN_SUPERVISOR_LAUNCHER_HYDRA_HOSTS_H

#include "command/supervisor/launcher/launcher.h"

/* Appends a line of a hostfile in Hydra's format, "NAME:SLOTS user=USER". A line that has neither
 * "slots=" nor "USER@" is taken to be in that format. */
void cairn_hydra_translate_host(const char *line, cairn_pack *lines);
/* Writes the placement's hostfile in that format, as RUNDIR_HOSTS_BY_RANK. */
cairn_status cairn_hydra_write_hosts(const cairn_launch_plan *plan, cairn_error *error);
/* Whether an ssh or srun of this mpiexec has failed. Hydra before 4.2 then waits for ever. */
bool cairn_hydra_has_lost_starter(pid_t mpiexec);

#endif
