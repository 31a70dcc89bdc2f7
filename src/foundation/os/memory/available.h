/* How much memory a process may still take before the kernel ends somebody for it. */
#ifndef CAIRN_OS_MEMORY_H
#define CAIRN_OS_MEMORY_H

#include <stdint.h>

/* Bytes that are free or reclaimable on this host, or in the tightest of this process's control
 * groups (v1 or v2, at their usual mount points). `root` is "", or in tests a directory that stands
 * for /. Returns 0 if that is unknown. */
uint64_t cairn_memory_available(const char *root);
/* All memory of this host, or 0. */
uint64_t cairn_memory_installed(const char *root);
/* The lowest limit of those control groups. Without one, it is more than any host has. */
uint64_t cairn_memory_group_limit(const char *root);

/* Processes of this process's control groups that the kernel has killed for lack of memory. */
typedef struct cairn_memory_kills {
    uint64_t count;
    uint64_t group; /* identifies the one that has counted them, on this host */
    uint64_t limit; /* the tightest one in bytes; 0: there is none */
} cairn_memory_kills;

cairn_memory_kills cairn_memory_kills_read(const char *root);

#endif
