/* A program that keeps its MPI calls, and goes on in place when processes die. Its start makes
 * communicators and persistent requests. Each step has collective calls of several kinds, receives
 * that wait for neighbours, a communicator of its own, and a message that is on its way at the safe
 * point.
 *
 *     layer_recover STEPS MICROSECONDS [PROCESS:BACK:PLACE:STEP]...
 *
 * MICROSECONDS is the least time of a step. The process kills itself when it comes to this place,
 * in this step or later, all have gone back BACK times, and there is a snapshot. Places: start,
 * compute, wait, scan, alltoall, split, safe; and reduce, in the middle of MPI_Allreduce. With such
 * a death, steps count only once all know of a snapshot: the first one may take long.
 * With CHANGED in the environment the start is not the same the second time, and with AWAY the
 * function that restores the state has returned. With OWN a function of this program leaves the call
 * that notices a death. With EARLY process 1 of the first launch never gets to MPI, for which the
 * others wait in MPI_Init.
 *
 * All numbers are whole, so process 0 can work out the answer by itself. */
#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <mpi.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define CELLS   2000
#define MEMBERS 64 /* at most */
#define FACTOR  6364136223846793005U

/* The state of a process. */
static uint64_t cells[CELLS + 2]; /* with a neighbour's at each end */
static uint64_t sum, step;
static uint64_t uncounted; /* steps */

static int rank, size;
static MPI_Comm ring, half;
static MPI_Op add;
static uint64_t drawn; /* by process 0, for all */
static MPI_Request from_left;
static MPI_Request to_right;
static uint64_t gift_in, gift_out;

static char **deaths;
static int death_count;

/* ---------------------------------------------------------------- dying */

static bool has_snapshot(void)
{
    cairn_snapshot_stats stats;

    cairn_snapshot_get_stats(cairn_mpi_process(), &stats);
    return stats.last > 0;
}

static void die_at(const char *place)
{
    const uint32_t back = cairn_incarnation(cairn_mpi_process());

    for (int i = 0; i < death_count; i++) {
        char *rest;
        const long who = strtol(deaths[i], &rest, 10);
        const unsigned long when = strtoul(rest + 1, &rest, 10);
        const size_t length = strlen(place);

        if (who == rank && when == back && strncmp(rest + 1, place, length) == 0 && rest[1 + length] == ':' &&
            step - uncounted >= strtoul(rest + length + 2, NULL, 10) &&
            (strcmp(place, "start") == 0 || has_snapshot())) {
            (void)raise(SIGKILL);
        }
    }
}

static void add_or_die(void *in, void *inout, int *count, MPI_Datatype *type)
{
    const uint64_t *from = in;
    uint64_t *to = inout;

    (void)type;
    die_at("reduce");
    for (int i = 0; i < *count; i++) {
        to[i] += from[i];
    }
}

/* ---------------------------------------------------------------- what is computed */

static void begin(uint64_t *of, int who)
{
    for (int i = 0; i < CELLS + 2; i++) {
        of[i] = (uint64_t)(who * 1000003 + i);
    }
}

/* The sum of the cells. */
static uint64_t advance(uint64_t *of)
{
    uint64_t total = 0;
    uint64_t before = of[0];

    for (int i = 1; i <= CELLS; i++) {
        const uint64_t here = of[i];

        of[i] = 3 * before + 5 * here + 7 * of[i + 1] + (uint64_t)i;
        before = here;
        total += of[i];
    }
    return total;
}

/* A step of process `who`, with what all have computed. */
static uint64_t fold(uint64_t old, const uint64_t *totals, int who)
{
    uint64_t all = 0;
    uint64_t up_to = 0;
    uint64_t of_half = 0;

    for (int i = 0; i < size; i++) {
        all += totals[i];
        up_to += i <= who ? totals[i] : 0;
        of_half += i % 2 == who % 2 ? totals[i] : 0;
    }
    return old * FACTOR + all + 3 * up_to + 5 * of_half + 7 * totals[(who + size - 1) % size];
}

