/* What a snapshot of one rank takes when all of its state has changed, and what it writes when 5 %
 * have. The bytes are those of all write calls of the process.
 *
 *   cairn run -n 1 --interval off [--incremental] -- bench_incremental MIB ROUNDS all|some */
#include "bench.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"

#define MIB ((size_t)1 << 20)

typedef struct bench {
    cairn_process *process;
    uint64_t *state;
    size_t words;
    uint64_t step, random;
} bench;

static uint64_t draw(bench *b)
{
    b->random ^= b->random << 13;
    b->random ^= b->random >> 7;
    b->random ^= b->random << 17;
    return b->random;
}

/* Changes `pieces` pieces at random places, which together are a twentieth of the state. */
static void change_some(bench *b, size_t pieces)
{
    const size_t stride = b->words / pieces;
    const size_t length = stride / 20;

    for (size_t i = 0; i < pieces; i++) {
        uint64_t *piece = b->state + (i * stride) + (draw(b) % (stride - length));

        for (size_t j = 0; j < length; j++) {
            piece[j]++;
        }
    }
}

static void change_all(bench *b)
{
    for (size_t i = 0; i < b->words; i++) {
        b->state[i] = draw(b);
    }
}

static double bytes_written(void)
{
    char text[512];
    const char *line = cairn_file_read_start("/proc/self/io", text, sizeof text) > 0 ? strstr(text, "wchar: ") : NULL;

    if (line == NULL) {
        fprintf(stderr, "bench_incremental: /proc/self/io cannot be read\n");
        exit(1);
    }
    return (double)cairn_leading_u64(line + strlen("wchar: "), 0);
}

/* Returns the seconds until the commit. */
static double take_snapshot(bench *b)
{
    cairn_snapshot_stats before;
    cairn_snapshot_stats after;
    const double begun = bench_now();

    cairn_snapshot_get_stats(b->process, &before);
    bench_must(b->process, cairn_snapshot(b->process), "snapshot");
    do {
        bench_must(b->process, cairn_safepoint(b->process, b->step++), "safepoint");
        cairn_sleep(0.0005);
        cairn_snapshot_get_stats(b->process, &after);
        bench_must(b->process, after.abandoned > before.abandoned ? CAIRN_E_STATE : CAIRN_OK, "an abandoned attempt");
    } while (after.committed == before.committed);
    return bench_now() - begun;
}

static void sample_share(bench *b, const char *name, size_t pieces)
{
    const double before = bytes_written();

    change_some(b, pieces);
    (void)take_snapshot(b);
    bench_sample(name, 100 * (bytes_written() - before) / (double)(b->words * sizeof *b->state));
}

int main(int argc, char **argv)
{
    uint32_t mib = 0;
    uint32_t rounds = 0;
    bench b = {.random = 88172645463325252U};
    cairn_region *region;

    if (argc != 4 || !cairn_parse_u32(argv[1], 20, 1 << 20, &mib) || !cairn_parse_u32(argv[2], 1, 100, &rounds)) {
        fprintf(stderr, "usage: bench_incremental MIB ROUNDS all|some\n");
        return CAIRN_EXIT_JOB_USAGE;
    }
    const bool changes_all = strcmp(argv[3], "all") == 0;
    const uint64_t shape[2] = {mib, MIB / sizeof *b.state};

    if (cairn_init(&b.process, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    b.words = (size_t)(shape[0] * shape[1]);
    b.state = malloc(b.words * sizeof *b.state);
    if (b.state == NULL) {
        return cairn_leave(b.process, CAIRN_E_NOMEM, "state");
    }
    change_all(&b);
    bench_must(b.process, cairn_protect_array(b.process, "state", CAIRN_U64, 2, shape, b.state, &region), "protect");
    bench_must(b.process, cairn_restore(b.process, NULL), "restore");
    (void)take_snapshot(&b);
    for (uint32_t i = 0; i < rounds; i++) {
        if (changes_all) {
            change_all(&b);
            bench_sample("time", take_snapshot(&b));
        } else {
            sample_share(&b, "contiguous", 1);
            sample_share(&b, "scattered", mib / 20);
        }
    }
    const int code = cairn_leave(b.process, CAIRN_OK, NULL);

    free(b.state);
    return code;
}
