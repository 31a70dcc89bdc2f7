/* A library of main.c: a halo exchange on a ring, whose sends have each other's tags. */
#include <mpi.h>

enum { LEFTWARD = 7, RIGHTWARD = 8 };

int exchange(int rank, int size);

static inline __attribute__((always_inline)) int await_all(MPI_Request *requests)
{
    return MPI_Waitall(4, requests, MPI_STATUSES_IGNORE); /* line: waitall */
}

int exchange(int rank, int size)
{
    const int left = (rank + size - 1) % size;
    const int right = (rank + 1) % size;
    MPI_Request requests[4];
    int ghosts[2];

    MPI_Irecv(&ghosts[0], 1, MPI_INT, left, RIGHTWARD, MPI_COMM_WORLD, &requests[0]);
    MPI_Irecv(&ghosts[1], 1, MPI_INT, right, LEFTWARD, MPI_COMM_WORLD, &requests[1]);
    MPI_Isend(&rank, 1, MPI_INT, left, RIGHTWARD, MPI_COMM_WORLD, &requests[2]);
    MPI_Isend(&rank, 1, MPI_INT, right, LEFTWARD, MPI_COMM_WORLD, &requests[3]);
    return await_all(requests) == MPI_SUCCESS ? ghosts[0] : -1; /* line: inlined */
}
