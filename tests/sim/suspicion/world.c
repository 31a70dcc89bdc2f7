/* The shell around each rank's cores, the network and the kernels. Disks take no time. */
#include "world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define IN_VAIN (270 * MS) /* of connecting to a kernel that did answer: then it is unreachable */

typedef enum event_kind { EVENT_TICK, EVENT_PAXOS, EVENT_IMAGE, EVENT_DETECTOR } event_kind;

typedef struct letter {
    mp_message message;
    uint32_t views[MP_VOTES_MAX]; /* the values */
} letter;

typedef struct event {
    event_kind kind;
    uint32_t to, from;
    uint32_t view;
    uint64_t slot;
    cairn_suspicion_message message;
    void *data; /* a letter, or the suspects */
} event;

void world_fail(world *w, const char *property, const char *format, ...)
{
    va_list arguments;

    if (w->outcome->broken == NULL) {
        w->outcome->broken = property;
        va_start(arguments, format);
        (void)vsnprintf(w->outcome->detail, sizeof w->outcome->detail, format, arguments);
        va_end(arguments);
    }
}

static void *allocate(size_t bytes)
{
    void *memory = calloc(1, bytes + 1);

    if (memory == NULL) {
        abort();
    }
    return memory;
}

static bool is_cut(const world *w, uint32_t a, uint32_t b)
{
    return (w->cut[0] == a && w->cut[1] == b) || (w->cut[0] == b && w->cut[1] == a);
}

/* Each link has its own latency, so messages stay in order. */
static void post(rank *from, event e)
{
    world *w = from->world;
    const rank *to = &w->ranks[e.to];
    chance link = chance_begin(((uint64_t)from->id << 32) + e.to);

    from->sent++;
    w->messages++;
    e.from = from->id;
    if (is_cut(w, from->id, e.to) || to->condition == DEAF ||
        (from->host != to->host && (from->condition == ISOLATED || to->condition == ISOLATED))) {
        free(e.data);
        return;
    }
    agenda_plan(&w->agenda, w->now + 1 + chance_below(&link, LATENCY), &e);
}

/* ---------------------------------------------------------------- the detector's shell */

static bool is_lost(void *context, uint32_t peer)
{
    const rank *r = context;
    const uint32_t view = r->world->ranks[peer].lost_in;

    return view != 0 && view <= r->view;
}

static uint32_t host_of(void *context, uint32_t peer)
{
    return ((const rank *)context)->world->ranks[peer].host;
}

static uint64_t heard(void *context, uint32_t peer)
{
    return mp_heard(((const rank *)context)->paxos, peer);
}

static void send_suspects(void *context, uint32_t to, const cairn_suspicion_message *message)
{
    rank *r = context;
    const size_t bytes = message->count * sizeof *message->suspects;
    event e = {.kind = EVENT_DETECTOR, .to = to, .message = *message, .data = allocate(bytes)};

    if (bytes > 0) {
        memcpy(e.data, message->suspects, bytes);
    }
    r->world->reports += message->kind == SUSPICION_REPORT ? 1 : 0;
    post(r, e);
}

static bool watch(void *context, uint32_t index, uint32_t peer, bool holds)
{
    rank *r = context;
    const rank *other = &r->world->ranks[peer];
    const bool is_near = other->host == r->host;

    r->slots = sim_grow(r->slots, &r->slot_capacity, (size_t)index + 1, sizeof *r->slots);
    r->slot_count = index < r->slot_count ? r->slot_count : (size_t)index + 1;
    r->slots[index] = (slot){
        .peer = peer, .is_tied = is_near || (holds && other->condition != KILLED && other->condition != POWERLESS)};
    return !is_near || other->condition != KILLED;
}

static void unwatch(void *context, uint32_t index)
{
    ((rank *)context)->slots[index] = (slot){.peer = NOBODY};
}

static cairn_liveness probe(void *context, uint32_t index)
{
    const rank *r = context;
    const rank *other = &r->world->ranks[r->slots[index].peer];
    const condition c = other->condition;

    if (is_cut(r->world, r->id, other->id) || c == STOPPED || c == KILLED || c == POWERLESS) {
        return LIVENESS_NONE;
    }
    return c == STALLED ? LIVENESS_STALLED : LIVENESS_DRIVING;
}

static bool is_busy(void *context, uint32_t index)
{
    (void)context;
    (void)index;
    return false;
}

static cairn_accrual_word ask(void *context, uint32_t index, bool insists)
{
    const rank *r = context;
    slot *s = &r->slots[index];
    const rank *other = &r->world->ranks[s->peer];

    s->asked_since = insists && s->asked_since != 0 ? s->asked_since : r->world->now;
    if (other->host == r->host || (insists && other->condition != KILLED && other->condition != POWERLESS)) {
        return CAIRN_ACCRUAL_EXISTS;
    }
    const bool is_unreachable = s->is_tied && r->world->now >= s->asked_since + IN_VAIN;

    s->asked_since = insists ? s->asked_since : 0;
    return is_unreachable ? CAIRN_ACCRUAL_UNREACHABLE : CAIRN_ACCRUAL_UNKNOWN;
}

