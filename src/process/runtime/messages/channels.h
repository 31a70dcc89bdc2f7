/* Channels as the modules above see them: messages in memory, and what a snapshot and a recovery do
 * to all of them. The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_CHANNELS_H
#define CAIRN_PROCESS_CHANNELS_H

#include "process/runtime/runtime.h"

/* A message in memory. Counted: the channel or a request holds one reference, a cut another. */
typedef struct node {
    struct node *next;
    uint32_t references;
    uint32_t from, tag, stream;
    uint64_t bytes, lamport, sequence;
    uint64_t *vector; /* behind the payload, or NULL */
    char *payload;    /* behind the node, or the waiting receive's own buffer (direct) */
    bool direct;
    bool pooled;
    bool apart;               /* the payload is memory of its own */
    bool deferred;            /* the envelope came without the payload (flow.h) */
    cairn_transfer *transfer; /* NULL when the payload is whole */
    struct node *next_awaited;
} node;

/* direct: the buffer that the payload is received into; NULL: the node's own. payload, vector:
 * copied unless NULL. */
node *cairn_node_new(cairn_process *p, const cairn_envelope *envelope, const uint64_t *vector, uint32_t from,
                     const void *payload, char *direct);
/* A message that was in its channel when a snapshot was taken. */
node *cairn_node_in_flight(cairn_process *p, const cairn_in_flight *message);
void cairn_node_release(cairn_process *p, node *n);

/* How many messages of each stream were sent to and consumed from each process:
 * [count][CAIRN_STREAMS]. */
void cairn_channels_get_counts(const cairn_process *p, uint64_t *sent, uint64_t *consumed);
/* Nothing is in the channels, and so many messages have gone through them. */
void cairn_channels_set_counts(cairn_process *p, const uint64_t *sent, const uint64_t *consumed);
/* This message was in its channel when a snapshot was taken, and is there again. Takes the
 * reference. */
void cairn_channels_put_back(cairn_process *p, node *n);
/* Every message that was received, is not held, and that the job has not consumed. Deferred payloads
 * are sent and requested, so that all of a cut are on their way before its markers. */
void cairn_channels_visit(cairn_process *p, void (*visit)(cairn_process *p, node *n));
/* What was held goes to the job. */
void cairn_channels_release_held(cairn_process *p);
/* What this process has sent, less what has come to it whole, modulo 2^64. The sum over all
 * processes is 0 when no message is on its way. */
uint64_t cairn_channels_balance(const cairn_process *p);
/* Drop all messages that have come. Requests stay, and a receive gets the next message. */
void cairn_channels_drop_arrived(cairn_process *p);
/* Drop all messages and void all requests. CAIRN_E_AGAIN: MPI still reads from the buffer of a long
 * send. */
cairn_status cairn_channels_clear(cairn_process *p);

/* Payloads on their way from this peer will never be whole, and MPI may still write to them: their
 * memory is given up. */
void cairn_channels_forget_incoming(cairn_process *p, uint32_t from);
/* Nothing more comes from this process or goes to it. What came before that is taken in
 * (cairn_drive_from) by now. */
void cairn_channel_end(cairn_process *p, uint32_t who);

/* Nothing will come from this one (CAIRN_ANY: from anybody) in this stream: a collective needs
 * everybody. */
bool cairn_is_gone(const cairn_process *p, uint32_t from, uint32_t stream);
/* Leave the call with CAIRN_E_PEER: "what: process 2 is lost". */
cairn_status cairn_say_gone(cairn_process *p, uint32_t peer, const char *what);

/* The next whole message of the job's stream, taken in turn from all channels; NULL: none. */
node *cairn_take_any(cairn_process *p);
bool cairn_has_message(cairn_process *p);

#endif
