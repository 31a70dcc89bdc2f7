/* Collectives of which a snapshot holds a part: rank 2 completes three before the first safe point, and
 * the others begin them only after a restart. Then all repeat them until the file GATE exists.
 * For collectives.sh; it needs only the calls of a81aea3.
 *
 *   program_released_collectives GATE */
#include <cairn/cairn.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { RANKS = 7, EARLY = 2, ROOT = 4 };

static cairn_process *process;

static void must(cairn_status status)
{
    if (status == CAIRN_E_ROLLBACK) { /* it must be refused */
        status = cairn_recover(process, NULL);
        status = status == CAIRN_OK ? CAIRN_E_BUG : status;
    }
    if (status != CAIRN_OK) {
        exit(cairn_leave(process, status, "collectives")); // NOLINT(concurrency-mt-unsafe): the job has one thread
    }
}

static void communicate(uint64_t round)
{
    const uint64_t own = cairn_id(process);
    uint64_t told = own == EARLY ? 1000 + round : 0;
    uint64_t sizes[RANKS];
    uint64_t sum = 0;
    void *all = NULL;

    must(cairn_broadcast(process, EARLY, &told, sizeof told));
    told += own;
    must(cairn_reduce(process, ROOT, &told, &sum, 1, CAIRN_U64, CAIRN_SUM));
    must(cairn_gather(process, ROOT, &told, sizeof told, &all, sizes));
    for (uint64_t i = 0; i < RANKS && own == ROOT; i++) {
        must(((const uint64_t *)all)[i] == 1000 + round + i && sum == RANKS * (1003 + round) ? CAIRN_OK : CAIRN_E_BUG);
    }
    free(all);
}

int main(int argc, char **argv)
{
    static uint64_t rounds;
    cairn_restored restored;
    uint8_t is_open = 0;

    if (cairn_init(&process, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    must(argc == 2 && cairn_count(process) == RANKS ? CAIRN_OK : CAIRN_E_INVALID);
    must(cairn_protect_array(process, "rounds", CAIRN_U64, 0, NULL, &rounds, NULL));
    must(cairn_restore(process, &restored));
    if (rounds == 0 && (restored.restored || cairn_id(process) == EARLY)) {
        communicate(rounds++);
    }
    if (restored.restored && cairn_id(process) == ROOT) {
        fputs("the first round is complete\n", stderr);
    }
    for (uint64_t step = 0; is_open == 0; step++) {
        must(cairn_safepoint(process, step));
        (void)usleep(10000);
        if (restored.restored) {
            communicate(rounds++);
            is_open = access(argv[1], F_OK) == 0;
            must(cairn_allreduce(process, &is_open, &is_open, 1, CAIRN_U8, CAIRN_MAX));
        }
    }
    return cairn_leave(process, CAIRN_OK, NULL);
}
