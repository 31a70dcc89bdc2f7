/* The steps of collective calls between two groups: in each its rank 0 stands for all, and exchanges
 * with that of the other one. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/schedule.h"

/* Tell all of the own group what its rank 0 has. */
static void spread(schedule *s, void *buffer, int64_t count, MPI_Datatype type)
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

void inter_broadcast(schedule *s, void *buffer, int64_t count, MPI_Datatype type, int root)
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

/* Memory on rank 0 for a packed piece of each rank of the own group. */
static pieces packed_pieces(schedule *s, const pieces *own)
{
    const communicator *c = schedule_on(s);
    const size_t each = pieces_bytes(own, 0);

    return (pieces){.buffer = c->rank == 0 ? schedule_bytes(s, each * (size_t)c->size) : NULL,
                    .type = MPI_BYTE,
                    .count = (int64_t)each};
}

void inter_gather(schedule *s, const pieces *all, const pieces *own, int root)
{
    const communicator *c = schedule_on(s);

    if (root == MPI_ROOT) {
        schedule_receive(s, all->buffer, all->count * c->peers, all->type, 0);
        return;
    }
    const pieces packed = packed_pieces(s, own);

    schedule_within(s);
    collective_gather(s, own->buffer, own->count, own->type, &packed, 0);
    schedule_then(s);
    schedule_across(s);
    if (c->rank == 0) {
        schedule_send(s, packed.buffer, packed.count * c->size, MPI_BYTE, root);
    }
}

void inter_scatter(schedule *s, const pieces *all, const pieces *own, int root)
{
    const communicator *c = schedule_on(s);

    if (root == MPI_ROOT) {
        schedule_send(s, all->buffer, all->count * c->peers, all->type, 0);
        return;
    }
    const pieces packed = packed_pieces(s, own);

    if (c->rank == 0) {
        schedule_receive_bytes(s, packed.buffer, (size_t)packed.count * (size_t)c->size, root);
        schedule_then(s);
    }
    schedule_within(s);
    collective_scatter(s, &packed, own->buffer, own->count, own->type, 0);
}

/* Of pieces that vary only the other group knows the sizes, so those go directly. */
void inter_allgather(schedule *s, const void *in, int64_t count, MPI_Datatype type, const pieces *out)
{
    const communicator *c = schedule_on(s);

    if (out->varies) {
        for (int i = 0; i < c->peers; i++) {
            schedule_send(s, in, count, type, i);
            pieces_receive(s, out, i, i);
        }
        return;
    }
    inter_gather(s, NULL, &(pieces){.buffer = (void *)(uintptr_t)in, .type = type, .count = count}, 0);
    if (c->rank == 0) {
        inter_gather(s, out, NULL, MPI_ROOT);
    }
    spread(s, out->buffer, out->count * c->peers, out->type);
}

/* The group's sum, on its rank 0 alone. */
static void *sum_up(schedule *s, const void *in, int64_t count, MPI_Datatype type, MPI_Op op)
{
    void *sum = schedule_on(s)->rank == 0 ? schedule_room(s, count, type) : NULL;

    schedule_within(s);
    collective_reduce(s, in, sum, count, type, op, 0);
    schedule_then(s);
    schedule_across(s);
    return sum;
}

void inter_reduce(schedule *s, const void *in, void *out, int64_t count, MPI_Datatype type, MPI_Op op, int root)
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

void inter_allreduce(schedule *s, const void *in, void *out, int64_t count, MPI_Datatype type, MPI_Op op)
{
    const void *sum = sum_up(s, in, count, type, op);

    if (sum != NULL) {
        schedule_send(s, sum, count, type, 0);
        schedule_receive(s, out, count, type, 0);
    }
    spread(s, out, count, type);
}

void inter_reduce_scatter(schedule *s, const void *in, void *out, pieces *sum, int64_t total, MPI_Op op)
{
    const int rank = schedule_on(s)->rank;
    const void *own = sum_up(s, in, total, sum->type, op);

    if (own != NULL) {
        sum->buffer = schedule_room(s, total, sum->type);
        schedule_send(s, own, total, sum->type, 0);
        schedule_receive(s, sum->buffer, total, sum->type, 0);
    }
    schedule_then(s);
    schedule_within(s);
    collective_scatter(s, sum, out, pieces_count(sum, rank), sum->type, 0);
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
