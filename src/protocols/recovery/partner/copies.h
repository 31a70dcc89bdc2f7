/* Copies of parts in the memory of partners, or parities of groups, as a pure core. A process has three
 * roles: owner of its own part, holder of copies of others, and requester of its part after it has
 * replaced a failed rank. The core says which copies exist and which piece goes where; the shell has
 * the bytes. Its state and its messages concern only the processes that it exchanges copies with.
 *
 *  - Owner: when its part of an attempt is complete, it sends BEGIN and the PIECEs, which the shell
 *    pulls one at a time. The holder answers HELD or REFUSED. The next attempt replaces one that was
 *    given up.
 *  - Holder: it has at most two copies of an owner, the committed one and one in preparation. That
 *    becomes the committed one when it is whole and its snapshot is known to be committed. An owner
 *    with a complete part knows all earlier commits (chandy_lamport.h), and names the last in BEGIN.
 *  - A view (recovery/recovery.h) names the snapshot that all roll back to, and all copies of others
 *    are dropped. Once all run again, an owner whose holder is another rank sends its part again.
 *  - Requester: it sends ASK to the processes that have been its holders. Each answers HAVE or LACK
 *    once it is in the same view. The first that has the copy gets TAKE, and sends it BACK. After a
 *    damaged piece the next one is tried, and then the shell must use another level.
 *
 * Groups (Plank, Li and Puening, "Diskless Checkpointing", 1998; the layout is RAID 5's). A process in
 * a group of G has the G - 1 others as holders. Piece k of its part goes to holder k mod (G - 1), which
 * adds it by exclusive or to its parity cell k / (G - 1). So a holder needs 1 / (G - 1) of a part, and
 * one lost part of a group can be computed from the parities and the other parts.
 *
 *  - A holder sends HELD to the group when it has all pieces of all others and its own part, since a
 *    parity is useless without the parts that went into it. The same holds for HAVE.
 *  - A piece that comes again after a recovery is not added again: the shell knows what a cell has.
 *  - A requester needs the whole group. Each member sends those of its own pieces that are in the
 *    parities of others, and then its cells. If two members are lost, both must use another level.
 *  - A group lasts for a launch: a replacement is in the group of its predecessor.
 *
 * Messages between two processes arrive in order. All but ASK count only in their own view. */
#ifndef CAIRN_PARTNER_COPIES_H
#define CAIRN_PARTNER_COPIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PC_NONE      UINT32_MAX
#define PC_GROUP_MAX 16 /* processes of a group */

typedef enum pc_kind {
    PC_BEGIN = 1, /* owner to holder: a copy of so many pieces comes                    */
    PC_PIECE,     /* owner to holder: piece `index`, with its bytes                     */
    PC_HELD,      /* holder to owner: all of it is here                                 */
    PC_REFUSED,   /* holder to owner: it could not be kept                              */
    PC_ASK,       /* is there a copy of `process`'s part of snapshot `number`?          */
    PC_HAVE,      /* the answer: so many pieces                                         */
    PC_LACK,      /* the other answer                                                   */
    PC_TAKE,      /* to who has it: send it                                             */
    PC_BACK       /* to who wants it: piece `index`, with its bytes                     */
} pc_kind;

typedef struct pc_message {
    uint32_t kind; /* pc_kind; as on the wire */
    uint32_t view;
    uint64_t number;        /* of the snapshot */
    uint32_t pieces, index; /* BEGIN, HAVE: how many come */
    uint32_t process;       /* ASK: who asks, since it may not be known yet which process its rank is */
    uint32_t whole;         /* BEGIN, HAVE: pieces of the whole part */
    uint64_t committed;     /* BEGIN: the newest that the owner knows to be: the holder may not have heard of it yet */
} pc_message;

