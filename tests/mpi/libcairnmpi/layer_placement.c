/* Floating-point collective calls of every algorithm, in the setup phase and in each step. Prints a
 * digest of all their results, which must not depend on the hosts. For placement.sh.
 *
 *   layer_placement STEPS [GATE]      The last step is repeated until the file GATE exists.
 *
 * With PLAIN it is built without Cairn, and has no GATE. */
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { MOST = 40000, MOST_RANKS = 32, PIECE = MOST / MOST_RANKS };

static double in[MOST], out[MOST];
static uint64_t digest;
static int rank, size;

static void note(int count)
{
    for (int i = 0; i < count; i++) {
        uint64_t bits;

        memcpy(&bits, &out[i], sizeof bits);
        digest = (digest ^ bits) * UINT64_C(0x100000001b3);
        digest ^= digest >> 32;
    }
}

static void reduce_all_sizes(MPI_Comm comm, int root)
{
    static const int counts[] = {1, 20, 300, 5000, MOST};

    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        MPI_Request request;

        MPI_Allreduce(in, out, counts[i], MPI_DOUBLE, MPI_SUM, comm);
        note(counts[i]);
        MPI_Iallreduce(in, out, counts[i], MPI_DOUBLE, MPI_SUM, comm, &request);
        MPI_Wait(&request, MPI_STATUS_IGNORE);
        note(counts[i]);
        MPI_Reduce(in, out, counts[i], MPI_DOUBLE, MPI_SUM, root, comm);
        MPI_Bcast(out, counts[i], MPI_DOUBLE, root, comm);
        note(counts[i]);
    }
}

static void move_pieces(int count, int root)
{
    int counts[MOST_RANKS];
    int places[MOST_RANKS];
    int total = 0;

    for (int i = 0; i < size; total += counts[i++]) {
        counts[i] = i % 3 * count / 2;
        places[i] = total;
    }
    MPI_Allgather(in, count, MPI_DOUBLE, out, count, MPI_DOUBLE, MPI_COMM_WORLD);
    note(count * size);
    MPI_Allgatherv(in, counts[rank], MPI_DOUBLE, out, counts, places, MPI_DOUBLE, MPI_COMM_WORLD);
    note(total);
    MPI_Alltoall(in, count, MPI_DOUBLE, out, count, MPI_DOUBLE, MPI_COMM_WORLD);
    note(count * size);
    MPI_Gatherv(in, counts[rank], MPI_DOUBLE, out, counts, places, MPI_DOUBLE, root, MPI_COMM_WORLD);
    note(rank == root ? total : 0);
    MPI_Scatterv(in, counts, places, MPI_DOUBLE, out, counts[rank], MPI_DOUBLE, root, MPI_COMM_WORLD);
    note(counts[rank]);
    MPI_Reduce_scatter(in, out, counts, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
    note(counts[rank]);
    MPI_Scan(in, out, count, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
    note(count);
}

/* The operands differ so much in size that the order of adding shows. */
static void compute(MPI_Comm reversed, int round)
{
    for (int i = 0; i < MOST; i++) {
        in[i] = ((i + rank) % 5 == 0 ? 1e9 : 1.0) / (3 + i + 7 * rank + round);
    }
    reduce_all_sizes(round % 2 == 0 ? MPI_COMM_WORLD : reversed, round * 5 % size);
    move_pieces(2, round * 3 % size);
    move_pieces(PIECE, round % size);
    MPI_Barrier(reversed);
}

#ifndef PLAIN
static int is_open(const char *gate)
{
    int exists = gate == NULL || access(gate, F_OK) == 0;

    MPI_Bcast(&exists, 1, MPI_INT, 0, MPI_COMM_WORLD);
    return exists;
}
#endif

int main(int argc, char **argv)
{
    static MPI_Comm reversed;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    if (argc < 2 || size > MOST_RANKS) {
        MPI_Abort(MPI_COMM_WORLD, 3);
    }
    MPI_Comm_split(MPI_COMM_WORLD, 0, -rank, &reversed);
    compute(reversed, 0);
#ifdef PLAIN
    for (uint64_t step = 0; step <= strtoull(argv[1], NULL, 10); step++) {
        compute(reversed, 1 + (int)step);
    }
#else
    static uint64_t step;
    static cairn_process *process;
    cairn_status status;

    process = cairn_mpi_process();
    status = cairn_protect_array(process, "digest", CAIRN_U64, 0, NULL, &digest, NULL);
    status = status == CAIRN_OK ? cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, 0) : status;
    if (status == CAIRN_OK) {
        status = cairn_mpi_restore(process, NULL);
    }
    for (const uint64_t last = strtoull(argv[1], NULL, 10);; step++) {
        if (status != CAIRN_OK || (status = cairn_safepoint(process, step)) != CAIRN_OK) {
            return cairn_leave(process, status, "computing");
        }
        const uint64_t before = digest;

        compute(reversed, 1 + (int)(step < last ? step : last));
        if (step >= last && is_open(argv[2])) {
            break;
        }
        digest = step < last ? digest : before;
    }
#endif
    MPI_Allreduce(MPI_IN_PLACE, &digest, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
    if (rank == 0) {
        printf("digest %016llx\n", (unsigned long long)digest);
    }
    MPI_Finalize();
    return 0;
}
