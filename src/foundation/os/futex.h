/* A word on which a thread sleeps until another thread or process wakes it. */
#ifndef CAIRN_OS_FUTEX_H
#define CAIRN_OS_FUTEX_H

#include <linux/futex.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* The values of a futex while its owner sleeps, or is about to. Otherwise it is 0. */
enum {
    CAIRN_FUTEX_WAITS = 1,
    CAIRN_FUTEX_DOZES = 2 /* it waits for nothing in particular, and routine frames do not wake it */
};

/* Sleeps for less than a second while the futex has this value. */
static inline void cairn_futex_sleep(_Atomic uint32_t *sleeps, uint32_t value, long nanoseconds)
{
    const struct timespec time = {0, nanoseconds};

    (void)syscall(SYS_futex, sleeps, FUTEX_WAIT, value, &time, NULL, 0);
}

/* Wakes the owner of the futex, if it sleeps. The caller orders this after what it announces. */
static inline void cairn_futex_wake(_Atomic uint32_t *sleeps)
{
    if (__builtin_expect(atomic_load(sleeps) != 0, 0) && atomic_exchange(sleeps, 0) != 0) {
        (void)syscall(SYS_futex, sleeps, FUTEX_WAKE, 1, NULL, NULL, 0);
    }
}

#endif
