/* The clocks that a time namespace can shift, in the order of cairn_tree_control_namespace. */
#ifndef CAIRN_IMAGE_TREE_CLOCKS_H
#define CAIRN_IMAGE_TREE_CLOCKS_H

#include "transparent/image/system_call.h"

#include <time.h>

enum { CAIRN_TREE_MONOTONIC, CAIRN_TREE_BOOTTIME, CAIRN_TREE_CLOCKS };

/* The calling process's reading, in nanoseconds. */
static inline int64_t cairn_tree_clock(int which)
{
    struct timespec now = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, which == CAIRN_TREE_MONOTONIC ? CLOCK_MONOTONIC : CLOCK_BOOTTIME, &now);
    return (now.tv_sec * 1000000000) + now.tv_nsec;
}

#endif
