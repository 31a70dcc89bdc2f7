/* Which hosts are down. Outside a batch system nobody can be asked, and a launcher that cannot
 * start names at most one of them. So the launcher is tried with `true` on each host. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_REACH_H
#define CAIRN_SUPERVISOR_LAUNCHER_REACH_H

#include "command/supervisor/launcher/launcher.h"

/* Appends the hosts on which that fails to `silent`. `command` is the launcher's, up to the
 * option that takes a host, and `program` is its executable or NULL. */
void cairn_reach_find_silent(const char *program, const cairn_command *command, const cairn_nodelist *hosts,
                             cairn_nodelist *silent);
/* The same with the launcher of a plan, which must have `reach`. */
void cairn_reach_by_plan(const cairn_launch_plan *plan, const cairn_nodelist *hosts, cairn_nodelist *silent);

#endif
