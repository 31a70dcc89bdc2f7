/* Keeps a short program at work until its test has made all kills (kills.bash). */
#ifndef CAIRN_TESTS_TRANSPARENT_HELD_H
#define CAIRN_TESTS_TRANSPARENT_HELD_H

#include <mpi.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

/* Whether the file that HOLD names exists. All ranks call this, and get the same answer. */
static inline bool is_held(void)
{
    const char *path = getenv("HOLD");
    int exists = path != NULL && access(path, F_OK) == 0;

    MPI_Bcast(&exists, 1, MPI_INT, 0, MPI_COMM_WORLD);
    return exists != 0;
}

#endif
