/* What the files of copies in memory share. partner.h is what others call.
 *
 *   held.c      copies of others' parts, or parities of a group's, in this process's memory
 *   own.c       this process's own parts, as parcels that can be read in pieces
 *   rebuild.c   this process's part, put together from what others send back
 *   step.c      steps the core, and carries out what it says
 *   transfer.c  messages and pieces on their way
 *   sources.c   where this process has its state from
 *   place.c     who keeps whose copy
 *   fetch.c     a recovery: this process's part becomes a cut again
 *   partner.c           begin, end, and the events of the runtime
 *
 * A file calls only those above it. The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_PARTNER_PARTS_H
#define CAIRN_PROCESS_PARTNER_PARTS_H

#include "protocols/recovery/partner/copies.h"
#include "protocols/snapshot/part/parcel.h"
#include "rank/recovery/partner/partner.h"
#include "rank/snapshot/copy/discardable.h"

#define PIECE_BYTES ((size_t)256 << 10)
#define OWN_PARTS   3

/* What is sent. Behind PIECE and BACK come `bytes` bytes as a long payload. */
typedef struct copy_note {
    pc_message message;
    uint64_t total; /* bytes of the whole part */
    cairn_digest digest;
    cairn_digest of_piece; /* BACK with a cell: of the piece that is wanted */
    uint32_t bytes, unused;
} copy_note;

typedef struct piece {
    struct piece *next;
    cairn_transfer *transfer;
    uint32_t peer;
    bool dropped; /* received, but of an older incarnation */
    copy_note note;
    char data[];
} piece;

/* The copy of another process's part. In a group: the parity cells of all its parts. */
typedef struct held_copy {
    struct held_copy *next;
    uint32_t owner;  /* in a group: 0 */
    uint64_t number; /* of the snapshot; 0: free for another one */
    uint64_t total, capacity;
    size_t present;            /* bytes that are resident */
    cairn_discardable offered; /* zeros, unless memory has been scarce since it was committed */
    char *data;
    cairn_digest *digests;         /* [pieces]; in a group [cells][PC_GROUP_MAX] */
    uint64_t totals[PC_GROUP_MAX]; /* in a group: bytes of each member's part */
    uint32_t *in;                  /* in a group: [cells] bits of members whose pieces are in it */
} held_copy;

typedef struct own_part {
    uint64_t number; /* of the snapshot; 0: none */
    const cut *cut;
    cairn_parcel parcel;
} own_part;

/* A holder has said that the wanted part has `total` bytes. */
typedef struct copy_offer {
    uint32_t holder;
    uint64_t total;
} copy_offer;

struct copies {
    pc *core;
    size_t core_bytes;

    /* place.c */
    uint32_t group_size; /* as CAIRN_COPIES wants it; 0: partners */
    uint32_t group[PC_GROUP_MAX], members;
    bool placed;

    /* held.c */
    held_copy *held;
    uint64_t given_up; /* no copy of this snapshot or an earlier one is held any more */

    /* own.c */
    own_part own[OWN_PARTS];

    /* rebuild.c */
    bool fetching;
    bool has_run;      /* this rank has had its state, so it is no replacement any more */
    uint64_t unfitted; /* bytes of the wanted part, if there is no memory for it; else 0 */
    copy_offer *offers;
    uint32_t offer_count, offer_capacity;
    cairn_arena rebuilt; /* as far as it has come */
    uint32_t rebuilt_pieces;
    cairn_digest *expected; /* in a group: of its pieces. NULL: nothing is reserved */

    /* step.c: what the core said of the part that is wanted */
    bool has_fetched, unavailable;
    uint32_t fetched_from;
    bool has_said_refused, has_said_short; /* each is reported once */

    /* transfer.c */
    piece *out;
    uint32_t out_count;
    piece *in, **in_end;
    piece *pool;
    uint32_t pooled;

    /* sources.c */
    uint32_t source;  /* of this process's own state */
    uint64_t brought; /* the snapshot that this recovery got from elsewhere; 0: none */
    uint32_t brought_from;
};
typedef struct copies copies;

static inline uint32_t pieces_of(uint64_t bytes)
{
    return (uint32_t)((bytes + PIECE_BYTES - 1) / PIECE_BYTES);
}

/* Only the last piece is shorter. */
static inline size_t piece_bytes(uint64_t total, uint32_t index)
{
    uint64_t left = total - (uint64_t)index * PIECE_BYTES;

    return left < PIECE_BYTES ? (size_t)left : PIECE_BYTES;
}

/* --- held.c --- */
/* Memory for the copy of this part. false: there is none, or the allowance has none. */
bool held_make(copies *c, uint32_t owner, uint64_t number, uint64_t total);
/* Bytes of the owner's part of this snapshot; 0: there is no copy. */
uint64_t held_total(const copies *c, uint32_t owner, uint64_t number);
/* The piece that came is as long as the one that belongs there. self: this process. */
bool held_fits(const copies *c, uint32_t self, const piece *x);
/* Brings in the pages for a piece that fits. false: others have taken that memory meanwhile. */
bool held_claim(copies *c, const piece *x);
void held_store(copies *c, const piece *x);
/* Piece or cell `at` of what is kept for this owner, with its checksum. */
bool held_read(const copies *c, uint32_t owner, uint64_t number, uint32_t at, piece *x);
/* Copies that the core does not want any more leave their memory to others. all: it is freed. */
void held_collect(copies *c, bool all);
/* Lets the kernel take the pages of committed copies, rather than kill a program that grows. */
void held_offer(copies *c);
/* Withdraws that offer. false: a page is lost. */
bool held_pin(copies *c);
/* The core is not told: it still offers these copies, but as parts of 0 bytes, which nobody
 * takes. */
void held_free(copies *c);
/* sum ^= more. */
void parity_add(char *sum, const char *more, size_t bytes);

/* --- own.c --- */
/* The cut stays as it is until own_drop. NULL: no memory, or too many are kept. */
const own_part *own_keep(copies *c, const cut *k);
void own_drop(own_part *o);
uint64_t own_total(const copies *c, uint64_t number);
/* Piece `at`, with its checksum. */
bool own_read(const copies *c, uint64_t number, uint32_t at, piece *x);

/* --- rebuild.c --- */
void rebuild_drop(copies *c);
bool rebuild_note_offer(copies *c, uint32_t holder, uint64_t total); /* false: no memory */
uint64_t rebuild_offered(const copies *c, uint32_t holder);
/* Memory for the wanted part. false: it does not fit beside the state that is to be loaded from
 * it. */
bool rebuild_reserve(copies *c, uint64_t total);
bool rebuild_fits(const copies *c, const piece *x);
void rebuild_store(copies *c, const piece *x);
/* What was added up has the checksums that its pieces had. */
bool rebuild_is_whole(const copies *c, uint64_t total);

/* --- step.c --- */
/* true: the piece that came is to be stored. */
bool copies_step(cairn_process *p, const pc_event *event);
/* A copy is not made or not kept, for lack of memory. */
void copies_report_short(cairn_process *p);

/* --- transfer.c --- */
void transfer_take_arrived(cairn_process *p);
void transfer_reap_sent(cairn_process *p);
/* What the core wants to be sent, as far as there is room for it on the way. */
void transfer_send(cairn_process *p);
void transfer_free(copies *c);

/* --- place.c --- */
/* Tells the core this process's group, if there are groups and this rank carries a process. */
void place_in_group(cairn_process *p);
/* Tells the core this process's holders, once all processes have their state. */
void place_copies(cairn_process *p);
/* Asks the processes that may hold this one's part of a snapshot. */
void place_want(cairn_process *p, uint64_t number);

#endif
