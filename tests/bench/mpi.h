/* What the MPI programs of `tests/bench/run mpi` share. They know nothing of Cairn. */
#ifndef CAIRN_TESTS_BENCH_MPI_H
#define CAIRN_TESTS_BENCH_MPI_H

#include <math.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A line for `run`, by process 0: what, and the seconds that it took. */
static inline void mpi_took(const char *what, double seconds)
{
    int rank;

    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    if (rank == 0) {
        printf("SAMPLE\t%s\t%.9f\n", what, seconds);
    }
}

/* A wrong result ends the benchmark: speed is worth nothing then. */
static inline void mpi_must(int is_right, const char *what)
{
    if (!is_right) {
        fprintf(stderr, "%s: wrong result\n", what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static inline void *mpi_memory(size_t bytes)
{
    void *got = calloc(1, bytes);

    mpi_must(got != NULL, "memory");
    return got;
}

#endif
