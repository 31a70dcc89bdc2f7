/* A pipeline that the start fills: each step receives what the step before has sent, and the first
 * step what was sent before cairn_restore. The messages are short, long and synchronous, and two
 * receives are open at cairn_restore. A message holds the number of the step that it is for.
 *
 *   layer_early        runs until it is stopped, and makes a few more steps in the next launch
 *   layer_early FILE   has a collective call open at each safe point, until there is such a file */
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { SHORT, LONG, SYNCHRONOUS, AHEAD }; /* tags */
enum { LENGTH = 50000, MORE_STEPS = 5 };

static uint64_t step;
static int next, before;
static uint64_t out[LENGTH], in[LENGTH], ahead[2];
static MPI_Request sends[2], receives[2];

static void expect(uint64_t got, uint64_t wanted)
{
    if (got != wanted) {
        printf("step %llu: %llu came instead of %llu\n", (unsigned long long)step, (unsigned long long)got,
               (unsigned long long)wanted);
        MPI_Abort(MPI_COMM_WORLD, 9);
    }
}

/* The barrier lets the first receive get its message. That of the second one is on its way. */
static void send_for(uint64_t later)
{
    const uint64_t second = ~later;

    out[0] = out[LENGTH - 1] = later;
    for (int i = 0; i < 2; i++) {
        MPI_Irecv(&ahead[i], 1, MPI_UINT64_T, before, AHEAD, MPI_COMM_WORLD, &receives[i]);
    }
    MPI_Send(out, 1, MPI_UINT64_T, next, AHEAD, MPI_COMM_WORLD);
    MPI_Barrier(MPI_COMM_WORLD);
    MPI_Send(&second, 1, MPI_UINT64_T, next, AHEAD, MPI_COMM_WORLD);
    MPI_Send(out, 1, MPI_UINT64_T, next, SHORT, MPI_COMM_WORLD);
    MPI_Isend(out, LENGTH, MPI_UINT64_T, next, LONG, MPI_COMM_WORLD, &sends[0]);
    MPI_Issend(out, 1, MPI_UINT64_T, next, SYNCHRONOUS, MPI_COMM_WORLD, &sends[1]);
}

static void receive(void)
{
    for (int tag = SHORT; tag <= SYNCHRONOUS; tag++) {
        MPI_Recv(in, LENGTH, MPI_UINT64_T, before, tag, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        expect(in[tag == LONG ? LENGTH - 1 : 0], step);
    }
    MPI_Waitall(2, receives, MPI_STATUSES_IGNORE);
    expect(ahead[0], step);
    expect(ahead[1], ~step);
    MPI_Waitall(2, sends, MPI_STATUSES_IGNORE);
}

static void rest(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = 5000000}, NULL);
}

static void pass(cairn_process *process, cairn_status status)
{
    if (status != CAIRN_OK || (status = cairn_safepoint(process, step)) != CAIRN_OK) {
        exit(cairn_leave(process, status, "computing"));
    }
}

static void with_open_call(cairn_process *process, cairn_status status, const char *file)
{
    for (; access(file, F_OK) != 0; step++) {
        MPI_Request open;

        MPI_Ibarrier(MPI_COMM_WORLD, &open);
        pass(process, status);
        MPI_Wait(&open, MPI_STATUS_IGNORE);
        rest();
    }
}

static void pipeline(cairn_process *process, cairn_status status, uint64_t last)
{
    for (; step < last; step++) {
        pass(process, status);
        receive();
        send_for(step + 1);
        rest();
    }
}

/* MPI_Finalize calls this. A program that is stopped does not get there. */
static int clean_up(MPI_Comm self, int key, void *value, void *extra)
{
    (void)self;
    (void)key;
    (void)value;
    (void)extra;
    printf("cleaning up\n");
    return MPI_Barrier(MPI_COMM_WORLD);
}

int main(int argc, char **argv)
{
    int rank, size, key;
    cairn_restored restored = {0};

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    next = (rank + 1) % size;
    before = (rank + size - 1) % size;
    MPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, clean_up, &key, NULL);
    MPI_Comm_set_attr(MPI_COMM_SELF, key, NULL);
    send_for(0);

    cairn_process *process = cairn_mpi_process();
    cairn_status status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL);

    if (status == CAIRN_OK) {
        status = cairn_restore(process, &restored);
    }
    if (argc > 1) {
        with_open_call(process, status, argv[1]);
        step = 0;
    } else {
        pipeline(process, status, restored.restored ? step + MORE_STEPS : UINT64_MAX);
    }
    receive();
    if (rank == 0) {
        printf("each message came once\n");
    }
    MPI_Finalize();
    return 0;
}
