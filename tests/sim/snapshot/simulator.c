/* The simulator: what a seed draws, what happens, and what must be true at the end; see simulator.h. */
#include "world.h"

#include <stdlib.h>
#include <string.h>

/* --- the world ---------------------------------------------------------------------------------------------------- */

static void connect(world *w, uint32_t from, uint32_t to, uint64_t first, uint64_t until)
{
    if (from != to) {
        w->channels[from][to].exists = true;
        w->channels[from][to].from = first;
        w->channels[from][to].until = until;
    }
}

typedef enum topology {
    ALL_TO_ALL,
    RING_AND_SOME,
    STAR,
    RING,
    RING_AFTER_SETUP,
    CHANGING,
    SCATTERED,
    TOPOLOGIES
} topology;

static void draw_channel(world *w, topology kind, uint32_t from, uint32_t to)
{
    const bool in_ring = to == (from + 1) % w->count && kind != STAR && kind != SCATTERED;

    if (in_ring || kind == ALL_TO_ALL || (kind == STAR && (from == 0 || to == 0)) ||
        (kind == RING_AND_SOME && sim_one_in(w, 3)) || (kind == SCATTERED && sim_one_in(w, 6))) {
        connect(w, from, to, 0, UINT64_MAX);
    } else if (kind == RING_AFTER_SETUP) {
        connect(w, from, to, 0, 1);
    } else if (kind == CHANGING) {
        const uint64_t first = sim_below(w, 60);

        connect(w, from, to, first, first + 1 + sim_below(w, 8));
    }
}

static void draw_topology(world *w)
{
    const topology kind = (topology)sim_below(w, TOPOLOGIES);
    const uint64_t slowest = sim_one_in(w, 4) ? 20 * MILLISECOND : MILLISECOND;

    for (uint32_t i = 0; i < w->count; i++) {
        for (uint32_t j = 0; j < w->count; j++) {
            draw_channel(w, kind, i, j);
            w->channels[i][j].delay = sim_scale(w, 2 * MICROSECOND, slowest);
        }
    }
}

static void draw_job(world *w)
{
    bool fair, is_bank;

    w->job = w->options->job >= 0 ? (sim_job)w->options->job : (sim_job)sim_below(w, SIM_JOBS);
    w->count = w->options->count != 0 ? w->options->count : 1 + (uint32_t)sim_below(w, MAX);
    fair = sim_job_is_fair(w->job);
    is_bank = w->job == SIM_BANK || w->job == SIM_BANK_CALLS;
    w->tree = (spanning_tree){.count = w->count, .fanout = 1 + (uint32_t)sim_below(w, SPANNING_FANOUT)};
    w->loses = w->options->lose;
    w->first_attempt = sim_below(w, 3);
    w->stride = sim_one_in(w, 3) ? 10 : 1;
    w->lingers = sim_one_in(w, 4);
    w->lag = sim_one_in(w, 2) ? 0 : sim_below(w, 4);
    w->fast = !sim_one_in(w, 3);
    w->eager = sim_one_in(w, 2);
    w->control_delay = sim_scale(w, 2 * MICROSECOND, 4 * MILLISECOND);
    w->disk = sim_scale(w, 10 * MICROSECOND, 10 * MILLISECOND);
    if (!w->options->calm) {
        w->part_failures = sim_one_in(w, 5) ? 1 + (uint32_t)sim_below(w, 8) : 0;
        w->commit_failures = sim_one_in(w, 6) ? 1 + (uint32_t)sim_below(w, 3) : 0;
        w->leaves_early = sim_one_in(w, 6) && w->job == SIM_BANK;
        w->loses = w->loses || sim_one_in(w, 8);
    }
    draw_topology(w);
    for (uint32_t i = 0; i < w->count; i++) {
        w->has_step[i] = !is_bank && w->job != SIM_NAIVE && (w->job != SIM_MIXED || sim_one_in(w, 2));
        w->offset[i] = w->job == SIM_SHIFTED ? sim_below(w, 4) : 0;
    }
    w->result->calm = fair && w->part_failures == 0 && w->commit_failures == 0 && !w->leaves_early && !w->loses;
}

