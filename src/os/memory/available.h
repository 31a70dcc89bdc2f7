/* How much memory a process may still take before the kernel ends somebody for it. */
#ifndef CAIRN_OS_MEMORY_H
#define CAIRN_OS_MEMORY_H

#include <stdint.h>

/* Bytes that are free, or filled with what can be read again: on this host, or in the tightest of this process's control
 * groups, v1 and v2, where these are mounted as everywhere. root: "", or in tests a folder that stands for /. 0: nobody says. */
uint64_t cairn_memory_available(const char *root);

#endif
