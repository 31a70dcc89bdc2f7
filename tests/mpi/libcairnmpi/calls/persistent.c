/* Persistent collective calls: each is started several times, with other numbers in its buffers. */
#include "calls.h"

#include <string.h>
#if defined(OPEN_MPI) && OMPI_MAJOR_VERSION < 5
#include <mpi-ext.h>
#define MPI_Allreduce_init         MPIX_Allreduce_init
#define MPI_Alltoall_init          MPIX_Alltoall_init
#define MPI_Barrier_init           MPIX_Barrier_init
#define MPI_Bcast_init             MPIX_Bcast_init
#define MPI_Gatherv_init           MPIX_Gatherv_init
#define MPI_Neighbor_alltoall_init MPIX_Neighbor_alltoall_init
#define MPI_Reduce_scatter_init    MPIX_Reduce_scatter_init
#define MPI_Scan_init              MPIX_Scan_init
#endif

enum { CALLS = 8, ROOM = 16 };

/* Associative, but does not commute: the lowest rank wins. */
static void take_first(void *in, void *inout, int *count, MPI_Datatype *type)
{
    const int *a = in;
    int *b = inout;

    (void)type;
    for (int i = 0; i < *count; i++) {
        b[i] = a[i];
    }
}

void persistent_collectives(void)
{
    int out[CALLS][ROOM];
    int in[CALLS][ROOM];
    int counts[8];
    int places[8];
    MPI_Comm grid;
    MPI_Op op;
    MPI_Request requests[CALLS];

    for (int i = 0; i < 8; i++) {
        counts[i] = 1;
        places[i] = 2 * i;
    }
    MPI_Cart_create(on, 1, &size, (int[]){0}, 0, &grid);
    MPI_Op_create(take_first, 0, &op);
    MPI_Barrier_init(on, MPI_INFO_NULL, &requests[0]);
    MPI_Bcast_init(out[1], 3, MPI_INT, size / 2, on, MPI_INFO_NULL, &requests[1]);
    MPI_Allreduce_init(out[2], in[2], 5, MPI_INT, MPI_SUM, on, MPI_INFO_NULL, &requests[2]);
    MPI_Scan_init(out[3], in[3], 2, MPI_INT, op, on, MPI_INFO_NULL, &requests[3]);
    MPI_Alltoall_init(out[4], 2, MPI_INT, in[4], 2, MPI_INT, on, MPI_INFO_NULL, &requests[4]);
    MPI_Gatherv_init(out[5], 1, MPI_INT, in[5], counts, places, MPI_INT, 0, on, MPI_INFO_NULL, &requests[5]);
    MPI_Neighbor_alltoall_init(out[6], 1, MPI_INT, in[6], 1, MPI_INT, grid, MPI_INFO_NULL, &requests[6]);
    MPI_Reduce_scatter_init(out[7], in[7], counts, MPI_INT, MPI_MAX, on, MPI_INFO_NULL, &requests[7]);
    for (int round = 0; round < 3; round++) {
        memset(in, 0, sizeof in);
        for (int i = 0; i < CALLS * ROOM; i++) {
            out[i / ROOM][i % ROOM] = rank * 100 + i * (round + 1);
        }
        MPI_Startall(CALLS, requests);
        MPI_Waitall(CALLS, requests, MPI_STATUSES_IGNORE);
        add(in, sizeof in);
        add(out[1], sizeof out[1]);
    }
    for (int i = 0; i < CALLS; i++) {
        MPI_Request_free(&requests[i]);
    }
    MPI_Op_free(&op);
    MPI_Comm_free(&grid);
    say("persistent collective calls");
}
