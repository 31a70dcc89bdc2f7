/* The kinds of operations that the subject leaves pending, but for those on windows.
 *
 * Each has been started when the subject enters its blocking call. The standard then demands that
 * the witness's matching call completes, whichever call the subject is in. */
#include "progress.h"

#include <sched.h>
#include <string.h>

enum { NAMED, ANY_SOURCE, PERSISTENT, FREED, SYNCHRONOUS, BUFFERED };
enum { IBARRIER, IBCAST, IREDUCE, IALLREDUCE, ISCAN, IGATHER, ISCATTER, IALLGATHER, IALLTOALL, IDUP };

static void complete(operation *op)
{
    MPI_Wait(op->requests, MPI_STATUS_IGNORE);
    if (op->variant == PERSISTENT) {
        MPI_Request_free(op->requests);
    }
}

/* ---------------------------------------------------------------- receives */

static void post_receive(operation *op)
{
    const int source = op->variant == ANY_SOURCE ? MPI_ANY_SOURCE : op->peer;

    if (op->variant == PERSISTENT) {
        MPI_Recv_init(op->in, op->count, op->type, source, op->tag, MPI_COMM_WORLD, op->requests);
        MPI_Start(op->requests);
        return;
    }
    MPI_Irecv(op->in, op->count, op->type, source, op->tag, MPI_COMM_WORLD, op->requests);
    if (op->variant == FREED) {
        MPI_Request_free(op->requests);
    }
}

static void complete_receive(operation *op)
{
    complete(op);
    data_check(op, op->in, op->peer);
}

/* No call tells when a freed receive is complete, so the subject makes calls until the data is there. */
static void await_freed_receive(operation *op)
{
    int is_finalized, found;

    MPI_Finalized(&is_finalized);
    while (!is_finalized && !data_has_arrived(op, op->in, op->peer)) {
        MPI_Iprobe(op->peer, op->tag, MPI_COMM_WORLD, &found, MPI_STATUS_IGNORE);
        (void)sched_yield();
    }
    data_check(op, op->in, op->peer);
}

static void offer_message(operation *op)
{
    if (world_rank == op->peer) {
        MPI_Issend(data_out(op), op->count, op->type, op->scenario->subject, op->tag, MPI_COMM_WORLD, op->requests);
    }
}

static void post_matched_receive(operation *op)
{
    MPI_Message message;

    MPI_Mprobe(op->peer, op->tag, MPI_COMM_WORLD, &message, MPI_STATUS_IGNORE);
    MPI_Imrecv(op->in, op->count, op->type, &message, op->requests);
}

static uint32_t *buffer_of_round(const operation *op)
{
    return &op->in[(size_t)op->round * (size_t)op->span];
}

static void post_many_receives(operation *op)
{
    op->in = data_take((size_t)op->choice->rounds * (size_t)op->span * sizeof(uint32_t));
    for (op->round = 0; op->round < op->choice->rounds; op->round++) {
        MPI_Irecv(buffer_of_round(op), op->count, op->type, op->peer, op->tag, MPI_COMM_WORLD,
                  &op->requests[op->round]);
    }
}

static void complete_many(operation *op)
{
    MPI_Waitall(op->choice->rounds, op->requests, MPI_STATUSES_IGNORE);
}

static void complete_many_receives(operation *op)
{
    complete_many(op);
    for (op->round = 0; op->round < op->choice->rounds; op->round++) {
        data_check(op, buffer_of_round(op), op->peer);
    }
}

/* ---------------------------------------------------------------- sends */

static void start_send(operation *op)
{
    const uint32_t *out = data_out(op);

    switch (op->variant) {
    case SYNCHRONOUS:
        MPI_Issend(out, op->count, op->type, op->peer, op->tag, MPI_COMM_WORLD, op->requests);
        break;
    case PERSISTENT:
        MPI_Ssend_init(out, op->count, op->type, op->peer, op->tag, MPI_COMM_WORLD, op->requests);
        MPI_Start(op->requests);
        break;
    case BUFFERED:
        MPI_Bsend(out, op->count, op->type, op->peer, op->tag, MPI_COMM_WORLD);
        break;
    default:
        MPI_Isend(out, op->count, op->type, op->peer, op->tag, MPI_COMM_WORLD, op->requests);
    }
    if (op->variant == FREED) {
        MPI_Request_free(op->requests);
    }
}

static void start_many_sends(operation *op)
{
    for (op->round = 0; op->round < op->choice->rounds; op->round++) {
        MPI_Isend(data_out(op), op->count, op->type, op->peer, op->tag, MPI_COMM_WORLD, &op->requests[op->round]);
    }
}

/* ---------------------------------------------------------------- nonblocking collective calls */

