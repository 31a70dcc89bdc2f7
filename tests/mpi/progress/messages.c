/* Blocking calls between two ranks: sends, receives, probes, and the calls that complete requests.
 *
 * Some of them have the witness as a second peer. One half of such a call is then the operation
 * that must be served while the other half waits for the partner. */
#include "progress.h"

#include <sched.h>
#include <string.h>

enum { STANDARD, SYNCHRONOUS };
enum { NAMED, ANY_SOURCE, ANY_TAG };
enum { PROBE, IPROBE, MPROBE, IMPROBE };
enum { WITH_PARTNER, FROM_WITNESS, TO_WITNESS };

/* The variant of a call that completes requests is one of these, with the sort of request added. */
enum { WAIT, TEST, GET_STATUS, WAITALL, TESTALL, WAITANY, TESTANY, WAITSOME, TESTSOME, COMPLETION_MASK = 15 };
enum { OF_ISEND = 16, OF_ISSEND = 32, OF_IRECV = 64 };

/* ---------------------------------------------------------------- the other side */

static void receive_from(operation *op, int from)
{
    MPI_Status status;
    int count;

    MPI_Recv(op->in, op->count, op->type, from, op->tag, MPI_COMM_WORLD, &status);
    MPI_Get_count(&status, op->type, &count);
    require(count == op->count, "a message has the wrong length");
    data_check(op, op->in, from);
}

void peer_receives(operation *op)
{
    for (op->round = 0; op->round < op->choice->rounds; op->round++) {
        receive_from(op, op->scenario->subject);
    }
}

void peer_sends(operation *op)
{
    for (op->round = 0; op->round < op->choice->rounds; op->round++) {
        MPI_Send(data_out(op), op->count, op->type, op->scenario->subject, op->tag, MPI_COMM_WORLD);
    }
}

void peer_sends_synchronously(operation *op)
{
    MPI_Ssend(data_out(op), op->count, op->type, op->scenario->subject, op->tag, MPI_COMM_WORLD);
}

