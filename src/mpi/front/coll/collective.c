/* The steps of collective calls that bring bytes from process to process. Those that compute are in
 * reduce.c. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/schedule.h"
#include "mpi/front/comm/topology.h"
#include "mpi/front/types.h"

#define AT_ONCE_BYTES     4096 /* of a piece: */
#define AT_ONCE_PROCESSES 32   /* so many get it straight from each other */

/* ---------------------------------------------------------------- pieces */

static int count_of(const pieces *p, int rank)
{
    return p->counts == NULL ? p->count : p->counts[rank];
}

static MPI_Datatype type_of(const pieces *p, int rank)
{
    return p->types == NULL ? p->type : p->types[rank];
}

static void *place_of(const pieces *p, int rank)
{
    if (p->offsets != NULL) {
        return (char *)p->buffer + p->offsets[rank];
    }
    if (p->types != NULL) {
        return (char *)p->buffer + p->places[rank];
    }
    return types_at(p->buffer, p->counts == NULL ? (ptrdiff_t)rank * p->count : p->places[rank], p->type);
}

static void send_piece(schedule *s, const pieces *p, int rank, int to)
{
    schedule_send(s, place_of(p, rank), count_of(p, rank), type_of(p, rank), to);
}

static void receive_piece(schedule *s, const pieces *p, int rank, int from)
{
    schedule_receive(s, place_of(p, rank), count_of(p, rank), type_of(p, rank), from);
}

/* ---------------------------------------------------------------- one to all, and back */

/* In round k each knows of 2^k others. */
void collective_barrier(schedule *s)
{
    const communicator *c = schedule_on(s);

    if (c->local != NULL) {
        inter_barrier(s);
        return;
    }
    for (int distance = 1; distance < c->size; distance *= 2) {
        schedule_send(s, NULL, 0, MPI_BYTE, (c->rank + distance) % c->size);
        schedule_receive(s, NULL, 0, MPI_BYTE, (c->rank + c->size - distance) % c->size);
        schedule_then(s);
    }
}

/* A binomial tree: who has it gives it to the process half of its part further on. */
void collective_broadcast(schedule *s, void *buffer, int count, MPI_Datatype type, int root)
{
    const communicator *c = schedule_on(s);
    const int place = (c->rank + c->size - root) % c->size;
    int bit = 1;

    if (c->local != NULL) {
        inter_broadcast(s, buffer, count, type, root);
        return;
    }
    while (bit < c->size && (place & bit) == 0) {
        bit *= 2;
    }
    if (place != 0) {
        schedule_receive(s, buffer, count, type, (place - bit + root) % c->size);
        schedule_then(s);
    }
    for (bit /= 2; bit > 0; bit /= 2) {
        if (place + bit < c->size) {
            schedule_send(s, buffer, count, type, (place + bit + root) % c->size);
        }
    }
}

/* MPI_ROOT is no rank, so the root of an intercommunicator exchanges with all peers. */
static bool is_root(const communicator *c, int root)
{
    return c->local != NULL ? root == MPI_ROOT : root == c->rank;
}

void collective_gather(schedule *s, const void *in, int count, MPI_Datatype type, const pieces *out, int root)
{
    const communicator *c = schedule_on(s);

    if (!is_root(c, root)) {
        if (root != MPI_PROC_NULL) {
            schedule_send(s, in, count, type, root);
        }
        return;
    }
    for (int i = 0; i < c->peers; i++) {
        if (i != root) {
            receive_piece(s, out, i, i);
        } else if (in != MPI_IN_PLACE) {
            schedule_copy(s, in, count, type, place_of(out, i), count_of(out, i), out->type);
        }
    }
}

void collective_scatter(schedule *s, const pieces *in, void *out, int count, MPI_Datatype type, int root)
{
    const communicator *c = schedule_on(s);

    if (!is_root(c, root)) {
        if (root != MPI_PROC_NULL) {
            schedule_receive(s, out, count, type, root);
        }
        return;
    }
    for (int i = 0; i < c->peers; i++) {
        if (i != root) {
            send_piece(s, in, i, i);
        } else if (out != MPI_IN_PLACE) {
            schedule_copy(s, place_of(in, i), count_of(in, i), in->type, out, count, type);
        }
    }
}

/* ---------------------------------------------------------------- all to all */

/* Each gives on to the next what it got last from the one before. */
static void pass_round(schedule *s, const pieces *out)
{
    const communicator *c = schedule_on(s);
    const int before = (c->rank + c->size - 1) % c->size;
    const int next = (c->rank + 1) % c->size;

    for (int i = 0; i < c->size - 1; i++) {
        send_piece(s, out, (c->rank + c->size - i) % c->size, next);
        receive_piece(s, out, (before + c->size - i) % c->size, before);
        schedule_then(s);
    }
}

