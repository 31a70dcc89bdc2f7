/* plain_lookup INIT GATE: finds MPI's functions in libmpi itself, as Julia does, and starts MPI by
 * the function INIT. It prints the number of ranks, waits for the file GATE, and looks up the
 * rest. */
#include <dlfcn.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static void *library;

static void *find(const char *name)
{
    void *function = library == NULL ? NULL : dlsym(library, name);

    if (function == NULL) {
        (void)fprintf(stderr, "%s is not found\n", name);
        exit(9);
    }
    return function;
}

static void print_size(const char *when)
{
    int (*comm_size)(MPI_Comm, int *) = NULL;
    int size = 0;

    *(void **)&comm_size = find("MPI_Comm_size");
    (void)comm_size(MPI_COMM_WORLD, &size);
    printf("%s: %d ranks\n", when, size);
    (void)fflush(stdout);
}

int main(int argc, char **argv)
{
    int (*init)(int *, char ***) = NULL;
    int (*finalize)(void) = NULL;

    if (argc != 3) {
        return 2;
    }
    library = dlopen("libmpi.so.40", RTLD_NOW | RTLD_GLOBAL);
    *(void **)&init = find(argv[1]);
    (void)init(NULL, NULL);
    print_size("before");
    while (access(argv[2], F_OK) != 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
    print_size("after");
    *(void **)&finalize = find("MPI_Finalize");
    return finalize();
}
