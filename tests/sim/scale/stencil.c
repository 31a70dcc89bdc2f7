/* The job, and the shell of the snapshot core (rank/snapshot/core.c). In each step a process
 * sends its value to its neighbours, passes a safe point, receives theirs, and computes. So every
 * channel has a message in every cut. */
#include "world.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- the grid */

/* Sides 2 k and 2 k + 1 are opposite. */
static uint32_t neighbour_of(const world *w, uint32_t process, uint32_t side)
{
    uint32_t stride = 1;

    for (uint32_t axis = 0; axis < side / 2; axis++) {
        stride *= w->grid[axis];
    }
    const uint32_t position = process / stride % w->grid[side / 2];

    if (side % 2 == 0) {
        return position > 0 ? process - stride : NOBODY;
    }
    return position + 1 < w->grid[side / 2] ? process + stride : NOBODY;
}

static uint32_t side_of(const stencil *s, uint32_t neighbour)
{
    uint32_t side = 0;

    while (side + 1 < NEIGHBOURS && s->neighbours[side] != neighbour) {
        side++;
    }
    return side;
}

static uint64_t mix(uint64_t value, uint64_t halo)
{
    chance sum = (value * 3) + halo;

    return chance_draw(&sum);
}

/* ---------------------------------------------------------------- snapshots */

static void check_cut(world *w, uint64_t cut_step)
{
    for (uint32_t process = 0; process < w->count; process++) {
        const stencil_state *part = &w->parts[process];

        if (part->step != cut_step) {
            world_fail(w, "cut", "process %" PRIu32 " has no part of step %" PRIu64, process, cut_step);
        }
        for (uint32_t side = 0; side < NEIGHBOURS; side++) {
            const uint32_t other = neighbour_of(w, process, side);

            if (other != NOBODY && part->channels[side].sent != w->parts[other].channels[side ^ 1].arrived) {
                world_fail(w, "cut", "%" PRIu32 " has not received what %" PRIu32 " has sent", other, process);
            }
        }
    }
}

/* cause: the frame that the core answers, or NULL. */
static void send_message(rank *r, uint32_t to, const cl_message *message, const frame *cause)
{
    const bool is_marker = message->kind == CL_MSG_MARKER || message->kind == CL_MSG_LATE_MARKER;
    frame *f = frame_new(is_marker ? FRAME_MARKER : FRAME_SNAPSHOT, 0, message, sizeof *message);

    if (message->kind == CL_MSG_ACK && cause != NULL) {
        f->chain = cause->chain + 1;
    } else if (message->kind == CL_MSG_GO) {
        r->stencil.decided = message->attempt;
    }
    network_send(r, to, f);
}

static void record(rank *r, const cl_output *out)
{
    stencil *s = &r->stencil;
    stencil_state *part = &r->world->parts[r->peer];

    *part = s->state;
    for (uint32_t side = 0; side < NEIGHBOURS; side++) {
        part->channels[side].arrived -= s->held[side];
        s->held[side] = 0;
    }
    r->world->recorded = out->attempt;
    for (const cl_channel *c = cl_open_channels(s->core); c != NULL; c = c->next_open) {
        send_message(r, c->peer, &out->marker, NULL);
    }
}

static void step(rank *r, const cl_event *e, const frame *cause)
{
    world *w = r->world;
    cl_output out;

    cl_step(r->stencil.core, e, &out);
    for (uint32_t i = 0; i < out.early_count; i++) {
        send_message(r, out.sends[i].to, &out.sends[i].message, cause);
    }
    if (out.committed) {
        r->stencil.committed = out.ended;
    } else if (out.ended != 0) {
        world_fail(w, "progress", "process %" PRIu32 " abandons attempt %" PRIu64, r->peer, out.ended);
    }
    if (out.record) {
        record(r, &out);
    }
    for (uint32_t i = out.early_count; i < out.send_count; i++) {
        send_message(r, out.sends[i].to, &out.sends[i].message, cause);
    }
    if (out.complete) {
        network_after(r, PART_TIME, frame_new(FRAME_PART_WRITTEN, out.attempt, NULL, 0));
    }
    if (out.commit) {
        check_cut(w, out.cut_step);
        memcpy(w->committed_parts, w->parts, w->count * sizeof *w->parts);
        w->durable = out.attempt;
        network_after(r, SYNC_TIME, frame_new(FRAME_RECORD_WRITTEN, out.attempt, NULL, 0));
    }
}