static void peer_exchanges(operation *op)
{
    const int subject = op->scenario->subject;

    MPI_Sendrecv(data_out(op), op->count, op->type, subject, op->tag, op->in, op->count, op->type, subject, op->tag,
                 MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    data_check(op, op->in, subject);
}

/* ---------------------------------------------------------------- sends and receives */

static void call_send(operation *op)
{
    for (op->round = 0; op->round < op->choice->rounds; op->round++) {
        if (op->variant == SYNCHRONOUS) {
            MPI_Ssend(data_out(op), op->count, op->type, op->peer, op->tag, MPI_COMM_WORLD);
        } else {
            MPI_Send(data_out(op), op->count, op->type, op->peer, op->tag, MPI_COMM_WORLD);
        }
    }
}

static void call_receive(operation *op)
{
    const int source = op->variant == ANY_SOURCE ? MPI_ANY_SOURCE : op->peer;
    const int tag = op->variant == ANY_TAG ? MPI_ANY_TAG : op->tag;
    MPI_Status status;

    MPI_Recv(op->in, op->count, op->type, source, tag, MPI_COMM_WORLD, &status);
    require(status.MPI_SOURCE == op->peer && status.MPI_TAG == op->tag, "a message has the wrong envelope");
    data_check(op, op->in, op->peer);
}

static void call_probe(operation *op)
{
    int found = 0;

    if (op->variant == PROBE) {
        MPI_Probe(op->peer, op->tag, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    while (op->variant == IPROBE && !found) {
        MPI_Iprobe(op->peer, op->tag, MPI_COMM_WORLD, &found, MPI_STATUS_IGNORE);
        (void)sched_yield();
    }
    receive_from(op, op->peer);
}

static void call_matched_probe(operation *op)
{
    MPI_Message message = MPI_MESSAGE_NULL;
    int found = 0;

    if (op->variant == MPROBE) {
        MPI_Mprobe(MPI_ANY_SOURCE, op->tag, MPI_COMM_WORLD, &message, MPI_STATUS_IGNORE);
    }
    while (op->variant == IMPROBE && !found) {
        MPI_Improbe(op->peer, op->tag, MPI_COMM_WORLD, &found, &message, MPI_STATUS_IGNORE);
        (void)sched_yield();
    }
    MPI_Mrecv(op->in, op->count, op->type, &message, MPI_STATUS_IGNORE);
    data_check(op, op->in, op->peer);
}

static int destination_of(const operation *op)
{
    return op->variant == TO_WITNESS ? op->scenario->witness : op->peer;
}

static int source_of(const operation *op)
{
    return op->variant == FROM_WITNESS ? op->scenario->witness : op->peer;
}

static void call_sendrecv(operation *op)
{
    MPI_Sendrecv(data_out(op), op->count, op->type, destination_of(op), op->tag, op->in, op->count, op->type,
                 source_of(op), op->tag, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    data_check(op, op->in, source_of(op));
}

static void call_replace(operation *op)
{
    memcpy(op->in, data_out(op), op->in_words * sizeof(uint32_t));
    MPI_Sendrecv_replace(op->in, op->count, op->type, destination_of(op), op->tag, source_of(op), op->tag,
                         MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    data_check(op, op->in, source_of(op));
}

/* ---------------------------------------------------------------- requests */

static void start_request(operation *op, int peer, uint32_t *buffer, MPI_Request *request)
{
    if (op->variant & OF_IRECV) {
        MPI_Irecv(buffer, op->count, op->type, peer, op->tag, MPI_COMM_WORLD, request);
    } else if (op->variant & OF_ISSEND) {
        MPI_Issend(data_out(op), op->count, op->type, peer, op->tag, MPI_COMM_WORLD, request);
    } else {
        MPI_Isend(data_out(op), op->count, op->type, peer, op->tag, MPI_COMM_WORLD, request);
    }
}

static void answer_request(operation *op)
{
    if (op->variant & OF_IRECV) {
        peer_sends_synchronously(op);
    } else {
        peer_receives(op);
    }
}

/* Makes the operation's call once. A request that it completes becomes MPI_REQUEST_NULL. */
static void try_to_complete(operation *op)
{
    MPI_Request *requests = op->requests;
    int flag, count, indices[2];

    switch (op->variant & COMPLETION_MASK) {
    case WAIT:
        MPI_Wait(requests, MPI_STATUS_IGNORE);
        break;
    case TEST:
        MPI_Test(requests, &flag, MPI_STATUS_IGNORE);
        break;
    case GET_STATUS:
        MPI_Request_get_status(requests[0], &flag, MPI_STATUS_IGNORE);
        if (flag) {
            MPI_Wait(requests, MPI_STATUS_IGNORE);
        }
        break;
    case WAITALL:
        MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);
        break;
    case TESTALL:
        MPI_Testall(2, requests, &flag, MPI_STATUSES_IGNORE);
        break;
    case WAITANY:
        MPI_Waitany(2, requests, indices, MPI_STATUS_IGNORE);
        break;
    case TESTANY:
        MPI_Testany(2, requests, indices, &flag, MPI_STATUS_IGNORE);
        break;
    case WAITSOME:
        MPI_Waitsome(2, requests, &count, indices, MPI_STATUSES_IGNORE);
        break;
    default:
        MPI_Testsome(2, requests, &count, indices, MPI_STATUSES_IGNORE);
    }
}

static void complete_request(operation *op, int index)
{
    while (op->requests[index] != MPI_REQUEST_NULL) {
        try_to_complete(op);
        (void)sched_yield();
    }
}

static void call_on_one(operation *op)
{
    start_request(op, op->peer, op->in, op->requests);
    complete_request(op, 0);
    if (op->variant & OF_IRECV) {
        data_check(op, op->in, op->peer);
    }
}

/* Whether the call must return with the witness's request while the partner's is still open. */
static bool returns_early(const operation *op)
{
    return (op->variant & COMPLETION_MASK) >= WAITANY;
}

/* The partner's request comes first in the array, and the witness's completes first. */
static void call_on_two(operation *op)
{
    const int witness = op->scenario->witness;
    uint32_t *second = data_take(op->in_words * sizeof(uint32_t));

    start_request(op, op->peer, op->in, &op->requests[0]);
    start_request(op, witness, second, &op->requests[1]);
    complete_request(op, 1);
    if (returns_early(op)) {
        MPI_Send(NULL, 0, MPI_INT, witness, TAG_SEEN, MPI_COMM_WORLD);
    }
    complete_request(op, 0);
    if (op->variant & OF_IRECV) {
        data_check(op, op->in, op->peer);
        data_check(op, second, witness);
    }
}

static void answer_second_request(operation *op)
{
    answer_request(op);
    if (returns_early(op)) {
        MPI_Recv(NULL, 0, MPI_INT, op->scenario->subject, TAG_SEEN, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
}

#define ON_ONE .begin = call_on_one, .answer = answer_request
#define ON_TWO .begin = call_on_two, .answer = answer_request, .aside = answer_second_request

const kind message_calls[] = {
    {"MPI_Send", SERIES, STANDARD, .begin = call_send, .answer = peer_receives},
    {"MPI_Ssend", 0, SYNCHRONOUS, .begin = call_send, .answer = peer_receives},
    {"MPI_Recv", 0, NAMED, .begin = call_receive, .answer = peer_sends},
    {"MPI_Recv from any source", 0, ANY_SOURCE, .begin = call_receive, .answer = peer_sends},
    {"MPI_Recv with any tag", 0, ANY_TAG, .begin = call_receive, .answer = peer_sends_synchronously},
    {"MPI_Probe", 0, PROBE, .begin = call_probe, .answer = peer_sends},
    {"MPI_Iprobe", 0, IPROBE, .begin = call_probe, .answer = peer_sends},
    {"MPI_Mprobe", 0, MPROBE, .begin = call_matched_probe, .answer = peer_sends},
    {"MPI_Improbe", 0, IMPROBE, .begin = call_matched_probe, .answer = peer_sends},
    {"MPI_Sendrecv", 0, WITH_PARTNER, .begin = call_sendrecv, .answer = peer_exchanges},
    {"MPI_Sendrecv from the witness", 0, FROM_WITNESS, .begin = call_sendrecv, .answer = peer_receives,
     .aside = peer_sends_synchronously},
    {"MPI_Sendrecv to the witness", 0, TO_WITNESS, .begin = call_sendrecv, .answer = peer_sends,
     .aside = peer_receives},
    {"MPI_Sendrecv_replace", 0, WITH_PARTNER, .begin = call_replace, .answer = peer_exchanges},
    {"MPI_Sendrecv_replace from the witness", 0, FROM_WITNESS, .begin = call_replace, .answer = peer_receives,
     .aside = peer_sends_synchronously},
    {"MPI_Wait for MPI_Isend", 0, WAIT | OF_ISEND, ON_ONE},
    {"MPI_Wait for MPI_Issend", 0, WAIT | OF_ISSEND, ON_ONE},
    {"MPI_Wait for MPI_Irecv", 0, WAIT | OF_IRECV, ON_ONE},
    {"MPI_Test of MPI_Issend", 0, TEST | OF_ISSEND, ON_ONE},
    {"MPI_Test of MPI_Irecv", 0, TEST | OF_IRECV, ON_ONE},
    {"MPI_Request_get_status of MPI_Irecv", 0, GET_STATUS | OF_IRECV, ON_ONE},
    {"MPI_Waitall for MPI_Isend", 0, WAITALL | OF_ISEND, ON_TWO},
    {"MPI_Waitall for MPI_Issend", 0, WAITALL | OF_ISSEND, ON_TWO},
    {"MPI_Waitall for MPI_Irecv", 0, WAITALL | OF_IRECV, ON_TWO},
    {"MPI_Testall of MPI_Irecv", 0, TESTALL | OF_IRECV, ON_TWO},
    {"MPI_Waitany for MPI_Isend", 0, WAITANY | OF_ISEND, ON_TWO},
    {"MPI_Waitany for MPI_Issend", 0, WAITANY | OF_ISSEND, ON_TWO},
    {"MPI_Waitany for MPI_Irecv", 0, WAITANY | OF_IRECV, ON_TWO},
    {"MPI_Testany of MPI_Issend", 0, TESTANY | OF_ISSEND, ON_TWO},
    {"MPI_Waitsome for MPI_Issend", 0, WAITSOME | OF_ISSEND, ON_TWO},
    {"MPI_Waitsome for MPI_Irecv", 0, WAITSOME | OF_IRECV, ON_TWO},
    {"MPI_Testsome of MPI_Issend", 0, TESTSOME | OF_ISSEND, ON_TWO},
    {0},
};
