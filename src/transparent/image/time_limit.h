/* The kernel ends a process that has used up its `ulimit -t` with SIGKILL, which looks like a kill
 * from outside. Until the process is reaped, its processor time and its limit tell the two
 * apart. */
#ifndef CAIRN_IMAGE_TIME_LIMIT_H
#define CAIRN_IMAGE_TIME_LIMIT_H

#include "transparent/image/control.h"
#include "transparent/image/system_call.h"

#include <sys/resource.h>

/* If that is why the process dies, records the kill as one that the tree has sent. Call it before
 * cairn_tree_control_note_death. `pid` is the id that the caller sees, and `inner` that in the
 * tree. */
static inline void cairn_note_time_limit(cairn_tree_control *control, int32_t pid, int32_t inner, int signal)
{
    /* The kernel compares the limit with this clock, CPUCLOCK_PROF, which has no name in libc. */
    const int32_t clock = (int32_t)(~(uint32_t)pid << 3);
    struct rlimit limit = {0};
    struct timespec used = {0};

    if (signal == SIGKILL && inner > 0 && CAIRN_SYSTEM_CALL(SYS_prlimit64, pid, RLIMIT_CPU, NULL, &limit) == 0 &&
        CAIRN_SYSTEM_CALL(SYS_clock_gettime, clock, &used) == 0 && (rlim_t)used.tv_sec >= limit.rlim_max) {
        control->sent[inner] |= cairn_sent_bit(SIGKILL);
        control->has_met_time_limit = true;
    }
}

#endif
