/* Checks and rewrites all of its state in every step, so that a snapshot which mixes two steps is
 * noticed. For partial_copy.sh; with NAMED it names that state.
 *
 *   plain_churn END MIB...
 *
 * Each rank has its own size. It ends when the file END exists. */
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#ifdef NAMED
#include <cairn/mpi.h>
#endif

#define STRIDE 64 /* words; each page has several */

static uint64_t step, words, *field;

static void compute(int rank)
{
    for (uint64_t i = 0; i < words; i += STRIDE) {
        if (field[i] != step + i + 1) {
            printf("WRONG: word %llu of rank %d\n", (unsigned long long)i, rank);
            MPI_Abort(MPI_COMM_WORLD, 9);
        }
        field[i]++;
    }
}

int main(int argc, char **argv)
{
    int rank = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    words = strtoull(argv[2 + rank], NULL, 10) << 17;
    field = calloc(words, sizeof *field);
    for (uint64_t i = 0; i < words; i += STRIDE) {
        field[i] = i + 1;
    }
#ifdef NAMED
    cairn_process *process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_array(process, "field", CAIRN_U64, 1, &words, field, NULL));
    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
#endif
    for (;; step++) {
#ifdef NAMED
        const cairn_status status = cairn_safepoint(process, step);

        if (status != CAIRN_OK) {
            return cairn_leave(process, status, "computing");
        }
#endif
        int ends = access(argv[1], F_OK) == 0;

        compute(rank);
        MPI_Allreduce(MPI_IN_PLACE, &ends, 1, MPI_INT, MPI_MIN, MPI_COMM_WORLD);
        if (ends != 0) {
            break;
        }
        if (step == 0 && rank == 0) {
            puts("computing");
            (void)fflush(stdout);
        }
        (void)usleep(10000);
    }
    MPI_Finalize();
    return 0;
}