static void draw_processes(world *w)
{
    bool is_bank = w->job == SIM_BANK || w->job == SIM_BANK_CALLS;
    uint64_t degree = 0;
    uint64_t pace = sim_scale(w, 2 * MICROSECOND, MILLISECOND);

    for (uint32_t i = 0; i < w->count; i++) {
        process *p = &w->processes[i];

        for (uint32_t j = 0; j < w->count; j++) {
            degree += w->channels[i][j].exists;
        }
        p->core = malloc(cl_bytes());
        if (p->core == NULL) {
            abort();
        }
        cl_init(p->core, w->count, i, w->tree.fanout, w->first_attempt);
        p->pace = pace / 2 + sim_scale(w, pace / 4 + 1, pace * 4);
        p->money = 1000;
        w->total += p->money;
        p->last_left = CL_NO_STEP;
        p->stop = UINT64_MAX;
        sim_plan(w, sim_one_in(w, 3) ? sim_below(w, p->pace * 20) : 0, (happening){.kind = WAKE, .to = i});
    }
    w->iterations = 8 + 3000 / (degree + 8);
    w->horizon = pace * 30;
    for (uint32_t i = 0; (is_bank || w->job == SIM_PHASES) && i < w->count; i++) {
        uint64_t transfers = 4 + sim_below(w, 800 / w->count);

        for (uint64_t k = 0; k < transfers; k++) {
            sim_plan(w, sim_below(w, w->horizon), (happening){.kind = TIMER, .to = i});
        }
        if (w->leaves_early && sim_one_in(w, 2)) {
            w->processes[i].stop = sim_below(w, w->horizon);
            sim_plan(w, w->processes[i].stop, (happening){.kind = TIMER, .to = i});
        }
    }
}

static void draw_requests(world *w)
{
    uint64_t slowest = w->control_delay;
    uint64_t requests = 1 + sim_below(w, sim_one_in(w, 3) ? 40 : 8);
    uint64_t span = w->horizon;
    uint64_t time = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        for (uint32_t j = 0; j < w->count; j++) {
            if (w->channels[i][j].exists && w->channels[i][j].delay > slowest) {
                slowest = w->channels[i][j].delay;
            }
        }
        if (w->processes[i].pace > slowest) {
            slowest = w->processes[i].pace;
        }
    }
    w->patience = (150 * slowest) + (100 * w->disk) + (w->control_delay * 100 * w->count);
    if (w->job != SIM_BANK && w->job != SIM_BANK_CALLS) {
        span = slowest * w->iterations;
    }
    if (sim_one_in(w, 4)) {
        span = slowest * 20; /* while some have not begun */
    }
    for (uint64_t k = 0; k < requests; k++) {
        if (!sim_one_in(w, 3)) { /* otherwise at the same time as the one before */
            time = 1 + sim_below(w, span);
        }
        const bool by_all = sim_one_in(w, 8);
        const uint32_t one = sim_one_in(w, 3) ? 0 : (uint32_t)sim_below(w, w->count);

        for (uint32_t i = 0; i < w->count; i++) {
            if (by_all || i == one) {
                sim_plan(w, time + 1, (happening){.kind = REQUEST, .to = i});
            }
        }
    }
}

/* A process dies at any time, or just when its death no longer prevents a commit. */
static void draw_loss(world *w)
{
    if (w->count > 1 && sim_one_in(w, 2)) {
        w->parts_until_death = 1 + (uint32_t)sim_below(w, w->count);
    } else if (w->count > 1) {
        const uint32_t victim = (uint32_t)sim_below(w, w->count);

        sim_plan_death(w, victim, 1 + sim_below(w, w->horizon));
    }
}

static void take_message(world *w, process *p, const happening *what)
{
    sim_say(w, p, "gets %s(%llu, step %lld) from %u", sim_message_text(what->message.kind),
            (unsigned long long)what->message.attempt, (long long)what->message.step, what->from);
    sim_feed(
        w, p,
        (cl_event){
            .kind = CL_MESSAGE, .peer = what->from, .channel = &p->channels[what->from], .message = what->message});
}

static void arrive(world *w, process *p, const happening *what)
{
    const bool hold = cl_holds(p->core, &p->channels[what->from]);
    const bool in_cut = cl_recording(p->core, &p->channels[what->from]);

    if (what->number == 0) {
        take_message(w, p, what);
        return;
    }
    sim_say(w, p, "gets message %llu from %u%s%s", (unsigned long long)what->number, what->from, hold ? ", held" : "",
            in_cut ? ", in the cut" : "");
    if (in_cut) {
        sim_append(w, p, cl_attempt(p->core), what->from, what->number);
    }
    w->result->held += hold;
    sim_push(hold ? &p->held[what->from] : &p->mailbox[what->from], what->number);
}

