/* The doorbell of a process that sleeps in cairn_link_rest. It lies in shared memory, so that other
 * processes of the host can ring it. Images of programs contain this layout
 * (transparent/port/port.h). */
#ifndef CAIRN_CHANNEL_BELL_H
#define CAIRN_CHANNEL_BELL_H

#include "foundation/os/futex.h"

#define CAIRN_BELL_FILE_BYTES 4096U
#define CAIRN_BELL_AT         64U /* its offset in that file */

typedef struct cairn_bell {
    _Atomic uint32_t sleeps;  /* a futex */
    _Atomic uint32_t refused; /* a peer has set lane.refused (lane.h) */
    _Atomic uint32_t rung;    /* while the owner was awake: it skips its next sleep */
} cairn_bell;

/* Ends the owner's sleep, or else its next one. */
static inline void cairn_bell_ring(cairn_bell *bell)
{
    atomic_store(&bell->rung, 1);
    cairn_futex_wake(&bell->sleeps);
}

#endif