static void ended(void *context, uint32_t peer)
{
    rank *r = context;

    if (r->world->ranks[peer].condition != KILLED) {
        world_fail(r->world, "accurate", "%" PRIu32 " takes %" PRIu32 " for ended", r->id, peer);
    }
    r->has_news = true;
}

/* ---------------------------------------------------------------- the shell of Paxos */

static bool is_absent(const void *context, uint32_t peer)
{
    const rank *r = context;
    const uint32_t view = r->world->ranks[peer].lost_in;

    return peer != r->id && ((view != 0 && view <= r->view) || cairn_suspicion_next_ended(r->detector, peer) == peer);
}

static void send_paxos(rank *r, const mp_send *send)
{
    uint32_t receivers[MP_RECEIVERS_MAX];
    const uint32_t count = mp_receivers(r->paxos, send->to, receivers);

    for (uint32_t i = 0; i < count; i++) {
        letter *l = allocate(sizeof *l);

        l->message = send->message;
        for (uint32_t k = 0; k < l->message.vote_count; k++) {
            mp_value *value = &l->message.votes[k].value;

            if (value->bytes > 0) {
                memcpy(&l->views[k], value->data, sizeof l->views[k]);
            }
            value->data = &l->views[k];
        }
        post(r, (event){.kind = EVENT_PAXOS, .to = receivers[i], .data = l});
    }
}

/* The event that must follow an output; false: none. */
static bool follow_up(rank *r, const mp_output *out, mp_event *next)
{
    *next = (mp_event){.kind = MP_AGAIN, .now = r->world->now};
    if (out->again) {
        return true;
    }
    if (r->persisted < r->recorded) {
        next->kind = MP_PERSISTED;
        next->number = r->persisted = r->recorded;
        return true;
    }
    next->kind = MP_APPLIED;
    while (r->applied < mp_chosen(r->paxos)) {
        const mp_value value = mp_value_at(r->paxos, ++r->applied);

        if (value.type == MP_COMMANDS) {
            memcpy(&r->view, value.data, sizeof r->view);
        }
        next->number = r->applied;
    }
    return next->number != 0;
}

static void step(rank *r, mp_event e)
{
    static mp_output out;

    e.now = r->world->now;
    do {
        mp_step(r->paxos, &e, &out);
        r->recorded += out.record_count;
        r->world->elections += out.elected ? 1 : 0;
        for (uint32_t i = 0; i < out.send_count; i++) {
            send_paxos(r, &out.sends[i]);
        }
        if (out.serve) {
            r->world->images++;
            post(r, (event){.kind = EVENT_IMAGE, .to = out.serve_to, .slot = r->applied, .view = r->view});
        }
    } while (follow_up(r, &out, &e));
}

void world_propose(world *w, rank *leader)
{
    leader->proposed = ++w->views;
    for (uint32_t peer = 0; (peer = cairn_suspicion_next_suspect(leader->detector, peer)) != SUSPICION_NONE; peer++) {
        w->ranks[peer].lost_in = w->ranks[peer].lost_in != 0 ? w->ranks[peer].lost_in : w->views;
    }
    if (w->trace != NULL) {
        (void)fprintf(w->trace, "%" PRIu64 " ms: %" PRIu32 " proposes view %" PRIu32 "\n", w->now / MS, leader->id,
                      w->views);
    }
    step(leader,
         (mp_event){.kind = MP_PROPOSE, .value = {.type = MP_COMMANDS, .bytes = sizeof w->views, .data = &w->views}});
}

/* ---------------------------------------------------------------- events */

static void act_on_suspects(rank *r)
{
    world *w = r->world;
    bool has_new = false;

    for (uint32_t peer = 0; (peer = cairn_suspicion_next_suspect(r->detector, peer)) != SUSPICION_NONE; peer++) {
        if (!w->ranks[peer].must_go) {
            world_fail(w, "accurate", "%" PRIu32 " suspects %" PRIu32 " at %" PRIu64 " ms", r->id, peer, w->now / MS);
        }
        has_new = has_new || w->ranks[peer].lost_in == 0;
    }
    if (has_new && w->is_proposing && r->proposed <= r->view && mp_may_propose(r->paxos)) {
        world_propose(w, r);
    }
}

