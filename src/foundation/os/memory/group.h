/* The control groups that account for this process's memory and processor time, and their files. */
#ifndef CAIRN_OS_MEMORY_GROUP_H
#define CAIRN_OS_MEMORY_GROUP_H

#include "foundation/base/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct cairn_memory_group {
    char path[CAIRN_PATH_BYTES]; /* of its directory */
    size_t mount_bytes;          /* the beginning of `path` that is the mount point */
    int version;                 /* 1 or 2; 0: there is no such group */
} cairn_memory_group;

/* This process's own group. Its directory may be missing in a container, where only a group above
 * it is mounted. `root` is "", or in tests a directory that stands for /. */
cairn_memory_group cairn_memory_group_find(const char *root);
/* Moves to the group above. At the mount point, `version` becomes 0. */
void cairn_memory_group_ascend(cairn_memory_group *group);

/* How many of `count` processors the CPU quotas of this process's groups allow, rounded up. */
uint32_t cairn_group_processors(const char *root, uint32_t count);

/* Reads the number in a file of the kernel: the one after `name` at the beginning of a line, or
 * with NULL the first. false: there is none, or it is "max". */
bool cairn_counter_read(const char *directory, const char *file, const char *name, uint64_t *number);
/* The same in the text of such a file; 0 if there is none. */
uint64_t cairn_counter_in(const char *text, const char *name);

#define CAIRN_COUNTERS_BYTES 8192 /* enough for the text */

#endif
