/* The shell of a core: it carries out what the core asks, and checks what it commits; see simulator.h. */
#include "world.h"

#include <cairn/clock.h>
#include <string.h>

/* --- what a committed cut must be --------------------------------------------------------------------------------- */

static void check_channel(world *w, uint64_t number, const attempt *a, uint32_t from, uint32_t to)
{
    uint64_t sent = a->parts[from].sent[to];
    uint64_t consumed = a->parts[to].consumed[from];
    uint64_t in_flight = a->parts[to].in_flight[from];

    if (consumed > sent) {
        sim_fail(w, SIM_CUT, "attempt %llu: %u has consumed message %llu of %u, which had sent %llu",
                 (unsigned long long)number, to, (unsigned long long)consumed, from, (unsigned long long)sent);
    } else if (in_flight != sent - consumed || (in_flight > 0 && a->parts[to].first[from] != consumed + 1)) {
        sim_fail(w, SIM_CHANNEL, "attempt %llu: channel %u to %u holds %llu from %llu, and should hold %llu from %llu",
                 (unsigned long long)number, from, to, (unsigned long long)in_flight,
                 (unsigned long long)a->parts[to].first[from], (unsigned long long)(sent - consumed),
                 (unsigned long long)consumed + 1);
    }
    w->result->in_flight += in_flight;
}

static void check_steps(world *w, uint64_t number, const attempt *a)
{
    for (uint32_t i = 0; i < w->count; i++) {
        const part *one = &a->parts[i];

        if (one->cut_step != a->parts[0].cut_step) {
            sim_fail(w, SIM_STEP, "attempt %llu: %u recorded for another S than 0", (unsigned long long)number, i);
        } else if (one->cut_step != CL_NO_STEP && one->label != CL_NO_STEP &&
                   (one->label < one->cut_step || (one->last_left != CL_NO_STEP && one->last_left >= one->cut_step))) {
            sim_fail(w, SIM_STEP, "attempt %llu: %u recorded at step %llu, not at its first >= %llu",
                     (unsigned long long)number, i, (unsigned long long)one->label, (unsigned long long)one->cut_step);
        } else if ((w->job == SIM_LOOP || w->job == SIM_LOOP_ANY) &&
                   (one->cut_step == CL_NO_STEP || one->iteration != a->parts[0].iteration)) {
            sim_fail(w, SIM_STEP, "attempt %llu: %u recorded in iteration %llu, 0 in %llu", (unsigned long long)number,
                     i, (unsigned long long)one->iteration, (unsigned long long)a->parts[0].iteration);
        }
    }
}

void sim_check_cut(world *w, uint64_t number, const attempt *a)
{
    int64_t money = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        money += a->parts[i].money;
        for (uint32_t j = 0; j < w->count; j++) {
            if (i != j && w->channels[i][j].exists) {
                const part *to = &a->parts[j];

                check_channel(w, number, a, i, j);
                for (uint64_t k = 0; k < to->in_flight[i]; k++) {
                    money += w->channels[i][j].log[to->first[i] - 1 + k].amount;
                }
            }
            if (i < j && cairn_vector_compare(a->parts[i].vector, a->parts[j].vector, w->count) != CAIRN_CONCURRENT) {
                sim_fail(w, SIM_CLOCK, "attempt %llu: what %u and %u recorded is not concurrent but %s",
                         (unsigned long long)number, i, j,
                         cairn_order_text(cairn_vector_compare(a->parts[i].vector, a->parts[j].vector, w->count)));
            }
        }
    }
    if (money != w->total) {
        sim_fail(w, SIM_MONEY, "attempt %llu: %lld in the cut, %lld in the bank", (unsigned long long)number,
                 (long long)money, (long long)w->total);
    }
    check_steps(w, number, a);
}

/* --- the shell of a core ------------------------------------------------------------------------------------------ */

void sim_transmit(world *w, uint32_t from, uint32_t to, happening what)
{
    channel *c = &w->channels[from][to];
    uint64_t arrival = w->now + sim_delay(w, c->delay);

    if (arrival < c->last_arrival) {
        arrival = c->last_arrival;
    }
    c->last_arrival = arrival;
    what.kind = ARRIVE;
    what.from = from;
    what.to = to;
    sim_plan(w, arrival, what);
}