static void look(rank *r)
{
    world *w = r->world;
    cairn_suspicion_group group = {.leader = mp_leader(r->paxos), .voter_count = w->paxos.acceptor_count};
    const char *broken = NULL;

    memcpy(group.voters, w->paxos.acceptors, sizeof group.voters);
    for (uint32_t i = 0; i < r->slot_count; i++) {
        if (r->slots[i].is_tied && w->ranks[r->slots[i].peer].condition == KILLED) {
            cairn_suspicion_exited(r->detector, i, w->now);
        }
    }
    cairn_suspicion_look(r->detector, &group, w->now, 0);
    if (r->id % 8 == 0 && !cairn_suspicion_check(r->detector, &broken)) {
        world_fail(w, "state", "%" PRIu32 ": %s", r->id, broken);
    }
    for (uint32_t peer = 0; r->has_news && (peer = cairn_suspicion_next_ended(r->detector, peer)) != SUSPICION_NONE;) {
        step(r, (mp_event){.kind = MP_ENDED, .from = peer++});
    }
    r->has_news = false;
    if (r->condition == RUNNING) {
        act_on_suspects(r);
    }
}

static void deliver(rank *r, event *e)
{
    world *w = r->world;

    if (e->kind == EVENT_TICK) {
        step(r, (mp_event){.kind = MP_TICK});
        look(r);
        agenda_plan(&w->agenda, w->now + chance_between(&w->random, TICK / 2, TICK), e);
    } else if (e->kind == EVENT_PAXOS) {
        step(r, (mp_event){.kind = MP_MESSAGE, .from = e->from, .message = &((letter *)e->data)->message});
    } else if (e->kind == EVENT_DETECTOR) {
        e->message.suspects = e->data;
        cairn_suspicion_receive(r->detector, e->from, &e->message, w->now);
    } else if (e->slot > r->applied) {
        r->applied = e->slot;
        r->view = e->view;
        step(r, (mp_event){.kind = MP_INSTALLED, .number = e->slot});
    }
}

void world_run(world *w, uint64_t until)
{
    while (w->outcome->broken == NULL && w->agenda.count > 0 && w->agenda.heap[0].time <= until) {
        event e;

        w->now = agenda_take(&w->agenda, &e);
        rank *r = &w->ranks[e.to];

        if (r->resumes_at > w->now) {
            agenda_plan(&w->agenda, r->resumes_at, &e);
            continue;
        }
        if (r->resumes_at != 0) {
            r->condition = RUNNING;
            r->resumes_at = 0;
        }
        w->outcome->digest = (w->outcome->digest ^ w->now ^ e.to) * UINT64_C(0x9e3779b97f4a7c15);
        if ((r->condition == RUNNING || r->condition == DEAF || r->condition == ISOLATED) &&
            (e.kind == EVENT_TICK || !is_lost(r, e.from))) {
            deliver(r, &e);
        }
        free(e.data);
    }
    w->now = until;
}

rank *world_leader(const world *w)
{
    for (uint32_t i = 0; i < w->paxos.acceptor_count; i++) {
        rank *r = &w->ranks[w->paxos.acceptors[i]];

        if (r->condition == RUNNING && mp_is_leader(r->paxos)) {
            return r;
        }
    }
    return NULL;
}

static void begin_rank(world *w, rank *r)
{
    const cairn_suspicion_shell shell = {r,       is_lost, host_of, heard, send_suspects, watch,
                                         unwatch, probe,   is_busy, ask,   ended};
    const cairn_suspicion_options options = {.self = r->id,
                                             .processes = w->paxos.count - w->paxos.spares,
                                             .count = w->paxos.count,
                                             .fanout = w->paxos.fanout,
                                             .accrual = cairn_accrual_defaults(HEARTBEAT)};
    mp_options paxos = w->paxos;

    paxos.self = r->id;
    paxos.first = r->id == 0;
    paxos.seed = chance_draw(&w->random);
    paxos.is_absent = is_absent;
    paxos.context = r;
    r->world = w;
    r->paxos = mp_init(allocate(mp_bytes(&paxos)), &paxos, w->now);
    r->detector = cairn_suspicion_new(&options, &shell, w->now);
    if (r->detector == NULL) {
        abort();
    }
    agenda_plan(&w->agenda, w->now + chance_below(&w->random, TICK), &(event){.kind = EVENT_TICK, .to = r->id});
}

void world_begin(world *w)
{
    w->agenda.item_bytes = sizeof(event);
    w->cut[0] = w->cut[1] = NOBODY;
    w->now = MS;
    for (uint32_t i = 0; i < w->paxos.count; i++) {
        begin_rank(w, &w->ranks[i]);
    }
}

void world_end(world *w)
{
    while (w->agenda.count > 0) {
        event e;

        (void)agenda_take(&w->agenda, &e);
        free(e.data);
    }
    agenda_free(&w->agenda);
    for (uint32_t i = 0; i < w->paxos.count; i++) {
        free(w->ranks[i].paxos);
        free(w->ranks[i].slots);
        cairn_suspicion_free(w->ranks[i].detector);
    }
    free(w->ranks);
}
