/* MPI's neighbourhood collective calls. */
#include "mpi/front/coll/define.h"

static schedule *exchange(collective_kind kind, const char *call, MPI_Comm comm, const pieces *in, const pieces *out,
                          int *code)
{
    const bool sends_same = kind == KIND_NEIGHBOR_ALLGATHER || kind == KIND_NEIGHBOR_ALLGATHERV;
    schedule *s = collective_begin(call, comm, (int)in->count, 0, code);

    if (s != NULL && !(sends_same ? collective_neighbours_same(s, in, out) : collective_neighbours(s, in, out))) {
        schedule_fail(s, MPI_ERR_TOPOLOGY);
    }
    return collective_declare(s, &(collective_call){kind, call, in, out, 0, 0}, code);
}

COLLECTIVE(MPI_Neighbor_allgather, MPI_Ineighbor_allgather, MPIX_Neighbor_allgather_init,
           (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
            MPI_Comm comm),
           (in, in_count, in_type, out, out_count, out_type, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count};
    const pieces received = {.buffer = out, .type = out_type, .count = out_count};

    return exchange(KIND_NEIGHBOR_ALLGATHER, call, comm, &sent, &received, code);
}

COLLECTIVE(MPI_Neighbor_allgatherv, MPI_Ineighbor_allgatherv, MPIX_Neighbor_allgatherv_init,
           (const void *in, int in_count, MPI_Datatype in_type, void *out, const int *counts, const int *places,
            MPI_Datatype out_type, MPI_Comm comm),
           (in, in_count, in_type, out, counts, places, out_type, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count};
    const pieces received = {.buffer = out, .type = out_type, .counts = counts, .places = places};

    return exchange(KIND_NEIGHBOR_ALLGATHERV, call, comm, &sent, &received, code);
}

COLLECTIVE(MPI_Neighbor_alltoall, MPI_Ineighbor_alltoall, MPIX_Neighbor_alltoall_init,
           (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
            MPI_Comm comm),
           (in, in_count, in_type, out, out_count, out_type, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count};
    const pieces received = {.buffer = out, .type = out_type, .count = out_count};

    return exchange(KIND_NEIGHBOR_ALLTOALL, call, comm, &sent, &received, code);
}

COLLECTIVE(MPI_Neighbor_alltoallv, MPI_Ineighbor_alltoallv, MPIX_Neighbor_alltoallv_init,
           (const void *in, const int *in_counts, const int *in_places, MPI_Datatype in_type, void *out,
            const int *out_counts, const int *out_places, MPI_Datatype out_type, MPI_Comm comm),
           (in, in_counts, in_places, in_type, out, out_counts, out_places, out_type, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .type = in_type, .counts = in_counts, .places = in_places};
    const pieces received = {.buffer = out, .type = out_type, .counts = out_counts, .places = out_places};

    return exchange(KIND_NEIGHBOR_ALLTOALLV, call, comm, &sent, &received, code);
}

COLLECTIVE(MPI_Neighbor_alltoallw, MPI_Ineighbor_alltoallw, MPIX_Neighbor_alltoallw_init,
           (const void *in, const int *in_counts, const MPI_Aint *in_places, const MPI_Datatype *in_types, void *out,
            const int *out_counts, const MPI_Aint *out_places, const MPI_Datatype *out_types, MPI_Comm comm),
           (in, in_counts, in_places, in_types, out, out_counts, out_places, out_types, comm))
{
    const pieces sent = {.buffer = (void *)(uintptr_t)in, .types = in_types, .counts = in_counts, .offsets = in_places};
    const pieces received = {.buffer = out, .types = out_types, .counts = out_counts, .offsets = out_places};

    return exchange(KIND_NEIGHBOR_ALLTOALLW, call, comm, &sent, &received, code);
}