void stencil_event(rank *r, cl_event_kind kind, uint64_t attempt)
{
    step(r, &(cl_event){.kind = kind, .attempt = attempt}, NULL);
}

static void append(halo_channel *channel, uint64_t value)
{
    channel->values[channel->arrived++ % HALOS_MAX] = value;
}

static void take_halo(rank *r, uint32_t from, const frame *f)
{
    stencil *s = &r->stencil;
    const uint32_t side = side_of(s, from);
    halo_channel *channel = &s->state.channels[side];

    if (f->number != channel->arrived || channel->arrived - channel->consumed == HALOS_MAX) {
        world_fail(r->world, "order", "process %" PRIu32 " gets message %" PRIu64 " of %" PRIu32 " after %" PRIu32,
                   r->peer, f->number, from, channel->arrived);
    }
    append(channel, f->payload[0]);
    s->held[side] += cl_holds(s->core, &s->channels[side]) ? 1 : 0;
    if (cl_recording(s->core, &s->channels[side])) {
        append(&r->world->parts[r->peer].channels[side], f->payload[0]);
    }
}

void stencil_frame(rank *r, uint32_t from, const frame *f)
{
    stencil *s = &r->stencil;

    if (f->kind == FRAME_HALO) {
        take_halo(r, from, f);
        return;
    }
    cl_event e = {.kind = CL_MESSAGE, .peer = from};

    memcpy(&e.message, f->payload, sizeof e.message);
    e.channel = f->kind == FRAME_MARKER ? &s->channels[side_of(s, from)] : NULL;
    s->decided = e.message.kind == CL_MSG_GO ? e.message.attempt : s->decided;
    step(r, &e, f);
}

/* ---------------------------------------------------------------- the program */

static void send_halos(rank *r)
{
    stencil *s = &r->stencil;

    for (uint32_t side = 0; side < NEIGHBOURS; side++) {
        const uint32_t to = s->neighbours[side];

        if (to == NOBODY) {
            continue;
        }
        if (!s->channels[side].is_used) {
            step(r, &(cl_event){.kind = CL_SEND, .peer = to, .channel = &s->channels[side]}, NULL);
        }
        network_send(r, to,
                     frame_new(FRAME_HALO, s->state.channels[side].sent++, &s->state.value, sizeof s->state.value));
    }
}

static void reach_safe_point(rank *r)
{
    stencil *s = &r->stencil;

    if (cl_idle(s->core)) {
        cl_passed(s->core, s->state.step);
        s->activity = RECEIVING;
    } else {
        step(r, &(cl_event){.kind = CL_SAFEPOINT, .step = s->state.step}, NULL);
        s->activity = STAYING;
    }
}

static void begin_step(rank *r)
{
    stencil *s = &r->stencil;

    if (s->state.step == r->world->last_step) {
        s->activity = FINISHED;
        stencil_event(r, CL_FINISHED, 0);
    } else {
        send_halos(r);
        reach_safe_point(r);
    }
}

static bool has_halos(rank *r)
{
    const stencil *s = &r->stencil;

    for (uint32_t side = 0; side < NEIGHBOURS; side++) {
        const halo_channel *channel = &s->state.channels[side];

        if (s->neighbours[side] != NOBODY && channel->consumed + s->held[side] == channel->arrived) {
            if (s->held[side] > 0) {
                stencil_event(r, CL_HELD_WAIT, 0);
            }
            return false;
        }
    }
    return true;
}

