/* More than 2^31 elements in messages, collectives and one-sided calls, on 2 ranks. Each has one
 * buffer of 2 GiB. Rank 0 prints "ok". */
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#define WORLD  MPI_COMM_WORLD
#define BYTE   MPI_UINT8_T
#define COUNT  ((1L << 31) + 4096)
#define HALF   (COUNT / 2)
#define FAR    (COUNT - 8) /* a displacement that is no int */
#define STRIDE 4099        /* between the bytes that have a value; a prime */

static int rank;
static uint8_t *data;

static uint8_t value(int64_t index, int seed)
{
    return (uint8_t)((index / STRIDE % 101) + seed);
}

/* Goes with `i` through the bytes that have a value. The last byte is among them. */
#define EACH(first, end)                                                                                               \
    for (int64_t i = COUNT - 1; i >= (first); i -= STRIDE)                                                             \
        if (i < (end))

static void fill(int seed)
{
    EACH(0, COUNT)
    {
        data[i] = value(i, seed);
    }
}

static void check(const char *call, int holds)
{
    if (!holds) {
        fprintf(stderr, "rank %d: %s has a wrong result\n", rank, call);
        MPI_Abort(WORLD, 1);
    }
}

static void expect(const char *call, int seed)
{
    EACH(0, COUNT)
    {
        check(call, data[i] == value(i, seed));
    }
}

static void send(void)
{
    MPI_Status status;
    MPI_Count count = 0;

    fill(rank + 1);
    if (rank == 0) {
        MPI_Send_c(data, COUNT, BYTE, 1, 0, WORLD);
        return;
    }
    MPI_Recv_c(data, COUNT, BYTE, 0, 0, WORLD, &status);
    MPI_Get_count_c(&status, BYTE, &count);
    check("MPI_Get_count_c", count == COUNT);
    expect("MPI_Recv_c", 1);
}

/* One element of more than 2 GiB, whose halves are swapped. Each rank uses it once. */
static void send_one_element(void)
{
    MPI_Datatype swapped;

    MPI_Type_create_hindexed_block_c(2, HALF, (MPI_Count[]){HALF, 0}, BYTE, &swapped);
    MPI_Type_commit(&swapped);
    fill(rank + 3);
    if (rank == 0) {
        MPI_Send(data, 1, swapped, 1, 0, WORLD);
        MPI_Recv(data, 1, swapped, 1, 0, WORLD, MPI_STATUS_IGNORE);
        expect("a receive of one element", 4);
    } else {
        MPI_Recv_c(data, COUNT, BYTE, 0, 0, WORLD, MPI_STATUS_IGNORE);
        EACH(0, COUNT)
        {
            check("a send of one element", data[(i + HALF) % COUNT]++ == value(i, 3));
        }
        MPI_Send_c(data, COUNT, BYTE, 0, 0, WORLD);
    }
    MPI_Type_free(&swapped);
}

static void collectives(void)
{
    const MPI_Count counts[] = {FAR, COUNT - FAR};

    fill(rank + 5);
    MPI_Allgatherv_c(MPI_IN_PLACE, 0, BYTE, data, counts, (MPI_Aint[]){0, FAR}, BYTE, WORLD);
    EACH(0, COUNT)
    {
        check("MPI_Allgatherv_c", data[i] == value(i, i < FAR ? 5 : 6));
    }
    fill(rank + 7);
    MPI_Allreduce_c(MPI_IN_PLACE, data, COUNT, BYTE, MPI_SUM, WORLD);
    EACH(0, COUNT)
    {
        check("MPI_Allreduce_c", data[i] == value(i, 7) + value(i, 8));
    }
    fill(rank + 9);
    MPI_Reduce_scatter(MPI_IN_PLACE, data, (int[]){HALF, HALF}, BYTE, MPI_MAX, WORLD);
    EACH(rank * HALF, (rank + 1) * HALF)
    {
        check("MPI_Reduce_scatter", data[i - (rank * HALF)] == value(i, 10));
    }
}

static void put(void)
{
    MPI_Win window;
    uint8_t last = 0;

    fill(rank + 11);
    MPI_Win_create_c(data, COUNT, COUNT - 1, MPI_INFO_NULL, WORLD, &window);
    MPI_Win_fence(0, window);
    if (rank == 0) {
        MPI_Put_c(data, COUNT, BYTE, 1, 0, COUNT, BYTE, window);
    }
    MPI_Win_fence(0, window);
    expect("MPI_Put_c", 11);
    MPI_Get(&last, 1, BYTE, 1 - rank, 1, 1, BYTE, window);
    MPI_Win_fence(0, window);
    check("a displacement unit of 2 GiB", last == value(COUNT - 1, 11));
    MPI_Win_free(&window);
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(WORLD, &rank);
    data = mmap(NULL, COUNT, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    check("mmap", data != MAP_FAILED);
    (void)madvise(data, COUNT, MADV_HUGEPAGE);
    send();
    send_one_element();
    collectives();
    put();
    if (rank == 0) {
        printf("ok\n");
    }
    return MPI_Finalize();
}
