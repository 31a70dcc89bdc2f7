/* The steps of collective calls between two groups: in each its rank 0 stands for all, and exchanges
 * with that of the other one. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/schedule.h"

/* Tell all of the own group what its rank 0 has. */
static void spread(schedule *s, void *buffer, int count, MPI_Datatype type)
{
    schedule_then(s);
    schedule_within(s);
    collective_broadcast(s, buffer, count, type, 0);
}

void inter_barrier(schedule *s)
{
    schedule_within(s);
    collective_barrier(s);
    schedule_then(s);
    schedule_across(s);
    if (schedule_on(s)->rank == 0) {
        schedule_send(s, NULL, 0, MPI_BYTE, 0);
        schedule_receive(s, NULL, 0, MPI_BYTE, 0);
    }
    spread(s, NULL, 0, MPI_BYTE);
}

void inter_broadcast(schedule *s, void *buffer, int count, MPI_Datatype type, int root)
{
    if (root == MPI_ROOT) {
        schedule_send(s, buffer, count, type, 0);
    } else if (root != MPI_PROC_NULL) {
        if (schedule_on(s)->rank == 0) {
            schedule_receive(s, buffer, count, type, root);
        }
        spread(s, buffer, count, type);
    }
}

/* The group's sum, on its rank 0 alone. */
static void *sum_up(schedule *s, const void *in, int count, MPI_Datatype type, MPI_Op op)
{
    void *sum = schedule_on(s)->rank == 0 ? schedule_room(s, count, type) : NULL;

    schedule_within(s);
    collective_reduce(s, in, sum, count, type, op, 0);
    schedule_then(s);
    schedule_across(s);
    return sum;
}

void inter_reduce(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, int root)
{
    const void *sum;

    if (root == MPI_ROOT) {
        schedule_receive(s, out, count, type, 0);
    } else if (root != MPI_PROC_NULL) {
        sum = sum_up(s, in, count, type, op);
        if (sum != NULL) {
            schedule_send(s, sum, count, type, root);
        }
    }
}

void inter_allreduce(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op)
{
    const void *sum = sum_up(s, in, count, type, op);

    if (sum != NULL) {
        schedule_send(s, sum, count, type, 0);
        schedule_receive(s, out, count, type, 0);
    }
    spread(s, out, count, type);
}

void inter_reduce_scatter(schedule *s, const void *in, void *out, const int *counts, int count, MPI_Datatype type,
                          MPI_Op op)
{
    const communicator *c = schedule_on(s);
    int *places = schedule_room(s, c->size, MPI_INT);
    pieces theirs = {.type = type, .count = count, .counts = counts, .places = places};
    const int total = collective_places(c, counts, count, places);
    const void *sum;

    sum = sum_up(s, in, total, type, op);
    if (sum != NULL) {
        theirs.buffer = schedule_room(s, total, type);
        schedule_send(s, sum, total, type, 0);
        schedule_receive(s, theirs.buffer, total, type, 0);
    }
    schedule_then(s);
    schedule_within(s);
    collective_scatter(s, &theirs, out, counts == NULL ? count : counts[c->rank], type, 0);
}

void collective_number(schedule *s, communicator *made)
{
    const communicator *c = schedule_on(s);

    if (c->local == NULL) {
        collective_broadcast(s, &made->context, 1, MPI_UINT32_T, 0);
        return;
    }
    if (c->rank == 0 && c->local->members[0] < c->members[0]) {
        schedule_send(s, &made->context, 1, MPI_UINT32_T, 0);
    } else if (c->rank == 0) {
        schedule_receive(s, &made->context, 1, MPI_UINT32_T, 0);
    }
    spread(s, &made->context, 1, MPI_UINT32_T);
    schedule_then(s);
    schedule_copy(s, &made->context, 1, MPI_UINT32_T, &made->local->context, 1, MPI_UINT32_T);
}
