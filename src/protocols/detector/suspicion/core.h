/* What the files of the failure detector's core share. A file calls only those above it.
 *
 *   ends.c       the peers that have ended, the tree without them, and passing them on
 *   watched.c    which peers this rank watches
 *   judge.c      the silence of one peer: pings, probes, excuses, the verdict
 *   suspicion.c  looks and messages; reports, and what the leader does with them */
#ifndef CAIRN_DETECTOR_SUSPICION_CORE_H
#define CAIRN_DETECTOR_SUSPICION_CORE_H

#include "protocols/detector/suspicion/suspicion.h"
#include "protocols/spanning/peers.h"

/* Why a peer is watched. */
enum {
    ROLE_HELD = 1,  /* its kernel reports its end */
    ROLE_JUDGED = 2 /* its silence is measured */
};

/* What is known of a peer's current silence. A sign of life clears it. */
typedef struct silence {
    uint64_t ping_at, answered_at; /* answered_at: a probe */
    uint64_t excused, stalled;     /* the length of the silence at the last excuse, and at the last stall */
    uint64_t reported;             /* its length before this leader began to confirm it */
    bool is_stalled;               /* and excused for that */
    bool is_asked;                 /* its kernel */
    bool is_host_down;
    bool is_suspected;
    /* At the leader: */
    bool confirms;      /* another rank has judged it already */
    bool is_expanded;   /* its children are examined */
    bool is_host_known; /* and the peers of its host have been */
    bool is_listed;
} silence;

typedef struct watched {
    uint32_t peer, slot; /* slot: SUSPICION_NONE until the shell watches it */
    uint8_t roles, wanted;
    bool is_examined; /* the leader waits for its first answer */
    bool has_answered;
    uint32_t accuser;
    uint64_t accused_until;
    uint64_t heard; /* as the shell had it last */
    silence silence;
} watched;

typedef struct ended {
    uint32_t peer;
    bool is_first_hand, is_listed;
} ended;

struct cairn_suspicion {
    cairn_suspicion_options options;
    cairn_suspicion_shell shell;
    uint64_t now, more;
    cairn_suspicion_group group;
    uint32_t followed; /* the last leader other than this rank */

    watched *watched; /* ascending by peer */
    uint32_t watched_count, watched_capacity;
    uint32_t *slots; /* [slot_count] the peer, or SUSPICION_NONE */
    uint32_t slot_count;
    cairn_accrual *accrual; /* by slot */
    uint64_t review_at;     /* of the watched peers */

    ended *ends; /* ascending by peer */
    uint32_t end_count, end_capacity;
    uint64_t ends_since, ends_settled; /* the newest ends: when the first happened, and when they are listed */
    uint64_t pass_at, passed_at;       /* pass_at: CAIRN_ACCRUAL_NEVER if the neighbours have all ends */
    uint32_t informed;                 /* a peer that has them all the same */
    bool tells_leader;

    bool has_reported; /* the last report named a suspect */
    uint64_t report_at;
    uint64_t list_at; /* at the latest, while new suspects wait for an examination; 0: none does */
};

static inline bool suspicion_leads(const cairn_suspicion *core)
{
    return core->group.leader == core->options.self;
}

static inline uint64_t suspicion_silence(const cairn_suspicion *core, const watched *w)
{
    return cairn_accrual_silence(core->accrual, w->slot, core->now);
}

/* --- ends.c --- */
/* The index of the first end from this peer on. */
uint32_t suspicion_end_index(const cairn_suspicion *core, uint32_t peer);
bool suspicion_has_ended(const cairn_suspicion *core, uint32_t peer);
bool suspicion_is_gone(const cairn_suspicion *core, uint32_t peer); /* absent or ended */
spanning_peers suspicion_tree(const cairn_suspicion *core);
void suspicion_add_end(cairn_suspicion *core, uint32_t peer, bool is_first_hand);
void suspicion_take_ends(cairn_suspicion *core, uint32_t from, const cairn_suspicion_message *message);
void suspicion_move_end(cairn_suspicion *core, uint32_t peer, uint32_t from);
void suspicion_drop_absent_ends(cairn_suspicion *core);
void suspicion_pass_ends(cairn_suspicion *core);

/* --- watched.c --- */
/* The index of the first watched peer from this one on. */
uint32_t suspicion_index(const cairn_suspicion *core, uint32_t peer);
watched *suspicion_find(const cairn_suspicion *core, uint32_t peer);
/* The leader begins to examine a peer, unless it judges it already. NULL: it is this rank or gone, or
 * there is no memory. The result is valid until another peer is added or dropped. */
watched *suspicion_examine(cairn_suspicion *core, uint32_t peer);
void suspicion_drop(cairn_suspicion *core, uint32_t peer);
/* Brings the watched peers into line with the tree and the group. */
void suspicion_review(cairn_suspicion *core);

/* --- judge.c --- */
void suspicion_hear(cairn_suspicion *core, watched *w, uint64_t when);
/* The kernel of this peer has stopped answering: that holds for all watched peers of its host. */
void suspicion_mark_host_down(cairn_suspicion *core, uint32_t peer);
void suspicion_judge(cairn_suspicion *core, watched *w);

#endif
