/* Runs the bare agent in a traced thread. calls.c makes the thread execute code, load.c puts the
 * agent into its process, and inject.c has the course. A failure is a negative errno; -ESRCH means
 * that the thread has ended, or is no longer the tracer's to change. */
#ifndef CAIRN_IMAGE_BARE_INJECT_PARTS_H
#define CAIRN_IMAGE_BARE_INJECT_PARTS_H

#include "transparent/image/bare/bare.h"

#include <errno.h>
#include <sys/ptrace.h>

/* These need all of the thread's signals blocked. The first continues it at `address`, until a call
 * with that number has returned, and gives its result. */
long cairn_inject_run(pid_t thread, uint64_t address, const cairn_arch_call *call);
/* Brings it to where the kernel delivers signals, and restarts interrupted calls. */
long cairn_inject_settle(pid_t thread);
/* Returns the entry of the process's bare agent, which is loaded if there is none. */
long cairn_inject_load(pid_t thread, uint64_t vdso);

#endif
