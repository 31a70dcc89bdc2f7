/* Suspending the processes below one of this host. */
#ifndef CAIRN_OS_HOST_SUSPEND_H
#define CAIRN_OS_HOST_SUSPEND_H

#include <sys/types.h>

/* Parents are stopped first and continued last, so that none sees its children stopped. Processes
 * with the name `spared` keep running; it may be NULL. */
void cairn_suspend_below(pid_t pid, const char *spared);
void cairn_continue_below(pid_t pid);

#endif
