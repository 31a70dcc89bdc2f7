/* When a new `cairn hold` may begin, as a pure function.
 *
 * Holds that overlap would keep a snapshot away for ever. So the gate closes while one is due: a new
 * hold waits until the open ones have ended and the snapshot is taken.
 *
 * But an open hold may need the new one, as when it awaits a pool of workers that hold too. Nobody
 * can see that, so the wait is given up if the oldest hold outlasts it. The gate then stays open
 * until the holds that were open have ended. The next wait is twice as long, so holds that are only
 * slow cannot starve the snapshot either. */
#ifndef CAIRN_IMAGE_HOLD_GATE_H
#define CAIRN_IMAGE_HOLD_GATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define CAIRN_HOLD_FIRST_WAIT_MS INT64_C(10000)
#define CAIRN_HOLD_DOUBLINGS_MAX 20
#define CAIRN_HOLD_NONE          UINT32_MAX

/* All holders of a tree share it. The times are monotonic milliseconds. */
typedef struct cairn_hold_gate {
    _Atomic int64_t closed_until; /* 0: no hold has begun to wait */
    _Atomic int64_t open_until;
    _Atomic uint32_t vain_waits; /* since the newest snapshot */
    _Atomic uint32_t holds;      /* that have begun; they are numbered from 0 */
    _Atomic uint32_t awaited;    /* the oldest open one when `closed_until` was set */
    _Atomic uint32_t outlasting; /* the holds below this number had begun before a wait was given up */
} cairn_hold_gate;

/* Where a hold stands when it asks to begin. */
typedef enum cairn_hold_turn {
    CAIRN_HOLD_NEW,
    CAIRN_HOLD_WAITING, /* it has asked for the snapshot, which holds still put off */
    CAIRN_HOLD_SERVED,  /* that request has had another outcome */
    CAIRN_HOLD_NESTED   /* an open hold is known to need it */
} cairn_hold_turn;

/* For a new hold while a snapshot is due. `oldest` is the number of the oldest open hold, or
 * CAIRN_HOLD_NONE. Returns how long the new one is to wait, or 0 if it may begin. */
static inline int64_t cairn_hold_gate_wait(cairn_hold_gate *gate, uint32_t oldest, int64_t now)
{
    const uint32_t vain_waits = gate->vain_waits;
    const int64_t length = CAIRN_HOLD_FIRST_WAIT_MS
                           << (vain_waits < CAIRN_HOLD_DOUBLINGS_MAX ? vain_waits : CAIRN_HOLD_DOUBLINGS_MAX);
    int64_t end = gate->closed_until;

    if (oldest < gate->outlasting || now < gate->open_until) {
        return 0;
    }
    if (now < end) {
        return end - now;
    }
    if (end == 0 || oldest != gate->awaited) {
        gate->closed_until = now + length;
        gate->awaited = oldest;
        return length;
    }
    gate->outlasting = gate->holds;
    if (oldest == CAIRN_HOLD_NONE) { /* the hold in the way is another rank's, whose end does not show here */
        gate->open_until = now + length;
    }
    if (atomic_compare_exchange_strong(&gate->closed_until, &end, 0)) { /* one of the waiting holds counts it */
        gate->vain_waits++;
    }
    return 0;
}

/* The snapshot is taken, or something else than a hold prevents it. */
static inline void cairn_hold_gate_reset(cairn_hold_gate *gate)
{
    gate->closed_until = 0;
    gate->open_until = 0;
    gate->vain_waits = 0;
    gate->outlasting = 0;
}

#endif
