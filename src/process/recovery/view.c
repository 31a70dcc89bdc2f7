/* Views: read from the log, proposed, and carried out. A view, and behind it the rank that proposed
 * it, is the value of the key "cairn/view/RUN/LAUNCH".
 *
 * Who drives learns of a view in the middle of any call, or in the driver thread. So installing it
 * (links, incarnation, the snapshot core) touches nothing that the job's thread may be in the
 * middle of. From then on calls return CAIRN_E_ROLLBACK, and cairn_recover (go_back.c), where that
 * thread is in nothing else, does the rest. */
#include "process/recovery/recover_parts.h"

#include "base/invariant.h"
#include "base/text.h"
#include "os/time.h"
#include "process/coord/keys.h"
#include "process/membership/result.h"
#include "process/recovery/partner/partner.h"
#include "process/runtime/tracing.h"

#include <stdlib.h>
#include <string.h>

/* For a rank to be spawned; then the anchor takes the place. `cairn run` waits 20 s for all that. */
#define SPARE_SECONDS 7.0

size_t recovery_value_bytes(const cairn_process *p)
{
    return rc_view_bytes(p->count, p->peers) + sizeof(uint32_t);
}

/* All that this launch knows of is of one architecture. */
static uint32_t proposer_of(const cairn_process *p, const char *value)
{
    uint32_t rank;

    memcpy(&rank, value + rc_view_bytes(p->count, p->peers), sizeof rank);
    return rank;
}

void recovery_read_view(cairn_process *p)
{
    recovery *r = p->recovery;
    char key[CAIRN_LOST_KEY_BYTES];
    const uint64_t revision = cairn_view_key(p, key);
    const cairn_kv *kv = cairn_peek_key(p, key);
    rc_event event = {.kind = RC_CHOSEN, .view = &r->seen};

    if (kv == NULL || kv->modified <= revision) {
        return;
    }
    if (kv->bytes != recovery_value_bytes(p) ||
        !rc_view_get((const uint8_t *)kv->value, rc_view_bytes(p->count, p->peers), p->count, p->peers, &r->seen)) {
        cairn_set_fatal(p, CAIRN_E_BUG, "the key %s holds no view of %u processes", key, p->count);
        return;
    }
    cairn_set_view_revision(p, kv->modified);
    r->speaks = proposer_of(p, kv->value) == p->ranks[p->self];
    recovery_act(p, &event);
    recovery_watch(p);
}

static void on_answer(void *context, const cairn_response *response)
{
    (void)response; /* chosen or not: the state says which */
    ((recovery *)context)->answered = true;
}

static void propose(cairn_process *p)
{
    recovery *r = p->recovery;
    char key[CAIRN_LOST_KEY_BYTES];
    char shared[CAIRN_LOST_KEY_BYTES];
    char local[CAIRN_LOST_KEY_BYTES];
    char memory[CAIRN_LOST_KEY_BYTES];
    uint64_t number;
    uint64_t newest = cairn_commit_newest(p, r->before);
    uint64_t back_to = rc_current(r->core)->snapshot;
    bool voided = recovery_is_voided(p) && rc_proposal(r->core)->snapshot < back_to;
    /* No view may miss a snapshot. The one before it may be removed already, and a later attempt
     * could get its number. A new leader may not have applied the last commit yet. */
    cairn_compare unchanged[4] = {
        {.kind = CAIRN_COMPARE_MODIFIED, .key = key, .number = cairn_view_key(p, key)},
        {.kind = CAIRN_COMPARE_MODIFIED, .key = shared, .number = cairn_commit_key(p, shared)},
        {.kind = CAIRN_COMPARE_MODIFIED,
         .key = memory,
         .number = cairn_levels_key(p, CAIRN_LEVEL_MEMORY, memory, &number)},
        {.kind = CAIRN_COMPARE_MODIFIED,
         .key = local,
         .number = cairn_levels_key(p, CAIRN_LEVEL_LOCAL, local, &number)}};
    char gone[CAIRN_LOST_KEY_BYTES];
    cairn_do then[2] = {
        {.kind = CAIRN_DO_PUT, .key = key, .value = (const char *)r->bytes, .bytes = recovery_value_bytes(p)}};
    cairn_txn txn = {.compares = unchanged, .compare_count = cairn_levels_on(p) ? 4 : 2, .then = then, .then_count = 1};

    if (newest > rc_proposal(r->core)->snapshot && !voided) {
        r->answered = true; /* it has learned of that one meanwhile: once more */
        return;
    }
    for (uint32_t i = CAIRN_LEVEL_LOCAL; voided && i < CAIRN_LEVELS; i++) {
        (void)cairn_levels_key(p, (cairn_level)i, gone, &number);
        if (number == back_to) {
            then[txn.then_count++] = (cairn_do){.kind = CAIRN_DO_DELETE, .key = gone};
            break;
        }
    }
    rc_view_put(r->bytes, rc_proposal(r->core), p->count, p->peers);
    memcpy(r->bytes + rc_view_bytes(p->count, p->peers), &p->ranks[p->self], sizeof p->ranks[p->self]);
    r->answered = cairn_submit_txn(p, &txn, on_answer, r) != CAIRN_OK;
}

