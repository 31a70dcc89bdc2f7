/* Views: read from the log, proposed, and carried out. A view is the value of the key
 * "cairn/view/RUN/LAUNCH".
 *
 * A rank learns of a view in the middle of any call, or in the driver thread. So installing it
 * (links, incarnation, the snapshot core) touches nothing that the job's thread may be using. From
 * then on calls return CAIRN_E_ROLLBACK, and cairn_recover (go_back.c) does the rest. */
#include "rank/recovery/recover_parts.h"

#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "rank/coord/keys.h"
#include "rank/membership/launch_history.h"
#include "rank/membership/result.h"
#include "rank/recovery/partner/partner.h"
#include "rank/runtime/tracing.h"

#include <inttypes.h>
#include <stdlib.h>

#define DOUBT_SECONDS 1.0 /* for a rank that seems lost to speak again */

void recovery_read_view(cairn_process *p)
{
    char key[CAIRN_LOST_KEY_BYTES];
    const uint64_t revision = cairn_view_key(p, key);
    const cairn_kv *kv = cairn_peek_key(p, key);
    /* The core has borrowed these moves, but a newer view only appends to them. */
    rc_view view = {.count = p->count, .ranks = p->peers, .moves = p->recovery->moves};

    if (kv == NULL || kv->modified <= revision) {
        return;
    }
    if (!rc_view_get(kv->value, kv->bytes, p->recovery->capacity, &view)) {
        cairn_set_fatal(p, CAIRN_E_BUG, "the key %s holds no view of %u ranks", key, p->count);
        return;
    }
    cairn_set_view_revision(p, kv->modified);
    recovery_act(p, &(rc_event){.kind = RC_CHOSEN, .view = &view});
}

bool recovery_is_voided(const cairn_process *p)
{
    const rc_view *view = rc_current(&p->recovery->core);

    return cairn_levels_voided(p, view->number, view->snapshot);
}

/* ---------------------------------------------------------------- proposing */

static void on_answer(void *context, const cairn_response *response)
{
    (void)response; /* chosen or not: the state says which */
    ((recovery *)context)->answered = true;
}

/* The key of the level below DIR whose newest snapshot this is. false: there is none. */
static bool find_level_key(cairn_process *p, uint64_t snapshot, char key[CAIRN_LOST_KEY_BYTES])
{
    for (uint32_t level = CAIRN_LEVEL_LOCAL; level < CAIRN_LEVELS; level++) {
        uint64_t number;

        (void)cairn_levels_key(p, (cairn_level)level, key, &number);
        if (number == snapshot) {
            return true;
        }
    }
    return false;
}

/* No view may miss a snapshot: the one before it may be removed already, and a later attempt could
 * get its number. A new leader may not have applied the last commit yet, so the keys are compared.
 * voided: the snapshot that is given up with this view, or 0. */
static bool submit(cairn_process *p, const uint8_t *value, size_t bytes, uint64_t voided)
{
    char keys[5][CAIRN_LOST_KEY_BYTES];
    uint64_t number;
    const cairn_compare unchanged[] = {
        {.kind = CAIRN_COMPARE_MODIFIED, .key = keys[0], .number = cairn_view_key(p, keys[0])},
        {.kind = CAIRN_COMPARE_MODIFIED, .key = keys[1], .number = cairn_commit_key(p, keys[1])},
        {.kind = CAIRN_COMPARE_MODIFIED,
         .key = keys[2],
         .number = cairn_levels_key(p, CAIRN_LEVEL_MEMORY, keys[2], &number)},
        {.kind = CAIRN_COMPARE_MODIFIED,
         .key = keys[3],
         .number = cairn_levels_key(p, CAIRN_LEVEL_LOCAL, keys[3], &number)}};
    const cairn_do then[] = {{.kind = CAIRN_DO_PUT, .key = keys[0], .value = (const char *)value, .bytes = bytes},
                             {.kind = CAIRN_DO_DELETE, .key = keys[4]}};
    const cairn_txn txn = {.compares = unchanged,
                           .compare_count = cairn_levels_on(p) ? 4 : 2,
                           .then = then,
                           .then_count = voided != 0 && find_level_key(p, voided, keys[4]) ? 2 : 1};

    return cairn_submit_txn(p, &txn, on_answer, p->recovery) == CAIRN_OK;
}

static void log_proposal(const cairn_process *p, const rc_view *proposal)
{
    char decision[100];

    for (uint32_t i = p->recovery->moved; i < proposal->move_count; i++) {
        (void)snprintf(decision, sizeof decision, "is proposed for replacement by spare %" PRIu32 " in view %" PRIu32,
                       proposal->moves[i].rank, proposal->number);
        cairn_detector_log_suspect(p, proposal->moves[i].process, decision);
    }
}

/* A proposal that is not submitted counts as answered, and the next survey repeats it. */
static void propose(cairn_process *p, const rc_view *proposal)
{
    recovery *r = p->recovery;
    const uint64_t current = rc_current(&r->core)->snapshot;
    const uint64_t voided = recovery_is_voided(p) && proposal->snapshot < current ? current : 0;
    const size_t bytes = RC_VIEW_BYTES(proposal->move_count);
    uint8_t *value = malloc(bytes);

    r->answered = true;
    if (value != NULL && (voided != 0 || cairn_commit_newest(p, r->before) <= proposal->snapshot)) {
        if (CAIRN_DEBUG_IS_ON(DEBUG_FAILURE)) {
            log_proposal(p, proposal);
        }
        rc_view_put(value, proposal);
        r->answered = !submit(p, value, bytes, voided);
    }
    free(value);
}

