/* Process 0 reads a number and a word from standard input in its start. `layer_input ROOM` kills it
 * once in the loop, when a snapshot is committed; the answer has both.
 *
 * It works in the folder ROOM. With REMOVE in the environment it removes that file just before it
 * is killed. With EARLY it begins to read before MPI_Init. */
#include <cairn/mpi.h>
#include <fcntl.h>
#include <glob.h>
#include <mpi.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STEPS = 100, DEATH = 60 };

static bool has_snapshot(void)
{
    char pattern[4096];
    glob_t found;

    (void)snprintf(pattern, sizeof pattern, "%s/snapshots/*/snapshot.h5", getenv("CAIRN_DIR"));
    const bool is_there = glob(pattern, 0, NULL, &found) == 0;
    globfree(&found);
    return is_there;
}

/* Of process 0. true: it has been killed before. */
static bool die_once(void)
{
    const char *removed = getenv("REMOVE");
    const char *launch = getenv("CAIRN_LAUNCH");

    if (launch != NULL && strcmp(launch, "0") != 0) { /* the relaunch may have rolled the file back */
        (void)close(open("killed", O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
    }
    if (access("killed", F_OK) == 0) {
        return true;
    }
    if (has_snapshot() && open("killed", O_CREAT | O_WRONLY | O_CLOEXEC, 0600) >= 0) {
        if (removed != NULL) {
            (void)unlink(removed);
        }
        (void)raise(SIGKILL);
    }
    (void)usleep(2000);
    return false;
}

int main(int argc, char **argv)
{
    static uint64_t step;
    static int64_t sum;
    char word[100] = "nothing";
    int number = 0, rank, all;
    static int ends;
    cairn_process *process;
    cairn_status status;

    if (argc != 2 || chdir(argv[1]) != 0) {
        fprintf(stderr, "there is no room\n");
        return 5;
    }
    if (getenv("EARLY") != NULL) {
        (void)ungetc(getchar(), stdin);
    }
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    if (rank == 0 && scanf("%d %99s", &number, word) != 2) {
        fprintf(stderr, "there is no input\n");
        MPI_Abort(MPI_COMM_WORLD, 4);
    }
    MPI_Bcast(&number, 1, MPI_INT, 0, MPI_COMM_WORLD);
    process = cairn_mpi_process();
    status = cairn_protect_array(process, "sum", CAIRN_I64, 0, NULL, &sum, NULL);
    if (status == CAIRN_OK) {
        status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_mpi_restore(process, NULL);
    }
    for (ends = 0; !ends; step++) {
        if (status == CAIRN_OK) {
            status = cairn_safepoint(process, step);
        }
        if (status != CAIRN_OK) {
            return cairn_leave(process, status, "adding up");
        }
        MPI_Allreduce(&number, &all, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
        sum += step < STEPS ? all : 0;
        ends = rank == 0 && step >= DEATH && die_once() && step >= STEPS;
        MPI_Bcast(&ends, 1, MPI_INT, 0, MPI_COMM_WORLD);
    }
    if (rank == 0) {
        printf("%s %lld\n", word, (long long)sum);
    }
    MPI_Finalize();
    return 0;
}
