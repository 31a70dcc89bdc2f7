/* The doorbell of a process that sleeps in cairn_link_rest. It lies in shared memory, so that other
 * processes of the host can ring it. Images of programs contain this layout
 * (transparent/port/port.h). */
#ifndef CAIRN_CHANNEL_BELL_H
#define CAIRN_CHANNEL_BELL_H

#include <linux/futex.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define CAIRN_BELL_FILE_BYTES 4096U
#define CAIRN_BELL_AT         64U /* its offset in that file */

/* The values of a futex while its owner sleeps, or is about to. Otherwise it is 0. */
enum {
    CAIRN_FUTEX_WAITS = 1,
    CAIRN_FUTEX_DOZES = 2 /* it waits for nothing in particular, and routine frames do not wake it */
};

typedef struct cairn_bell {
    _Atomic uint32_t sleeps;  /* such a futex */
    _Atomic uint32_t refused; /* a peer has set lane.refused (lane.h) */
    _Atomic uint32_t rung;    /* while the owner was awake: it skips its next sleep */
} cairn_bell;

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

/* Ends the owner's sleep, or else its next one. */
static inline void cairn_bell_ring(cairn_bell *bell)
{
    atomic_store(&bell->rung, 1);
    cairn_futex_wake(&bell->sleeps);
}

#endif
