/* How calls pass the journal's filter: what agents and the journal share for that.
 * docs/internals/writes.md explains the method.
 *
 * Images contain the agent's side, and an undo may read a table that a killed run has left. So all
 * this may be extended, but is changed only with its version. */
#ifndef CAIRN_IMAGE_GRANTS_H
#define CAIRN_IMAGE_GRANTS_H

#include <stdatomic.h>
#include <stdint.h>

/* The kernel ignores the upper half of an argument of type int, and the filter reads a mark there:
 * in the descriptor, or the signal. */
#define CAIRN_MARK_PASS    0xca1a55edU /* writes, fcntl, and openat for reading, are not stopped */
#define CAIRN_MARK_AGENT   0xca1a55efU /* nor are openat, mmap, recvmsg, kill and rt_sigaction */
#define CAIRN_MARK_ASK     0xca1a55eeU /* a write is, and the journal may open a grant for it */
#define CAIRN_GRANT_OPENED (-4000)     /* the result of a call that was not made for that reason */
/* In the sixth argument of a call that has fewer: a guest makes it, and it is not stopped. */
#define CAIRN_MARK_GUEST 0xca1a55f0U
/* The C library makes the calls of a listing, so their mark is in the low bits of the buffer's size. */
#define CAIRN_MARK_LISTING      0xfe5U
#define CAIRN_MARK_LISTING_BITS 0xfffU

/* fchmod(CAIRN_GRANTS_REQUEST, CAIRN_GRANTS_VERSION) fails, or returns the three numbers in the
 * name of the table: "grants-GENERATION-ATTEMPT-RANK" in the journal's directory. */
#define CAIRN_GRANTS_REQUEST   (-0xca2)
#define CAIRN_GRANTS_VERSION   2
#define CAIRN_GRANTS_KIND      "grants"
#define CAIRN_GRANTS_NAME_BITS 21U /* of each number; the rank is the lowest */

#define CAIRN_GRANTS             63
#define CAIRN_GRANT_BARS         48
#define CAIRN_GRANT_RUNS         128
#define CAIRN_GRANT_RECORD_BYTES 128
#define CAIRN_GRANT_LEASE_NS     250000000           /* no grant is open for longer */
#define CAIRN_GRANT_RUN_BYTES    ((uint64_t)1 << 20) /* at most, so that one digest covers them */

/* The bits of `state`. Its upper half has the length of a write that has begun, and has not
 * succeeded. The journal changes nothing but OPEN while a grant is BUSY and the program runs. */
#define CAIRN_GRANT_OPEN    1U   /* a write may begin */
#define CAIRN_GRANT_BUSY    2U   /* a thread holds the grant */
#define CAIRN_GRANT_SHORT   4U   /* a write has failed or fallen short */
#define CAIRN_GRANT_SECOND  8U   /* newest[1] counts */
#define CAIRN_GRANT_EARLIER 256U /* times the number of earlier runs */

/* Writes that have followed each other without a gap. */
typedef struct cairn_grant_run {
    uint64_t from, to;
    uint64_t digest; /* the lower half of XXH3-128 */
} cairn_grant_run;

/* The right to write to one file, and the record of those writes. */
typedef struct cairn_grant {
    _Atomic uint64_t state;

    /* The journal's part. */
    _Atomic uint64_t log_offset; /* of the entry with which it has begun; 0: the segment has all */
    uint64_t stamp;              /* of that entry */
    int64_t expiry;              /* by CLOCK_REALTIME, in nanoseconds */
    uint64_t appends;            /* 1: it is for one run of writes with O_APPEND */
    uint64_t goes_back;          /* 1: a write may begin before the end of the last one */
    uint64_t bar_count;

    /* The agent's part, as is `earlier`. It fills what `state` does not count, and then changes that. */
    _Atomic int64_t time; /* when the newest write began */
    _Atomic uint64_t pending_from;
    cairn_grant_run newest[2];

    unsigned char record[CAIRN_GRANT_RECORD_BYTES]; /* of that entry, for an undo */
    struct {
        uint64_t from, to;
    } bars[CAIRN_GRANT_BARS]; /* no write may overlap these */
    cairn_grant_run earlier[CAIRN_GRANT_RUNS - 1];
    /* The agent's too: they show whether a power cut has left parts of different moments. */
    uint64_t seals[2];     /* for each of `newest`: the sum of cairn_grant_seal over all runs */
    uint64_t pending_seal; /* of the write that has begun */
    uint64_t unused;
} cairn_grant;

/* SOME are those of software, and of a file that has been opened often (image/reads.h). */
enum { CAIRN_ADMITS_NO_READS, CAIRN_ADMITS_ALL_READS, CAIRN_ADMITS_SOME_READS };

typedef struct cairn_grants {
    uint64_t version;
    /* Odd while no call runs that may give a descriptor another file, or change its O_APPEND. It
     * rises with each such call, and when a grant gets another file. */
    _Atomic uint64_t epoch;
    struct {
        _Atomic uint64_t device, inode;
    } files[CAIRN_GRANTS];
    /* Which opens for reading may pass, but for paths with one of these base names. */
    _Atomic uint64_t admits_reads;
    char watched[2][256];
    _Atomic uint64_t admits_listings; /* not 0: they may pass */
    uint64_t unused[318];
    cairn_grant items[CAIRN_GRANTS];
} cairn_grants;

_Static_assert(sizeof(cairn_grant) == 4096 && sizeof(cairn_grants) == 262144, "the stored layout");

static inline uint64_t cairn_marked(uint32_t mark, int argument)
{
    return (uint64_t)mark << 32U | (uint32_t)argument;
}

static inline unsigned cairn_grant_side(uint64_t state)
{
    return (state & CAIRN_GRANT_SECOND) != 0;
}

static inline unsigned cairn_grant_earlier(uint64_t state)
{
    return state / CAIRN_GRANT_EARLIER % CAIRN_GRANT_RUNS;
}

static inline uint64_t cairn_grant_pending(uint64_t state)
{
    return state >> 32U;
}

static inline uint64_t cairn_grant_seal(uint64_t stamp, cairn_grant_run run)
{
    const uint64_t words[] = {stamp, run.from, run.to, run.digest};
    uint64_t seal = 0;

    for (unsigned i = 0; i < sizeof words / sizeof *words; i++) {
        seal = (seal ^ words[i]) * UINT64_C(0x9e3779b97f4a7c15);
        seal ^= seal >> 32U;
    }
    return seal;
}

#endif