/* ---------------------------------------------------------------- a new view */

/* The last word to a rank that is out, in case it only sleeps. */
static void dismiss(cairn_process *p, uint32_t peer)
{
    cairn_send_control(p, peer, CONTROL_LOST, 0);
    cairn_channels_forget_incoming(p, peer);
    cairn_copies_lost(p, peer);
}

static void move_links(cairn_process *p, const rc_view *view)
{
    recovery *r = p->recovery;

    for (uint32_t k = 0; k < p->count; k++) {
        uint32_t from = recovery_peer_of(p, view->carrier[k]);

        if (from == k || from == RC_NONE) {
            continue;
        }
        cairn_note(p, TRACE_DEATH, k, 0, 0);
        dismiss(p, k);
        cairn_link_carry(p->link, k, from);
        r->taking = r->taking || p->self == from;
        cairn_move_peer(p, k, from);
        cairn_consensus_moved(p, k, from);
        cairn_detector_moved(p, k, from);
        stand_in_moved(p, k);
    }
    /* Spares that were lost, or that a view that was missed here had given a process. */
    for (uint32_t peer = p->count; peer < p->peers; peer++) {
        if (p->ranks[peer] != RC_NONE && view->out[p->ranks[peer]]) {
            dismiss(p, peer);
            cairn_link_lose(p->link, peer);
            cairn_consensus_moved(p, RC_NONE, peer);
            cairn_set_rank(p, peer, CAIRN_NO_RANK);
        }
    }
}

static void install(cairn_process *p)
{
    const rc_view *view = rc_current(p->recovery->core);
    bool spare = p->self >= p->count;

    if (p->finishing) {
        /* Its part of the answer is out already; what the lost one would have said is not. */
        fprintf(stderr, "cairn: a process was lost while others were exiting\n");
        cairn_end_all(p, CAIRN_EXIT_AGAIN);
    }
    cairn_say_result(p, -1);
    move_links(p, view);
    cairn_set_incarnation(p, p->launch + view->number);
    cairn_copies_viewed(p);
    cairn_levels_viewed(p);
    /* No attempt may have its number again, also if nobody who met it lives: its cut would be taken
     * for the other's. */
    p->recovery->latest = view->snapshot > p->recovery->latest ? view->snapshot : p->recovery->latest;
    cairn_kills_again(p);
    if (spare) {
        return;
    }
    cairn_checkpoint_rolled_back(p, view->snapshot);
    cairn_set_fatal(p, CAIRN_E_ROLLBACK, "a process was lost: all roll back to snapshot %llu",
                    (unsigned long long)view->snapshot);
}

/* "process 1", "processes 1 and 3", "processes 0, 1 and 3": whose carriers are others than when the
 * job last went on. */