typedef enum pc_event_kind {
    PC_VIEWED, /* view; peer: this rank's process or PC_NONE; number: the view's snapshot */
    /* processes: this one's group, ascending, with itself. As soon as this rank carries a process,
     * or never if there are partners. */
    PC_GROUPED,
    /* All processes have their state. peer: this one's holder; rank: its carrier. In a group,
     * `carriers` has those of the holders, in the order of pc_holder. */
    PC_PLACED,
    PC_TAKEN,     /* number, pieces: this process's part of an attempt is whole */
    PC_GONE,      /* number: that part is no longer in this process's memory */
    PC_COMMITTED, /* number */
    PC_MESSAGE,   /* message, from peer, carried by rank. PIECE and BACK: the bytes are here, good or not */
    PC_NO_ROOM,   /* there is no memory for the copy `number` of owner `peer` that has just begun */
    PC_WANT       /* number: this process needs its part. processes: its partners in all earlier views */
} pc_event_kind;

typedef struct pc_event {
    pc_event_kind kind;
    uint32_t view, peer, rank, pieces;
    uint64_t number;
    const uint32_t *processes, *carriers;
    uint32_t process_count;
    bool good;
    pc_message message;
} pc_event;

typedef struct pc_output {
    bool held;        /* this process's copy of `number` is at its holder               */
    bool refused;     /* its holder cannot keep it                                      */
    bool stored;      /* the piece that came (PIECE: of owner `peer`; BACK) is wanted    */
    bool changed;     /* look which copies there are to be (pc_copy): others may go      */
    bool fetched;     /* what was wanted is here, from `peer`                            */
    bool unavailable; /* nobody has it                                                  */
    bool damaged;     /* the copy of it that `peer` has is damaged                       */
    uint32_t peer;
    uint64_t number;
} pc_output;

typedef struct pc_send {
    uint32_t to; /* a process */
    pc_message message;
} pc_send;

typedef struct pc pc;

/* The memory that a core needs for this event; for pc_init, both are NULL. It grows with the number
 * of processes that the core has to do with. A core may be moved, as by realloc. */
size_t pc_bytes(const pc *core, const pc_event *event);
/* count processes; self: the process of this rank, or PC_NONE (a spare). Aligned for max_align_t. */
pc *pc_init(void *memory, uint32_t count, uint32_t self);
/* Advance by one event. *out is overwritten. Messages are never trusted to be current. */
void pc_step(pc *core, const pc_event *event, pc_output *out);
/* What is to be sent next: call until false. bulk: PIECE and BACK too, of which the shell has room for one more. */
bool pc_next(pc *core, bool bulk, pc_send *out);
/* There is something that pc_next would give. */
bool pc_has_next(const pc *core);

/* The copies of `owner` that are to be kept here: committed or being prepared; 0: none. */
uint64_t pc_copy(const pc *core, uint32_t owner, bool committed);
uint32_t pc_holders(const pc *core);              /* of this process's copies; 0: not known yet */
uint32_t pc_holder(const pc *core, uint32_t at);  /* at < pc_holders, or in a group < its processes - 1; else PC_NONE */
bool pc_is_held(const pc *core, uint64_t number); /* this process's copy of it, by its holder of now */
/* In a group, for the shell. Which piece of its owner's part a PIECE to or from `peer` is. */
uint32_t pc_piece_at(const pc *core, uint32_t owner, uint32_t keeper, uint32_t index);
/* Piece `index` of BACK to `who`, which this process sends: true: piece *at of its own part; false: cell *at of its parity. */
bool pc_served(const pc *core, uint32_t who, uint32_t index, uint32_t *at);
/* Piece `index` of BACK from `from`: false if it is of nothing that is wanted; else it belongs to piece *at of the own part,
 * and with *parity it is a cell and says which checksum that piece is to have. */
bool pc_returned(const pc *core, uint32_t from, uint32_t index, uint32_t *at, bool *parity);

/* True when every invariant of copies.c holds; else *broken (if given) names the first that does not. For tests. */
bool pc_check(const pc *core, const char **broken);

#endif
