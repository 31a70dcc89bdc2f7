/* plain_storm GATE: all ranks send to all without a pause, until the file GATE exists, so that each
 * cut falls among messages and often into one. Every word of a message says which message it is.
 *
 * The rounds take turns: blocking sends, nonblocking ones behind posted receives, and receives from
 * any rank by polling. A few messages are longer than a lane, or than the window of flow
 * control. */
#include <inttypes.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define BURST     12
#define WORDS_MAX 200000

typedef struct channel {
    uint64_t sent, received;
    uint64_t *out, *in;
} channel;

static int rank, size;
static channel *channels;

static int words_of(uint64_t number, int longest)
{
    const int words = number % 7 == 0 ? (int)(number * 7919 % 20000) : (int)(number * 7919 % 500);

    return number % 101 == 0 ? longest : words % longest;
}

static uint64_t word_of(int from, int to, uint64_t number, int index)
{
    return (((number * 64 + (uint64_t)from) * 64 + (uint64_t)to) << 20) + (uint64_t)index;
}

static int fill(int to, int longest)
{
    channel *c = &channels[to];
    const int words = words_of(++c->sent, longest);

    for (int i = 0; i < words; i++) {
        c->out[i] = word_of(rank, to, c->sent, i);
    }
    return words;
}

static void check(const MPI_Status *status, int longest)
{
    const int from = status->MPI_SOURCE;
    channel *c = &channels[from];
    const int words = words_of(++c->received, longest);
    int count = 0;
    int right = 0;

    MPI_Get_count(status, MPI_UINT64_T, &count);
    while (right < words && c->in[right] == word_of(from, rank, c->received, right)) {
        right++;
    }
    if (count != words || right != words) {
        (void)fprintf(stderr, "storm: message %" PRIu64 " from %d to %d is wrong: %d words of %d, %d right\n",
                      c->received, from, rank, count, words, right);
        MPI_Abort(MPI_COMM_WORLD, 9);
    }
}

/* These are so short that any MPI buffers them. */
static void send_burst(int tag)
{
    for (int i = 0; i < BURST * size; i++) {
        const int to = i % size;

        MPI_Send(channels[to].out, fill(to, 400), MPI_UINT64_T, to, tag, MPI_COMM_WORLD);
    }
}

static void blocking_round(void)
{
    MPI_Status status;

    send_burst(0);
    for (int i = 0; i < BURST * size; i++) {
        MPI_Recv(channels[i / BURST].in, WORDS_MAX, MPI_UINT64_T, i / BURST, 0, MPI_COMM_WORLD, &status);
        check(&status, 400);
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
            MPI_Recv(channels[status.MPI_SOURCE].in, WORDS_MAX, MPI_UINT64_T, status.MPI_SOURCE, 1, MPI_COMM_WORLD,
                     &status);
            check(&status, 400);
            left--;
        }
    }
}

static void nonblocking_round(MPI_Request *requests, MPI_Status *statuses)
{
    for (int i = 0; i < size; i++) {
        MPI_Irecv(channels[i].in, WORDS_MAX, MPI_UINT64_T, i, 2, MPI_COMM_WORLD, &requests[i]);
    }
    for (int i = 0; i < size; i++) {
        MPI_Isend(channels[i].out, fill(i, WORDS_MAX), MPI_UINT64_T, i, 2, MPI_COMM_WORLD, &requests[size + i]);
    }
    MPI_Waitall(2 * size, requests, statuses);
    for (int i = 0; i < size; i++) {
        check(&statuses[i], WORDS_MAX);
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
        channels[i].out = allocate(WORDS_MAX, sizeof(uint64_t));
        channels[i].in = allocate(WORDS_MAX, sizeof(uint64_t));
    }
    for (int ends = 0, round = 1; !ends; round++) {
        blocking_round();
        polling_round();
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
    if (rank == 0) {
        puts("all messages came once, whole and in order");
    }
    free((void *)requests);
    free(statuses);
    return MPI_Finalize();
}
