/* Preloaded into the processes of a job: a rank begins to start another one LATE_OTHERS_MS
 * milliseconds late, and the rank LATE_PROCESS of the launch LATE_MS. */
#include <mpi.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

int MPI_Comm_spawn(const char *command, char *argv[], int count, MPI_Info info, int root, MPI_Comm comm,
                   MPI_Comm *child, int errors[])
{
    const char *self = getenv("OMPI_COMM_WORLD_RANK");
    const char *late = getenv("LATE_PROCESS");
    const char *text =
        self != NULL && late != NULL && strcmp(self, late) == 0 ? getenv("LATE_MS") : getenv("LATE_OTHERS_MS");

    if (text != NULL) {
        long ms = strtol(text, NULL, 10);
        struct timespec pause = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

        (void)nanosleep(&pause, NULL);
    }
    return PMPI_Comm_spawn(command, argv, count, info, root, comm, child, errors);
}
