/* A small simulation for the tests of --final-snapshot, of `cairn rehearse` and of stopping.
 *
 *     program_walk STEPS [WORD...]
 *
 * Each cell has a position in rotating buffers, a velocity and a random generator. All are slabs,
 * so the result does not depend on the number of ranks. The words:
 *
 *   no-velocity, no-random, no-step   that state is not protected
 *   no-move, three                    no cairn_region_move; three buffers instead of two
 *   history, bad-load                 a growing list, saved by callbacks; its `load` drops an entry
 *   clock                             a protected value that differs from run to run
 *   no-restore, crash                 no cairn_restore; abort() after a restart
 *   careless                          takes a stop for an error
 *   in-flight                         each step sends a message that the next step receives
 *   backwards                         rank 1 receives a message of rank 0's next step
 *   progress, progress-0, early       all ranks report it; only rank 0; the total is too high
 *   sparse, slow, uneven              steps count in tens; each takes 0.2 s; rank 1 has one more
 *   sparse-0                          only rank 0 counts in tens
 *   events                            event style: a token makes STEPS rounds
 *   deadline, ask                     in step 5, needs an hour more; or waits for a stop */
#include "foundation/os/time.h"

#include <cairn/cairn.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CELLS       12
#define HISTORY_MAX 4096

typedef struct walk {
    cairn_process *process;
    char **words;
    uint32_t id, count;
    uint64_t steps, step, first, cells, carried, clock;
    uint64_t positions[3][CELLS], velocity[CELLS], random[CELLS];
    unsigned current;
    cairn_region *region;
    uint64_t history[HISTORY_MAX];
    size_t history_count;
    uint64_t saves;
} walk;

static bool has(const walk *w, const char *word)
{
    char **at = w->words;

    while (*at != NULL && strcmp(*at, word) != 0) {
        at++;
    }
    return *at != NULL;
}

static cairn_status save(void *context, cairn_sink *sink)
{
    walk *w = context;

    w->saves++;
    return cairn_sink_write(sink, w->history, w->history_count * sizeof *w->history);
}

static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    walk *w = context;

    (void)old_process;
    (void)old_count;
    memcpy(w->history, data, bytes);
    w->history_count = (bytes / sizeof *w->history) - (has(w, "bad-load") && bytes > 0);
    return CAIRN_OK;
}

static cairn_status protect_slab(walk *w, const char *name, uint64_t *data, cairn_region **region)
{
    return cairn_protect_slab(w->process, name, CAIRN_U64, 1, &(uint64_t){CELLS}, &w->first, &w->cells, data, region);
}

static cairn_status set_up(walk *w)
{
    cairn_restored restored = {0};

    w->id = cairn_id(w->process);
    w->count = cairn_count(w->process);
    w->first = (uint64_t)CELLS * w->id / w->count;
    w->cells = ((uint64_t)CELLS * (w->id + 1) / w->count) - w->first;
    for (uint64_t i = 0; i < w->cells; i++) {
        w->random[i] = w->first + i + 1;
    }
    cairn_status status = protect_slab(w, "position", w->positions[0], &w->region);

    if (status == CAIRN_OK && !has(w, "no-velocity")) {
        status = protect_slab(w, "velocity", w->velocity, NULL);
    }
    if (status == CAIRN_OK && !has(w, "no-random")) {
        status = protect_slab(w, "random", w->random, NULL);
    }
    if (status == CAIRN_OK && !has(w, "no-step")) {
        status = cairn_protect_replicated(w->process, "step", CAIRN_U64, 0, NULL, &w->step, NULL);
    }
    if (status == CAIRN_OK && (has(w, "in-flight") || has(w, "events"))) {
        status = cairn_protect_array(w->process, "carried", CAIRN_U64, 0, NULL, &w->carried, NULL);
    }
    if (status == CAIRN_OK && has(w, "clock")) {
        status = cairn_protect_array(w->process, "clock", CAIRN_U64, 0, NULL, &w->clock, NULL);
    }
    if (status == CAIRN_OK && has(w, "history")) {
        status = cairn_protect_callbacks(w->process, "history", save, load, w, 0, NULL);
    }
    if (status == CAIRN_OK && !has(w, "no-restore")) {
        status = cairn_restore(w->process, &restored);
    }
    if (restored.restored && has(w, "crash")) {
        abort();
    }
    return status;
}

static void advance(walk *w)
{
    const uint64_t *from = w->positions[w->current];

    w->current = (w->current + 1) % (has(w, "three") ? 3 : 2);
    for (uint64_t i = 0; i < w->cells; i++) {
        w->random[i] = (w->random[i] * UINT64_C(6364136223846793005)) + 1;
        w->velocity[i] += w->random[i] >> 56;
        w->positions[w->current][i] = from[i] + w->velocity[i] + w->carried;
    }
    if (!has(w, "no-move")) {
        cairn_region_move(w->region, w->positions[w->current]);
    }
    if (w->history_count < HISTORY_MAX) {
        w->history[w->history_count++] = from[0];
    }
    w->clock = cairn_wall_ns();
    w->step++;
}

static cairn_status receive_carried(walk *w)
{
    return cairn_recv(w->process, (w->id + w->count - 1) % w->count, &w->carried, sizeof w->carried, NULL);
}

