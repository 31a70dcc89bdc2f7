/* program_blocks ROWS COLUMNS PERCENT STEPS: a global array of u64 in rectangular slabs. Each step
 * changes the next PERCENT of its rows, takes one snapshot and waits for its end. So snapshot k has
 * step k, unless an attempt fails. The output does not depend on the number of ranks.
 *
 * Rank 0 prints the bytes and seconds of each snapshot to standard error. With BLOCKS_DIE=k it kills
 * itself after the snapshot of step k. With BLOCKS_SLABS_ONLY it has no state from callbacks. */
#include "foundation/os/time.h"

#include <cairn/cairn.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef struct blocks {
    cairn_process *process;
    uint64_t global[2], offset[2], shape[2];
    uint64_t percent, steps;
    uint64_t *cells;
    uint64_t step, safepoints;
    uint64_t changes; /* of cells by this rank, and by those whose state it has taken over */
} blocks;

static uint64_t mix(uint64_t x)
{
    x = (x ^ x >> 31) * UINT64_C(0x9e3779b97f4a7c15);
    return (x ^ x >> 29) + 1;
}

static cairn_status save_changes(void *context, cairn_sink *sink)
{
    return cairn_sink_write(sink, &((blocks *)context)->changes, sizeof(uint64_t));
}

static cairn_status load_changes(void *context, const void *data, size_t bytes, uint32_t old_process,
                                 uint32_t old_count)
{
    blocks *b = context;
    uint64_t changes = 0;

    (void)old_process;
    memcpy(&changes, data, bytes < sizeof changes ? bytes : sizeof changes);
    b->changes = (old_count == cairn_count(b->process) ? 0 : b->changes) + changes;
    return CAIRN_OK;
}

static uint64_t index_of(const blocks *b, uint64_t cell)
{
    return ((b->offset[0] + (cell / b->shape[1])) * b->global[1]) + b->offset[1] + (cell % b->shape[1]);
}

/* An even number of ranks has two columns of slabs. */
static cairn_status set_up(blocks *b)
{
    const uint32_t count = cairn_count(b->process);
    const uint32_t columns = count % 2 == 0 ? 2 : 1;
    const uint64_t slabs[2] = {count / columns, columns};
    const uint64_t at[2] = {cairn_id(b->process) / columns, cairn_id(b->process) % columns};

    for (int d = 0; d < 2; d++) {
        b->offset[d] = b->global[d] * at[d] / slabs[d];
        b->shape[d] = (b->global[d] * (at[d] + 1) / slabs[d]) - b->offset[d];
    }
    b->cells = calloc((b->shape[0] * b->shape[1]) + 1, sizeof *b->cells);
    if (b->cells == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (uint64_t i = 0; i < b->shape[0] * b->shape[1]; i++) {
        b->cells[i] = mix(index_of(b, i));
    }
    cairn_process *p = b->process;
    cairn_status status = cairn_protect_slab(p, "cells", CAIRN_U64, 2, b->global, b->offset, b->shape, b->cells, NULL);

    status = status == CAIRN_OK ? cairn_protect_replicated(p, "step", CAIRN_U64, 0, NULL, &b->step, NULL) : status;
    status = status == CAIRN_OK ? cairn_protect_replicated(p, "safepoints", CAIRN_U64, 0, NULL, &b->safepoints, NULL)
                                : status;
    if (status == CAIRN_OK && getenv("BLOCKS_SLABS_ONLY") == NULL) {
        status = cairn_protect_callbacks(p, "changes", save_changes, load_changes, b, CAIRN_REDIVIDE, NULL);
    }
    return status == CAIRN_OK ? cairn_restore(p, NULL) : status;
}

static void change(blocks *b)
{
    const uint64_t band = b->global[0] * b->percent / 100;

    for (uint64_t i = b->step * band; i < (b->step + 1) * band; i++) {
        const uint64_t row = (i % b->global[0]) - b->offset[0];

        for (uint64_t column = 0; row < b->shape[0] && column < b->shape[1]; column++) {
            b->cells[(row * b->shape[1]) + column] = mix(b->cells[(row * b->shape[1]) + column]);
        }
        b->changes += row < b->shape[0] ? b->shape[1] : 0;
    }
    b->step++;
}

/* Until all ranks know that an attempt has ended. */
static cairn_status take_snapshot(blocks *b)
{
    const double begun = cairn_monotonic();
    cairn_snapshot_stats before;
    cairn_snapshot_stats now;
    uint64_t sums[2] = {0}; /* of the ranks that know, and of their bytes */

    cairn_snapshot_get_stats(b->process, &before);
    cairn_status status = cairn_barrier(b->process);

    status = status == CAIRN_OK && cairn_id(b->process) == 0 ? cairn_snapshot(b->process) : status;
    for (now = before; status == CAIRN_OK && sums[0] < cairn_count(b->process); b->safepoints++) {
        status = cairn_safepoint(b->process, b->safepoints);
        cairn_sleep(0.002);
        cairn_snapshot_get_stats(b->process, &now);
        sums[0] = now.committed + now.failed > before.committed + before.failed;
        sums[1] = now.bytes;
        status = status == CAIRN_OK ? cairn_allreduce(b->process, sums, sums, 2, CAIRN_U64, CAIRN_SUM) : status;
    }
    if (status == CAIRN_OK && cairn_id(b->process) == 0 && now.last > before.last) {
        const char *die = getenv("BLOCKS_DIE");

        fprintf(stderr, "blocks: step %" PRIu64 " snapshot %" PRIu64 " bytes %" PRIu64 " seconds %.6f\n", b->step,
                now.last, sums[1], cairn_monotonic() - begun);
        if (die != NULL && strtoull(die, NULL, 10) == b->step) {
            (void)raise(SIGKILL);
        }
    }
    return status;
}

static cairn_status run(blocks *b)
{
    uint64_t sums[2] = {0};
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && b->step < b->steps) {
        change(b);
        status = take_snapshot(b);
    }
    for (uint64_t i = 0; i < b->shape[0] * b->shape[1]; i++) {
        sums[0] += mix(b->cells[i] + index_of(b, i));
    }
    sums[1] = getenv("BLOCKS_SLABS_ONLY") == NULL ? b->changes : 0;
    status = status == CAIRN_OK ? cairn_allreduce(b->process, sums, sums, 2, CAIRN_U64, CAIRN_SUM) : status;
    if (status == CAIRN_OK && cairn_id(b->process) == 0) {
        printf("checksum %016" PRIx64 " changes %" PRIu64 "\n", sums[0], sums[1]);
    }
    return status;
}

int main(int argc, char **argv)
{
    if (argc != 5) {
        fprintf(stderr, "usage: program_blocks ROWS COLUMNS PERCENT STEPS\n");
        return CAIRN_EXIT_JOB_USAGE;
    }
    blocks b = {.global = {strtoull(argv[1], NULL, 10), strtoull(argv[2], NULL, 10)},
                .percent = strtoull(argv[3], NULL, 10),
                .steps = strtoull(argv[4], NULL, 10)};
    cairn_status status = cairn_init(&b.process, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    status = set_up(&b);
    status = status == CAIRN_OK ? run(&b) : status;
    while (status == CAIRN_E_ROLLBACK) {
        status = cairn_recover(b.process, NULL);
        status = status == CAIRN_OK ? run(&b) : status;
    }
    const int code = cairn_leave(b.process, status, "blocks");

    free(b.cells);
    return code;
}
