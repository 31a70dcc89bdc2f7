/* What must hold after every event, and what must have come of it all in the end; main.c has the list. Only one
 * rank changes in an event, so that it is that one that is compared with all others. */
#include "world.h"

#include <string.h>

static bool begins_with(const rc_view *view, const rc_view *before)
{
    return view->move_count >= before->move_count &&
           (before->move_count == 0 || memcmp(view->moves, before->moves, before->move_count * sizeof(rc_move)) == 0);
}

static bool is_same(const rc_view *a, const rc_view *b)
{
    return a->number == b->number && a->snapshot == b->snapshot && a->move_count == b->move_count && begins_with(a, b);
}

static uint32_t process_of(const world *w, const chosen *view, uint32_t id)
{
    for (uint32_t i = 0; i < w->count; i++) {
        if (view->carrier[i] == id) {
            return i;
        }
    }
    return RC_NONE;
}

/* How many carriers of its current view this rank suspects, and how many spares it has for them. */
static void count_told(const world *w, const rank *r, uint32_t *lost, uint32_t *spares)
{
    const chosen *view = rw_view(w, r);

    *lost = 0;
    *spares = 0;
    for (uint32_t i = 0; i < w->ranks; i++) {
        bool carries = process_of(w, view, i) != RC_NONE;

        *lost += carries && r->told[i];
        *spares += !carries && !r->told[i] && !view->out[i];
    }
}

static void check_view(world *w, rank *r)
{
    const rc_view *view = rc_current(&r->core);
    uint32_t self = rw_id(w, r);
    uint32_t process = rc_process(&r->core);

    if (view->number > w->newest || !is_same(view, &w->views[view->number].view)) {
        rw_fail(w, AGREED, "rank %u has a view %u that was not chosen", self, view->number);
        return;
    }
    if (process != process_of(w, rw_view(w, r), self)) {
        rw_fail(w, OUTCAST, "rank %u carries process %u in view %u, and should not", self, process, view->number);
    }
    for (uint32_t i = 0; i < w->ranks && process != RC_NONE; i++) {
        const rank *other = &w->all[i];

        if (i != self && !other->dead && rc_current(&other->core)->number == view->number &&
            rc_process(&other->core) == process) {
            rw_fail(w, CARRIED, "ranks %u and %u both carry process %u in view %u", self, i, process, view->number);
        }
    }
    for (uint32_t i = 0; i < w->count && rc_running(&r->core) && view->number > 0; i++) {
        if (!w->views[view->number].restored[rw_view(w, r)->carrier[i]]) {
            rw_fail(w, EARLY, "rank %u goes on in view %u before rank %u has its snapshot back", self, view->number,
                    rw_view(w, r)->carrier[i]);
        }
    }
}

static void check_proposal(world *w, const rank *r, const rc_view *next)
{
    const rc_view *view = rc_current(&r->core);
    chosen expanded = {.view = *next};
    uint32_t moved = 0;

    if (!r->leads || r->outstanding || !(r->started || view->number > 0)) {
        rw_fail(w, PROPOSAL, "rank %u proposes, and %s", rw_id(w, r),
                !r->leads        ? "does not lead"
                : r->outstanding ? "has not been answered yet"
                                 : "not all have begun");
    }
    if (next->number != view->number + 1 || !begins_with(next, view) || !rw_expand(w, &expanded)) {
        rw_fail(w, PROPOSAL, "rank %u proposes a view %u that does not follow %u", rw_id(w, r), next->number,
                view->number);
        return;
    }
    for (uint32_t i = 0; i < w->count; i++) {
        const uint32_t from = rw_view(w, r)->carrier[i];
        const uint32_t to = expanded.carrier[i];

        moved += to != from;
        if ((to != from) != r->told[from] || (to != from && r->told[to])) {
            rw_fail(w, PROPOSAL, "rank %u has process %u go from rank %u to %u, against its survey", rw_id(w, r), i,
                    from, to);
        }
    }
    if (next->move_count != view->move_count + moved) {
        rw_fail(w, PROPOSAL, "rank %u uses more spares than it replaces ranks", rw_id(w, r));
    }
    if (view->number > 0 && r->void_told == view->number && next->snapshot == view->snapshot) {
        rw_fail(w, PROPOSAL,
                "rank %u proposes to go back to snapshot %llu again, and knows that somebody cannot have it",
                rw_id(w, r), (unsigned long long)next->snapshot);
    }
    if (moved == 0 && !w->views[view->number].voided) {
        rw_fail(w, PROPOSAL, "rank %u proposes a view %u that helps nobody", rw_id(w, r), next->number);
    }
}