/* The same for all processes, without MPI. */
static uint64_t work_out(uint64_t steps)
{
    uint64_t(*all)[CELLS + 2] = calloc((size_t)size, sizeof *all);
    uint64_t totals[MEMBERS];
    uint64_t sums[MEMBERS] = {0};
    uint64_t gifts[MEMBERS] = {0};
    uint64_t answer = 0;

    for (int i = 0; i < size; i++) {
        begin(all[i], i);
    }
    for (uint64_t s = 0; s < steps; s++) {
        uint64_t taken[MEMBERS];

        memcpy(taken, gifts, sizeof taken);
        for (int i = 0; i < size; i++) {
            all[i][0] = all[(i + size - 1) % size][CELLS] + taken[(i + size - 1) % size];
            all[i][CELLS + 1] = all[(i + 1) % size][1];
        }
        for (int i = 0; i < size; i++) {
            totals[i] = advance(all[i]);
        }
        for (int i = 0; i < size; i++) {
            sums[i] = fold(sums[i], totals, i);
            gifts[i] = sums[i] ^ drawn;
        }
    }
    for (int i = 0; i < size; i++) {
        answer += sums[i];
    }
    free(all);
    return answer;
}

/* ---------------------------------------------------------------- the same in all processes */

static void wait_for_borders(void)
{
    const int left = (rank + size - 1) % size;
    const int right = (rank + 1) % size;
    uint64_t first = cells[1];
    uint64_t last = cells[CELLS];
    uint64_t gift = 0;
    MPI_Request requests[4];

    if (step > 0) {
        MPI_Recv(&gift, 1, MPI_UINT64_T, left, 9, ring, MPI_STATUS_IGNORE); /* sent before the safe point */
    }
    MPI_Irecv(&cells[0], 1, MPI_UINT64_T, left, 1, ring, &requests[0]);
    MPI_Irecv(&cells[CELLS + 1], 1, MPI_UINT64_T, right, 2, ring, &requests[1]);
    MPI_Isend(&first, 1, MPI_UINT64_T, left, 2, ring, &requests[2]);
    die_at("wait");
    MPI_Isend(&last, 1, MPI_UINT64_T, right, 1, ring, &requests[3]);
    MPI_Waitall(4, requests, MPI_STATUSES_IGNORE);
    cells[0] += gift;
}