static cairn_status send_carried(const walk *w)
{
    return cairn_send(w->process, (w->id + 1) % w->count, 0, w->positions[w->current], sizeof w->carried);
}

/* Ranks that disagreed would part here, and the sum would not be that of all. */
static cairn_status heed_stop(walk *w)
{
    const bool waits = has(w, "ask") && w->step == 5;
    bool should_stop = false;
    double left = 0.0;
    cairn_status status;

    if (waits && w->id == 0) {
        (void)printf("asking\n");
        (void)fflush(stdout);
    }
    do {
        status = cairn_should_stop(w->process, w->step >= 5 ? 3600 : 0, &should_stop, &left);
        cairn_sleep(waits ? 0.01 : 0.0);
    } while (status == CAIRN_OK && waits && !should_stop);
    if (status != CAIRN_OK || !should_stop) {
        return status;
    }
    uint64_t knowing = cairn_stop_requested(w->process);

    status = cairn_allreduce(w->process, &knowing, &knowing, 1, CAIRN_U64, CAIRN_MAX);
    (void)printf("stopping in step %" PRIu64 ", requested %" PRIu64 ", hours left %.1f\n", w->step, knowing,
                 left / 3600);
    return status == CAIRN_OK ? cairn_request_stop(w->process) : status;
}

static cairn_status take_step(walk *w)
{
    uint64_t nothing = 0;
    cairn_status status = CAIRN_OK;

    if (has(w, "backwards") && w->id == 0) {
        status = cairn_send(w->process, 1, 0, &nothing, sizeof nothing);
    }
    if (status == CAIRN_OK && has(w, "in-flight") && w->step > 0) {
        status = receive_carried(w);
    }
    if (status == CAIRN_OK && (has(w, "deadline") || has(w, "ask"))) {
        status = heed_stop(w);
    }
    cairn_sleep(has(w, "slow") ? 0.2 : 0.0);
    advance(w);
    if (has(w, "progress") || (has(w, "progress-0") && w->id == 0)) {
        cairn_progress(w->process, w->step, w->steps * (has(w, "early") ? 2 : 1));
    }
    return status == CAIRN_OK && has(w, "in-flight") ? send_carried(w) : status;
}

static cairn_status loop(walk *w)
{
    const bool is_sparse = has(w, "sparse") || (has(w, "sparse-0") && w->id == 0);
    uint64_t nothing = 0;
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && w->step < w->steps) {
        if (has(w, "backwards") && w->id == 1) {
            status = cairn_recv(w->process, 0, &nothing, sizeof nothing, NULL);
        }
        status = status == CAIRN_OK ? cairn_safepoint(w->process, w->step * (is_sparse ? 10 : 1)) : status;
        status = status == CAIRN_OK ? take_step(w) : status;
    }
    if (status == CAIRN_OK && has(w, "uneven") && w->id == 1) {
        status = cairn_safepoint(w->process, w->step);
    }
    return status == CAIRN_OK && has(w, "in-flight") ? receive_carried(w) : status;
}

/* Rank 0 leaves with the token on its way to it, and an extended run finds it there. */
static cairn_next on_token(cairn_process *process, const cairn_message *message, const void *payload, void *context,
                           cairn_status *status)
{
    walk *w = context;

    (void)process;
    (void)message;
    memcpy(&w->carried, payload, sizeof w->carried);
    advance(w);
    *status = send_carried(w);
    if (*status != CAIRN_OK) {
        return CAIRN_FAIL;
    }
    return w->step == w->steps ? CAIRN_STOP : CAIRN_CONTINUE;
}

static cairn_status serve(walk *w)
{
    const cairn_handlers handlers = {.on_message = on_token};
    const cairn_status status = w->id == w->count - 1 && w->carried == 0 ? send_carried(w) : CAIRN_OK;

    w->carried += w->carried == 0;
    return status == CAIRN_OK ? cairn_serve(w->process, &handlers, w) : status;
}

static cairn_status report(walk *w)
{
    uint64_t sums[2] = {0, w->saves};

    for (uint64_t i = 0; i < w->cells; i++) {
        sums[0] += (w->positions[w->current][i] + w->carried) * (w->first + i + 1);
    }
    memset(w->positions, 0xff, sizeof w->positions); /* a final snapshot must not see this */
    const cairn_status status = cairn_allreduce(w->process, sums, sums, 2, CAIRN_U64, CAIRN_SUM);

    if (status == CAIRN_OK && w->id == 0) {
        (void)printf("result %016" PRIx64 "\n", sums[0]);
        (void)fprintf(stderr, "saves %" PRIu64 "\n", sums[1]);
    }
    return status;
}

int main(int argc, char **argv)
{
    static walk w;
    cairn_status status = cairn_init(&w.process, &argc, &argv);

    if (status != CAIRN_OK || argc < 2) {
        return cairn_leave(w.process, status != CAIRN_OK ? status : CAIRN_E_INVALID, "STEPS");
    }
    w.steps = strtoull(argv[1], NULL, 10);
    w.words = argv + 2;
    status = set_up(&w);
    if (status == CAIRN_OK) {
        status = has(&w, "events") ? serve(&w) : loop(&w);
    }
    if (status == CAIRN_E_STOPPED && has(&w, "careless")) {
        status = CAIRN_E_INVALID;
    }
    return cairn_leave(w.process, status == CAIRN_OK ? report(&w) : status, "walking");
}