/* All processes must choose the same way, and know the sizes of all pieces. */
static bool is_short(const communicator *c, const pieces *out)
{
    const size_t size = types_size(out->type);
    bool is = c->size <= AT_ONCE_PROCESSES;

    for (int i = 0; i < c->size && is; i++) {
        is = (size_t)count_of(out, i) * size <= AT_ONCE_BYTES;
    }
    return is;
}

void collective_allgather(schedule *s, const void *in, int count, MPI_Datatype type, const pieces *out)
{
    const communicator *c = schedule_on(s);

    if (c->local != NULL) {
        for (int i = 0; i < c->peers; i++) {
            schedule_send(s, in, count, type, i);
            receive_piece(s, out, i, i);
        }
        return;
    }
    if (in != MPI_IN_PLACE) {
        schedule_copy(s, in, count, type, place_of(out, c->rank), count_of(out, c->rank), out->type);
    }
    if (!is_short(c, out)) {
        pass_round(s, out);
        return;
    }
    for (int i = 1; i < c->size; i++) {
        send_piece(s, out, c->rank, (c->rank + i) % c->size);
    }
    for (int i = 1; i < c->size; i++) {
        const int from = (c->rank + c->size - i) % c->size;

        receive_piece(s, out, from, from);
    }
}

/* In place, each piece is sent out of a copy, since the one that comes for it may be there
 * first. */
static void send_copy(schedule *s, const pieces *out, int rank)
{
    const int count = count_of(out, rank);
    MPI_Datatype type = type_of(out, rank);
    void *copy = schedule_room(s, count, type);

    schedule_copy(s, place_of(out, rank), count, type, copy, count, type);
    schedule_send(s, copy, count, type, rank);
}

void collective_alltoall(schedule *s, const pieces *in, const pieces *out)
{
    const communicator *c = schedule_on(s);

    if (c->local != NULL) {
        for (int i = 0; i < c->peers; i++) {
            send_piece(s, in, i, i);
            receive_piece(s, out, i, i);
        }
        return;
    }
    for (int i = 1; i < c->size; i++) {
        const int to = (c->rank + i) % c->size;

        if (in->buffer == MPI_IN_PLACE) {
            send_copy(s, out, to);
        } else {
            send_piece(s, in, to, to);
        }
    }
    if (in->buffer != MPI_IN_PLACE) {
        schedule_copy(s, place_of(in, c->rank), count_of(in, c->rank), type_of(in, c->rank), place_of(out, c->rank),
                      count_of(out, c->rank), type_of(out, c->rank));
    }
    for (int i = 1; i < c->size; i++) {
        const int from = (c->rank + c->size - i) % c->size;

        receive_piece(s, out, from, from);
    }
}

/* ---------------------------------------------------------------- among neighbours */

static bool find_neighbours(schedule *s, neighbours *n)
{
    const communicator *c = schedule_on(s);

    return topology_neighbours(c, schedule_room(s, topology_room(c), MPI_INT), n);
}

/* What came from one process is for its receives in their order. */
static void receive_of_neighbours(schedule *s, const neighbours *n, const pieces *out)
{
    for (int i = 0; i < n->sources; i++) {
        const int at = n->paired ? i ^ 1 : i;

        if (n->from[at] != MPI_PROC_NULL) {
            receive_piece(s, out, at, n->from[at]);
        }
    }
}

bool collective_neighbours(schedule *s, const pieces *in, const pieces *out)
{
    neighbours n;

    if (!find_neighbours(s, &n)) {
        return false;
    }
    for (int i = 0; i < n.destinations; i++) {
        if (n.to[i] != MPI_PROC_NULL) {
            send_piece(s, in, i, n.to[i]);
        }
    }
    receive_of_neighbours(s, &n, out);
    return true;
}

bool collective_neighbours_same(schedule *s, const void *in, int count, MPI_Datatype type, const pieces *out)
{
    neighbours n;

    if (!find_neighbours(s, &n)) {
        return false;
    }
    for (int i = 0; i < n.destinations; i++) {
        if (n.to[i] != MPI_PROC_NULL) {
            schedule_send(s, in, count, type, n.to[i]);
        }
    }
    receive_of_neighbours(s, &n, out);
    return true;
}

void collective_tell(communicator *c, const int *mine, int count, int *all)
{
    schedule *s = schedule_new(c);

    collective_allgather(s, mine, count, MPI_INT, &(pieces){.buffer = all, .type = MPI_INT, .count = count});
    (void)schedule_do(s, "making a communicator");
}
