/* plain_whereabouts [--until FILE] [VARIABLE...]: each rank prints one line on what its launcher
 * has given it. With --until, rank 0 first prints "waiting", and all wait until the file exists. */
#include <mpi.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static void wait_for(const char *path, int rank)
{
    if (rank == 0) {
        (void)puts("waiting");
        (void)fflush(stdout);
    }
    for (int exists = 0; !exists;) {
        (void)usleep(200000);
        exists = access(path, F_OK) == 0;
        (void)MPI_Allreduce(MPI_IN_PLACE, &exists, 1, MPI_INT, MPI_MIN, MPI_COMM_WORLD);
    }
}

static void print_cpus(void)
{
    cpu_set_t cpus;

    CPU_ZERO(&cpus);
    (void)sched_getaffinity(0, sizeof cpus, &cpus);
    for (size_t i = 0; i < CPU_SETSIZE; i++) {
        if (CPU_ISSET(i, &cpus)) {
            printf("%zu,", i);
        }
    }
}

int main(int argc, char **argv)
{
    char host[256] = "";
    char directory[4096] = "";
    struct rlimit files = {0};
    int *program = NULL;
    int has_program = 0;
    int rank = 0;
    int size = 0;
    int first = 1;

    (void)getrlimit(RLIMIT_NOFILE, &files);
    (void)MPI_Init(&argc, &argv);
    (void)MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    (void)MPI_Comm_size(MPI_COMM_WORLD, &size);
    (void)MPI_Comm_get_attr(MPI_COMM_WORLD, MPI_APPNUM, (void *)&program, &has_program);
    if (argc > 2 && strcmp(argv[1], "--until") == 0) {
        wait_for(argv[2], rank);
        first = 3;
    }
    (void)gethostname(host, sizeof host - 1);
    printf("rank %d of %d program %d on %s in %s umask %o files %llu cpus ", rank, size, has_program ? *program : -1,
           host, getcwd(directory, sizeof directory), umask(0), (unsigned long long)files.rlim_cur);
    print_cpus();
    for (int i = first; i < argc; i++) {
        printf(" %s=%s", argv[i], getenv(argv[i]) != NULL ? getenv(argv[i]) : "(unset)");
    }
    printf("\n");
    return MPI_Finalize();
}