static void request(world *w, process *p)
{
    const bool hurry = w->now % 2 == 0 && sim_id_of(w, p) == 0;

    sim_say(w, p, "requests a snapshot%s", hurry ? ", in a hurry" : "");
    p->hurried = p->hurried || hurry;
    if (!p->finished) {
        p->request_time = w->now;
    }
    sim_feed(w, p, (cl_event){.kind = hurry ? CL_HURRY : CL_INITIATE});
}

static void note_commit(world *w, uint64_t number, attempt *a)
{
    a->commit_durable = true;
    sim_check_cut(w, number, a);
    for (uint32_t i = 0; i < w->count; i++) {
        for (uint32_t j = 0; j < w->count; j++) {
            w->channels[i][j].committed = a->parts[i].sent[j];
        }
    }
}

static void disk_done(world *w, process *p, const happening *what)
{
    attempt *a = sim_attempt_of(w, what->number);
    cl_event_kind kind = what->kind == PART_WRITTEN ? CL_PART_DURABLE : CL_COMMIT_DURABLE;

    sim_say(w, p, "%s of attempt %llu %s", what->kind == PART_WRITTEN ? "part" : "commit record",
            (unsigned long long)what->number, what->failed ? "cannot be written" : "is durable");
    if (what->failed) {
        kind = what->number % 2 == 0 ? CL_FAILED : CL_NO_SPACE;
    } else if (what->kind == PART_WRITTEN) {
        a->parts[sim_id_of(w, p)].durable = true;
    } else {
        note_commit(w, what->number, a);
    }
    sim_feed(w, p, (cl_event){.kind = kind, .attempt = what->number});
}

static void happen(world *w, const happening *what)
{
    process *p = &w->processes[what->to];

    w->now = what->time;
    if (w->dead[what->to]) {
        return;
    }
    sim_digest(w, what->time ^ (uint64_t)what->kind << 56 ^ what->number << 8 ^ what->to);
    switch (what->kind) {
    case WAKE:
        sim_wake(w, p);
        break;
    case TIMER:
        p->due += p->state != DONE && w->now < p->stop;
        if (w->now >= p->stop && p->state == AT_POINT && !cl_must_stay(p->core)) {
            sim_finish_job(w, p);
        }
        break;
    case GRACE:
        p->grace_running = false;
        if (p->state == RECEIVING && p->progress == what->number) {
            sim_check_held_wait(w, p, true);
        }
        break;
    case ARRIVE:
        arrive(w, p, what);
        break;
    case CONTROL:
        take_message(w, p, what);
        break;
    case PART_WRITTEN:
    case RECORD_WRITTEN:
        disk_done(w, p, what);
        break;
    case REQUEST:
        request(w, p);
        break;
    case DEATH:
        sim_say(w, p, "dies");
        w->dead[what->to] = true;
        return;
    case LOSS:
        sim_say(w, p, "hears of a death");
        w->heard[what->to] = true;
        sim_feed(w, p, (cl_event){.kind = CL_LOST});
        break;
    }
    sim_advance(w, p);
}

/* --- the end ------------------------------------------------------------------------------------------------------ */

static void check_process_end(world *w, process *p)
{
    uint32_t self = sim_id_of(w, p);

    if (cl_attempt(p->core) != 0 || !cl_idle(p->core)) {
        sim_fail(w, SIM_STUCK, "%u is still at attempt %llu, or requests one", self,
                 (unsigned long long)cl_attempt(p->core));
    }
    if (w->loses) { /* the job may wait for the dead one, and not read what came */
        for (uint32_t i = 0; i < w->count; i++) {
            if (p->held[i].count > 0) {
                sim_fail(w, SIM_STUCK, "%u still holds messages of %u", self, i);
            }
        }
        return;
    }
    if (p->state != DONE && !(sim_serves(w, p) && p->state == AT_POINT)) {
        sim_fail(w, SIM_STUCK, "the job of %u never ends (iteration %llu)", self, (unsigned long long)p->iteration);
    }
    for (uint32_t i = 0; i < w->count; i++) {
        if (p->held[i].count > 0) {
            sim_fail(w, SIM_STUCK, "%u still holds messages of %u", self, i);
        }
        if (p->mailbox[i].count + p->consumed[i] != w->channels[i][self].sent) {
            sim_fail(w, SIM_FIFO, "%u has not got all messages of %u", self, i);
        }
        if (p->mailbox[i].count > 0 && p->state != DONE) {
            sim_fail(w, SIM_STUCK, "%u does not read the messages of %u", self, i);
        }
    }
}

/* A request is fulfilled by a committed attempt that its process recorded afterwards. Only the end of a job may come
 * before, and the request may have had to wait for an attempt that was recorded already. */