/* leader.c ends the launch, but not at once: the leader may be wrong. */
static void end_later(cairn_process *p, rc_obstacle obstacle)
{
    recovery *r = p->recovery;

    CAIRN_DEBUG(DEBUG_FAILURE, "no recovery in place is possible yet: %s; the launch ends unless that changes in %g s",
                obstacle == RC_NO_SPARE ? "no spare is left" : "no snapshot is committed", DOUBT_SECONDS);
    r->obstacle = obstacle;
    r->end_at = cairn_monotonic() + DOUBT_SECONDS;
}

/* ---------------------------------------------------------------- a new view */

/* Until it carries a process, a spare's number as a peer is its rank. */
static void move_process(cairn_process *p, uint32_t process, uint32_t spare)
{
    cairn_note(p, TRACE_DEATH, process, 0, 0);
    cairn_dismiss(p, process);
    cairn_channels_forget_incoming(p, process);
    cairn_copies_lost(p, process);
    cairn_link_carry(p->link, process, spare);
    p->recovery->taking = p->recovery->taking || p->self == spare;
    if (p->self == spare) {
        CAIRN_DEBUG(DEBUG_FAILURE, "this spare replaces rank %" PRIu32 ", which is declared lost", process);
        cairn_debug_set_rank(process, false);
    }
    cairn_move_peer(p, process, spare);
    cairn_consensus_moved(p, process, spare);
    cairn_detector_moved(p, process, spare);
    stand_in_moved(p, process);
}

static void end_if_finishing(cairn_process *p)
{
    if (p->finishing) {
        /* Its part of the answer is out already; that of the lost process is not. */
        cairn_notify(CAIRN_NOTE, "a rank was lost while others were exiting");
        cairn_end_all(p, CAIRN_EXIT_AGAIN);
    }
}

static void install(cairn_process *p)
{
    recovery *r = p->recovery;
    const rc_view *view = rc_current(&r->core);
    const bool was_spare = p->self >= p->count;

    if (view->proposer == recovery_own_rank(p)) {
        CAIRN_DEBUG(DEBUG_FAILURE, "view %" PRIu32 " is agreed on, so the ranks recover in place", view->number);
        CAIRN_DEBUG(DEBUG_RESTORE, "snapshot %" PRIu64 " is chosen: it is the newest that view %" PRIu32 " can use",
                    view->snapshot, view->number);
    }
    end_if_finishing(p);
    cairn_say_result(p, -1);
    for (; r->moved < view->move_count; r->moved++) {
        move_process(p, view->moves[r->moved].process, view->moves[r->moved].rank);
    }
    if (!was_spare || r->taking) { /* a spare sees recoveries that it has no part in */
        cairn_launch_history_failed(r->heard > 0.0 ? r->heard : cairn_monotonic());
    }
    cairn_set_incarnation(p, p->launch + view->number);
    cairn_attendance_viewed(p);
    cairn_copies_viewed(p);
    cairn_levels_viewed(p);
    /* No attempt may have its number again, even if all ranks that met it have failed: its cut would
     * be taken for the other's. */
    r->latest = view->snapshot > r->latest ? view->snapshot : r->latest;
    cairn_kills_again(p);
    if (was_spare) {
        return;
    }
    cairn_checkpoint_rolled_back(p, view->snapshot);
    cairn_set_fatal(p, CAIRN_E_ROLLBACK, "a rank was lost: all roll back to snapshot %llu",
                    (unsigned long long)view->snapshot);
}

static void resume(cairn_process *p, const rc_message *all)
{
    recovery *r = p->recovery;

    r->latest = all->latest > r->latest ? all->latest : r->latest;
    cairn_checkpoint_resume(p, r->latest);
    cairn_copies_resumed(p);
    if (p->self == 0) {
        recovery_announce(p, all);
    }
}

void recovery_act(cairn_process *p, const rc_event *event)
{
    recovery *r = p->recovery;
    rc_output out;

    rc_step(&r->core, event, &out);
    CAIRN_CHECK_CORE(rc_check, &r->core);
    if (out.fenced) {
        cairn_fenced(p);
    }
    if (out.install) {
        install(p);
    }
    if (out.resume) {
        resume(p, &out.message);
    }
    for (uint32_t i = 0; i < out.receiver_count; i++) {
        cairn_send_control_bytes(p, out.receivers[i], CONTROL_RECOVERY, 0, &out.message, sizeof out.message);
    }
    r->sent += out.receiver_count;
    if (out.propose) {
        /* A spare would overwrite the heartbeat that shows whether the dead rank had succeeded. */
        if (cairn_detector_next_ended(p, 0) < p->count) {
            end_if_finishing(p);
        }
        propose(p, &out.proposal);
    }
    if (out.obstacle != RC_NO_OBSTACLE) {
        end_later(p, out.obstacle);
    }
}
