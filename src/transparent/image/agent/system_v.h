/* What the rest of the agent calls for System V shared memory, message queues and semaphores. */
#ifndef CAIRN_IMAGE_AGENT_SYSTEM_V_H
#define CAIRN_IMAGE_AGENT_SYSTEM_V_H

#include "transparent/image/ipc/table.h"

#include <stdbool.h>

/* For syscall(2): makes the call if it is one of System V. *result is then what syscall returns,
 * and errno is set. */
bool cairn_system_v_syscall(long number, const long arguments[6], long *result);

/* In one thread of each process, once the whole tree has stopped. Returns what cannot be saved, or
 * NULL. */
const char *cairn_system_v_save(void);
/* In one thread of each restored process. */
void cairn_system_v_restore(void);

/* The rest is for system_v_state.c, from system_v.c. The ids are the kernel's. */

/* IPC_STAT, with the history as the program is to see it. `is_inside` tells for each of its pids
 * whether the kernel's is that of a user in the tree. Returns the number of semaphores, 0, or a
 * negative errno. */
long cairn_system_v_history(cairn_ipc_kind kind, int32_t id, cairn_ipc_history *history, bool is_inside[2]);
/* What GETPID is to return, if the kernel has returned `pid`. */
int32_t cairn_system_v_last_user(int32_t id, uint32_t number, int32_t pid);
/* Notes that this process makes calls. */
void cairn_system_v_add_user(void);

#endif
