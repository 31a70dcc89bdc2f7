/* What tracing costs a message: ping-pong of 8 bytes with and without the trace, in turn, in one
 * program. On 2 processes, with CAIRN_TRACE=1. */
#include "bench.h"
#include "turns.h"

#define PAIRS         41
#define ROUNDS        60000
#define ROUND_SECONDS 0.1

static double measure(cairn_process *p, int rounds)
{
    uint32_t self = cairn_id(p);
    uint64_t data = 0;
    double begun = 0.0;

    for (int i = -rounds / 10; i < rounds; i++) {
        if (i == 0) {
            begun = bench_now();
        }
        if (self == 0) {
            bench_must(p, cairn_send(p, 1, 0, &data, sizeof data), "send");
        }
        bench_must(p, cairn_recv(p, 1 - self, &data, sizeof data, NULL), "recv");
        if (self == 1) {
            bench_must(p, cairn_send(p, 0, 0, &data, sizeof data), "send");
        }
    }
    return (bench_now() - begun) / rounds;
}

int main(int argc, char **argv)
{
    cairn_process *p = NULL;

    if (cairn_init(&p, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    struct cairn_trace *trace = p->trace;
    int rounds = ROUNDS;

    if (cairn_count(p) != 2 || trace == NULL) {
        return cairn_leave(p, CAIRN_E_INVALID, "two processes, and CAIRN_TRACE=1");
    }
    (void)measure(p, 1000);
    double once = measure(p, 10000);

    rounds = once * ROUNDS > ROUND_SECONDS ? (int)(ROUND_SECONDS / once) + 10 : ROUNDS;
    bench_must(p, cairn_broadcast(p, 0, &rounds, sizeof rounds), "broadcast");
    for (int i = 0; i < PAIRS; i++) {
        for (int k = 0; k < 2; k++) {
            int traced = (i + k) % 2;

            bench_set_trace(p, traced != 0 ? trace : NULL);
            const double seconds = measure(p, rounds);

            if (cairn_id(p) == 0) {
                bench_sample(traced != 0 ? "traced" : "untraced", seconds);
            }
        }
    }
    bench_set_trace(p, trace);
    return cairn_leave(p, CAIRN_OK, NULL);
}