void sim_append(world *w, process *p, uint64_t number, uint32_t from, uint64_t sequence)
{
    part *mine = &sim_attempt_of(w, number)->parts[sim_id_of(w, p)];

    if (mine->in_flight[from] == 0) {
        mine->first[from] = sequence;
    } else if (sequence != mine->first[from] + mine->in_flight[from]) {
        sim_fail(w, SIM_CHANNEL, "attempt %llu: message %llu of %u does not follow in what %u records",
                 (unsigned long long)number, (unsigned long long)sequence, from, sim_id_of(w, p));
    }
    mine->in_flight[from]++;
}

static void check_nobody_is_idle(world *w, uint64_t number)
{
    for (uint32_t i = 0; i < w->count; i++) {
        if (cl_latest(w->processes[i].core) < number) {
            sim_fail(w, SIM_STEP, "attempt %llu is recorded, and %u has not met it", (unsigned long long)number, i);
        }
    }
}

static void take_record(world *w, process *p, const cl_output *out)
{
    uint32_t self = sim_id_of(w, p);
    part *mine = &sim_attempt_of(w, out->attempt)->parts[self];

    if (mine->recorded || mine->end != 0 || p->state != AT_POINT || p->finished) {
        sim_fail(w, SIM_SHELL, "attempt %llu: %u is asked to record where it cannot", (unsigned long long)out->attempt,
                 self);
    }
    if (out->cut_step != CL_NO_STEP) {
        check_nobody_is_idle(w, out->attempt);
    }
    cairn_vector_local(p->vector, w->count, self);
    p->hurried = false;
    mine->recorded = true;
    mine->time = w->now;
    mine->cut_step = out->cut_step;
    mine->label = p->label;
    mine->last_left = p->last_left;
    mine->iteration = p->iteration;
    mine->money = p->money;
    memcpy(mine->vector, p->vector, sizeof mine->vector);
    memcpy(mine->consumed, p->consumed, sizeof mine->consumed);
    for (uint32_t i = 0; i < w->count; i++) {
        mine->sent[i] = w->channels[self][i].sent;
        for (size_t k = 0; k < p->mailbox[i].count; k++) {
            sim_append(w, p, out->attempt, i, p->mailbox[i].items[p->mailbox[i].first + k]);
        }
    }
}

static void note_end(world *w, process *p, uint64_t number, uint32_t end)
{
    attempt *a = sim_attempt_of(w, number);
    part *mine = &a->parts[sim_id_of(w, p)];

    if (mine->end != 0 && !(mine->end == CL_REASON_LOST && end == ENDED_COMMIT)) {
        sim_fail(w, SIM_SHELL, "attempt %llu has two ends at %u", (unsigned long long)number, sim_id_of(w, p));
    }
    mine->end = end;
    mine->end_time = w->now;
    if (end == ENDED_COMMIT) {
        if (!a->commit_durable) {
            sim_fail(w, SIM_DURABLE, "attempt %llu is committed at %u, and there is no record of it",
                     (unsigned long long)number, sim_id_of(w, p));
        }
    } else if (end != CL_REASON_SUPERSEDED && end != CL_REASON_LOST && a->reason == 0) {
        a->reason = end;
    }
    if (a->commit_durable && a->reason != 0) {
        sim_fail(w, SIM_AGREEMENT, "attempt %llu is both committed and abandoned", (unsigned long long)number);
    }
}

static void ask_commit(world *w, process *p, const cl_output *out)
{
    attempt *a = sim_attempt_of(w, out->attempt);
    bool bad = sim_one_in(w, w->commit_failures);

    if (a->commit_asked || sim_id_of(w, p) != 0) {
        sim_fail(w, SIM_SHELL, "attempt %llu: %u is asked to commit it", (unsigned long long)out->attempt,
                 sim_id_of(w, p));
    }
    for (uint32_t i = 0; i < w->count; i++) {
        if (!a->parts[i].durable || a->parts[i].end == CL_REASON_HELD || a->parts[i].end == CL_REASON_FINISHED) {
            sim_fail(w, SIM_DURABLE, "attempt %llu is to be committed, and the part of %u is not durable",
                     (unsigned long long)out->attempt, i);
        }
    }
    a->commit_asked = true;
    sim_plan(w, w->now + sim_delay(w, w->disk),
             (happening){.kind = RECORD_WRITTEN, .to = sim_id_of(w, p), .number = out->attempt, .failed = bad});
}

