/* Which message is for which receive, as a pure core: tags, communicators (their contexts),
 * wildcards, order, probes and synchronous sends, as the MPI standard has them (MPI 4.1, 3.5 and
 * 3.8). No MPI, files, clock, randomness or allocation: what is listed here is the caller's
 * memory, and the bytes of a message are the caller's affair.
 *
 *  - A message comes over a channel, and channels keep order. It is for the first receive that
 *    was posted and fits; if none fits it is kept.
 *  - A receive gets the message that came first of those that are kept and fit; if none fits it
 *    is posted.
 *  - So of two messages of one process that fit the same receive, the one that was sent first is
 *    received first. Among messages of several processes MPI promises no order; here the order
 *    of coming counts.
 *  - A probe finds the message that a receive would get. Taken out, it is for that prober alone.
 *  - A synchronous send is complete when a receive has got its message. The receiver answers
 *    with the number that the message carried (match_head.answer).
 *
 * Invariants (match_check):
 *   I1  no posted receive fits a kept message
 *   I2  both lists are in order, and every kept message is in the list of its sender as well */
#ifndef CAIRN_MPI_MATCH_H
#define CAIRN_MPI_MATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MATCH_ANY UINT32_MAX /* as match_envelope.from or .tag */
/* A receive whose tag has the bit MATCH_STAMPED ignores all bits of MATCH_STAMP. Collective calls
 * describe themselves there. */
#define MATCH_STAMPED 0x80000000U
#define MATCH_STAMP   0x800ff800U

/* What is compared of a message. */
typedef struct match_head {
    uint32_t from;    /* process */
    uint32_t context; /* of a communicator: another one for collectives */
    uint32_t tag;
    uint32_t number; /* in its channel: for traces, nothing compares it */
    uint64_t answer; /* 0: nobody waits for the receive to begin */
} match_head;

/* The envelope that a receive or a probe asks for. */
typedef struct match_envelope {
    uint32_t from, context, tag;
} match_envelope;

typedef struct match_receive {
    match_envelope envelope;
    /* the core's */
    struct match_receive *next, *before;
    uint64_t order; /* one that began later has a higher one */
    bool posted;
} match_receive;

typedef struct match_message {
    match_head head;
    /* the core's */
    struct match_message *next, *before;       /* of all */
    struct match_message *next_of, *before_of; /* of its sender */
    uint64_t order;
} match_message;

typedef struct match_send {
    uint32_t to;
    /* the core's */
    struct match_send *next;
    uint64_t answer;
} match_send;

typedef struct match match;

/* Bytes of a core for `count` processes. */
size_t match_bytes(uint32_t count);
/* In memory of that size. */
match *match_init(void *memory, uint32_t count);

bool match_fits(const match_envelope *envelope, const match_head *head);

/* A message has come. The posted receive that gets it, which is posted no more; or NULL: it is
 * to be kept. */
match_receive *match_arrive(match *m, const match_head *head);
/* Keep it: match_arrive has said NULL, and nothing was asked of the core since. */
void match_keep(match *m, match_message *message);

/* A receive begins. The kept message that it gets, which is kept no more; or NULL: it is posted. */
match_message *match_post(match *m, match_receive *receive);
/* Take back what was posted. false: it is not posted, since it has got its message. */
bool match_cancel(match *m, match_receive *receive);

/* The kept message that a receive with this envelope would get, or NULL. It stays. */
match_message *match_probe(const match *m, const match_envelope *envelope);
/* This one is for who has probed it, and kept no more. */
void match_take(match *m, match_message *message);

/* A synchronous send begins: the number to be sent with it. */
uint64_t match_send_begins(match *m, match_send *send);
/* None may come again while an answer, or a message, of an earlier one can still come. So a
 * snapshot holds the number of the next one, and whoever goes on from it numbers from there, or
 * from where it is, if that is later. */
uint64_t match_next_answer(const match *m);
void match_answers_from(match *m, uint64_t least);
/* `from` has answered: the send that is complete; NULL: it is not known (of before a recovery). */
match_send *match_answered(match *m, uint32_t from, uint64_t answer);

/* Kept messages in the order in which they came. */
match_message *match_first(const match *m);
uint32_t match_posted(const match *m);     /* how many receives are */
uint32_t match_unanswered(const match *m); /* how many synchronous sends are */
/* Goes through the posted receives, from NULL to NULL. */
match_receive *match_next_posted(const match *m, const match_receive *after);
/* One of the posted receives, and one of the synchronous sends without an answer. NULL: none. */
match_receive *match_any_posted(const match *m);
match_send *match_any_send(const match *m);
/* After a recovery: nothing is kept, posted or waited for. What was listed is the caller's, and
 * is not looked at again: do not take or cancel it. */
void match_forget(match *m);

/* Do the invariants hold? If not, *broken says which. */
bool match_check(const match *m, const char **broken);

#endif
