/* How much memory a process may still take before the kernel ends somebody for it. */
#ifndef CAIRN_OS_MEMORY_H
#define CAIRN_OS_MEMORY_H

#include "foundation/os/memory/group.h"

#include <stdint.h>

typedef enum cairn_bound_kind {
    CAIRN_BOUND_RESIDENT, /* on the pages in use, of all processes of a host or a control group */
    CAIRN_BOUND_COMMIT,   /* on the host's mappings, with vm.overcommit_memory = 2 */
    CAIRN_BOUND_PROCESS   /* on this process's mappings: RLIMIT_AS, RLIMIT_DATA */
} cairn_bound_kind;

typedef struct cairn_memory_bound {
    cairn_bound_kind kind;
    uint64_t limit;
    /* Free, or clean page cache. Dirty pages, shared memory and tmpfs count as used, and swap space
     * does not count. */
    uint64_t left;
} cairn_memory_bound;

#define CAIRN_BOUNDS_MAX 24

typedef struct cairn_memory_bounds {
    size_t count;
    cairn_memory_bound of[CAIRN_BOUNDS_MAX];
} cairn_memory_bounds;

/* All limits that apply to this process, which is in `group`. `root` is as in group.h. */
cairn_memory_bounds cairn_memory_bounds_read(const char *root, const cairn_memory_group *group);

/* What is left on this host, or in the tightest of this process's control groups. 0: unknown. */
uint64_t cairn_memory_available(const char *root);
/* All memory of this host, or 0. */
uint64_t cairn_memory_installed(const char *root);
/* The lowest limit of those control groups. Without one, it is more than any host has. */
uint64_t cairn_memory_group_limit(const char *root);

/* Processes that the kernel has killed for lack of memory, at a group's limit or the host's: those
 * of this process's control groups, or if no group counts them, those of the host. */
typedef struct cairn_memory_kills {
    uint64_t count;
    uint64_t group; /* identifies the one that has counted them, on this host */
    uint64_t limit; /* the tightest one in bytes; 0: there is none */
} cairn_memory_kills;

cairn_memory_kills cairn_memory_kills_read(const char *root);

#endif
