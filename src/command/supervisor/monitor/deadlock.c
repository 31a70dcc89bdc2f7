#include "command/supervisor/monitor/deadlock.h"

#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <stdlib.h>

#define SETTLE_SECONDS   1.0  /* for the other ranks to reach their waits, which the report should have */
#define SNAPSHOT_SECONDS 5.0  /* for the last snapshot */
#define RESPOND_SECONDS  10.0 /* for a rank to begin writing its state */
#define WRITE_SECONDS    60.0 /* for it to finish */

typedef enum phase { FIRST_SAMPLE, SAMPLING, AWAITING_SNAPSHOT, AWAITING_STATES, ENDED } phase;

struct cairn_deadlock_watch {
    const cairn_evidence *evidence;
    cairn_requests *requests;
    phase phase;
    cairn_blocked *earlier, *latest; /* two samples of all ranks */
    cairn_deadlock found;            /* valid from AWAITING_SNAPSHOT on */
    double found_at;                 /* when the first ranks were stuck; 0: none is */
    double requested_at;
    uint64_t previous_snapshot; /* the newest one at that time */
    bool has_warned;
};

static void free_sample(cairn_blocked *sample, uint32_t count)
{
    for (uint32_t i = 0; sample != NULL && i < count; i++) {
        cairn_blocked_free(&sample[i]);
    }
    free(sample);
}

cairn_deadlock_watch *cairn_deadlock_watch_new(const cairn_evidence *evidence, cairn_requests *requests)
{
    const uint32_t count = evidence->ranks.count;
    cairn_deadlock_watch *const watch = calloc(1, sizeof *watch);

    if (watch == NULL) {
        return NULL;
    }
    watch->evidence = evidence;
    watch->requests = requests;
    watch->found.count = count;
    watch->found.stuck = calloc(count, sizeof *watch->found.stuck);
    watch->found.cycle = calloc(count, sizeof *watch->found.cycle);
    watch->earlier = calloc(count, sizeof *watch->earlier);
    watch->latest = calloc(count, sizeof *watch->latest);
    if (watch->found.stuck == NULL || watch->found.cycle == NULL || watch->earlier == NULL || watch->latest == NULL) {
        cairn_deadlock_watch_free(watch);
        return NULL;
    }
    return watch;
}

void cairn_deadlock_watch_free(cairn_deadlock_watch *watch)
{
    if (watch != NULL) {
        free_sample(watch->earlier, watch->found.count);
        free_sample(watch->latest, watch->found.count);
        free(watch->found.stuck);
        free(watch->found.cycle);
        free(watch);
    }
}

static void take_sample(const cairn_launch_plan *plan, cairn_blocked *sample)
{
    char path[CAIRN_PATH_BYTES];

    for (uint32_t i = 0; i < plan->options->ranks; i++) {
        (void)cairn_rundir_numbered(path, plan->options->dir, RUNDIR_BLOCKED, i, NULL);
        (void)cairn_blocked_read(path, plan->number, plan->options->ranks, &sample[i]);
    }
}

/* Compares the two samples, and sets watch->found. `has_clients`: keys may change from outside. */
static bool detect(cairn_deadlock_watch *watch, bool has_clients)
{
    cairn_deadlock *const found = &watch->found;
    const cairn_deadlock_look earlier = {watch->earlier, has_clients};

    found->waits = (cairn_deadlock_look){watch->latest, has_clients};
    found->stuck_count = cairn_deadlock_find(&earlier, &found->waits, found->count, found->stuck);
    if (found->stuck_count > 0) {
        found->cycle_length = cairn_deadlock_cycle(found->waits.blocked, found->stuck, found->count, found->cycle);
    }
    return found->stuck_count > 0;
}

static bool all_wait_at_safe_points(const cairn_deadlock *found)
{
    bool are_safe = found->stuck_count == found->count;

    for (uint32_t i = 0; i < found->count; i++) {
        are_safe = are_safe && found->waits.blocked[i].safe != 0;
    }
    return are_safe;
}

static void request_snapshot(cairn_deadlock_watch *watch, double now)
{
    watch->phase = AWAITING_SNAPSHOT;
    watch->requested_at = now;
    watch->previous_snapshot = watch->evidence->ranks.newest_snapshot;
    watch->found.states = NULL;
    (void)cairn_requests_send(watch->requests, CAIRN_REQUEST_SNAPSHOT);
}