static uint32_t name_moved(const cairn_process *p, char *text, size_t bytes)
{
    const recovery *r = p->recovery;
    const rc_view *view = rc_current(r->core);
    uint32_t total = 0;
    uint32_t named = 0;

    for (uint32_t k = 0; k < p->count; k++) {
        total += view->carrier[k] != r->resumed[k];
    }
    (void)snprintf(text, bytes, "%s", cairn_plural_of(total, "process", "processes"));
    for (uint32_t k = 0; k < p->count; k++) {
        if (view->carrier[k] != r->resumed[k]) {
            const char *separator = ++named == total ? " and" : ",";

            (void)cairn_text_append(text, bytes, "%s %u", named == 1 ? "" : separator, k);
        }
    }
    return total;
}

/* Whoever proposed the view knows when the lost were heard of last, and is the only one. The leader
 * need not be: it may have stood in for an acceptor whose place is taken now. */
static void say_recovered(cairn_process *p)
{
    const recovery *r = p->recovery;
    char who[200];
    char when[80] = "";
    char sources[200];
    uint32_t total = name_moved(p, who, sizeof who);

    if (!r->speaks) {
        return;
    }
    if (r->heard > 0.0) {
        (void)snprintf(when, sizeof when, ", noticed after %.2f s, %.2f s in all", r->noticed - r->heard,
                       cairn_monotonic() - r->heard);
    }
    cairn_copies_sources(p, r->resumed, sources, sizeof sources);
    fprintf(stderr, "cairn: %s recovered in place on %s from snapshot %llu%s%s\n", who,
            total == 1 ? "a spare" : "spares", (unsigned long long)rc_current(r->core)->snapshot, sources,
            when); /* at once: others write there, too */
}

static void resume(cairn_process *p)
{
    recovery *r = p->recovery;

    cairn_checkpoint_resume(p, r->latest);
    say_recovered(p);
    cairn_copies_resumed(p);
    r->heard = 0.0;
    memcpy(r->resumed, rc_current(r->core)->carrier, p->count * sizeof *r->resumed);
}

/* Nothing in this launch helps, this leader believes. leader.c ends it, but not at once: the leader
 * may be wrong, or a spare is being spawned. */
static void end_later(cairn_process *p, rc_reason reason)
{
    recovery *r = p->recovery;
    bool spawns = reason == RC_NO_SPARE && spawn_is_possible(p);

    r->end_reason = reason;
    r->end_at = cairn_monotonic() + (spawns ? SPARE_SECONDS : DOUBT_SECONDS);
}

void recovery_act(cairn_process *p, const rc_event *event)
{
    rc_output out;

    rc_step(p->recovery->core, event, &out);
    CAIRN_CHECK_CORE(rc_check, p->recovery->core);
    if (out.fenced) {
        cairn_fenced(p);
    }
    if (out.begun) {
        cairn_send_control(p, CAIRN_TO_ALL, CONTROL_BEGUN, 0);
    }
    if (out.install) {
        install(p);
    }
    if (out.ready) {
        cairn_send_ready(p, rc_current(p->recovery->core)->number);
    }
    if (out.resume) {
        resume(p);
    }
    if (out.propose) {
        propose(p);
    }
    if (out.hopeless != RC_HOPE) {
        end_later(p, out.hopeless);
    }
}

/* Who only watches: as resume. */
void recovery_watch(cairn_process *p)
{
    recovery *r = p->recovery;

    if (p->self < p->count || r->watched == rc_current(r->core)->number || !rc_all_ready(r->core)) {
        return;
    }
    r->watched = rc_current(r->core)->number;
    say_recovered(p);
    r->heard = 0.0;
    memcpy(r->resumed, rc_current(r->core)->carrier, p->count * sizeof *r->resumed);
}

bool recovery_is_voided(const cairn_process *p)
{
    const rc_view *view = rc_current(p->recovery->core);

    return cairn_levels_voided(p, view->number, view->snapshot);
}
