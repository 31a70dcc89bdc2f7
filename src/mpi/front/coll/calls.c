/* MPI's collective calls that move data. */
#include "mpi/front/coll/define.h"

static bool is_root(const communicator *c, int root)
{
    return (root >= 0 && root < c->peers) || (c->local != NULL && (root == MPI_ROOT || root == MPI_PROC_NULL));
}

schedule *collective_begin(const char *call, MPI_Comm comm, int count, int root, int *code)
{
    communicator *c = communicator_of(comm, call);

    *code = c == NULL ? MPI_ERR_COMM : count < 0 ? MPI_ERR_COUNT : !is_root(c, root) ? MPI_ERR_ROOT : 0;
    if (*code == MPI_SUCCESS) {
        back_trace_call(call);
        return schedule_new(c);
    }
    if (c != NULL) {
        *code = communicator_error(c, *code, call);
    }
    return NULL;
}

schedule *collective_begin_within(const char *call, MPI_Comm comm, int count, int *code)
{
    *code = MPI_ERR_COMM;
    return communicator_within(comm, call) == NULL ? NULL : collective_begin(call, comm, count, 0, code);
}

schedule *collective_declare(schedule *s, const collective_call *call, int *code)
{
    if (s == NULL || schedule_checked(s, call->function, code) == NULL) {
        return NULL;
    }
    schedule_describe(s, call);
    return s;
}

/* A datatype that the call does not look at. */
#define UNUSED_TYPE MPI_BYTE

/* collective_begin for a call in which each process has `own` as its datatype, and the root has
 * `roots` as well. The root of an intercommunicator has `roots` alone. */
static schedule *begin_rooted(const char *call, MPI_Comm comm, int count, MPI_Datatype own, MPI_Datatype roots,
                              int root, int *code)
{
    const communicator *c = communicator_of(comm, call);

    if (c == NULL) {
        *code = MPI_ERR_COMM;
        return NULL;
    }
    if ((root >= 0 && fault_is_bad_type(own)) ||
        (root == (c->local != NULL ? MPI_ROOT : c->rank) && fault_is_bad_type(roots))) {
        *code = communicator_error(c, MPI_ERR_TYPE, call);
        return NULL;
    }
    return collective_begin(call, comm, count, root, code);
}

/* The same for a call in which all send and receive. */
static schedule *begin_mutual(const char *call, MPI_Comm comm, int count, const void *in, MPI_Datatype in_type,
                              MPI_Datatype out_type, int *code)
{
    const bool lacks_in_type = in != MPI_IN_PLACE && fault_is_bad_type(in_type);

    return begin_rooted(call, comm, count, lacks_in_type ? in_type : out_type, UNUSED_TYPE, 0, code);
}

COLLECTIVE(MPI_Barrier, MPI_Ibarrier, MPIX_Barrier_init, (MPI_Comm comm), (comm))
{
    schedule *s = collective_begin(call, comm, 0, 0, code);

    if (s != NULL) {
        collective_barrier(s);
    }
    return collective_declare(s, &(collective_call){.kind = KIND_BARRIER, .function = call}, code);
}

COLLECTIVE(MPI_Bcast, MPI_Ibcast, MPIX_Bcast_init,
           (void *buffer, int count, MPI_Datatype type, int root, MPI_Comm comm), (buffer, count, type, root, comm))
{
    const pieces data = {.type = type, .count = count};
    schedule *s = begin_rooted(call, comm, count, type, type, root, code);

    if (s != NULL) {
        collective_broadcast(s, buffer, count, type, root);
    }
    return collective_declare(s, &(collective_call){KIND_BCAST, call, &data, &data, root, 0}, code);
}

COLLECTIVE(MPI_Gather, MPI_Igather, MPIX_Gather_init,
           (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
            int root, MPI_Comm comm),
           (in, in_count, in_type, out, out_count, out_type, root, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count};
    const pieces received = {.buffer = out, .type = out_type, .count = out_count};
    schedule *s = begin_rooted(call, comm, in == MPI_IN_PLACE ? 0 : in_count,
                               in == MPI_IN_PLACE ? UNUSED_TYPE : in_type, out_type, root, code);

    if (s != NULL) {
        collective_gather(s, in, in_count, in_type, &received, root);
    }
    return collective_declare(s, &(collective_call){KIND_GATHER, call, &sent, &received, root, 0}, code);
}

COLLECTIVE(MPI_Gatherv, MPI_Igatherv, MPIX_Gatherv_init,
           (const void *in, int in_count, MPI_Datatype in_type, void *out, const int *counts, const int *places,
            MPI_Datatype out_type, int root, MPI_Comm comm),
           (in, in_count, in_type, out, counts, places, out_type, root, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count};
    const pieces received = {.buffer = out, .type = out_type, .varies = true, .counts = counts, .places = places};
    schedule *s = begin_rooted(call, comm, in == MPI_IN_PLACE ? 0 : in_count,
                               in == MPI_IN_PLACE ? UNUSED_TYPE : in_type, out_type, root, code);

    if (s != NULL) {
        collective_gather(s, in, in_count, in_type, &received, root);
    }
    return collective_declare(s, &(collective_call){KIND_GATHERV, call, &sent, &received, root, 0}, code);
}