/* In truth, whatever the ranks believe: nobody is lost in the newest view, or there are spares and a snapshot. */
static bool is_there_hope(const world *w)
{
    const chosen *view = &w->views[w->newest];
    uint32_t lost = 0;
    uint32_t spares = 0;
    bool committed = false;

    for (uint32_t i = 0; i < w->ranks; i++) {
        bool carries = process_of(w, view, i) != RC_NONE;

        lost += carries && w->all[i].dead;
        spares += !carries && !w->all[i].dead && !view->out[i];
    }
    for (uint64_t i = 0; i < w->cut_count; i++) {
        committed = committed || (w->cuts[i].committed && !w->cuts[i].gone);
    }
    return lost == 0 || (spares >= lost && committed);
}

static void check_hopeless(world *w, const rank *r, rc_obstacle reason)
{
    const rc_view *view = rc_current(&r->core);
    uint64_t snapshot = view->snapshot > r->told_committed ? view->snapshot : r->told_committed;
    uint32_t lost, spares;

    count_told(w, r, &lost, &spares);
    if (!r->leads || lost == 0 || !(r->started || view->number > 0)) {
        rw_fail(w, HOPELESS, "rank %u gives up without cause", rw_id(w, r));
    } else if (reason == RC_NO_SPARE ? spares >= lost || snapshot == 0 : snapshot > 0) {
        rw_fail(w, HOPELESS, "rank %u gives up with %u spares for %u, and snapshot %llu", rw_id(w, r), spares, lost,
                (unsigned long long)snapshot);
    }
    w->result->hopeless_wrong += is_there_hope(w);
    if (r->hopeless == view->number + 1) {
        rw_fail(w, HOPELESS, "rank %u gives up twice in view %u", rw_id(w, r), view->number);
    }
}

/* Each edge of the tree carries one READY and one RESUME in a view. */
static void check_messages(world *w, const rank *r, const rc_output *out)
{
    const spanning_tree tree = spanning_of(w->count);
    const uint32_t process = rc_process(&r->core);
    chosen *view = &w->views[rc_current(&r->core)->number];

    for (uint32_t i = 0; i < out->receiver_count; i++) {
        const uint32_t to = out->receivers[i];

        if (process == RC_NONE || to >= w->count ||
            (out->message.kind == RC_READY ? spanning_parent(&tree, process) != to
                                           : spanning_parent(&tree, to) != process)) {
            rw_fail(w, MESSAGES, "rank %u sends to process %u, which is not its neighbour", rw_id(w, r), to);
            return;
        }
        for (uint32_t k = process; out->message.kind == RC_READY && k < spanning_end(&tree, process); k++) {
            if (!view->restored[view->carrier[k]]) {
                rw_fail(w, EARLY, "rank %u sends READY before process %u has its snapshot", rw_id(w, r), k);
            }
        }
    }
    view->messages += out->receiver_count;
    if (view->messages > 2 * (w->count - 1)) {
        rw_fail(w, MESSAGES, "%u messages in view %u", view->messages, view->view.number);
    }
}

static void check_summary(world *w, const rank *r, const rc_message *all)
{
    const chosen *view = rw_view(w, r);
    bool is_right = all->restored == w->count && all->latest == view->latest && all->resumed == view->resumed;
    uint32_t listed = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        if (view->is_new[i]) {
            is_right = is_right && all->sources[listed].process == i && all->sources[listed].source == view->carrier[i];
            listed++;
        }
    }
    if (!is_right || listed != all->source_count) {
        rw_fail(w, SUMMARY, "rank %u resumes in view %u with a wrong summary", rw_id(w, r), view->view.number);
    }
}

void rw_check_step(world *w, rank *r, const rc_event *event, const rc_output *out, uint32_t before)
{
    const rc_view *view = rc_current(&r->core);
    uint32_t self = rw_id(w, r);
    const char *broken = NULL;

    if (!w->options->blind && !rc_check(&r->core, &broken)) {
        rw_fail(w, INVARIANT, "rank %u: %s", self, broken);
    }
    if (view->number < before || (view->number > before) != out->install ||
        (out->install && event->kind != RC_CHOSEN)) {
        rw_fail(w, AGREED, "rank %u goes from view %u to %u", self, before, view->number);
    }
    check_view(w, r);
    if (w->result->broken != HOLDS) {
        return;
    }
    if (rw_view(w, r)->out[self] != out->fenced) {
        rw_fail(w, OUTCAST, "rank %u is%s told that it is out of view %u", self, out->fenced ? "" : " not",
                view->number);
    }
    if (out->propose) {
        check_proposal(w, r, &out->proposal);
    }
    if (out->obstacle != RC_NO_OBSTACLE) {
        check_hopeless(w, r, out->obstacle);
    }
    check_messages(w, r, out);
    if (out->resume) {
        check_summary(w, r, &out->message);
    }
    if (out->install) {
        w->result->skipped += view->number > before + 1;
    }
    if (out->resume && (!rc_running(&r->core) || view->number == 0)) {
        rw_fail(w, EARLY, "rank %u goes on in view %u and does not run", self, view->number);
    }
}

