/* The identity of this host, and random bytes. */
#ifndef CAIRN_OS_HOST_H
#define CAIRN_OS_HOST_H

#include <cairn/status.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_HOST_NAME_BYTES 65 /* Linux's limit, and the NUL */

/* Writes the host name, or "" if it is unknown, and returns `name`. */
const char *cairn_host_name(char name[static CAIRN_HOST_NAME_BYTES]);
/* The kernel's id of this boot, or "". Monotonic clocks compare only between processes with the same one. */
void cairn_host_boot_id(char *id, size_t capacity);
/* An id of this host, from its name and boot id. The name alone is not enough: containers on different
 * hosts may share one. Processes with the same id fail together when the host does. */
uint64_t cairn_place_host(void);
/* The same with the pid namespace: a pid means the same to processes with the same id. Never 0. */
uint64_t cairn_place(void);
/* An id of the kernel and the network namespace: processes with the same one share a loopback. */
uint64_t cairn_place_network(void);
/* The hardware threads that affinity and CPU quota allow, at least 1. See also os/cpu/cores.h. */
uint32_t cairn_host_threads(void);
/* Fills `data` from the kernel's generator. It is good for ids and for secrets. `error` may be NULL. */
cairn_status cairn_random(void *data, size_t bytes, cairn_error *error);

#endif