static void start_collective(operation *op)
{
    const uint32_t *out = data_out(op);
    const int count = op->count;
    MPI_Datatype type = op->type;

    switch (op->variant) {
    case IBARRIER:
        MPI_Ibarrier(op->comm, op->requests);
        break;
    case IBCAST:
        if (op->rank == op->root) {
            memcpy(op->in, out, op->in_words * sizeof(uint32_t));
        }
        MPI_Ibcast(op->in, count, type, op->root, op->comm, op->requests);
        break;
    case IREDUCE:
        MPI_Ireduce(out, op->in, count, type, MPI_SUM, op->root, op->comm, op->requests);
        break;
    case IALLREDUCE:
        MPI_Iallreduce(out, op->in, count, type, MPI_SUM, op->comm, op->requests);
        break;
    case ISCAN:
        MPI_Iscan(out, op->in, count, type, MPI_SUM, op->comm, op->requests);
        break;
    case IGATHER:
        MPI_Igather(out, count, type, op->in, count, type, op->root, op->comm, op->requests);
        break;
    case ISCATTER:
        MPI_Iscatter(out, count, type, op->in, count, type, op->root, op->comm, op->requests);
        break;
    case IALLGATHER:
        MPI_Iallgather(out, count, type, op->in, count, type, op->comm, op->requests);
        break;
    case IALLTOALL:
        MPI_Ialltoall(out, count, type, op->in, count, type, op->comm, op->requests);
        break;
    default:
        MPI_Comm_idup(op->comm, &op->inner, op->requests);
    }
}

static void complete_collective(operation *op)
{
    MPI_Wait(op->requests, MPI_STATUS_IGNORE);
    /* The receive buffer of a reduction is undefined on the other ranks. */
    if (op->variant != IREDUCE || op->rank == op->root) {
        data_absorb(op->in, op->in_words);
    }
}

static void join_collective(operation *op)
{
    start_collective(op);
    complete_collective(op);
}

#define RECEIVE    .begin = post_receive, .end = complete_receive
#define SEND       .begin = start_send, .answer = peer_receives
#define TAKES_PART .begin = start_collective, .answer = join_collective, .end = complete_collective

const kind pending_kinds[] = {
    {"MPI_Irecv of MPI_Ssend", 0, NAMED, RECEIVE, .answer = peer_sends_synchronously},
    {"MPI_Irecv of MPI_Send", 0, NAMED, RECEIVE, .answer = peer_sends},
    {"MPI_Irecv from any source", 0, ANY_SOURCE, RECEIVE, .answer = peer_sends_synchronously},
    {"a persistent receive", 0, PERSISTENT, RECEIVE, .answer = peer_sends_synchronously},
    {"a freed receive", DETACHED, FREED, .begin = post_receive, .answer = peer_sends_synchronously,
     .end = await_freed_receive},
    {"a freed receive of MPI_Send", DETACHED, FREED, .begin = post_receive, .answer = peer_sends,
     .end = await_freed_receive},
    {"MPI_Imrecv", 0, NAMED, .open = offer_message, .begin = post_matched_receive, .answer = complete,
     .end = complete_receive},
    {"many MPI_Irecv", MANY, NAMED, .begin = post_many_receives, .answer = peer_sends, .end = complete_many_receives},
    {"MPI_Isend", 0, NAMED, SEND, .end = complete},
    {"MPI_Issend", 0, SYNCHRONOUS, SEND, .end = complete},
    {"a persistent send", 0, PERSISTENT, SEND, .end = complete},
    {"a freed send", DETACHED, FREED, SEND},
    {"MPI_Bsend", DETACHED, BUFFERED, SEND},
    {"many MPI_Isend", MANY, NAMED, .begin = start_many_sends, .answer = peer_receives, .end = complete_many},
    {"MPI_Ibarrier", COLLECTIVE, IBARRIER, TAKES_PART},
    {"MPI_Ibcast", COLLECTIVE, IBCAST, TAKES_PART},
    {"MPI_Ireduce", COLLECTIVE | CONTIGUOUS, IREDUCE, TAKES_PART},
    {"MPI_Iallreduce", COLLECTIVE | CONTIGUOUS, IALLREDUCE, TAKES_PART},
    {"MPI_Iscan", COLLECTIVE | CONTIGUOUS, ISCAN, TAKES_PART},
    {"MPI_Igather", COLLECTIVE | BLOCKS, IGATHER, TAKES_PART},
    {"MPI_Iscatter", COLLECTIVE | BLOCKS, ISCATTER, TAKES_PART},
    {"MPI_Iallgather", COLLECTIVE | BLOCKS, IALLGATHER, TAKES_PART},
    {"MPI_Ialltoall", COLLECTIVE | BLOCKS, IALLTOALL, TAKES_PART},
    {"MPI_Comm_idup", COLLECTIVE | CREATES, IDUP, TAKES_PART},
    {0},
};
