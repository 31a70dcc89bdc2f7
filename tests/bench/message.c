/* What a message of 8 bytes takes from process 0 to process 1, both on one host. Without arguments:
 * the time of a ping-pong. With `count`: for callgrind, which counts the instructions of each call
 * of send_some and receive_some. What is received is there already, so nothing waits in them. */
#include "bench.h"

#include "rank/runtime/runtime.h"

#include <mpi.h>

#define SOME   4 /* fewer than a lane holds (channel/lane.h) */
#define CALLS  20
#define ROUNDS 400000

static __attribute__((noinline)) void send_some(cairn_process *p)
{
    uint64_t data = 0;

    for (int i = 0; i < SOME; i++) {
        bench_must(p, cairn_send(p, 1, 0, &data, sizeof data), "send");
    }
}

static __attribute__((noinline)) void receive_some(cairn_process *p)
{
    uint64_t data = 0;

    for (int i = 0; i < SOME; i++) {
        bench_must(p, cairn_recv(p, 0, &data, sizeof data, NULL), "recv");
    }
}

/* Both are here. It holds the gate, or the driver thread would take in what has come. */
static void meet(cairn_process *p)
{
    cairn_enter(p);
    (void)MPI_Barrier(MPI_COMM_WORLD);
}

static void count(cairn_process *p)
{
    for (int i = 0; i < CALLS; i++) {
        meet(p);
        if (cairn_id(p) == 0) {
            send_some(p);
        }
        meet(p);
        if (cairn_id(p) == 1) {
            receive_some(p);
        }
    }
    cairn_exit_call(p);
}

static double ping_pong(cairn_process *p)
{
    uint64_t data = 0;
    double begun = 0.0;

    for (int i = -ROUNDS / 10; i < ROUNDS; i++) {
        if (i == 0) {
            begun = bench_now();
        }
        if (cairn_id(p) == 0) {
            bench_must(p, cairn_send(p, 1, 0, &data, sizeof data), "send");
            bench_must(p, cairn_recv(p, 1, &data, sizeof data, NULL), "recv");
        } else {
            bench_must(p, cairn_recv(p, 0, &data, sizeof data, NULL), "recv");
            bench_must(p, cairn_send(p, 0, 0, &data, sizeof data), "send");
        }
    }
    return (bench_now() - begun) / ROUNDS;
}

int main(int argc, char **argv)
{
    cairn_process *p = NULL;

    if (cairn_init(&p, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    if (cairn_count(p) != 2) {
        return cairn_leave(p, CAIRN_E_INVALID, "two processes");
    }
    if (argc > 1 && strcmp(argv[1], "count") == 0) {
        count(p);
    } else {
        double seconds = ping_pong(p);

        if (cairn_id(p) == 0) {
            bench_sample("8 B", seconds);
        }
    }
    return cairn_leave(p, CAIRN_OK, NULL);
}
