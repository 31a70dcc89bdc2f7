/* How much memory a process may still take before the kernel ends somebody for it. */
#ifndef CAIRN_OS_MEMORY_H
#define CAIRN_OS_MEMORY_H

#include <stdint.h>

/* Bytes that are free or reclaimable on this host, or in the tightest of this process's control
 * groups (v1 or v2, at their usual mount points). `root` is "", or in tests a directory that stands
 * for /. Returns 0 if that is unknown. */
uint64_t cairn_memory_available(const char *root);

#endif
