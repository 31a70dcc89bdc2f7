/* A program that keeps its MPI calls and survives. Processes stand in a ring, each with a row of
 * cells. In a step they exchange borders by MPI_Isend, MPI_Irecv and MPI_Waitall, and sum up by
 * MPI_Allreduce, as codes such as CoMD do. Two messages are on their way from each at every safe
 * point: sent in one step, received in the next one in the other order. One of the receives is open
 * there.
 *
 *     layer_exchange STEPS MICROSECONDS      the time that a step takes at least
 *     layer_exchange STEPS MICROSECONDS tally
 *                           each also adds the step to its neighbour's tally, by one-sided calls
 *
 * All numbers are whole, so process 0 can work out the answer by itself. It prints whether the
 * processes have the same. */
#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define CELLS 500
#define GIFTS 2

/* The state of a process. */
typedef struct part {
    uint64_t cells[CELLS + 2]; /* with a neighbour's at each end */
    uint64_t sums;
} part;

static int rank, size;

/* ---------------------------------------------------------------- what is computed */

static void begin(part *p, int of)
{
    for (int i = 0; i < CELLS + 2; i++) {
        p->cells[i] = (uint64_t)(of * 1000003 + i);
    }
    p->sums = 0;
}

/* One step, when the borders are there. The sum of the cells. */
static uint64_t advance(part *p)
{
    uint64_t sum = 0;
    uint64_t before = p->cells[0];

    for (int i = 1; i <= CELLS; i++) {
        const uint64_t here = p->cells[i];

        p->cells[i] = 3 * before + 5 * here + 7 * p->cells[i + 1] + (uint64_t)i;
        before = here;
        sum += p->cells[i];
    }
    return sum;
}

static uint64_t gift_of(const part *p, int number)
{
    return p->cells[100 + number] * 11;
}

static void accept_gift(part *p, int number, uint64_t gift)
{
    p->cells[200 + number] += gift;
}

/* The same for all processes, without MPI. */
static uint64_t work_out(uint64_t steps)
{
    part *all = calloc((size_t)size, sizeof *all);
    uint64_t *gifts = calloc((size_t)size * GIFTS, sizeof *gifts);
    uint64_t answer = 0;

    for (int i = 0; i < size; i++) {
        begin(&all[i], i);
    }
    for (uint64_t step = 0; step <= steps; step++) {
        uint64_t sum = 0;

        for (int i = 0; i < size * GIFTS && step > 0; i++) {
            accept_gift(&all[(i / GIFTS + 1) % size], i % GIFTS, gifts[i]);
        }
        for (int i = 0; i < size && step < steps; i++) {
            all[i].cells[0] = all[(i + size - 1) % size].cells[CELLS];
            all[i].cells[CELLS + 1] = all[(i + 1) % size].cells[1];
        }
        for (int i = 0; i < size * GIFTS; i++) {
            gifts[i] = gift_of(&all[i / GIFTS], i % GIFTS);
        }
        for (int i = 0; i < size && step < steps; i++) {
            sum += advance(&all[i]);
        }
        for (int i = 0; i < size && step < steps; i++) {
            all[i].sums = all[i].sums * 31 + sum;
        }
    }
    for (int i = 0; i < size; i++) {
        answer += all[i].sums + all[i].cells[200] + all[i].cells[201];
    }
    free(all);
    free(gifts);
    return answer;
}

/* ---------------------------------------------------------------- the same in all processes */

static MPI_Request ahead = MPI_REQUEST_NULL; /* the receive of a gift that is open at safe points */
static uint64_t gift_ahead;

static void ask_ahead(MPI_Comm ring)
{
    MPI_Irecv(&gift_ahead, 1, MPI_UINT64_T, (rank + size - 1) % size, 10, ring, &ahead);
}

static void take_gifts(part *p, MPI_Comm ring)
{
    uint64_t gift;

    MPI_Recv(&gift, 1, MPI_UINT64_T, (rank + size - 1) % size, 11, ring, MPI_STATUS_IGNORE);
    MPI_Wait(&ahead, MPI_STATUS_IGNORE);
    accept_gift(p, 0, gift_ahead);
    accept_gift(p, 1, gift);
}