/* What fold says, by MPI. */
static uint64_t exchange(uint64_t total)
{
    uint64_t out[MEMBERS];
    uint64_t in[MEMBERS];
    uint64_t all;
    uint64_t up_to;
    uint64_t of_half;
    MPI_Comm of_step;
    MPI_Request request;

    MPI_Allreduce(&total, &all, 1, MPI_UINT64_T, add, ring);
    die_at("reduce"); /* not every process adds */
    die_at("scan");
    MPI_Iscan(&total, &up_to, 1, MPI_UINT64_T, MPI_SUM, ring, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    for (int i = 0; i < size; i++) {
        out[i] = total;
    }
    die_at("alltoall");
    MPI_Alltoall(out, 1, MPI_UINT64_T, in, 1, MPI_UINT64_T, ring);
    die_at("split");
    MPI_Comm_split(ring, (int)(step % 2), 0, &of_step);
    MPI_Bcast(&all, 1, MPI_UINT64_T, (int)step % size, of_step);
    MPI_Comm_free(&of_step);
    MPI_Allreduce(&total, &of_half, 1, MPI_UINT64_T, MPI_SUM, half);
    gift_out = total;
    MPI_Start(&from_left);
    MPI_Start(&to_right);
    MPI_Wait(&from_left, MPI_STATUS_IGNORE);
    MPI_Wait(&to_right, MPI_STATUS_IGNORE);
    gift_in -= in[(rank + size - 1) % size]; /* the same twice */
    return sum * FACTOR + all + 3 * up_to + 5 * of_half + 7 * in[(rank + size - 1) % size] + gift_in;
}

static bool counts(void)
{
    const int here = death_count == 0 || has_snapshot();
    int everywhere;

    MPI_Allreduce(&here, &everywhere, 1, MPI_INT, MPI_LAND, ring);
    return everywhere != 0;
}

static void compute(void)
{
    const bool is_counted = counts();
    uint64_t gift;

    wait_for_borders();
    die_at("compute");
    sum = exchange(advance(cells));
    gift = sum ^ drawn;
    MPI_Send(&gift, 1, MPI_UINT64_T, (rank + 1) % size, 9, ring);
    die_at("safe");
    step++;
    uncounted += is_counted ? 0 : 1;
}

/* Communicators, requests, and a number that process 0 draws; each tells it one, in any order. */
static void prepare(void)
{
    uint64_t mine = (uint64_t)getpid();
    int ranks[MEMBERS];

    MPI_Comm_dup(MPI_COMM_WORLD, &ring);
    MPI_Comm_rank(ring, &rank);
    MPI_Comm_size(ring, &size);
    MPI_Comm_split(ring, rank % 2, 0, &half);
    MPI_Op_create(add_or_die, 1, &add);
    drawn = rank == 0 ? 17 : 0;
    if (getenv("CHANGED") != NULL) {
        MPI_Bcast(&mine, 1, MPI_UINT64_T, size - 1, ring);
    }
    if (rank == 0) {
        for (int i = 1; i < size; i++) {
            MPI_Recv(&ranks[i], 1, MPI_INT, MPI_ANY_SOURCE, 3, ring, MPI_STATUS_IGNORE);
            drawn += 31 * (uint64_t)ranks[i];
        }
        printf("%d processes begin\n", size);
    } else {
        MPI_Ssend(&rank, 1, MPI_INT, 0, 3, ring);
    }
    die_at("start");
    MPI_Bcast(&drawn, 1, MPI_UINT64_T, 0, ring);
    MPI_Recv_init(&gift_in, 1, MPI_UINT64_T, (rank + size - 1) % size, 4, ring, &from_left);
    MPI_Send_init(&gift_out, 1, MPI_UINT64_T, (rank + 1) % size, 4, ring, &to_right);
    begin(cells, rank);
}

static cairn_status restore_away(cairn_process *process)
{
    return cairn_mpi_restore(process, NULL);
}

static jmp_buf top;

static void leave(void *to)
{
    longjmp(*(jmp_buf *)to, 1); // NOLINT(cert-err52-cpp): one of the ways that a program can choose
}

int main(int argc, char **argv)
{
    const volatile uint64_t steps = argc > 1 ? strtoull(argv[1], NULL, 10) : 1000;
    const struct timespec pause = {0, argc > 2 ? 1000 * strtol(argv[2], NULL, 10) : 0};
    const uint64_t shape = CELLS + 2;
    cairn_process *process;
    cairn_status status;
    uint64_t answer;
    uint64_t gift;

    if (getenv("EARLY") != NULL && strcmp(getenv("CAIRN_LAUNCH"), "0") == 0 &&
        strcmp(getenv("OMPI_COMM_WORLD_RANK"), "1") == 0) {
        (void)raise(SIGKILL);
    }
    MPI_Init(&argc, &argv);
    deaths = argv + 3;
    death_count = argc - 3;
    prepare();
    process = cairn_mpi_process();
    status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL);
    if (status == CAIRN_OK) {
        status = cairn_protect_replicated(process, "uncounted", CAIRN_U64, 0, NULL, &uncounted, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_protect_array(process, "cells", CAIRN_U64, 1, &shape, cells, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_protect_array(process, "sum", CAIRN_U64, 0, NULL, &sum, NULL);
    }
    if (status == CAIRN_OK) {
        status = getenv("AWAY") != NULL  ? restore_away(process)
                 : getenv("OWN") != NULL ? cairn_restore(process, NULL)
                                         : cairn_mpi_restore(process, NULL);
    }
    if (getenv("OWN") != NULL) {
        if (setjmp(top) != 0) {
            status = cairn_recover(process, NULL);
        }
        cairn_mpi_unwind(leave, &top);
    }
    while (status == CAIRN_OK && step - uncounted < steps) {
        status = cairn_safepoint(process, step);
        if (status == CAIRN_OK) {
            compute();
            cairn_progress(process, step - uncounted, steps);
            for (int i = 0; i < (has_snapshot() ? 1 : 20); i++) {
                (void)nanosleep(&pause, NULL);
            }
        }
    }
    if (status != CAIRN_OK) {
        return cairn_leave(process, status, "computing");
    }
    MPI_Recv(&gift, 1, MPI_UINT64_T, (rank + size - 1) % size, 9, ring, MPI_STATUS_IGNORE);
    MPI_Reduce(&sum, &answer, 1, MPI_UINT64_T, MPI_SUM, 0, ring);
    if (rank == 0) {
        printf("%d processes: %s\n", size, answer == work_out(step) ? "the right answer" : "A WRONG ANSWER");
    }
    MPI_Finalize();
    return 0;
}