static void check_request(world *w, const process *p)
{
    uint64_t since = p->request_time;
    bool fulfilled = false;

    for (size_t i = 1; i < w->attempt_count; i++) {
        const attempt *a = &w->attempts[i];
        const part *own = &a->parts[sim_id_of(w, p)];

        fulfilled = fulfilled || (a->commit_durable && own->time >= p->request_time);
        if (own->recorded && own->time < p->request_time && own->end_time > since) {
            since = own->end_time;
        }
    }
    fulfilled = fulfilled || (w->first_finish != 0 && w->first_finish < since + w->patience);
    if (!fulfilled) {
        sim_fail(w, SIM_REQUEST, "%u requested a snapshot at %.3f us and has none", sim_id_of(w, p),
                 (double)p->request_time / 1000);
    }
}

static void check_attempts(world *w)
{
    for (size_t i = 1; i < w->attempt_count; i++) {
        const attempt *a = &w->attempts[i];
        unsigned long long number = w->first_attempt + i;
        bool begun = a->reason != 0 || a->commit_durable;

        for (uint32_t j = 0; j < w->count; j++) {
            const part *one = &a->parts[j];

            begun = begun || one->recorded;
            if (one->recorded && one->end == 0 && !w->dead[j]) {
                sim_fail(w, SIM_AGREEMENT, "attempt %llu never ended at %u", number, j);
            }
            if (a->commit_durable && one->end != ENDED_COMMIT && one->end != CL_REASON_LOST && !w->dead[j]) {
                sim_fail(w, SIM_AGREEMENT, "attempt %llu is committed, and %u does not know", number, j);
            }
        }
        w->result->attempts += begun;
        w->result->committed += a->commit_durable;
        if (!a->commit_durable && begun) {
            w->result->abandoned[a->reason < REASONS ? a->reason : 0]++;
        }
        if (a->commit_durable && a->reason != 0) {
            sim_fail(w, SIM_AGREEMENT, "attempt %llu is both committed and abandoned", number);
        }
        if (sim_job_is_fair(w->job) && a->reason == CL_REASON_HELD) {
            sim_fail(w, SIM_FAIR, "attempt %llu was abandoned for a held message", number);
        }
    }
}

static void free_world(world *w)
{
    for (uint32_t i = 0; i < MAX; i++) {
        free(w->processes[i].core);
        for (uint32_t j = 0; j < MAX; j++) {
            free(w->processes[i].mailbox[j].items);
            free(w->processes[i].held[j].items);
            free(w->channels[i][j].log);
        }
    }
    free(w->attempts);
    agenda_free(&w->agenda);
    free(w);
}

void sim_run(uint64_t seed, const sim_options *options, sim_result *result)
{
    world *w = calloc(1, sizeof *w);

    if (w == NULL) {
        abort();
    }
    memset(result, 0, sizeof *result);
    w->options = options;
    w->result = result;
    w->random = chance_begin(seed);
    result->digest = 0xcbf29ce484222325U;
    draw_job(w);
    draw_processes(w);
    draw_requests(w);
    if (w->loses) {
        draw_loss(w);
    }
    result->count = w->count;
    result->job = w->job;
    while (result->broken == SIM_OK && w->agenda.count > 0) {
        happening next = sim_take_next(w);

        happen(w, &next);
        if (++result->events > EVENTS_MAX) {
            sim_fail(w, SIM_ENDLESS, "after %d events there is still no end", EVENTS_MAX);
        }
    }
    for (uint32_t i = 0; i < w->count && result->broken == SIM_OK; i++) {
        if (!w->dead[i]) {
            check_process_end(w, &w->processes[i]);
        }
        if (result->calm && w->processes[i].request_time != 0) {
            check_request(w, &w->processes[i]);
        }
    }
    if (result->broken == SIM_OK) {
        check_attempts(w);
    }
    free_world(w);
}

const char *sim_property_text(sim_property property)
{
    static const char *const texts[] = {"ok",      "invariant", "fifo", "shell",   "cut",       "channel",
                                        "clock",   "money",     "step", "durable", "agreement", "stuck",
                                        "endless", "request",   "fair", "traffic"};

    return texts[property];
}

const char *sim_job_text(sim_job job)
{
    static const char *const texts[] = {"loop",    "loop-any", "bank",       "naive",
                                        "shifted", "mixed",    "bank-calls", "phases"};

    return texts[job];
}

bool sim_job_is_fair(sim_job job)
{
    return job == SIM_LOOP || job == SIM_LOOP_ANY || job == SIM_BANK;
}