void rw_check_chosen(world *w, const chosen *next)
{
    const rc_view *before = &w->views[w->newest].view;
    const rc_view *view = &next->view;

    if (view->number != w->newest + 1) {
        rw_fail(w, AGREED, "view %u was chosen after %u", view->number, w->newest);
    }
    if (!begins_with(view, before)) {
        rw_fail(w, OUTCAST, "view %u forgets moves of the view before", view->number);
    }
    for (uint32_t i = 0; i < w->count; i++) {
        if (process_of(w, next, next->carrier[i]) != i) {
            rw_fail(w, CARRIED, "rank %u carries two processes in view %u", next->carrier[i], view->number);
        }
        if (next->out[next->carrier[i]]) {
            rw_fail(w, OUTCAST, "rank %u is out in view %u, and carries process %u", next->carrier[i], view->number, i);
        }
    }
    w->result->further_back += view->snapshot < before->snapshot;
    if (view->snapshot < before->snapshot && !w->views[w->newest].voided) {
        rw_fail(w, SNAPSHOT, "view %u goes back to snapshot %llu, view %u went to %llu", view->number,
                (unsigned long long)view->snapshot, before->number, (unsigned long long)before->snapshot);
    }
    if (view->snapshot < w->durable) {
        rw_fail(w, SNAPSHOT, "view %u goes back to snapshot %llu, and misses %llu", view->number,
                (unsigned long long)view->snapshot, (unsigned long long)w->durable);
    }
    if (view->snapshot < w->base || view->snapshot >= w->base + w->cut_count ||
        !w->cuts[view->snapshot - w->base].committed || w->cuts[view->snapshot - w->base].gone) {
        rw_fail(w, SNAPSHOT, "view %u goes back to %llu, which is not committed, or gone", view->number,
                (unsigned long long)view->snapshot);
    }
}

/* ---------------------------------------------------------------- in the end */

static void check_running(world *w)
{
    const chosen *view = &w->views[w->newest];

    for (uint32_t i = 0; i < w->ranks; i++) {
        if (!w->all[i].dead && (view->out[i] || rc_current(&w->all[i].core)->number != w->newest)) {
            rw_fail(w, STUCK, "rank %u lives in view %u, the last one is %u", i, rc_current(&w->all[i].core)->number,
                    w->newest);
            return;
        }
    }
    for (uint32_t i = 0; i < w->count; i++) {
        const rank *r = &w->all[view->carrier[i]];

        if (!rc_running(&r->core)) {
            rw_fail(w, STUCK, "process %u on rank %u does not go on in view %u", i, view->carrier[i], w->newest);
            return;
        }
        for (uint32_t k = 0; k < w->count; k++) {
            if (w->all[view->carrier[k]].sent[i] != r->consumed[k]) {
                rw_fail(w, LOST, "of %llu messages of process %u to %u in view %u came %llu",
                        (unsigned long long)w->all[view->carrier[k]].sent[i], k, i, w->newest,
                        (unsigned long long)r->consumed[k]);
                return;
            }
        }
    }
}

/* Some carriers of the last view are dead, and it is the last: then there was no hope, and the leader has said so. */
static void check_hope(world *w, uint32_t lost)
{
    const chosen *view = &w->views[w->newest];
    const rank *leader = w->leader == NOBODY ? NULL : &w->all[w->leader];
    bool committed = false;
    uint32_t spares = 0;

    for (uint32_t i = 0; i < w->ranks; i++) {
        spares += !w->all[i].dead && !view->out[i] && process_of(w, view, i) == RC_NONE;
    }
    for (uint64_t i = 0; i < w->cut_count; i++) {
        committed = committed || (w->cuts[i].committed && !w->cuts[i].gone);
    }
    w->result->outcome = spares < lost ? NO_SPARE : NO_SNAPSHOT;
    if (leader == NULL) {
        w->result->outcome = NOBODY_LEFT;
    } else if (w->newest == 0 && !leader->started) {
        w->result->outcome = NOT_STARTED;
        for (uint32_t i = 0; i < w->ranks; i++) {
            if (!w->all[i].dead && w->all[i].started) {
                rw_fail(w, STUCK, "rank %u knows that all have begun, and leader %u does not", i, w->leader);
            }
        }
    } else if (spares >= lost && committed) {
        rw_fail(w, STUCK, "%u processes are lost in view %u, there are %u spares and a snapshot, and nothing is done",
                lost, w->newest, spares);
    } else if (leader->hopeless != w->newest + 1) {
        rw_fail(w, STUCK, "there is no hope in view %u, and leader %u does not say so", w->newest, w->leader);
    }
}

void rw_check_end(world *w)
{
    const chosen *view = &w->views[w->newest];
    uint32_t lost = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        lost += w->all[view->carrier[i]].dead;
    }
    if (lost > 0) {
        check_hope(w, lost);
    } else {
        w->result->outcome = w->newest == 0 ? NOTHING_LOST : RECOVERED;
        check_running(w);
        if (view->messages != (w->newest == 0 ? 0 : 2 * (w->count - 1))) {
            rw_fail(w, MESSAGES, "%u messages in the last view", view->messages);
        }
    }
}
