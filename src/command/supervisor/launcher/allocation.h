/* The allocation of a batch job as the hosts of a run, whichever launcher it uses. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_ALLOCATION_H
#define CAIRN_SUPERVISOR_LAUNCHER_ALLOCATION_H

#include "command/scheduler/job.h"
#include "command/supervisor/console.h"
#include "command/supervisor/launcher/hosts.h"

cairn_status cairn_allocation_write_hostfile(const cairn_allocation *allocation, const char *path, cairn_error *error);
/* The reverse, into an empty allocation, which gets each host once, and none with "slots=0" or a later
 * line "^HOST". A line without "slots=" counts as one slot, or as `lone` slots if its host has no
 * other line. Returns false without memory. */
bool cairn_allocation_parse_hostfile(cairn_allocation *allocation, const char *text, uint32_t lone);
cairn_status cairn_allocation_read_hostfile(cairn_allocation *allocation, const char *path, uint32_t lone,
                                            cairn_error *error);
/* The index of a host, or the number of hosts. */
uint32_t cairn_allocation_find(const cairn_allocation *allocation, const char *name);
/* Gives a host more slots, and appends it if it is new. Returns false without memory. */
bool cairn_allocation_add(cairn_allocation *allocation, const char *name, uint32_t slots);
void cairn_allocation_remove(cairn_allocation *allocation, uint32_t index);
/* Asks the batch system which nodes have left the allocation or do not respond, and marks them as
 * lost. Returns whether any of them is new. */
bool cairn_allocation_find_lost(const cairn_allocation *allocation, cairn_hosts *hosts, cairn_console *console);

#endif
