/* Channels as the modules above see them: messages in memory, and what a snapshot and a recovery do
 * to all of them. The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_CHANNELS_H
#define CAIRN_PROCESS_CHANNELS_H

#include "protocols/flow/flow.h"
#include "protocols/snapshot/chandy_lamport.h"
#include "rank/runtime/runtime.h"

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
    fc_awaited awaited;
} node;

/* direct: the buffer that the payload is received into; NULL: the node's own. payload, vector:
 * copied unless NULL. */
node *cairn_node_new(cairn_process *p, const cairn_envelope *envelope, const uint64_t *vector, uint32_t from,
                     const void *payload, char *direct);
/* A message that was in its channel when a snapshot was taken. */
node *cairn_node_in_flight(cairn_process *p, const cairn_in_flight *message);
void cairn_node_release(cairn_process *p, node *n);

/* The snapshot core's share of a channel. Its address never changes. */
cl_channel *cairn_channel_snapshot(cairn_process *p, uint32_t peer);

/* Replaces the contents of `list` by the counts of the channels that have been used, by ascending
 * peer. Returns false if there is no memory. */
bool cairn_channels_get_counts(const cairn_process *p, cairn_channel_list *list);
/* Nothing is in the channels. So many messages have gone through these, and none through others. */
void cairn_channels_set_counts(cairn_process *p, const cairn_channel_counts *counts, size_t count);
/* This message was in its channel when a snapshot was taken, and is there again. Takes the
 * reference. */
void cairn_channels_put_back(cairn_process *p, node *n);
/* Whether a message in flight belongs to a collective of the first releases (collective.h). If any
 * rank has restored one, all must keep those algorithms for this launch. */
bool cairn_collective_is_direct(uint32_t stream, uint32_t tag);
void cairn_collectives_keep_direct(cairn_process *p);
/* Every message that was received, is not held, and that the job has not consumed. Deferred payloads
 * are sent and requested, so that all of a cut are on their way before its markers. */
void cairn_channels_visit(cairn_process *p, void (*visit)(cairn_process *p, node *n));
void cairn_channels_visit_held(cairn_process *p, void (*visit)(cairn_process *p, node *n));
/* The held messages of a peer, or of CAIRN_ANY, go to the job: on each channel, up to the first one
 * that `stays`. */
void cairn_channels_release_held(cairn_process *p, uint32_t from, bool (*stays)(cairn_process *p, const node *n));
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
/* Leave the call with CAIRN_E_PEER: "what: rank 2 is lost". */
cairn_status cairn_say_gone(cairn_process *p, uint32_t peer, const char *what);

/* The next whole message of the job's stream, taken in turn from all channels; NULL: none. */
node *cairn_take_any(cairn_process *p);
bool cairn_has_message(cairn_process *p);

#endif
