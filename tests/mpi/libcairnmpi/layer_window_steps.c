/* Windows as protected state, changed while their ranks make no call of MPI. In each step a rank adds
 * to its right neighbour's window, and polls its own until its left neighbour has done the same.
 *
 *     layer_window_steps STEPS MICROSECONDS [ahead|direct]
 *
 * With "ahead", rank 1 polls for the addition of rank 0's next step. No snapshot can be taken then,
 * but the run must end. With "direct", MPI allocates the window, and rank 0 adds without a lock while
 * its neighbour has yet to reach the safe point. Rank 0 prints whether every addition was made
 * exactly once. */
#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { COUNT, SUM, CELLS };

static uint64_t own_cells[CELLS];
static uint64_t *cells = own_cells;
static int is_direct;
static uint64_t step;
static int rank, size;
static MPI_Win window;

static void add_to_neighbour(uint64_t value)
{
    const uint64_t operands[CELLS] = {[COUNT] = 1, [SUM] = value};
    const int right = (rank + 1) % size;

    MPI_Win_lock(MPI_LOCK_EXCLUSIVE, right, is_direct ? MPI_MODE_NOCHECK : 0, window);
    MPI_Accumulate(operands, CELLS, MPI_UINT64_T, right, 0, CELLS, MPI_UINT64_T, MPI_SUM, window);
    MPI_Win_unlock(right, window);
}

static void pause_for(long microseconds)
{
    (void)nanosleep(&(struct timespec){0, 1000 * microseconds}, NULL);
}

static void poll_for(uint64_t count)
{
    while (__atomic_load_n(&cells[COUNT], __ATOMIC_ACQUIRE) < count) {
        pause_for(100);
    }
}

/* A rollback reaches a rank in its next call of MPI, so this one polls a limited number of times. */
static void poll_and_sync_for(uint64_t count)
{
    for (int i = 1; __atomic_load_n(&cells[COUNT], __ATOMIC_ACQUIRE) < count; i++) {
        pause_for(100);
        if (i % 200 == 0) {
            MPI_Win_sync(window);
        }
    }
}

static cairn_status run_steps(cairn_process *process, uint64_t steps, long microseconds)
{
    cairn_status status = CAIRN_OK;

    while (step < steps && (status = cairn_safepoint(process, step)) == CAIRN_OK) {
        add_to_neighbour(step * step);
        poll_and_sync_for(step + 2);
        MPI_Barrier(MPI_COMM_WORLD); /* all locks are released at the safe point */
        cairn_progress(process, ++step, steps);
        pause_for(is_direct && rank == 0 ? 0 : microseconds);
    }
    return status;
}

/* Rank 0 asks for a snapshot while rank 1 polls for what it sends behind each possible cut. */
static cairn_status run_ahead(cairn_process *process, uint64_t steps, long microseconds)
{
    cairn_status status = CAIRN_OK;

    while (step < steps && (status = cairn_safepoint(process, step)) == CAIRN_OK) {
        add_to_neighbour(step * step);
        step++;
        if (rank == 1 && step < steps) {
            poll_for(step + 2);
        }
        pause_for(microseconds);
    }
    return status;
}

int main(int argc, char **argv)
{
    const volatile uint64_t steps = argc > 1 ? strtoull(argv[1], NULL, 10) : 100;
    const volatile long microseconds = argc > 2 ? strtol(argv[2], NULL, 10) : 0;
    static const uint64_t shape = CELLS;
    static cairn_process *process;
    static cairn_status status;
    int wrong;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    is_direct = argc > 3 && strcmp(argv[3], "direct") == 0;
    if (is_direct) {
        MPI_Win_allocate(sizeof own_cells, sizeof *cells, MPI_INFO_NULL, MPI_COMM_WORLD, (void *)&cells, &window);
        memset(cells, 0, sizeof own_cells);
        MPI_Barrier(MPI_COMM_WORLD);
    } else {
        MPI_Win_create(cells, sizeof own_cells, sizeof *cells, MPI_INFO_NULL, MPI_COMM_WORLD, &window);
    }
    if (rank == 0) { /* once round the ring: a replacement rank polls here, too */
        add_to_neighbour(0);
    }
    poll_for(1);
    if (rank != 0) {
        add_to_neighbour(0);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    process = cairn_mpi_process();
    status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL);
    if (status == CAIRN_OK) {
        status = cairn_protect_array(process, "cells", CAIRN_U64, 1, &shape, cells, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_mpi_restore(process, NULL);
    }
    if (status == CAIRN_OK) {
        status = (argc > 3 && !is_direct ? run_ahead : run_steps)(process, steps, microseconds);
    }
    if (status != CAIRN_OK) {
        return cairn_leave(process, status, "computing");
    }
    MPI_Barrier(MPI_COMM_WORLD);
    wrong = cells[COUNT] != steps + 1 || cells[SUM] != (steps - 1) * steps * (2 * steps - 1) / 6;
    MPI_Win_free(&window);
    MPI_Allreduce(MPI_IN_PLACE, &wrong, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
    if (rank == 0) {
        puts(wrong ? "A WRONG ANSWER" : "the right answer");
    }
    return MPI_Finalize();
}