static void compute(part *p, uint64_t step, MPI_Comm ring)
{
    const int left = (rank + size - 1) % size;
    const int right = (rank + 1) % size;
    MPI_Request requests[4];
    uint64_t sum;

    if (step > 0) {
        take_gifts(p, ring);
    }
    MPI_Irecv(&p->cells[0], 1, MPI_UINT64_T, left, 1, ring, &requests[0]);
    MPI_Irecv(&p->cells[CELLS + 1], 1, MPI_UINT64_T, right, 2, ring, &requests[1]);
    MPI_Isend(&p->cells[1], 1, MPI_UINT64_T, left, 2, ring, &requests[2]);
    MPI_Isend(&p->cells[CELLS], 1, MPI_UINT64_T, right, 1, ring, &requests[3]);
    MPI_Waitall(4, requests, MPI_STATUSES_IGNORE);
    for (int i = 0; i < GIFTS; i++) {
        const uint64_t gift = gift_of(p, i);

        MPI_Send(&gift, 1, MPI_UINT64_T, right, 10 + i, ring);
    }
    ask_ahead(ring);
    sum = advance(p);
    MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_UINT64_T, MPI_SUM, ring);
    p->sums = p->sums * 31 + sum;
}

/* A process's tally is a part of its state, and its neighbour adds to it. */
static uint64_t tally;

static void add_to_neighbour(MPI_Win window, uint64_t step)
{
    const int right = (rank + 1) % size;

    MPI_Win_lock(MPI_LOCK_EXCLUSIVE, right, 0, window);
    MPI_Accumulate(&step, 1, MPI_UINT64_T, right, 0, 1, MPI_UINT64_T, MPI_SUM, window);
    MPI_Win_unlock(right, window);
}

int main(int argc, char **argv)
{
    const uint64_t steps = argc > 1 ? strtoull(argv[1], NULL, 10) : 1000;
    const struct timespec pause = {0, argc > 2 ? 1000 * strtol(argv[2], NULL, 10) : 0};
    const uint64_t shape = sizeof(part) / sizeof(uint64_t);
    static part mine;
    uint64_t step = 0;
    uint64_t answer;
    cairn_process *process;
    cairn_status status;
    const uint64_t one = 1;
    const bool tallies = argc > 3;
    MPI_Win window = MPI_WIN_NULL;
    MPI_Comm ring;

    MPI_Init(&argc, &argv);
    MPI_Comm_dup(MPI_COMM_WORLD, &ring);
    MPI_Comm_rank(ring, &rank);
    MPI_Comm_size(ring, &size);
    begin(&mine, rank);
    process = cairn_mpi_process();
    status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL);
    if (status == CAIRN_OK) {
        status = cairn_protect_array(process, "part", CAIRN_U64, 1, &shape, &mine, NULL);
    }
    if (status == CAIRN_OK && tallies) {
        MPI_Win_create(&tally, sizeof tally, sizeof tally, MPI_INFO_NULL, ring, &window);
        status = cairn_protect_array(process, "tally", CAIRN_U64, 1, &one, &tally, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_restore(process, NULL);
    }
    if (step > 0) {
        ask_ahead(ring); /* a restart knows of no requests */
    }
    while (status == CAIRN_OK && step < steps) {
        status = cairn_safepoint(process, step);
        if (status == CAIRN_OK) {
            if (tallies) {
                add_to_neighbour(window, step);
            }
            compute(&mine, step++, ring);
            cairn_progress(process, step, steps);
            (void)nanosleep(&pause, NULL);
        }
    }
    if (status != CAIRN_OK) {
        return cairn_leave(process, status, "computing");
    }
    if (cairn_recover(process, NULL) != CAIRN_E_STATE) { /* refused: the open receive is as it was */
        return cairn_leave(process, CAIRN_E_BUG, "going back when nobody has died");
    }
    take_gifts(&mine, ring);
    mine.sums += mine.cells[200] + mine.cells[201];
    if (tallies) {
        MPI_Win_free(&window);
        mine.sums += tally - steps * (steps - 1) / 2;
    }
    MPI_Reduce(&mine.sums, &answer, 1, MPI_UINT64_T, MPI_SUM, 0, ring);
    if (rank == 0) {
        printf("%d processes: %s\n", size, answer == work_out(steps) ? "the right answer" : "A WRONG ANSWER");
    }
    MPI_Finalize();
    return 0;
}
