/* plain_native NAME [FILE]: two ranks that need their own MPI. It spawns with -DSPAWNS, and
 * uses OpenSHMEM with -DSHMEM. It first prints, and appends its input to `results`. It then waits for
 * FILE, and before its end for the link NAME.open. */
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#ifdef SHMEM
#include <shmem.h>

static int begin(void)
{
    shmem_init();
    return shmem_my_pe();
}

static int exchange(const char *program)
{
    static int box;

    (void)program;
    shmem_int_p(&box, 42, 1 - shmem_my_pe());
    shmem_barrier_all();
    return box;
}

#define END shmem_finalize
#else
#include <mpi.h>

static int begin(void)
{
    int rank = 0;

    MPI_Init(NULL, NULL);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    return rank;
}

static int exchange(const char *program)
{
    int sum = 21;
#ifdef SPAWNS
    MPI_Comm others;

    MPI_Comm_get_parent(&others);
    if (others == MPI_COMM_NULL) {
        MPI_Barrier(MPI_COMM_WORLD);
        MPI_Comm_spawn(program, MPI_ARGV_NULL, 1, MPI_INFO_NULL, 0, MPI_COMM_WORLD, &others, MPI_ERRCODES_IGNORE);
    }
    MPI_Allreduce(&(int){42}, &sum, 1, MPI_INT, MPI_SUM, others);
    MPI_Comm_disconnect(&others);
#else
    (void)program;
    MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
#endif
    return sum;
}

#define END MPI_Finalize
#endif

static void await(const char *path)
{
    while (path != NULL && lstat(path, &(struct stat){0}) != 0) {
        usleep(50000);
    }
}

static void append_input(void)
{
    FILE *const results = fopen("results", "ae");

    if (results == NULL) {
        _exit(1);
    }
    for (int c; (c = getchar()) != EOF;) {
        (void)fputc(c, results);
    }
    (void)fclose(results);
}

int main(int argc, char **argv)
{
    const int rank = begin();
    char gate[256];

    if (argc == 1) { /* a worker */
        (void)exchange(argv[0]);
        END();
        return 0;
    }
    if (rank == 0) {
        append_input();
    }
    printf("%s %d begins\n", argv[1], rank);
    (void)fflush(stdout);
    await(argv[2]);
    printf("%s %d has %d\n", argv[1], rank, exchange(argv[0]));
    (void)fflush(stdout);
    (void)snprintf(gate, sizeof gate, "%s.open", argv[1]);
    await(gate);
    END();
    return 0;
}