COLLECTIVE(MPI_Scatter, MPI_Iscatter, MPIX_Scatter_init,
           (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
            int root, MPI_Comm comm),
           (in, in_count, in_type, out, out_count, out_type, root, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count};
    const pieces received = {.buffer = out, .type = out_type, .count = out_count};
    schedule *s = begin_rooted(call, comm, out == MPI_IN_PLACE ? 0 : out_count,
                               out == MPI_IN_PLACE ? UNUSED_TYPE : out_type, in_type, root, code);

    if (s != NULL) {
        collective_scatter(s, &sent, out, out_count, out_type, root);
    }
    return collective_declare(s, &(collective_call){KIND_SCATTER, call, &sent, &received, root, 0}, code);
}

COLLECTIVE(MPI_Scatterv, MPI_Iscatterv, MPIX_Scatterv_init,
           (const void *in, const int *counts, const int *places, MPI_Datatype in_type, void *out, int out_count,
            MPI_Datatype out_type, int root, MPI_Comm comm),
           (in, counts, places, in_type, out, out_count, out_type, root, comm))
{
    const pieces sent = {
        .buffer = (void *)(uintptr_t)in, .type = in_type, .varies = true, .counts = counts, .places = places};
    const pieces received = {.buffer = out, .type = out_type, .count = out_count};
    schedule *s = begin_rooted(call, comm, out == MPI_IN_PLACE ? 0 : out_count,
                               out == MPI_IN_PLACE ? UNUSED_TYPE : out_type, in_type, root, code);

    if (s != NULL) {
        collective_scatter(s, &sent, out, out_count, out_type, root);
    }
    return collective_declare(s, &(collective_call){KIND_SCATTERV, call, &sent, &received, root, 0}, code);
}

COLLECTIVE(MPI_Allgather, MPI_Iallgather, MPIX_Allgather_init,
           (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
            MPI_Comm comm),
           (in, in_count, in_type, out, out_count, out_type, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count};
    const pieces received = {.buffer = out, .type = out_type, .count = out_count};
    schedule *s = begin_mutual(call, comm, out_count, in, in_type, out_type, code);

    if (s != NULL) {
        collective_allgather(s, in, in_count, in_type, &received);
    }
    return collective_declare(s, &(collective_call){KIND_ALLGATHER, call, &sent, &received, 0, 0}, code);
}

COLLECTIVE(MPI_Allgatherv, MPI_Iallgatherv, MPIX_Allgatherv_init,
           (const void *in, int in_count, MPI_Datatype in_type, void *out, const int *counts, const int *places,
            MPI_Datatype out_type, MPI_Comm comm),
           (in, in_count, in_type, out, counts, places, out_type, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count};
    const pieces received = {.buffer = out, .type = out_type, .varies = true, .counts = counts, .places = places};
    schedule *s = begin_mutual(call, comm, 0, in, in_type, out_type, code);

    if (s != NULL) {
        collective_allgather(s, in, in_count, in_type, &received);
    }
    return collective_declare(s, &(collective_call){KIND_ALLGATHERV, call, &sent, &received, 0, 0}, code);
}

COLLECTIVE(MPI_Alltoall, MPI_Ialltoall, MPIX_Alltoall_init,
           (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
            MPI_Comm comm),
           (in, in_count, in_type, out, out_count, out_type, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count};
    const pieces received = {.buffer = out, .type = out_type, .count = out_count};
    schedule *s = begin_mutual(call, comm, out_count, in, in_type, out_type, code);

    if (s != NULL) {
        collective_alltoall(s, &sent, &received);
    }
    return collective_declare(s, &(collective_call){KIND_ALLTOALL, call, &sent, &received, 0, 0}, code);
}

COLLECTIVE(MPI_Alltoallv, MPI_Ialltoallv, MPIX_Alltoallv_init,
           (const void *in, const int *in_counts, const int *in_places, MPI_Datatype in_type, void *out,
            const int *out_counts, const int *out_places, MPI_Datatype out_type, MPI_Comm comm),
           (in, in_counts, in_places, in_type, out, out_counts, out_places, out_type, comm))
{
    const pieces sent = {
        .buffer = (void *)(uintptr_t)in, .type = in_type, .varies = true, .counts = in_counts, .places = in_places};
    const pieces received = {
        .buffer = out, .type = out_type, .varies = true, .counts = out_counts, .places = out_places};
    schedule *s = begin_mutual(call, comm, 0, in, in_type, out_type, code);

    if (s != NULL) {
        collective_alltoall(s, &sent, &received);
    }
    return collective_declare(s, &(collective_call){KIND_ALLTOALLV, call, &sent, &received, 0, 0}, code);
}

COLLECTIVE(MPI_Alltoallw, MPI_Ialltoallw, MPIX_Alltoallw_init,
           (const void *in, const int *in_counts, const int *in_places, const MPI_Datatype *in_types, void *out,
            const int *out_counts, const int *out_places, const MPI_Datatype *out_types, MPI_Comm comm),
           (in, in_counts, in_places, in_types, out, out_counts, out_places, out_types, comm))
{
    const pieces sent = {
        .buffer = (void *)(uintptr_t)in, .types = in_types, .varies = true, .counts = in_counts, .places = in_places};
    const pieces received = {
        .buffer = out, .types = out_types, .varies = true, .counts = out_counts, .places = out_places};
    schedule *s = collective_begin(call, comm, 0, 0, code);

    if (s != NULL) {
        collective_alltoall(s, &sent, &received);
    }
    return collective_declare(s, &(collective_call){KIND_ALLTOALLW, call, &sent, &received, 0, 0}, code);
}