static void release_held(process *p, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        while (p->held[i].count > 0) {
            sim_push(&p->mailbox[i], sim_pop(&p->held[i]));
        }
    }
}

/* The lowest step that no process has passed, as its core has heard of it at most. */
static uint64_t first_reachable_step(const world *w)
{
    uint64_t step = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        const process *p = &w->processes[i];
        const uint64_t next = p->label == CL_NO_STEP ? CL_NO_STEP : p->label + !p->told_point;

        step = next > step ? next : step;
    }
    return step;
}

/* The victim's messages still arrive. The others hear of its death soon, or much later. */
void sim_plan_death(world *w, uint32_t victim, uint64_t time)
{
    const uint64_t slowness = sim_scale(w, MICROSECOND, 10 * MILLISECOND);

    sim_plan(w, time, (happening){.kind = DEATH, .to = victim});
    for (uint32_t i = 0; i < w->count; i++) {
        if (i != victim) {
            const uint64_t typical = sim_one_in(w, 2) ? slowness : sim_scale(w, MICROSECOND, 100 * MILLISECOND);

            sim_plan(w, time + 1 + sim_delay(w, typical), (happening){.kind = LOSS, .to = i});
        }
    }
}

static void check_traffic(world *w, uint32_t from, uint32_t to, const cl_message *message)
{
    const bool is_marker = message->kind == CL_MSG_MARKER || message->kind == CL_MSG_LATE_MARKER;
    const uint32_t bit = 1U << (is_marker ? CL_MSG_MARKER : message->kind);
    const channel *c = &w->channels[from][to];
    attempt *a = sim_attempt_of(w, message->attempt);
    const char *fault = NULL;

    if ((a->parts[from].kinds_sent[to] & bit) != 0) {
        fault = "twice";
    } else if (message->kind == CL_MSG_MARKER && c->sent == c->committed) {
        fault = "on a channel that is not in use";
    } else if (message->kind == CL_MSG_ACK && (a->parts[to].kinds_sent[from] & 1U << CL_MSG_MARKER) == 0) {
        fault = "without a marker";
    } else if (!is_marker && message->kind != CL_MSG_ACK && spanning_parent(&w->tree, from) != to &&
               spanning_parent(&w->tree, to) != from) {
        fault = "outside the tree";
    }
    if (fault != NULL) {
        sim_fail(w, SIM_TRAFFIC, "attempt %llu: %u sends %s to %u %s", (unsigned long long)message->attempt, from,
                 sim_message_text(message->kind), to, fault);
    }
    a->parts[from].kinds_sent[to] |= bit;
    w->result->markers += message->kind == CL_MSG_MARKER;
    w->result->late_markers += message->kind == CL_MSG_LATE_MARKER;
    w->result->control += !is_marker;
}

/* The receiver may not have passed the barrier of an attempt that may still be committed. */
void sim_check_marked(world *w, const process *p, uint32_t to)
{
    const uint64_t number = cl_latest(p->core);
    const part *own = number > w->first_attempt ? &sim_attempt_of(w, number)->parts[sim_id_of(w, p)] : NULL;

    if (own != NULL && own->durable && own->end == CL_REASON_LOST && (own->kinds_sent[to] & 1U << CL_MSG_MARKER) == 0) {
        sim_fail(w, SIM_CHANNEL, "attempt %llu: after a loss, %u sends to %u without a marker",
                 (unsigned long long)number, sim_id_of(w, p), to);
    }
}

static void check_wave(world *w, process *p, const cl_message *message)
{
    const uint32_t self = sim_id_of(w, p);

    if (message->kind == CL_MSG_AT && self == 0) {
        if (p->hurried && message->step > first_reachable_step(w)) {
            sim_fail(w, SIM_STEP, "attempt %llu: the root is in a hurry, and proposes a later step than it must",
                     (unsigned long long)message->attempt);
        }
        p->hurried = false;
    }
    if ((message->kind == CL_MSG_RECORDED || message->kind == CL_MSG_COMPLETE) &&
        !sim_attempt_of(w, message->attempt)->parts[self].recorded) {
        sim_fail(w, SIM_SHELL, "attempt %llu: %u sends %s before it has recorded", (unsigned long long)message->attempt,
                 self, sim_message_text(message->kind));
    }
}