static void request_states(cairn_deadlock_watch *watch, double now)
{
    watch->requested_at = now;
    watch->found.states = watch->earlier; /* the detector has finished with that sample */
    cairn_deadlock_remove_states(watch->requests->dir, false);
    watch->phase = cairn_requests_send(watch->requests, CAIRN_REQUEST_STATES) ? AWAITING_STATES : ENDED;
}

static void search(cairn_deadlock_watch *watch, double now)
{
    const bool has_clients = !cairn_watch_parse(watch->evidence->plan->options->watch).keys;
    cairn_blocked *const recycled = watch->earlier;
    char text[300];

    if (!cairn_ranks_any_blocked(&watch->evidence->ranks)) {
        return;
    }
    watch->earlier = watch->latest;
    watch->latest = recycled;
    take_sample(watch->evidence->plan, watch->latest);
    if (watch->phase == FIRST_SAMPLE) {
        watch->phase = SAMPLING;
        watch->found_at = 0;
    } else if (detect(watch, has_clients)) {
        watch->found_at = watch->found_at > 0 ? watch->found_at : now;
        if (watch->found.stuck_count < watch->found.count && now - watch->found_at < SETTLE_SECONDS) {
            return;
        }
        if (all_wait_at_safe_points(&watch->found)) {
            request_snapshot(watch, now);
        } else {
            request_states(watch, now);
        }
    } else if (has_clients && !watch->has_warned && detect(watch, false)) {
        watch->has_warned = true;
        cairn_deadlock_describe(&watch->found, text, sizeof text);
        cairn_console_print(watch->requests->console, CAIRN_NOTE,
                            "%s. Only an outside client such as `cairn kv` can resolve this; if there is none, "
                            "--watch deadlock,keys ends such a job",
                            text);
    }
}

bool cairn_deadlock_state_is_pending(const cairn_blocked *rank, bool is_stuck, double seconds)
{
    if (rank->serial == 0) { /* it is not waiting, or its file is being rewritten */
        return is_stuck && seconds < RESPOND_SECONDS;
    }
    return (rank->state == BLOCKED_STATE_UNASKED && seconds < RESPOND_SECONDS) ||
           (rank->state == BLOCKED_STATE_BEGUN && seconds < WRITE_SECONDS);
}

static void await_states(cairn_deadlock_watch *watch, double now)
{
    const cairn_deadlock *const found = &watch->found;
    bool has_moved = false;

    take_sample(watch->evidence->plan, watch->earlier);
    for (uint32_t i = 0; i < found->count; i++) {
        if (cairn_deadlock_state_is_pending(&found->states[i], found->stuck[i], now - watch->requested_at)) {
            return;
        }
        has_moved = has_moved || (found->stuck[i] && found->states[i].serial != found->waits.blocked[i].serial);
    }
    /* A recovery in place may have released the ranks. */
    watch->phase = has_moved ? FIRST_SAMPLE : ENDED;
}

cairn_verdict cairn_deadlock_check(cairn_deadlock_watch *watch, double now)
{
    cairn_verdict verdict = {.outcome = CAIRN_OUTCOME_FAILED, .exit_status = CAIRN_EXIT_DEADLOCK};

    if (watch->phase == AWAITING_STATES) {
        await_states(watch, now);
    } else if (watch->phase != AWAITING_SNAPSHOT) {
        search(watch, now);
    } else if (watch->evidence->ranks.newest_snapshot > watch->previous_snapshot) {
        watch->phase = ENDED;
    } else if (now - watch->requested_at > SNAPSHOT_SECONDS) {
        request_states(watch, now);
    }
    if (watch->phase != ENDED) {
        return CAIRN_VERDICT(NONE);
    }
    cairn_deadlock_describe(&watch->found, verdict.text, sizeof verdict.text);
    return verdict;
}

bool cairn_deadlock_is_saving(const cairn_deadlock_watch *watch)
{
    return watch->phase == AWAITING_SNAPSHOT || watch->phase == AWAITING_STATES;
}

const cairn_deadlock *cairn_deadlock_found(const cairn_deadlock_watch *watch)
{
    return watch != NULL && watch->phase == ENDED ? &watch->found : NULL;
}
