/* The leader surveys the suspects, has lost processes replaced, and ends a launch that cannot
 * recover. */
#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "rank/recovery/recover_parts.h"
#include "rank/runtime/tracing.h"

#define RECOVERING_SECONDS 2.0 /* more patience while state is read back */
#define READ_PER_SECOND    2e8 /* bytes, a careful guess */
/* For `cairn run` to see with which status somebody has ended in the start. */
#define EARLY_SECONDS 3.0
#define REST_SECONDS  0.5 /* for a view to be agreed on, at most */

/* ---------------------------------------------------------------- when nothing helps */

/* This leader may itself be the one who was away. So it ends the launch only if a majority still
 * answers it (a linearizable read). `cairn run` launches anew. */
static void on_heard(void *context, const cairn_response *response)
{
    cairn_process *p = context;
    recovery *r = p->recovery;
    uint32_t who;

    r->asking = false;
    if (response->status != CAIRN_OK && response->status != CAIRN_E_NOT_FOUND) {
        return;
    }
    if (!cairn_consensus_leads(p) || (who = rc_lost(&r->core)) == RC_NONE) {
        return;
    }
    cairn_notify(CAIRN_ERROR, "rank %u is lost, and %s", who,
                 r->obstacle == RC_NO_SPARE ? "there is no spare left to replace it"
                                            : "no snapshot is committed to roll back to");
    cairn_end_all(p, CAIRN_EXIT_AGAIN);
}

static void end_if_heard(cairn_process *p)
{
    cairn_question question = {.op = CAIRN_OP_READ, .key = "cairn/none"};
    uint64_t tag;

    p->recovery->asking = cairn_consensus_ask(p, &question, on_heard, p, &tag) == CAIRN_OK;
}

/* ---------------------------------------------------------------- who is silent */

/* Who records or reads a snapshot of much state is silent while it does: seconds more. */
static double patience(const cairn_process *p)
{
    return rc_running(&p->recovery->core) ? cairn_checkpoint_patience(p)
                                          : RECOVERING_SECONDS + (double)cairn_copied_bytes(p) / READ_PER_SECOND;
}

static void tell_committed(cairn_process *p)
{
    rc_event committed = {.kind = RC_COMMITTED, .number = cairn_commit_newest(p, p->recovery->before)};

    recovery_act(p, &committed);
}

/* Somebody cannot have its part of the snapshot that all go back to: then to the newest that is
 * older, on any level. */
static void go_further_back(cairn_process *p)
{
    rc_event event = {.kind = RC_VOID, .number = rc_current(&p->recovery->core)->snapshot};

    event.older = cairn_commit_newest_durable(p, p->recovery->before);
    event.older = event.older == 0 ? p->recovery->begun_from : event.older;
    event.older = cairn_levels_below(p, event.older, event.number);
    if (event.older == 0) {
        cairn_notify(CAIRN_ERROR, "snapshot %llu is lost, and there is no older one to roll back to",
                     (unsigned long long)event.number);
        cairn_end_all(p, CAIRN_EXIT_AGAIN);
    }
    CAIRN_DEBUG(DEBUG_RESTORE, "snapshot %llu is passed over for snapshot %llu: a rank cannot get its part",
                (unsigned long long)event.number, (unsigned long long)event.older);
    recovery_act(p, &event);
}

/* Processes are replaced only once all are ready. One that ends before it is leaves the others waiting. */
static void look_at_start(cairn_process *p, double now)
{
    recovery *r = p->recovery;
    uint32_t process = cairn_detector_next_ended(p, 0);

    while (process < p->count && (cairn_is_ready(p, process) || cairn_has_left(p, process))) {
        process = cairn_detector_next_ended(p, process + 1);
    }
    if (process >= p->count) {
        r->early = 0.0;
    } else if (r->early <= 0.0) {
        r->early = now;
    } else if (now > r->early + EARLY_SECONDS) {
        cairn_notify(CAIRN_ERROR, "rank %u has ended before it called cairn_restore", process);
        cairn_end_all(p, CAIRN_EXIT_AGAIN);
    }
}

