/* Each rank writes its environment to env.RANK, and the output of a child to child.RANK. With an
 * argument it uses MPI, and waits before that until the file of this name exists. */
#include <mpi.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    char text[80];
    const char *rank = getenv("PMI_RANK");

    rank = rank != NULL ? rank : getenv("OMPI_COMM_WORLD_RANK");
    rank = rank != NULL ? rank : getenv("SLURM_PROCID");
    if (rank == NULL || (argc > 1 && MPI_Init(&argc, &argv) != MPI_SUCCESS)) {
        return 1;
    }
    printf("ready\n");
    (void)fflush(stdout);
    /* Without Cairn, Hydra dies of SIGPIPE if rank 0 ends before the end of its input has come. */
    while (argc == 1 && strcmp(rank, "0") == 0 && getchar() != EOF) {
    }
    while (argc > 1 && access(argv[1], F_OK) != 0) {
        usleep(10000);
    }
    (void)snprintf(text, sizeof text, "env.%s", rank);
    FILE *const file = fopen(text, "w");

    for (char **variable = environ; file != NULL && *variable != NULL; variable++) {
        (void)fwrite(*variable, strlen(*variable) + 1, 1, file);
    }
    (void)snprintf(text, sizeof text, "cat /proc/self/maps >child.%s", rank);
    const bool has_failed = file == NULL || fclose(file) != 0 || system(text) != 0; // NOLINT(cert-env33-c): the subject

    if (argc > 1) {
        MPI_Finalize();
    }
    return has_failed;
}