static void compute(rank *r)
{
    stencil *s = &r->stencil;

    for (uint32_t side = 0; side < NEIGHBOURS; side++) {
        halo_channel *channel = &s->state.channels[side];

        if (s->neighbours[side] != NOBODY) {
            s->state.value = mix(s->state.value, channel->values[channel->consumed++ % HALOS_MAX]);
        }
    }
    s->state.step++;
    s->activity = COMPUTING;
    chance host = chance_begin(r->world->jitter + (s->state.step << 32) + host_of_rank(r->world, r->id));

    r->computes_until = r->clock + STEP_TIME + chance_below(&host, STEP_JITTER);
    world_plan(r, EVENT_STEP, r->computes_until);
}

/* A program learns of a rollback in its next call. Survivors have their part in memory. */
void stencil_advance(rank *r)
{
    stencil *s = &r->stencil;

    if (r->computes_until != 0) {
        return;
    }
    if (s->must_roll_back) {
        const uint64_t delay = s->state.step == 0 ? PART_TIME : 0;

        s->must_roll_back = false;
        s->activity = RESTORING;
        network_after(r, delay, frame_new(FRAME_PART_READ, 0, NULL, 0));
    }
    if (s->activity == COMPUTING) {
        begin_step(r);
    }
    if (s->activity == STAYING && !cl_must_stay(s->core)) {
        stencil_event(r, CL_LEAVE, 0);
        s->activity = RECEIVING;
    }
    if (s->activity == RECEIVING && has_halos(r)) {
        compute(r);
    }
}

void stencil_open(rank *r)
{
    const world *w = r->world;
    stencil *s = &r->stencil;

    s->core = cl_init(world_allocate(1, cl_bytes()), w->count, r->peer, SPANNING_FANOUT, 0);
    for (uint32_t side = 0; side < NEIGHBOURS; side++) {
        s->neighbours[side] = neighbour_of(w, r->peer, side);
    }
}

void stencil_start(rank *r)
{
    r->stencil.state.value = r->peer;
    begin_step(r);
}

void stencil_roll_back(rank *r)
{
    cl_restart(r->stencil.core);
    r->stencil.must_roll_back = true;
}

void stencil_restore(rank *r)
{
    world *w = r->world;
    stencil *s = &r->stencil;
    const uint64_t snapshot = rc_current(&r->recovery)->snapshot;

    if (snapshot != w->durable) {
        world_fail(w, "newest", "the view names snapshot %" PRIu64 ", not %" PRIu64, snapshot, w->durable);
    }
    s->state = w->committed_parts[r->peer];
    memset(s->held, 0, sizeof s->held);
    s->activity = WAITING;
}

void stencil_resume(rank *r, uint64_t latest)
{
    cl_skip(r->stencil.core, latest);
    reach_safe_point(r);
}

/* Against the same steps without messages, snapshots or failures. */
void stencil_check_result(world *w)
{
    uint64_t *values = world_allocate(w->count, sizeof *values);
    uint64_t *before = world_allocate(w->count, sizeof *before);

    for (uint32_t process = 0; process < w->count; process++) {
        values[process] = process;
    }
    for (uint64_t done = 0; done < w->last_step; done++) {
        memcpy(before, values, w->count * sizeof *values);
        for (uint32_t process = 0; process < w->count; process++) {
            for (uint32_t side = 0; side < NEIGHBOURS; side++) {
                const uint32_t other = neighbour_of(w, process, side);

                values[process] = other != NOBODY ? mix(values[process], before[other]) : values[process];
            }
        }
    }
    for (uint32_t process = 0; process < w->count; process++) {
        if (w->ranks[w->newest->rank_of[process]].stencil.state.value != values[process]) {
            world_fail(w, "result", "process %" PRIu32 " ends with another value than in an undisturbed run", process);
        }
    }
    free(values);
    free(before);
}
