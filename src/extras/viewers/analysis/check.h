/* The rules that each history keeps, checked event by event. A pure core.
 *
 * Each rule is checked where two events follow each other directly: in one process, or from a send
 * to its receive. Whatever came before whatever else did so by a chain of such steps, so the rule
 * holds for all pairs. The same is true of vectors: if each one is what the rules make of those
 * directly before it, V(a) < V(b) holds if and only if a came before b. */
#ifndef CAIRN_TRACE_CHECK_H
#define CAIRN_TRACE_CHECK_H

#include "extras/viewers/analysis/past.h"

typedef enum cairn_rule {
    RULE_FIFO,    /* a channel's messages are received in the order in which they were sent, each once */
    RULE_SENT,    /* what was received was sent */
    RULE_CLOCK,   /* a -> b implies LC(a) < LC(b) */
    RULE_VECTOR,  /* a -> b if and only if V(a) < V(b) */
    RULE_CUT,     /* what was received before a snapshot was sent before it */
    RULE_CHANNEL, /* the channel states of a snapshot are the messages that cross it */
    RULE_SLOT,    /* each slot of the consensus is chosen once */
    RULE_COUNT
} cairn_rule;

/* The event `at` breaks the rule. */
typedef struct cairn_violation {
    cairn_rule rule;
    uint64_t at;
    uint64_t with;     /* the event that it does not fit, or TRACE_NOWHERE */
    uint64_t snapshot; /* of RULE_CUT and RULE_CHANNEL */
    uint32_t from, to; /* the channel of the message, but for RULE_CLOCK and RULE_VECTOR */
    uint32_t number;   /* of the message; RULE_SLOT: of the slot */
    uint32_t due;      /* RULE_FIFO: the number that should have come */
    bool missing;      /* RULE_CHANNEL: it crosses and is not there; else it is there and does not cross */
} cairn_violation;

typedef struct cairn_check {
    uint64_t messages;   /* received, and their sends are in the trace */
    uint64_t open;       /* sent, not undone, and not received */
    uint64_t unreceived; /* of `messages`, MPI messages that no receive has matched */
    uint64_t clocks;     /* compared with those directly before them */
    uint64_t vectors;    /* the same */
    uint64_t snapshots;  /* that were committed, and that all processes recorded in the trace */
    uint64_t crossing;   /* messages that cross these */
    uint64_t slots;      /* of the consensus, that somebody knows to be chosen */
    uint64_t violations;
} cairn_check;

typedef void cairn_violation_told(void *context, const cairn_violation *violation);

/* `tell` hears of each violation. false: no memory. */
bool cairn_past_check(const cairn_past *h, cairn_check *check, cairn_violation_told *tell, void *context);

#endif
