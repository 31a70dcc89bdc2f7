/* The shells of the recovery core (rank/recovery) and of the roll calls for joining and leaving
 * (rank/membership/attendance.c). */
#include "world.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define ROLL_PAUSE   (20 * MS)
#define ROLL_TIMEOUT SECOND

/* ---------------------------------------------------------------- roll calls */

static void send_roll(void *context, uint32_t to, const roll_message *message, size_t bytes)
{
    rank *r = context;

    network_send(r, to, frame_new(r->world->roll_kind, 0, message, bytes));
}

/* The second call takes the memory of the first, which is over by then. */
void members_begin_roll_call(rank *r)
{
    const world *w = r->world;
    const roll_options options = {.count = w->count,
                                  .ranks = w->rank_count,
                                  .self = r->peer,
                                  .confirms = w->roll_kind == FRAME_LEAVING,
                                  .pause = ROLL_PAUSE,
                                  .timeout = ROLL_TIMEOUT,
                                  .send = send_roll,
                                  .context = r};

    r->roll_call = roll_init(r->roll_call != NULL ? r->roll_call : world_allocate(1, roll_bytes(w->count)), &options);
}

void members_answer(rank *r)
{
    roll_answer(r->roll_call);
    r->is_roll_call_idle = false;
}

static void drive_roll_call(rank *r)
{
    const bool is_leaving = r->world->roll_kind == FRAME_LEAVING;

    if (is_leaving && r->stencil.activity == FINISHED) {
        members_answer(r);
    }
    if (r->is_roll_call_idle) {
        return;
    }
    roll_send_due(r->roll_call, r->clock);
    r->is_roll_call_idle = roll_is_idle(r->roll_call);
    if (is_leaving && roll_is_over(r->roll_call)) {
        r->condition = EXITED;
    }
}

/* ---------------------------------------------------------------- views */

/* All ranks with one view share its tables. */
void members_place(world *w, const rc_view *view)
{
    placement *p = world_allocate(1, sizeof *p);

    *p = (placement){.view = view->number,
                     .move_count = view->move_count,
                     .rank_of = world_allocate(w->rank_count, sizeof *p->rank_of),
                     .peer_of = world_allocate(w->rank_count, sizeof *p->peer_of),
                     .older = w->newest};
    memset(p->rank_of, 0xff, w->rank_count * sizeof *p->rank_of);
    for (uint32_t id = 0; id < w->rank_count; id++) {
        p->peer_of[id] = rc_is_spare(view, id) ? id : rc_carried(view, id);
        if (p->peer_of[id] != NOBODY) {
            p->rank_of[p->peer_of[id]] = id;
        } else if (w->ranks[id].condition == RUNNING) {
            world_fail(w, "accurate", "view %" PRIu32 " replaces rank %" PRIu32 ", which runs", view->number, id);
        }
    }
    w->newest = p;
}

static const placement *placement_of(world *w, const rc_view *view)
{
    if (view->number > w->newest->view) {
        members_place(w, view);
    }
    const placement *p = w->newest;

    while (p->view != view->number) {
        p = p->older;
    }
    return p;
}

/* A new leader may propose a view before it has heard of all ends on the old leader's host. */
static void install(rank *r)
{
    world *w = r->world;
    const rc_view *view = rc_current(&r->recovery);
    const bool was_spare = !is_process(r);
    const uint32_t moved = r->placement->move_count;

    if (!w->has_killed && view->move_count != w->ranks_a_host) {
        world_fail(w, "together", "view %" PRIu32 " replaces %" PRIu32 " ranks", view->number, view->move_count);
    }
    for (uint32_t i = moved; i < view->move_count && r->consensus.log != NULL; i++) {
        network_send(r, view->moves[i].process, frame_new(FRAME_DISMISSAL, 0, NULL, 0));
    }
    r->placement = placement_of(w, view);
    r->peer = r->placement->peer_of[r->id];
    for (uint32_t i = moved; i < view->move_count; i++) {
        consensus_moved(r, view->moves[i].process, view->moves[i].rank);
        cairn_suspicion_moved(r->detector.core, view->moves[i].process, view->moves[i].rank, r->clock);
    }
    if (was_spare && is_process(r)) {
        consensus_open(r);
        stencil_open(r);
    }
    if (is_process(r)) {
        stencil_roll_back(r);
    }
}

static void step(rank *r, const rc_event *e)
{
    rc_output out;

    rc_step(&r->recovery, e, &out);
    if (out.fenced || out.obstacle != RC_NO_OBSTACLE) {
        world_fail(r->world, "accurate", "rank %" PRIu32 " is out, or finds no way to recover", r->id);
        return;
    }
    if (out.install) {
        install(r);
    }
    for (uint32_t i = 0; i < out.receiver_count; i++) {
        network_send(r, out.receivers[i], frame_new(FRAME_RECOVERY, 0, &out.message, sizeof out.message));
    }
    if (out.resume) {
        stencil_resume(r, out.message.latest);
    }
    if (out.propose && consensus_propose_view(r, &out.proposal)) {
        r->world->proposals++;
    } else if (out.propose) {
        rc_step(&r->recovery, &(rc_event){.kind = RC_ANSWERED}, &out);
    }
}

void members_survey(rank *r)
{
    const world *w = r->world;
    const cairn_suspicion *core = r->detector.core;

    if (r->consensus.log == NULL) {
        return;
    }
    step(r, &(rc_event){.kind = RC_LEADS, .yes = mp_is_leader(r->consensus.core)});
    if (cairn_suspicion_next_suspect(core, 0) == SUSPICION_NONE) {
        return;
    }
    uint32_t *suspects = world_allocate(w->rank_count, sizeof *suspects);
    rc_survey survey = {.has_begun = roll_is_complete(r->roll_call),
                        .suspects = suspects,
                        .moves = world_allocate(w->ranks_a_host, sizeof(rc_move)),
                        .capacity = w->ranks_a_host};

    for (uint32_t peer = 0; (peer = cairn_suspicion_next_suspect(core, peer)) != SUSPICION_NONE; peer++) {
        suspects[survey.suspect_count] = r->placement->rank_of[peer];
        survey.suspect_count += r->placement->rank_of[peer] != NOBODY ? 1 : 0;
    }
    step(r, &(rc_event){.kind = RC_COMMITTED, .number = r->consensus.committed});
    step(r, &(rc_event){.kind = RC_SURVEY, .survey = &survey});
    free(suspects);
    free(survey.moves);
}

void members_frame(rank *r, const frame *f)
{
    if (f->kind == FRAME_PART_READ) {
        const uint64_t snapshot = rc_current(&r->recovery)->snapshot;
        const uint64_t latest = cl_latest(r->stencil.core);

        stencil_restore(r);
        step(r, &(rc_event){.kind = RC_RESTORED, .number = f->view, .latest = latest > snapshot ? latest : snapshot});
    } else if (f->kind == FRAME_RECOVERY) {
        step(r, &(rc_event){.kind = RC_MESSAGE, .message = (const void *)f->payload});
    } else if (f->kind == r->world->roll_kind) {
        roll_message message;

        memcpy(&message, f->payload, f->bytes);
        roll_receive(r->roll_call, &message, f->bytes);
        roll_send_due(r->roll_call, r->clock);
        r->is_roll_call_idle = false;
    }
}

void members_drive(rank *r)
{
    if (r->consensus.view.number > rc_current(&r->recovery)->number) {
        step(r, &(rc_event){.kind = RC_CHOSEN, .view = &r->consensus.view});
    }
    if (is_process(r)) {
        stencil_advance(r);
    }
    drive_roll_call(r);
}
