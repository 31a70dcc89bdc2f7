/* System calls without the C library, for the loader and the agent. A failure is a negative
 * errno. */
#ifndef CAIRN_IMAGE_SYSTEM_CALL_H
#define CAIRN_IMAGE_SYSTEM_CALL_H

#include <stdint.h>
#include <sys/syscall.h>

static inline long cairn_system_call(long number, long a, long b, long c, long d, long e, long f)
{
    register long r10 __asm__("r10") = d;
    register long r8 __asm__("r8") = e;
    register long r9 __asm__("r9") = f;

    __asm__ volatile("syscall"
                     : "+a"(number)
                     : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    return number;
}

/* CAIRN_SYSTEM_CALL(SYS_close, fd): arguments may be pointers, and missing ones are 0. */
#define CAIRN_SYSTEM_CALL(...) CAIRN_SYSTEM_CALL_6(__VA_ARGS__, 0, 0, 0, 0, 0, 0, 0)
#define CAIRN_SYSTEM_CALL_6(number, a, b, c, d, e, f, ...)                                                             \
    cairn_system_call(number, (long)(a), (long)(b), (long)(c), (long)(d), (long)(e), (long)(f))

/* The argument of rt_sigaction. All zeros is the default action. */
typedef struct cairn_kernel_action {
    uint64_t handler, flags, restorer, mask;
} cairn_kernel_action;

#define CAIRN_SIGNAL_BIT(signal) (UINT64_C(1) << ((signal)-1))

#endif
