/* Round trips of 8 B, 64 KiB and 4 MiB between two ranks, and the rate of 8 B messages in windows
 * of 64 with one reply a window.
 *
 *   bench_channel cairn   over Cairn's channels
 *   bench_channel small   the same, only the round trip of 8 B
 *   bench_channel raw     over MPI, with MPI_THREAD_SINGLE and without Cairn */
#include "bench.h"

#include <mpi.h>

#define LARGEST       (4u << 20)
#define WINDOW        64
#define BATCHES       41
#define ROUND_SECONDS 0.1
#define RAW_TAG       7

typedef struct bench {
    cairn_process *process; /* NULL in mode raw */
    int rank;
    char *data;
} bench;

typedef struct kind {
    const char *name;
    size_t bytes;
    bool rate;
    int rounds; /* ping-pongs or windows in one round, at most */
} kind;

static const kind kinds[] = {
    {"8 B", 8, false, 20000},
    {"64 KiB", 65536, false, 1000},
    {"4 MiB", LARGEST, false, 20},
    {"rate", 8, true, 1500},
};

static void ping_pong_raw(const bench *b, size_t bytes)
{
    int other = 1 - b->rank;

    if (b->rank == 0) {
        MPI_Send(b->data, (int)bytes, MPI_BYTE, other, RAW_TAG, MPI_COMM_WORLD);
        MPI_Recv(b->data, (int)bytes, MPI_BYTE, other, RAW_TAG, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    } else {
        MPI_Recv(b->data, (int)bytes, MPI_BYTE, other, RAW_TAG, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        MPI_Send(b->data, (int)bytes, MPI_BYTE, other, RAW_TAG, MPI_COMM_WORLD);
    }
}

static void ping_pong_cairn(const bench *b, size_t bytes)
{
    uint32_t other = b->rank == 0 ? 1 : 0;

    if (b->rank == 0) {
        bench_must(b->process, cairn_send(b->process, other, RAW_TAG, b->data, bytes), "send");
        bench_must(b->process, cairn_recv(b->process, other, b->data, bytes, NULL), "recv");
    } else {
        bench_must(b->process, cairn_recv(b->process, other, b->data, bytes, NULL), "recv");
        bench_must(b->process, cairn_send(b->process, other, RAW_TAG, b->data, bytes), "send");
    }
}

static void window_raw(const bench *b, size_t bytes)
{
    MPI_Request requests[WINDOW];

    for (int i = 0; i < WINDOW; i++) {
        char *at = b->data + (size_t)i * bytes;

        if (b->rank == 0) {
            MPI_Isend(at, (int)bytes, MPI_BYTE, 1, RAW_TAG, MPI_COMM_WORLD, &requests[i]);
        } else {
            MPI_Irecv(at, (int)bytes, MPI_BYTE, 0, RAW_TAG, MPI_COMM_WORLD, &requests[i]);
        }
    }
    MPI_Waitall(WINDOW, requests, MPI_STATUSES_IGNORE);
    if (b->rank == 0) {
        MPI_Recv(b->data, 4, MPI_BYTE, 1, RAW_TAG, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    } else {
        MPI_Send(b->data, 4, MPI_BYTE, 0, RAW_TAG, MPI_COMM_WORLD);
    }
}

static void window_cairn(const bench *b, size_t bytes)
{
    cairn_request *requests[WINDOW];
    cairn_process *p = b->process;

    for (int i = 0; i < WINDOW; i++) {
        char *at = b->data + (size_t)i * bytes;

        bench_must(p,
                   b->rank == 0 ? cairn_isend(p, 1, RAW_TAG, at, bytes, &requests[i])
                                : cairn_irecv(p, 0, at, bytes, &requests[i]),
                   "begin");
    }
    bench_must(p, cairn_wait_all(p, requests, WINDOW), "wait_all");
    bench_must(p, b->rank == 0 ? cairn_recv(p, 1, b->data, 4, NULL) : cairn_send(p, 0, RAW_TAG, b->data, 4), "answer");
}

/* The seconds of one round trip or window. A tenth more rounds go first, to warm up. */
static double measure(const bench *b, const kind *k)
{
    double begun = 0.0;

    for (int i = -(k->rounds / 10 + 1); i < k->rounds; i++) {
        if (i == 0) {
            begun = bench_now();
        }
        if (b->process == NULL) {
            (k->rate ? window_raw : ping_pong_raw)(b, k->bytes);
        } else {
            (k->rate ? window_cairn : ping_pong_cairn)(b, k->bytes);
        }
    }
    return (bench_now() - begun) / k->rounds;
}

/* The same with fewer rounds where they would take more than ROUND_SECONDS: a busy machine can be a hundred times
 * slower. */
static kind calibrated(const bench *b, const kind *k)
{
    kind few = *k;
    double seconds;

    few.rounds = k->rounds / 10 < 20 ? k->rounds / 10 + 1 : 20;
    seconds = measure(b, &few);
    few.rounds = seconds * k->rounds > ROUND_SECONDS ? (int)(ROUND_SECONDS / seconds) + 1 : k->rounds;
    if (b->process != NULL) {
        bench_must(b->process, cairn_broadcast(b->process, 0, &few.rounds, sizeof few.rounds), "broadcast");
    } else {
        MPI_Bcast(&few.rounds, 1, MPI_INT, 0, MPI_COMM_WORLD);
    }
    return few;
}

static void print_median(const bench *b, const kind *k)
{
    double seconds[BATCHES];

    for (int i = 0; i < BATCHES; i++) {
        seconds[i] = measure(b, k);
    }
    if (b->rank == 0) {
        const double median = bench_quantile(seconds, BATCHES, 0.5);

        bench_sample(k->name, k->rate ? WINDOW / median : median);
    }
}

int main(int argc, char **argv)
{
    const char *mode = argc > 1 ? argv[1] : "cairn";
    bench b = {.data = calloc(1, LARGEST)};
    int count = 0;
    int code = 0;

    if (b.data == NULL) {
        return 1;
    }
    if (strcmp(mode, "raw") == 0) {
        MPI_Init(&argc, &argv);
    }
    if (strcmp(mode, "raw") != 0 && cairn_init(&b.process, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    MPI_Comm_rank(MPI_COMM_WORLD, &b.rank);
    MPI_Comm_size(MPI_COMM_WORLD, &count);
    count = b.process != NULL ? (int)cairn_count(b.process) : count; /* without the spares */
    if (count != 2) {
        fprintf(stderr, "bench_channel: runs on 2 ranks, not on %d\n", count);
        return 1;
    }
    for (size_t i = 0; i < (strcmp(mode, "small") == 0 ? 1 : sizeof kinds / sizeof kinds[0]); i++) {
        kind k = calibrated(&b, &kinds[i]);

        print_median(&b, &k);
    }
    if (b.process != NULL) {
        code = cairn_leave(b.process, CAIRN_OK, NULL);
    }
    if (strcmp(mode, "raw") == 0) {
        MPI_Finalize();
    }
    free(b.data);
    return code;
}
