/* An MPI program whose last safe point is hard to save: `layer_extend STEPS`.
 *
 * A long message on a ring is in flight at every safe point. Rank 0 collects a value of each rank in
 * each step, from any source. Rank 1 is late with it, so those of the next step arrive first. The
 * state is freed before MPI_Finalize. */
#include <cairn/mpi.h>
#include <inttypes.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define WORDS    20000
#define TAG_RING 30000

static int rank, size;
static uint64_t step, steps;
static uint64_t incoming[WORDS], outgoing[2][WORDS];

static void receive_ring(uint64_t *field)
{
    MPI_Recv(incoming, WORDS, MPI_UINT64_T, (rank + size - 1) % size, TAG_RING, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    for (int i = 0; i < WORDS; i++) {
        field[i] = (field[i] * 31) + incoming[i];
    }
}

static void advance(uint64_t *field, MPI_Request *sending)
{
    uint64_t value = field[0] + step + 1;

    usleep(rank == 1 && step + 3 >= steps ? 30000 : 0);
    if (rank != 0) {
        MPI_Send(&value, 1, MPI_UINT64_T, 0, (int)step, MPI_COMM_WORLD);
    }
    if (step > 0) {
        receive_ring(field);
    }
    MPI_Wait(sending, MPI_STATUS_IGNORE); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): of the step before
    for (int i = 0; i < WORDS; i++) {
        outgoing[step % 2][i] = field[i] + (uint64_t)(i + rank);
    }
    MPI_Isend(outgoing[step % 2], WORDS, MPI_UINT64_T, (rank + 1) % size, TAG_RING, MPI_COMM_WORLD, sending);
    for (int i = 1; rank == 0 && i < size; i++) {
        MPI_Recv(&value, 1, MPI_UINT64_T, MPI_ANY_SOURCE, (int)step, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        field[0] += value;
    }
}

int main(int argc, char **argv)
{
    static MPI_Request sending;
    static uint64_t *field;
    uint64_t sum = 0;
    bool should_stop = false;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    steps = argc > 1 ? strtoull(argv[1], NULL, 10) : 0;
    field = calloc(WORDS, sizeof *field);
    cairn_process *process = cairn_mpi_process();
    cairn_status status = cairn_protect_array(process, "field", CAIRN_U64, 1, &(uint64_t){WORDS}, field, NULL);

    status = status == CAIRN_OK ? cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL) : status;
    status = status == CAIRN_OK ? cairn_restore(process, NULL) : status;
    for (sending = MPI_REQUEST_NULL; status == CAIRN_OK && step < steps; step++) {
        status = cairn_safepoint(process, step);
        status = status == CAIRN_OK && step == 2 ? cairn_should_stop(process, 3600, &should_stop, NULL) : status;
        status = status == CAIRN_OK && should_stop ? cairn_request_stop(process) : status;
        if (status == CAIRN_OK) {
            advance(field, &sending);
        }
    }
    if (status != CAIRN_OK) {
        return cairn_leave(process, status, "computing");
    }
    receive_ring(field);
    MPI_Wait(&sending, MPI_STATUS_IGNORE); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): of the last step
    for (int i = 0; i < WORDS; i++) {
        sum = (sum * 3) + field[i];
    }
    free(field);
    MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
    if (rank == 0) {
        (void)printf("result %016" PRIx64 "\n", sum);
    }
    MPI_Finalize();
    return 0;
}
