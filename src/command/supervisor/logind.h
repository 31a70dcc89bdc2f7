/* When a user logs out, systemd removes that user's files in /dev/shm (RemoveIPC, on by default)
 * and /run/user/UID. It spares root, system users, and users who are allowed to linger. */
#ifndef CAIRN_SUPERVISOR_LOGIND_H
#define CAIRN_SUPERVISOR_LOGIND_H

#include "command/supervisor/console.h"

/* Warns if that would remove the local snapshots in `directory`. */
void cairn_logind_warn(const char *directory, cairn_console *console);

#endif
