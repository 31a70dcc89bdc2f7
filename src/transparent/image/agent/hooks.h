/* What the wrappers of clocks and waits need from the rest of the agent. */
#ifndef CAIRN_IMAGE_AGENT_HOOKS_H
#define CAIRN_IMAGE_AGENT_HOOKS_H

#include "transparent/image/control.h"

/* CAIRN_CONTROL_CLOCK_BYTES bytes, aligned to 8, which all processes of the tree share and its
 * image has. They are zero at the start. NULL outside a tree. */
void *cairn_agent_clock_state(void);

/* Whether a system call could read these bytes. A wrapper asks before it reads what the C library
 * only passes on, so that a bad pointer still gives EFAULT. Async-signal-safe, and keeps errno. */
bool cairn_is_readable(const void *data, size_t bytes);
/* Valgrind would report the agent's probes of pages and of the processor as errors of the program. */
bool cairn_is_under_valgrind(void);

/* For syscall(2): makes the call if it has a process id or a thread id, or executes a program.
 * *result is then what syscall returns, and errno is set. */
bool cairn_agent_syscall(long number, const long arguments[6], long *result);

#endif
