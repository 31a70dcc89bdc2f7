/* When the times of a file can be trusted to show its next change. */
#ifndef CAIRN_OS_HOST_FILE_TIME_H
#define CAIRN_OS_HOST_FILE_TIME_H

#include <stdbool.h>
#include <stdint.h>

/* Whether every change from `now_ns` on gives the file a later time than `file_ns`. Lustre counts
 * whole seconds, and before Linux 6.13 all changes within a tick get the same time. Read the clock
 * before the file's contents. */
static inline bool cairn_file_time_is_settled(uint64_t file_ns, uint64_t now_ns)
{
    return file_ns + UINT64_C(2000000000) < now_ns;
}

#endif
