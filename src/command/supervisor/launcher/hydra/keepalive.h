/* Hydra does not probe the connections between mpiexec and its proxies. A host that is cut off or
 * loses power would never be noticed, and neither would its ranks be killed. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_HYDRA_KEEPALIVE_H
#define CAIRN_SUPERVISOR_LAUNCHER_HYDRA_KEEPALIVE_H

#include <sys/types.h>

/* Makes the TCP connections of a process fail after 20 s of silence, also those that it will
 * accept. It is this process, or since Linux 5.6 a child. A failure is ignored. */
void cairn_hydra_keep_alive(pid_t pid);

#endif
