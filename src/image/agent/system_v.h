/* What the rest of the agent calls for System V shared memory, message queues and semaphores. */
#ifndef CAIRN_IMAGE_AGENT_SYSTEM_V_H
#define CAIRN_IMAGE_AGENT_SYSTEM_V_H

#include <stdbool.h>
#include <ucontext.h>

/* For syscall(2): makes the call if it is one of System V. *result is then what syscall returns,
 * and errno is set. */
bool cairn_system_v_syscall(long number, const long arguments[6], long *result);

/* In one thread of each process, once the whole tree has stopped. Returns what cannot be saved, or
 * NULL. */
const char *cairn_system_v_save(void);
/* In one thread of each restored process. */
void cairn_system_v_restore(void);
/* In each restored thread, with the registers that it continues with. */
void cairn_system_v_continue(ucontext_t *context);

#endif