/* Returns how many of them carry a process. */
static uint32_t list_suspects(cairn_process *p, double now)
{
    recovery *r = p->recovery;
    uint32_t lost = 0;

    r->suspects.count = 0;
    for (uint32_t peer = cairn_detector_next_suspect(p, 0); peer != CAIRN_NO_RANK;
         peer = cairn_detector_next_suspect(p, peer + 1)) {
        if (p->ranks[peer] == CAIRN_NO_RANK || peer == p->self || cairn_has_left(p, peer)) {
            continue;
        }
        rank_list_add(p, &r->suspects, p->ranks[peer]);
        lost += peer < p->count;
        if (peer < p->count && r->heard <= 0.0) {
            cairn_note(p, TRACE_SUSPICION, peer, 0, 0);
            cairn_detector_log_suspect(p, peer, "is suspected");
            r->heard = now - cairn_detector_silence(p, peer);
            r->noticed = now;
        }
    }
    return lost;
}

static void consider_ending(cairn_process *p, double now)
{
    recovery *r = p->recovery;

    if (rc_lost(&r->core) == RC_NONE) {
        r->end_at = 0.0;
    } else if (r->end_at > 0.0 && now > r->end_at && !r->asking) {
        end_if_heard(p);
    }
}

/* This rank has proposed the current view, and its recovery is not announced yet. */
static bool awaits_recovery(const cairn_process *p)
{
    const rc_view *view = rc_current(&p->recovery->core);

    return view->number > p->recovery->announced && view->proposer == recovery_own_rank(p);
}

static void survey(cairn_process *p, double now)
{
    recovery *r = p->recovery;
    const uint32_t lost = list_suspects(p, now);
    const rc_survey found = {.has_begun = cairn_all_ready(p),
                             .suspects = r->suspects.ranks,
                             .suspect_count = r->suspects.count,
                             .moves = r->proposed_moves,
                             .capacity = r->capacity};

    if (lost > 0 || recovery_is_voided(p)) {
        tell_committed(p);
    }
    if (recovery_is_voided(p)) {
        go_further_back(p);
    }
    recovery_act(p, &(rc_event){.kind = RC_SURVEY, .survey = &found});
    if (lost == 0 && !awaits_recovery(p)) {
        if (r->heard > 0.0) {
            CAIRN_DEBUG(DEBUG_FAILURE, "no rank is suspected any more");
        }
        r->heard = 0.0; /* it spoke again in time */
    }
    consider_ending(p, now);
}

/* The view that replaces it waits for the disk, as all that is agreed on does. A snapshot that is
 * being written would keep it for half a second, and is void with the view. */
static void make_way(cairn_process *p)
{
    recovery *r = p->recovery;
    uint32_t ended = 0;

    for (uint32_t peer = cairn_detector_next_ended(p, 0); peer != CAIRN_NO_RANK;
         peer = cairn_detector_next_ended(p, peer + 1)) {
        ended++;
    }
    if (ended > r->ended) {
        cairn_checkpoint_rest(p, REST_SECONDS);
    }
    r->ended = ended;
}

void cairn_recovery_drive(cairn_process *p, double now)
{
    recovery *r = p->recovery;
    uint64_t revision = cairn_consensus_revision(p);
    bool leads = cairn_consensus_leads(p);

    if (revision != r->revision) {
        r->revision = revision;
        recovery_read_view(p);
    }
    if (leads != r->leads) {
        rc_event event = {.kind = RC_LEADS, .yes = leads};

        CAIRN_DEBUG(DEBUG_FAILURE, "this process %s", leads ? "is elected to decide on failures" : "leads no more");
        r->leads = leads;
        recovery_act(p, &event);
    }
    if (r->answered) {
        r->answered = false;
        recovery_act(p, &(rc_event){.kind = RC_ANSWERED});
    }
    if (p->consensus != NULL && cairn_detector_is_due(p, now)) {
        const bool has_looked = cairn_detector_look(p, now, patience(p));

        cairn_bypass_suspects(p);
        if (has_looked && leads) {
            look_at_start(p, now);
            survey(p, now);
        }
        make_way(p);
        cairn_detector_rest(p, now);
        stand_in_drive(p, now);
    }
}
