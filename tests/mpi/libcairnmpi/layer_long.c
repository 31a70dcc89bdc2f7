/* Calls on long buffers are right, and need no memory in proportion to them. On 2 ranks or more.
 * Rank 0 prints "ok"; a call that fails ends the run. */
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

/* 96 MiB and a little, so that no piece or segment divides it. */
#define COUNT       (12 * ((1 << 20) + 7))
#define ALLOWED_MIB 64

static int rank, size, next, previous;
static int64_t *own, *other; /* COUNT each */
static long base_mib;

static long peak_mib(void)
{
    struct rusage usage;

    (void)getrusage(RUSAGE_SELF, &usage);
    return usage.ru_maxrss / 1024;
}

static int64_t value(int of, int64_t index)
{
    return (index * 8) + of;
}

static void fill(int64_t *buffer)
{
    for (int i = 0; i < COUNT; i++) {
        buffer[i] = value(rank, i);
    }
}

/* Element i of `count`, which lie `stride` apart, is first + i * step. */
static void expect(const char *call, const int64_t *buffer, int count, int stride, int64_t first, int64_t step)
{
    for (int64_t i = 0; i < count; i++) {
        if (buffer[i * stride] != first + (i * step)) {
            fprintf(stderr, "rank %d: %s: element %ld is wrong\n", rank, call, (long)i);
            MPI_Abort(MPI_COMM_WORLD, 1);
        }
    }
    if (peak_mib() - base_mib > ALLOWED_MIB) {
        fprintf(stderr, "rank %d: %s has needed %ld MiB\n", rank, call, peak_mib() - base_mib);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static MPI_Datatype array_of(int count)
{
    MPI_Datatype type;

    MPI_Type_contiguous(count, MPI_INT64_T, &type);
    MPI_Type_commit(&type);
    return type;
}

/* The window is `other`. */
static void access_window(MPI_Win window)
{
    MPI_Request request;

    MPI_Win_fence(0, window);
    MPI_Put(own, COUNT, MPI_INT64_T, next, 0, COUNT, MPI_INT64_T, window);
    MPI_Win_fence(0, window);
    expect("MPI_Put", other, COUNT, 1, previous, 8);

    MPI_Win_fence(0, window);
    MPI_Accumulate(own, COUNT, MPI_INT64_T, next, 0, COUNT, MPI_INT64_T, MPI_SUM, window);
    MPI_Win_fence(MPI_MODE_NOSUCCEED, window);
    expect("MPI_Accumulate", other, COUNT, 1, 2L * previous, 16);

    MPI_Win_lock_all(0, window);
    MPI_Rget(own, COUNT - 1, MPI_INT64_T, next, 1, COUNT - 1, MPI_INT64_T, window, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): it knows no MPI_Rget
    expect("MPI_Rget", own, COUNT - 1, 1, 2 * value(rank, 1), 16);
    MPI_Win_unlock_all(window);
    MPI_Barrier(MPI_COMM_WORLD);
}

/* Three datatypes of different sizes. The target's has gaps, and runs backwards. */
static void access_with_datatypes(MPI_Win window)
{
    const int count = COUNT / 12 * 6;
    const int last = (2 * count) - 2;
    MPI_Datatype pair = array_of(2);
    MPI_Datatype triple = array_of(3);
    MPI_Datatype backwards;

    MPI_Type_create_resized(MPI_INT64_T, 0, -2 * (MPI_Aint)sizeof *own, &backwards);
    MPI_Type_commit(&backwards);
    fill(own);
    fill(other);
    MPI_Win_fence(0, window);
    MPI_Get_accumulate(own, count / 2, pair, own + count, count / 3, triple, next, last, count, backwards, MPI_SUM,
                       window);
    MPI_Win_fence(MPI_MODE_NOSUCCEED, window);
    expect("MPI_Get_accumulate's result", own + count, count, 1, value(next, last), -16);
    expect("MPI_Get_accumulate", other + last, count, -2, value(rank, last) + previous, -8);
    expect("MPI_Get_accumulate's gaps", other + 1, count, 2, value(rank, 1), 16);
    MPI_Type_free(&backwards);
    MPI_Type_free(&triple);
    MPI_Type_free(&pair);
}

static void reduce(void)
{
    const int64_t sum_of_ranks = size * (size - 1L) / 2;
    MPI_Request request;

    fill(own);
    /* If rank 1 waited in its call for the root, the root would have to buffer all that it
     * sends. */
    MPI_Recv(NULL, 0, MPI_INT, rank == 0 ? 1 : MPI_PROC_NULL, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    MPI_Ireduce(own, other, COUNT, MPI_INT64_T, MPI_SUM, 0, MPI_COMM_WORLD, &request);
    MPI_Send(NULL, 0, MPI_INT, rank == 1 ? 0 : MPI_PROC_NULL, 0, MPI_COMM_WORLD);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    expect("MPI_Ireduce", other, rank == 0 ? COUNT : 0, 1, sum_of_ranks, 8L * size);

    MPI_Iallreduce(MPI_IN_PLACE, own, COUNT, MPI_INT64_T, MPI_SUM, MPI_COMM_WORLD, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    expect("MPI_Iallreduce", own, COUNT, 1, sum_of_ranks, 8L * size);
}

static void send_array_type(void)
{
    MPI_Datatype triple = array_of(3);
    MPI_Datatype same;

    MPI_Type_dup(triple, &same);
    fill(own);
    if (rank == 0) {
        MPI_Recv(NULL, 0, MPI_INT, 1, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        MPI_Send(own, COUNT / 3, triple, 1, 0, MPI_COMM_WORLD);
    } else if (rank == 1) {
        MPI_Sendrecv(NULL, 0, MPI_INT, 0, 0, other, COUNT / 3, same, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    expect("a contiguous datatype", other, rank == 1 ? COUNT : 0, 1, 0, 8);
    MPI_Type_free(&same);
    MPI_Type_free(&triple);
}

int main(int argc, char **argv)
{
    MPI_Win window;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    next = (rank + 1) % size;
    previous = (rank + size - 1) % size;
    own = malloc(2 * sizeof *own * COUNT);
    if (own == NULL) {
        return 1;
    }
    other = own + COUNT;
    fill(own);
    fill(other);
    base_mib = peak_mib();
    MPI_Win_create(other, COUNT * sizeof *other, sizeof *other, MPI_INFO_NULL, MPI_COMM_WORLD, &window);
    access_window(window);
    access_with_datatypes(window);
    MPI_Win_free(&window);
    reduce();
    send_array_type();
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        printf("ok\n");
    }
    free(own);
    return MPI_Finalize();
}
