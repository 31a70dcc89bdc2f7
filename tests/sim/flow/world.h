/* The programs that the simulator of flow control runs. Times are microseconds. */
#ifndef CAIRN_TESTS_SIM_FLOW_WORLD_H
#define CAIRN_TESTS_SIM_FLOW_WORLD_H

#include "../chance.h"
#include "protocols/flow/flow.h"

enum { RANKS_MAX = 70, MESSAGES_MAX = 700, CALLS_MAX = 4 * MESSAGES_MAX, SECOND = 1000000 };

/* Each message has a tag of its own, so one receive matches it. */
typedef struct message {
    fc_send send;
    fc_awaited awaited;
    uint32_t from, to;
    uint64_t bytes;
    bool is_sent; /* its send is complete */
    bool has_envelope, has_payload, is_fetched;
} message;

typedef enum call_kind {
    BEGIN_SEND,
    END_SEND,
    RECEIVE,
    RECEIVE_ANY, /* from any source */
    POLL,        /* until it has the message */
    COMPUTE,
    COMPUTE_AND_POLL, /* for another message of that sender */
    AWAIT_FILE        /* outside MPI, until the send is complete */
} call_kind;

typedef struct call {
    call_kind kind;
    uint32_t rank;
    message *message;
    uint64_t duration;
} call;

/* In the order of `calls`, the program ends if all messages are buffered. */
typedef struct world {
    uint32_t count;
    bool needs_buffering, has_polls, has_files;
    bool has_threads;  /* frames are taken while a program computes, as in libcairnmpi */
    uint64_t oversize; /* the shortest such message */
    uint64_t longest;
    message messages[MESSAGES_MAX];
    call calls[CALLS_MAX];
    uint32_t message_count, call_count;
} world;

void world_draw(world *w, chance *c);

#endif
