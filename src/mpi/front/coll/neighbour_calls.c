/* MPI's neighbourhood collective calls. */
#include "mpi/front/coll/define.h"

static schedule *exchange(const char *call, int *code, collective_kind kind, const pieces *in, const pieces *out,
                          MPI_Comm comm)
{
    const bool sends_same = kind == KIND_NEIGHBOR_ALLGATHER || kind == KIND_NEIGHBOR_ALLGATHERV;
    schedule *s = collective_begin(call, comm, in->count, 0, code);

    if (s != NULL && !(sends_same ? collective_neighbours_same(s, in, out) : collective_neighbours(s, in, out))) {
        schedule_fail(s, MPI_ERR_TOPOLOGY);
    }
    return collective_declare(s, &(collective_call){kind, call, in, out, .root = 0}, code);
}

#define NEIGHBOR_ALLTOALLW(COUNT, PLACE) ALLTOALLW(COUNT, MPI_Aint)
COLLECTIVE(MPI_Neighbor_allgather, MPI_Ineighbor_allgather, MPIX_Neighbor_allgather_init, ALLTOALL, exchange,
           (KIND_NEIGHBOR_ALLGATHER, SENT_SAME, RECEIVED_SAME, comm));
COLLECTIVE(MPI_Neighbor_allgatherv, MPI_Ineighbor_allgatherv, MPIX_Neighbor_allgatherv_init, ALLGATHERV, exchange,
           (KIND_NEIGHBOR_ALLGATHERV, SENT_SAME, RECEIVED_VARIED, comm));
COLLECTIVE(MPI_Neighbor_alltoall, MPI_Ineighbor_alltoall, MPIX_Neighbor_alltoall_init, ALLTOALL, exchange,
           (KIND_NEIGHBOR_ALLTOALL, SENT_SAME, RECEIVED_SAME, comm));
COLLECTIVE(MPI_Neighbor_alltoallv, MPI_Ineighbor_alltoallv, MPIX_Neighbor_alltoallv_init, ALLTOALLV, exchange,
           (KIND_NEIGHBOR_ALLTOALLV, SENT_VARIED, RECEIVED_VARIED, comm));
COLLECTIVE(MPI_Neighbor_alltoallw, MPI_Ineighbor_alltoallw, MPIX_Neighbor_alltoallw_init, NEIGHBOR_ALLTOALLW, exchange,
           (KIND_NEIGHBOR_ALLTOALLW, SENT_TYPED, RECEIVED_TYPED, comm));
