/* The channels of a process. Each is created at its first use, so nothing here takes time or
 * resident memory for the other processes of the job. */
#ifndef CAIRN_PROCESS_TABLE_H
#define CAIRN_PROCESS_TABLE_H

#include "rank/runtime/messages/flow.h"

#include <sys/queue.h>

typedef struct queue {
    node *first;
    node **end;
} queue;

/* What two ranks have told each other about their last messages (last.c). */
typedef struct last_message {
    bool is_requested, is_known; /* the peer's */
    bool is_owed;                /* the peer has asked for this rank's */
} last_message;

/* Both directions between this process and another one, or itself. */
typedef struct channel {
    queue box[CAIRN_STREAMS]; /* deliverable, in order */
    uint64_t sent[CAIRN_STREAMS];
    uint64_t arrived[CAIRN_STREAMS];
    uint64_t consumed[CAIRN_STREAMS];
    cl_channel snapshot;
    fc_peer flow; /* each awaited node has a reference */
    uint32_t peer;
    last_message last;
    bool gone;                 /* its process is lost */
    queue held;                /* both streams: behind the marker, this process not recorded yet */
    TAILQ_ENTRY(channel) turn; /* in channel_table.ready; tqe_prev is NULL if it is not */
} channel;

typedef struct channel_table {
    channel *_Atomic *of_peer; /* [processes]; NULL: not used yet */
    channel *used;             /* in the order of first use. There is address space for all */
    uint32_t count;            /* of those */
    /* The channels whose box has a message of the job's stream. A receive from anybody takes them in turn. */
    TAILQ_HEAD(, channel) ready;
    fc_core flow;
    bool has_sent_last; /* the program sends no more */
} channel_table;

bool channel_table_open(channel_table *table, uint32_t processes); /* false: no memory */
void channel_table_free(channel_table *table);
channel *channel_table_add(channel_table *table, uint32_t peer);

/* NULL: it has not been used. */
static inline channel *table_find(const channel_table *table, uint32_t peer)
{
    return atomic_load_explicit(&table->of_peer[peer], memory_order_acquire);
}

static inline channel *table_use(channel_table *table, uint32_t peer)
{
    channel *c = table_find(table, peer);

    return __builtin_expect(c != NULL, 1) ? c : channel_table_add(table, peer);
}

static inline void cairn_queue_push(queue *q, node *n)
{
    n->next = NULL;
    *q->end = n;
    q->end = &n->next;
}

/* NULL: it is empty. */
static inline node *cairn_queue_pop(queue *q)
{
    node *n = q->first;

    if (n != NULL) {
        q->first = n->next;
        if (q->first == NULL) {
            q->end = &q->first;
        }
        n->next = NULL;
    }
    return n;
}

/* After a change of the job's box: the channel's turn comes last, if it has a message. */
static inline void table_requeue(channel_table *table, channel *c)
{
    if (c->turn.tqe_prev != NULL) {
        TAILQ_REMOVE(&table->ready, c, turn);
        c->turn.tqe_prev = NULL;
    }
    if (c->box[0].first != NULL) {
        TAILQ_INSERT_TAIL(&table->ready, c, turn);
    }
}

static inline void box_push(channel_table *table, channel *c, node *n)
{
    cairn_queue_push(&c->box[n->stream], n);
    if (n->stream == 0 && c->box[0].first == n) {
        table_requeue(table, c);
    }
}

static inline node *box_pop(channel_table *table, channel *c, uint32_t stream)
{
    node *n = cairn_queue_pop(&c->box[stream]);

    if (n != NULL && stream == 0) {
        table_requeue(table, c);
    }
    return n;
}

#endif
