/* Who waits for whom, and will do so for ever. A pure core.
 *
 * It gets two looks at all processes, the second one begun when the first was over. Who has the
 * same wait in both stood in it all the time between. So there was a moment at which all of these
 * stood still together, with the counts of messages that they have written down: a consistent
 * state.
 *
 *   I1  A process is stuck only if all who could end its wait are stuck: the sender that it waits
 *       for; every process, if it takes a message of anybody or waits for a key or condition; the
 *       holders of the lock or of all permits. In a barrier it is stuck if one who has to come is.
 *   I2  It is not stuck if what it waits for is on its way: a message that was sent and not consumed,
 *       a change that it has not seen, the word that the barrier is full.
 *   I3  Whoever is stuck once is so for ever. So an answer is no false alarm, however late it comes.
 *
 * The stuck ones are the largest set with I1 and I2: who can go on is taken away, until nobody else
 * can. This is the graph of waits of Chandy, Misra and Haas, and whoever waits for any message may
 * go on by any edge. */
#ifndef CAIRN_DETECTOR_DEADLOCK_H
#define CAIRN_DETECTOR_DEADLOCK_H

#include "rundir/blocked.h"

typedef struct cairn_deadlock_look {
    const cairn_blocked *blocked;       /* [count]; serial 0: it does not wait */
    const cairn_blocked_counts *counts; /* [count] */
    bool outside;                       /* keys may be changed, and conditions notified of, from outside */
} cairn_deadlock_look;

/* stuck: [count]. Returns how many are. */
uint32_t cairn_deadlock_find(const cairn_deadlock_look *before, const cairn_deadlock_look *after, uint32_t count,
                             bool *stuck);
/* For whom a stuck process waits; of several, the first that is stuck. */
uint32_t cairn_deadlock_next(const cairn_blocked *blocked, const bool *stuck, uint32_t count, uint32_t process);
/* A circle of these: `cycle`, [count], gets its processes, each waiting for the next, the last one
 * for the first. Returns its length. */
uint32_t cairn_deadlock_cycle(const cairn_blocked *blocked, const bool *stuck, uint32_t count, uint32_t *cycle);

#endif
