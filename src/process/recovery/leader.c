/* What the leader does: it looks at who is silent, has lost processes replaced, and ends a launch
 * that nothing helps. */
#include "process/recovery/recover_parts.h"
#include "process/runtime/tracing.h"

#include <stdlib.h>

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
    if (!cairn_consensus_leads(p) || (who = rc_lost(r->core)) == RC_NONE) {
        return;
    }
    fprintf(stderr, "cairn: process %u is lost, and %s\n", who,
            r->end_reason == RC_NO_SPARE ? "there is no spare left to replace it"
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
    return rc_running(p->recovery->core) ? cairn_checkpoint_patience(p)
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
    rc_event event = {.kind = RC_VOID, .number = rc_current(p->recovery->core)->snapshot};

    event.older = cairn_commit_newest_durable(p, p->recovery->before);
    event.older = event.older == 0 ? p->recovery->begun_from : event.older;
    event.older = cairn_levels_below(p, event.older, event.number);
    if (event.older == 0) {
        fprintf(stderr, "cairn: snapshot %llu is lost, and there is no older one to roll back to\n",
                (unsigned long long)event.number);
        cairn_end_all(p, CAIRN_EXIT_AGAIN);
    }
    recovery_act(p, &event);
}

/* A place is taken from when all are ready on. Who ends before that leaves the others waiting. */
static void look_at_start(cairn_process *p, double now)
{
    recovery *r = p->recovery;
    uint32_t who = 0;

    while (who < p->count && (cairn_is_ready(p, who) || cairn_has_left(p, who) || !cairn_detector_ended(p, who))) {
        who++;
    }
    if (who == p->count) {
        r->early = 0.0;
    } else if (r->early <= 0.0) {
        r->early = now;
    } else if (now > r->early + EARLY_SECONDS) {
        fprintf(stderr, "cairn: process %u has ended before it called cairn_restore\n", who);
        cairn_end_all(p, CAIRN_EXIT_AGAIN);
    }
}

static void look(cairn_process *p, double now)
{
    recovery *r = p->recovery;
    double more = patience(p);
    rc_event reserved = {.kind = RC_RESERVED, .rank = r->spawn.anchor, .yes = spawn_needs_anchor(p)};
    rc_event looked = {.kind = RC_LOOKED};
    bool lost = false;

    for (uint32_t i = 0; i < p->peers; i++) {
        if (p->ranks[i] != RC_NONE) {
            r->silent[p->ranks[i]] = i != p->self && !(i < p->count && cairn_has_left(p, i)) &&
                                     (now >= r->spawn.forgiven[i] || cairn_detector_ended(p, i)) &&
                                     cairn_detector_suspects(p, i, now, more);
            lost = lost || (i < p->count && r->silent[p->ranks[i]]);
        }
    }
    recovery_act(p, &reserved);
    if (lost) {
        tell_committed(p);
    }
    /* Spares first: a place where nobody is yet must not be taken for one. */
    for (uint32_t i = p->peers; i-- > 0;) {
        rc_event event = {.kind = RC_SUSPECT, .rank = p->ranks[i]};

        if (i == p->self || p->ranks[i] == RC_NONE) {
            continue;
        }
        event.yes = r->silent[event.rank] || !spawn_is_usable(p, event.rank);
        if (event.yes && r->heard <= 0.0 && i < p->count) {
            cairn_note(p, TRACE_SUSPICION, i, 0, 0);
            r->heard = now - cairn_detector_silence(p, i);
            r->noticed = now;
        }
        recovery_act(p, &event);
    }
    recovery_act(p, &looked);
    if (rc_lost(r->core) == RC_NONE && (rc_running(r->core) || r->watched == rc_current(r->core)->number)) {
        r->heard = 0.0; /* it spoke again in time */
    }
    if (rc_lost(r->core) == RC_NONE) {
        r->end_at = 0.0;
    } else if (r->end_at > 0.0 && now > r->end_at && !r->asking) {
        if (spawn_frees_anchor(p) || spawn_is_under_way(p, now)) {
            r->end_at = now + DOUBT_SECONDS;
        } else {
            end_if_heard(p);
        }
    }
    if (recovery_is_voided(p)) {
        go_further_back(p);
    }
    spawn_consider(p, now);
}

/* The view that replaces it waits for the disk, as all that is agreed on does. A snapshot that is
 * being written would keep it for half a second, and is void with the view. */
static void make_way(cairn_process *p)
{
    recovery *r = p->recovery;
    uint32_t ended = 0;

    for (uint32_t i = 0; i < p->peers; i++) {
        ended += cairn_detector_ended(p, i);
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

        r->leads = leads;
        recovery_act(p, &event);
    }
    if (r->answered) {
        rc_event event = {.kind = RC_REFUSED};

        r->answered = false;
        tell_committed(p);
        recovery_act(p, &event);
    }
    if (p->consensus != NULL && cairn_detector_is_due(p, now)) {
        if (cairn_detector_look(p, now) && leads) {
            look_at_start(p, now);
            look(p, now);
        }
        make_way(p);
        cairn_detector_rest(p, now);
        stand_in_drive(p, now);
    }
    spawn_drive(p);
}
