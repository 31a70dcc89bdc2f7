/* Chooses the id of the next process or thread in the caller's PID namespace, without the C
 * library. clone3 could do that only from Linux 5.5 on. */
#ifndef CAIRN_IMAGE_NEXT_ID_H
#define CAIRN_IMAGE_NEXT_ID_H

#include "transparent/image/system_call.h"

#include <fcntl.h>

/* Needs CAP_SYS_ADMIN. If the id is in use, the next free one is given. Returns a negative errno
 * after a failure. */
static inline long cairn_set_next_id(int32_t id)
{
    const long fd = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, "/proc/sys/kernel/ns_last_pid", O_WRONLY | O_CLOEXEC);
    char digits[10];
    char *at = digits + sizeof digits;

    if (fd < 0) {
        return fd;
    }
    for (uint32_t rest = (uint32_t)id - 1; rest > 0; rest /= 10) {
        *--at = (char)('0' + (rest % 10));
    }
    const long result = CAIRN_SYSTEM_CALL(SYS_write, fd, at, digits + sizeof digits - at);
    (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    return result;
}

#endif
