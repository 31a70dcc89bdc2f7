/* How writes pass the journal's filter: what agents and the journal share for that.
 * docs/internals/writes.md explains the method.
 *
 * Images contain the agent's side, and an undo may read a table that a killed run has left. So all
 * this may be extended, but not changed. */
#ifndef CAIRN_IMAGE_TALLIES_H
#define CAIRN_IMAGE_TALLIES_H

#include <stdatomic.h>
#include <stdint.h>

/* The kernel ignores the upper half of an argument of type int, and the filter reads a mark there:
 * in the descriptor, or the signal. */
#define CAIRN_MARK_PASS    0xca1a55edU /* write, writev and pwrite64 are not stopped */
#define CAIRN_MARK_AGENT   0xca1a55efU /* nor are openat, mmap, recvmsg and rt_sigaction */
#define CAIRN_MARK_ASK     0xca1a55eeU /* a write is, and the journal may open a tally for it */
#define CAIRN_TALLY_OPENED (-4000)     /* the result of a call that was not made for that reason */
/* In the sixth argument of a call that has fewer: a guest makes it, and it is not stopped. */
#define CAIRN_MARK_GUEST 0xca1a55f0U

/* fchmod(CAIRN_TALLIES_REQUEST, CAIRN_TALLIES_VERSION) fails, or returns the three numbers in the
 * name of the table: "tallies-GENERATION-ATTEMPT-RANK" in the journal's directory. */
#define CAIRN_TALLIES_REQUEST   (-0xca2)
#define CAIRN_TALLIES_VERSION   1
#define CAIRN_TALLIES_KIND      "tallies"
#define CAIRN_TALLIES_NAME_BITS 21U /* of each number; the rank is the lowest */

#define CAIRN_TALLIES        63
#define CAIRN_TALLY_BYTES    ((uint64_t)1 << 20) /* at most, so that one digest covers them */
#define CAIRN_TALLY_LEASE_NS 250000000           /* no tally is open for longer */

/* The bits of `state`. With BUSY or SHORT its upper half has the length of that write. */
#define CAIRN_TALLY_OPEN   1U /* a write may begin */
#define CAIRN_TALLY_BUSY   2U /* one has, and its thread owns `time` and the other of the `runs` */
#define CAIRN_TALLY_SHORT  4U /* one has failed or fallen short */
#define CAIRN_TALLY_SECOND 8U /* runs[1] counts */

typedef struct cairn_tally_run {
    _Atomic uint64_t to;
    uint64_t digest; /* the lower half of XXH3-128, of the bytes from `from` up to `to` */
} cairn_tally_run;

/* Counts the writes to one file that follow each other without a gap. */
typedef struct cairn_tally {
    _Alignas(128) _Atomic uint64_t state;
    _Atomic uint64_t device, inode;
    _Atomic uint64_t from;
    _Atomic int64_t expiry; /* by CLOCK_REALTIME, in nanoseconds */
    _Atomic uint64_t place; /* of the entry that it lengthens; 0: none */
    _Atomic uint64_t stamp; /* of that entry */
    _Atomic int64_t time;   /* when the newest write began */
    cairn_tally_run runs[2];
    _Atomic uint64_t appends; /* 1 if the first write has gone to the end of the file by O_APPEND */
} cairn_tally;

typedef struct cairn_tallies {
    uint64_t version;
    /* Odd while no call runs that may give a descriptor another file, or change its O_APPEND. It
     * rises with each such call, and when a tally gets another file. */
    _Atomic uint64_t epoch;
    cairn_tally items[CAIRN_TALLIES];
} cairn_tallies;

_Static_assert(sizeof(cairn_tallies) == 8192, "the stored layout");

static inline uint64_t cairn_marked(uint32_t mark, int argument)
{
    return (uint64_t)mark << 32U | (uint32_t)argument;
}

static inline unsigned cairn_tally_side(uint64_t state)
{
    return (state & CAIRN_TALLY_SECOND) != 0;
}

static inline uint64_t cairn_tally_pending(uint64_t state)
{
    return state >> 32U;
}

#endif
