/* plain_storm GATE [AWAY]: all ranks send to all without a pause, until the file GATE exists, so
 * that each cut falls among messages and often into one. Every word of a message tells which
 * message it is.
 *
 * The rounds take turns: short blocking sends, receives from any rank by polling, a ring of
 * blocking sends, and nonblocking ones behind posted receives. The lengths gather at those where a
 * message changes its way. A few are longer than a lane, or than the window of flow control.
 *
 * With AWAY, the first and the last rank then do what away_round describes. */
#include <inttypes.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BURST       12
#define SHORT_BYTES 3200 /* Cairn buffers these */
#define AWAY_BYTES  40000
#define BYTES_MAX   ((3 << 20) + 5)

typedef struct channel {
    uint64_t sent, received;
    uint64_t *out, *in;
} channel;

static int rank, size;
static channel *channels;

static int bytes_of(uint64_t number, int longest)
{
    static const int edges[] = {1, 49, 16304, 66480, 63 << 10, 64 << 10};
    const uint64_t mixed = (number * UINT64_C(0x9e3779b97f4a7c15)) >> 24U;
    const uint64_t kind = mixed % 128;
    const int spread = (int)(mixed / 128 % 160000);
    int bytes = spread % 4000;

    if (kind == 0) {
        bytes = spread % 2 == 0 ? BYTES_MAX : 1600000;
    } else if (kind < 4) {
        bytes = (512 << 10) - 1 + (spread % 3);
    } else if (kind < 52) {
        bytes = edges[kind % 6] - 1 + (spread % 3);
    } else if (kind < 64) {
        bytes = spread;
    }
    return bytes % (longest + 1);
}

static uint64_t word_of(int from, int to, uint64_t number, int index)
{
    return ((((number * 64 + (uint64_t)from) * 64 + (uint64_t)to) << 20) + (uint64_t)index) * 0x0101010101010107U;
}

static int fill(int to, int longest)
{
    channel *c = &channels[to];
    const int bytes = bytes_of(++c->sent, longest);

    for (int i = 0; i <= bytes / 8; i++) {
        c->out[i] = word_of(rank, to, c->sent, i);
    }
    return bytes;
}

static void check(const MPI_Status *status, int longest)
{
    const int from = status->MPI_SOURCE;
    channel *c = &channels[from];
    const int bytes = bytes_of(++c->received, longest);
    const uint64_t last = word_of(from, rank, c->received, bytes / 8);
    int count = 0;
    int right = 0;

    MPI_Get_count(status, MPI_BYTE, &count);
    while (right < bytes / 8 && c->in[right] == word_of(from, rank, c->received, right)) {
        right++;
    }
    if (count != bytes || right != bytes / 8 || memcmp(&c->in[right], &last, (size_t)bytes % 8) != 0) {
        (void)fprintf(stderr, "storm: message %" PRIu64 " from %d to %d is wrong: %d bytes of %d, %d right\n",
                      c->received, from, rank, count, bytes, 8 * right);
        MPI_Abort(MPI_COMM_WORLD, 9);
    }
}

/* The buffer is the program's again as soon as the call returns. */
static void send_to(int to, int tag, int longest)
{
    const int bytes = fill(to, longest);

    MPI_Send(channels[to].out, bytes, MPI_BYTE, to, tag, MPI_COMM_WORLD);
    memset(channels[to].out, 0, (size_t)bytes);
}

/* `source` is `from`, or MPI_ANY_SOURCE. */
static void receive_from(int from, int source, int tag, int longest)
{
    MPI_Status status;

    MPI_Recv(channels[from].in, BYTES_MAX, MPI_BYTE, source, tag, MPI_COMM_WORLD, &status);
    check(&status, longest);
}

static void send_burst(int tag)
{
    for (int i = 0; i < BURST * size; i++) {
        send_to(i % size, tag, SHORT_BYTES);
    }
}

static void blocking_round(void)
{
    send_burst(0);
    for (int i = 0; i < BURST * size; i++) {
        receive_from(i / BURST, i / BURST, 0, SHORT_BYTES);
    }
}

