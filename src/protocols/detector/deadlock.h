/* Finds the ranks that will wait for ever. A pure core.
 *
 * It gets two samples of all ranks' records, the second begun after the first was complete. A rank
 * with the same serial in both was in that wait all the time in between, so there was an instant at
 * which all such ranks waited together.
 *
 * The records form a wait-for graph with AND and OR nodes (Bracha and Toueg, "Distributed deadlock
 * detection", 1987):
 *
 *     rank      OR   of its threads: one that returns may end the waits of the others
 *     call      AND  of its requests, or OR for MPI_Waitany and MPI_Waitsome
 *     request   AND  of its terms, as a collective call needs all messages of its current step
 *     term           one rank; or OR of a communicator's members, for MPI_ANY_SOURCE
 *
 *   I1  A rank is stuck only if all ranks that could end its wait are stuck: the sender; all ranks,
 *       for a key or a condition; the holders of the lock or of all permits. In a barrier it is
 *       stuck if one rank that must arrive is.
 *   I2  It is not stuck if what it needs may be in flight: a message that was sent and not consumed,
 *       a message of its own that the peer will answer, a change that it has not seen, or the news
 *       that the barrier is full.
 *   I3  A stuck rank stays stuck, so a result is no false alarm however late it comes.
 *
 * The stuck ranks are the largest set with I1 and I2. The graph is reduced, by removing ranks that
 * can continue, until no more can. */
#ifndef CAIRN_DETECTOR_DEADLOCK_H
#define CAIRN_DETECTOR_DEADLOCK_H

#include "foundation/rundir/blocked.h"

typedef enum cairn_stuck {
    STUCK_NOT,
    STUCK_PROGRAM, /* no call of it returns, but a nonblocking collective call may still advance */
    STUCK_WHOLLY
} cairn_stuck;

typedef struct cairn_deadlock_look {
    const cairn_blocked *blocked; /* [count]; serial 0: it does not wait */
    bool outside;                 /* outside clients may change keys and notify conditions */
} cairn_deadlock_look;

/* Sets stuck[count] to values of cairn_stuck, and returns how many ranks are stuck. */
uint32_t cairn_deadlock_find(const cairn_deadlock_look *before, const cairn_deadlock_look *after, uint32_t count,
                             uint8_t *stuck);
/* The stuck rank because of which a term of `rank` is never satisfied, or BLOCKED_NONE. For a lock
 * it is a holder; for any source, a member other than `rank` if there is one. */
uint32_t cairn_deadlock_blocker(const cairn_blocked *blocked, const uint8_t *stuck, uint32_t count, uint32_t rank,
                                const cairn_blocked_term *term);
/* A stuck rank for which this stuck rank waits. */
uint32_t cairn_deadlock_next(const cairn_blocked *blocked, const uint8_t *stuck, uint32_t count, uint32_t rank);
/* Sets cycle[count] to ranks each of which waits for the next, and the last for the first. Returns
 * their number. */
uint32_t cairn_deadlock_cycle(const cairn_blocked *blocked, const uint8_t *stuck, uint32_t count, uint32_t *cycle);
/* One rank's counts of messages to and from `peer`. Never NULL. */
const cairn_blocked_channel *cairn_deadlock_channel(const cairn_blocked *blocked, uint32_t peer);

#endif
