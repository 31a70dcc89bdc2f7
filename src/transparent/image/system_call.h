/* System calls without the C library, for the loader and the agent. A failure is a negative
 * errno. */
#ifndef CAIRN_IMAGE_SYSTEM_CALL_H
#define CAIRN_IMAGE_SYSTEM_CALL_H

#include "foundation/arch/arch.h"

#include <time.h>

/* CAIRN_SYSTEM_CALL(SYS_close, fd): arguments may be pointers, and missing ones are 0. */
#define CAIRN_SYSTEM_CALL(...) CAIRN_SYSTEM_CALL_6(__VA_ARGS__, 0, 0, 0, 0, 0, 0, 0)
#define CAIRN_SYSTEM_CALL_6(number, a, b, c, d, e, f, ...)                                                             \
    cairn_system_call(number, (long)(a), (long)(b), (long)(c), (long)(d), (long)(e), (long)(f))

/* Waits for a millisecond, or less if a signal comes. */
static inline void cairn_system_nap(void)
{
    (void)CAIRN_SYSTEM_CALL(SYS_ppoll, NULL, 0, &(struct timespec){.tv_nsec = 1000000});
}

/* The argument of rt_sigaction. All zeros is the default action. */
typedef struct cairn_kernel_action {
    uint64_t handler, flags, restorer, mask;
} cairn_kernel_action;

#define CAIRN_SIGNAL_BIT(signal) (UINT64_C(1) << ((signal)-1))

#endif