static void polling_round(void)
{
    MPI_Status status;

    send_burst(1);
    for (int left = BURST * size; left > 0;) {
        int found = 0;

        MPI_Iprobe(MPI_ANY_SOURCE, 1, MPI_COMM_WORLD, &found, &status);
        if (found) {
            receive_from(status.MPI_SOURCE, status.MPI_SOURCE, 1, SHORT_BYTES);
            left--;
        }
    }
}

static void ring_round(void)
{
    for (int turn = 0; turn < 2 && size > 1; turn++) {
        for (int i = 0; i < BURST / 2; i++) {
            if ((rank == 0) == (turn == 0)) {
                send_to((rank + 1) % size, 3, BYTES_MAX);
            } else {
                receive_from((rank + size - 1) % size, MPI_ANY_SOURCE, 3, BYTES_MAX);
            }
        }
    }
}

static void nonblocking_round(MPI_Request *requests, MPI_Status *statuses)
{
    for (int i = 0; i < size; i++) {
        MPI_Irecv(channels[i].in, BYTES_MAX, MPI_BYTE, i, 2, MPI_COMM_WORLD, &requests[i]);
    }
    for (int i = 0; i < size; i++) {
        MPI_Isend(channels[i].out, fill(i, BYTES_MAX), MPI_BYTE, i, 2, MPI_COMM_WORLD, &requests[size + i]);
    }
    MPI_Waitall(2 * size, requests, statuses);
    for (int i = 0; i < size; i++) {
        check(&statuses[i], BYTES_MAX);
    }
}

static void create_file(const char *name)
{
    FILE *file = fopen(name, "w");

    if (file == NULL || fclose(file) != 0) {
        perror(name);
        exit(9);
    }
}

static void await_file(const char *name)
{
    while (access(name, F_OK) != 0) {
        (void)usleep(10000);
    }
}

/* Both leave MPI, and the last rank creates `away`. At the file `send` the first rank sends, and
 * creates `sent`. It makes no call of MPI until the last one has received, which begins at the file
 * `receive`. */
static void away_round(void)
{
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        await_file("send");
        for (int i = 0; i < BURST; i++) {
            send_to(size - 1, 4, AWAY_BYTES);
        }
        create_file("sent");
        await_file("received");
    } else if (rank == size - 1) {
        create_file("away");
        await_file("receive");
        for (int i = 0; i < BURST; i++) {
            receive_from(0, 0, 4, AWAY_BYTES);
        }
        create_file("received");
    }
}

static void *allocate(size_t count, size_t bytes)
{
    void *memory = calloc(count, bytes);

    if (memory == NULL) {
        perror("storm");
        exit(9);
    }
    return memory;
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Request *requests = (MPI_Request *)allocate(2 * (size_t)size, sizeof(MPI_Request));
    MPI_Status *statuses = allocate(2 * (size_t)size, sizeof *statuses);

    channels = allocate((size_t)size, sizeof *channels);
    for (int i = 0; i < size; i++) {
        channels[i].out = allocate((BYTES_MAX / 8) + 1, sizeof(uint64_t));
        channels[i].in = allocate((BYTES_MAX / 8) + 1, sizeof(uint64_t));
    }
    for (int ends = 0, round = 1; !ends; round++) {
        blocking_round();
        polling_round();
        ring_round();
        for (int i = 0; i < BURST; i++) {
            nonblocking_round(requests, statuses);
        }
        if (rank == 0) {
            printf("round %d\n", round);
            (void)fflush(stdout);
        }
        ends = rank == 0 && (argc < 2 || access(argv[1], F_OK) == 0);
        MPI_Bcast(&ends, 1, MPI_INT, 0, MPI_COMM_WORLD);
    }
    if (argc > 2) {
        away_round();
    }
    if (rank == 0) {
        puts("all messages came once, whole and in order");
    }
    free((void *)requests);
    free(statuses);
    return MPI_Finalize();
}