static void send_message(world *w, process *p, uint32_t to, const cl_message *message)
{
    const uint32_t self = sim_id_of(w, p);
    channel *c = &w->channels[self][to];

    sim_say(w, p, "sends %s(%llu, step %lld, reason %u) to %u", sim_message_text(message->kind),
            (unsigned long long)message->attempt, (long long)message->step, message->reason, to);
    sim_digest(w, ((uint64_t)message->kind << 32 | to) ^ message->step);
    check_traffic(w, self, to, message);
    check_wave(w, p, message);
    if (message->kind == CL_MSG_MARKER || message->kind == CL_MSG_LATE_MARKER) {
        sim_transmit(w, self, to, (happening){.message = *message});
        return;
    }
    const uint64_t arrival = w->now + sim_delay(w, w->control_delay);

    c->last_control = arrival > c->last_control ? arrival : c->last_control;
    sim_plan(w, c->last_control, (happening){.kind = CONTROL, .from = self, .to = to, .message = *message});
    if (message->kind == CL_MSG_PART && w->parts_until_death > 0 && --w->parts_until_death == 0) {
        sim_plan_death(w, self, w->now + 1);
    }
}

static void send_all(world *w, process *p, const cl_output *out, uint32_t begin, uint32_t end)
{
    for (uint32_t i = begin; i < end; i++) {
        send_message(w, p, out->sends[i].to, &out->sends[i].message);
    }
}

/* What the core asks for, in the order that its header gives. */
static void carry_out(world *w, process *p, const cl_output *out)
{
    const uint32_t self = sim_id_of(w, p);

    send_all(w, p, out, 0, out->early_count);
    if (out->ended != 0) {
        sim_say(w, p, "attempt %llu ends here, reason %d", (unsigned long long)out->ended, (int)out->reason);
        note_end(w, p, out->ended, out->committed ? ENDED_COMMIT : (uint32_t)out->reason);
        release_held(p, w->count);
    }
    if (w->heard[self] && (out->record || out->commit || cl_attempt(p->core) != 0)) {
        sim_fail(w, SIM_SHELL, "%u continues attempt %llu after a loss", self, (unsigned long long)out->attempt);
    }
    if (out->record) {
        sim_say(w, p, "records attempt %llu", (unsigned long long)out->attempt);
        take_record(w, p, out);
        release_held(p, w->count);
        for (const cl_channel *c = cl_open_channels(p->core); c != NULL && w->result->broken == SIM_OK;
             c = c->next_open) {
            send_message(w, p, c->peer, &out->marker);
        }
    }
    send_all(w, p, out, out->early_count, out->send_count);
    if (out->complete) {
        sim_say(w, p, "has its part of attempt %llu complete", (unsigned long long)out->attempt);
        sim_attempt_of(w, out->attempt)->parts[self].complete = true;
        sim_plan(
            w, w->now + sim_delay(w, w->disk),
            (happening){
                .kind = PART_WRITTEN, .to = self, .number = out->attempt, .failed = sim_one_in(w, w->part_failures)});
    }
    if (out->commit) {
        ask_commit(w, p, out);
    }
}

void sim_feed(world *w, process *p, cl_event event)
{
    cl_output out;
    const char *broken = NULL;

    cl_step(p->core, &event, &out);
    sim_digest(w, (uint64_t)event.kind << 32 | (uint64_t)sim_id_of(w, p));
    sim_digest(w, out.ended << 4 | (uint64_t)out.committed << 3 | (uint64_t)out.record << 2 |
                      (uint64_t)out.complete << 1 | (uint64_t)out.commit);
    if (!w->options->blind && !cl_check(p->core, &broken)) {
        sim_fail(w, SIM_INVARIANT, "%s (process %u, event %d)", broken, sim_id_of(w, p), (int)event.kind);
    }
    carry_out(w, p, &out);
}
