/* The insides of the core in copies.h, for its own files only. copies.c takes events and says what
 * is due; copies_owner.c, _holder.c and _wanted.c are the three roles that a process has at the
 * same time; copies_group.c is the layout of groups, and copies_peers.c the table of peers. */
#ifndef CAIRN_PARTNER_COPIES_PARTS_H
#define CAIRN_PARTNER_COPIES_PARTS_H

#include "protocols/recovery/partner/copies.h"

/* Small messages that are due to a peer. */
enum { DUE_HELD = 1, DUE_REFUSED = 2, DUE_ANSWER = 4, DUE_TAKE = 8, DUE_ASK = 16 };
enum { LACKS, OPEN, HAS }; /* a process that was not asked LACKS */

/* This process's own part of a snapshot. */
typedef struct own {
    uint64_t number; /* 0: none */
    uint32_t pieces;
    bool refused;
    bool held[PC_GROUP_MAX];        /* by each holder */
    uint32_t held_by[PC_GROUP_MAX]; /* rank           */
} own;

/* Who keeps what this process sends. */
typedef struct holder {
    uint32_t process, rank;
    uint64_t begun; /* number: BEGIN was sent */
    uint32_t sent;
} holder;

typedef struct copy {
    uint64_t number; /* 0: none */
    uint32_t pieces, got;
    uint32_t whole; /* pieces of all of the part */
} copy;

typedef struct peer {
    uint32_t process;
    copy committed, prepared; /* of its part */
    uint8_t due;
    uint64_t reply;      /* number, for HELD and REFUSED */
    uint32_t asked_view; /* it wants its part, in this view */
    uint64_t asked;      /* number, 0: nothing */
    copy serving;        /* got: sent so far */
    uint8_t answer;      /* to what is wanted here */
    uint32_t has_pieces, back, rank;
} peer;

struct pc {
    uint32_t count, self, view;
    bool grouped;
    uint32_t group[PC_GROUP_MAX], members, place;
    holder holders[PC_GROUP_MAX];
    uint32_t holder_count; /* 0: not placed yet */
    uint32_t holder_turn;
    uint64_t committed; /* the newest that is known to be */
    own taken, kept;
    uint32_t serving, due; /* peers that something is for */
    uint32_t turn;
    uint64_t wanted;
    uint32_t from;  /* who gives it; in a group: anybody of it, all do */
    uint32_t whole; /* in a group: pieces of the part */
    uint32_t got;
    uint32_t peer_count;
    peer peers[]; /* sorted by process */
};

/* copies_peers.c */
/* NULL: the core has nothing to do with it. pc_step first adds the processes that an event names. */
peer *copies_find(const pc *core, uint32_t process);
void copies_add_peers(pc *core, const pc_event *event);
void copies_drop_idle_peers(pc *core);

/* Small messages that are due to a peer. */
void copies_set_due(pc *core, uint32_t who, uint8_t what);
void copies_clear_due(pc *core, uint32_t who, uint8_t what);
void copies_reply(pc *core, uint32_t who, uint8_t what, uint64_t number);
pc_message copies_message(const pc *core, pc_kind kind, uint64_t number);

/* copies_group.c */
void copies_set_group(pc *core, const pc_event *event);
uint32_t copies_place_of(const pc *core, uint32_t process);
bool copies_is_member(const pc *core, uint32_t process);
/* Which of the owner's holders this one is; both by their places in the group. */
uint32_t copies_turn_of(const pc *core, uint32_t owner, uint32_t keeper);
/* Of so many pieces those that go to one of so many holders. */
uint32_t copies_stripe(uint32_t pieces, uint32_t at, uint32_t holders);

/* copies_owner.c */
own *copies_own_part(pc *core, uint64_t number); /* NULL: there is none of this snapshot */
void copies_set_holders(pc *core, const pc_event *event);
void copies_answered(pc *core, const pc_event *event, pc_output *out); /* HELD or REFUSED */
bool copies_next_own(pc *core, bool bulk, pc_send *out);
bool copies_has_own(const pc *core); /* there is something that copies_next_own would give */

/* copies_holder.c */
bool copies_is_whole(const copy *c);
/* All that there is to add to this parity, and this process's own part. */
bool copies_is_together(pc *core, uint64_t number);
void copies_say_together(pc *core, uint64_t number);
void copies_promote(peer *of); /* the prepared copy becomes the committed one */
void copies_commit(pc *core, uint64_t number);
void copies_begin(pc *core, uint32_t owner, const pc_message *m);
void copies_refuse(pc *core, uint32_t owner, uint64_t number);
void copies_take_piece(pc *core, const pc_event *event, pc_output *out);
/* This process has what makes the part of `who` again; in a group its share of that, *pieces. */
bool copies_serves(pc *core, uint32_t who, uint64_t number, uint32_t *pieces);
void copies_serve(pc *core, uint32_t who, const pc_message *m);
bool copies_next_served(pc *core, pc_send *out);

/* copies_wanted.c */
void copies_want(pc *core, const pc_event *event, pc_output *out);
void copies_hear_answer(pc *core, const pc_event *event, pc_output *out);
void copies_take_back(pc *core, const pc_event *event, pc_output *out);

#endif
