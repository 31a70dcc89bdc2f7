/* The part of arch.h that exists on every processor, and that code outside --transparent uses. Its
 * functions need nothing of the C library, so protocol cores can call them. A processor without a
 * directory of its own gets the portable definitions. */
#ifndef CAIRN_ARCH_CORE_H
#define CAIRN_ARCH_CORE_H

#include <stddef.h>
#include <stdint.h>

/* System calls that the headers of Linux 4.18 lack. All processors number them alike. */
enum {
    CAIRN_SYS_PIDFD_SEND_SIGNAL = 424,
    CAIRN_SYS_IO_URING_SETUP = 425,
    CAIRN_SYS_IO_URING_ENTER = 426,
    CAIRN_SYS_PIDFD_OPEN = 434,
    CAIRN_SYS_CLONE3 = 435,
    CAIRN_SYS_CLOSE_RANGE = 436,
    CAIRN_SYS_OPENAT2 = 437,
    CAIRN_SYS_PIDFD_GETFD = 438,
    CAIRN_SYS_EPOLL_PWAIT2 = 441,
    CAIRN_SYS_QUOTACTL_FD = 443,
    CAIRN_SYS_FUTEX_WAITV = 449,
    CAIRN_SYS_FCHMODAT2 = 452,
    CAIRN_SYS_FUTEX_WAIT = 455,
    CAIRN_SYS_MSEAL = 462,
    CAIRN_SYS_SETXATTRAT = 463
};

#if defined(__x86_64__) && defined(__LP64__)
#include "foundation/arch/x86_64/core.h"
#define CAIRN_ARCH_PORT "foundation/arch/x86_64/arch.h"
#elif defined(__aarch64__) && defined(__LP64__) && defined(__AARCH64EL__)
#include "foundation/arch/aarch64/core.h"
#define CAIRN_ARCH_PORT "foundation/arch/aarch64/arch.h"
#else

/* The address at which a signal has interrupted a thread, from its ucontext_t; 0: unknown. */
#define CAIRN_ARCH_INSTRUCTION(context) ((void)(context), (uintptr_t)0)

/* The processor's clock, or the argument where it has none. */
#define CAIRN_ARCH_TICKS_OR(otherwise)  (otherwise)

/* For each round of a loop that waits for another core. */
static inline void cairn_arch_pause(void)
{
}

/* A store to a cache line that another core has read waits until that core has given it up. This
 * begins that early. Any address is harmless. */
static inline void cairn_prefetch_for_store(const void *address)
{
    __builtin_prefetch(address, 1);
}

/* Leaves the vector registers in a state that does not slow the job down. Every call of Cairn does
 * this before it returns to the job or calls it back. */
static inline void cairn_registers_clean(void)
{
}

#endif

/* The kernel's page, as a uint64_t, and the largest that a kernel for this processor may have. Only
 * the latter is a constant everywhere. getpagesize reads a variable that is set before any code of
 * a program runs, so it works in signal handlers and with a foreign thread pointer. Protocol cores
 * and cairn-loader cannot call it. */
#ifndef CAIRN_PAGE_BYTES
#include <unistd.h>
#define CAIRN_PAGE_BYTES      ((uint64_t)getpagesize())
#define CAIRN_MOST_PAGE_BYTES UINT64_C(65536)
#endif
#define CAIRN_LEAST_PAGE_BYTES UINT64_C(4096) /* on any processor */

/* What one page of a page table maps: 2 MiB, 32 MiB or 512 MiB. */
#define CAIRN_HUGE_PAGE_BYTES (CAIRN_PAGE_BYTES * (CAIRN_PAGE_BYTES / sizeof(uint64_t)))
/* The unit in which Cairn takes memory and gives it back, which is the smallest huge page. */
#define CAIRN_MEMORY_STEP_BYTES ((size_t)2 << 20)

#endif
