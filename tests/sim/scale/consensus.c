/* The shell of Multi-Paxos (rank/coord). The replicated state is just the newest commit and the
 * newest view. A spare that replaces an acceptor continues from that one's log. */
#include "world.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* As in rank/coord/consensus_options.c and consensus_peers.c. */
#define WINDOW             256
#define LEARNER_WINDOW     32
#define PIPELINE           32
#define RUNTIME_VALUE_MAX  (64U << 10)
#define ELECTION           (200 * MS)
#define BEATS_PER_ELECTION 6
#define SMALL_DEPTH        3
#define ANNOUNCE_PERIOD    (250 * MS)
#define ANNOUNCE_TIME      SECOND

/* The simulator holds the rings of all ranks, so they are just large enough for its log. */
#define SHORT_WINDOW 8

/* A value of the log. It counts only if `view` is still the newest. */
typedef struct command {
    uint64_t view;
    uint64_t attempt; /* to commit; 0: the bytes of the next view follow */
} command;

/* An acceptor tells all ranks which rank it is now. */
typedef struct announcement {
    spanning_range subtree; /* the receiver passes it on to these peers */
    uint32_t rank;
} announcement;

/* ---------------------------------------------------------------- speakers */

uint32_t consensus_speaker(const rank *r, uint32_t member)
{
    const consensus *c = &r->consensus;

    for (size_t i = 0; i < c->speaker_count; i++) {
        if (c->speakers[i].member == member) {
            return c->speakers[i].peer;
        }
    }
    return member;
}

static void set_speaker(consensus *c, uint32_t member, uint32_t peer)
{
    for (size_t i = 0; i < c->speaker_count; i++) {
        if (c->speakers[i].member == member) {
            c->speakers[i] = c->speakers[--c->speaker_count];
            break;
        }
    }
    if (peer != member) {
        c->speakers = sim_grow(c->speakers, &c->speaker_capacity, c->speaker_count + 1, sizeof *c->speakers);
        c->speakers[c->speaker_count++] = (speaker){.member = member, .peer = peer};
    }
}

void consensus_moved(rank *r, uint32_t member, uint32_t from)
{
    consensus *c = &r->consensus;

    for (size_t i = c->speaker_count; i-- > 0;) {
        if (c->speakers[i].peer == from) {
            set_speaker(c, c->speakers[i].member, c->speakers[i].member);
        }
    }
    set_speaker(c, member, member);
}

uint64_t consensus_heard(const rank *r, uint32_t peer)
{
    const consensus *c = &r->consensus;
    uint64_t newest = consensus_speaker(r, peer) == peer ? mp_heard(c->core, peer) : 0;

    for (size_t i = 0; i < c->speaker_count; i++) {
        const uint64_t heard = c->speakers[i].peer == peer ? mp_heard(c->core, c->speakers[i].member) : 0;

        newest = heard > newest ? heard : newest;
    }
    return newest;
}

static bool is_reachable(const rank *r, uint32_t peer)
{
    return (peer < r->world->count || r->placement->rank_of[peer] != NOBODY) &&
           !(r->detector.has_ends && cairn_suspicion_next_ended(r->detector.core, peer) == peer);
}

static bool is_absent(const void *context, uint32_t member)
{
    const rank *r = context;

    return member != r->consensus.member && !is_reachable(r, consensus_speaker(r, member));
}

/* As in rank/runtime/messages/frames.c. */
// NOLINTNEXTLINE(misc-no-recursion): as deep as the tree
static void spread(rank *r, uint32_t member, announcement a)
{
    const spanning_range subtree = a.subtree;

    if (subtree.begin == subtree.end) {
        return;
    }
    if (subtree.begin != r->peer && subtree.begin != member && is_reachable(r, subtree.begin)) {
        network_send(r, subtree.begin, frame_new(FRAME_ANNOUNCEMENT, member, &a, sizeof a));
        return;
    }
    for (uint32_t i = 0; i < SPANNING_FANOUT; i++) {
        a.subtree = spanning_branch(subtree, SPANNING_FANOUT, i);
        spread(r, member, a);
    }
}

static void announce(rank *r)
{
    const world *w = r->world;
    const uint32_t member = r->consensus.member;
    const announcement direct = {.rank = r->id};

    for (uint32_t i = 0; i < ACCEPTORS; i++) {
        if (w->paxos.acceptors[i] != member) {
            network_send(r, consensus_speaker(r, w->paxos.acceptors[i]),
                         frame_new(FRAME_ANNOUNCEMENT, member, &direct, sizeof direct));
        }
    }
    spread(r, member, (announcement){{0, w->count}, r->id});
    spread(r, member, (announcement){{w->count, w->rank_count}, r->id});
}

static void take_announcement(rank *r, const frame *f)
{
    announcement a;

    memcpy(&a, f->payload, sizeof a);
    for (uint32_t i = 0; i < SPANNING_FANOUT && a.subtree.begin != a.subtree.end; i++) {
        spread(r, (uint32_t)f->number, (announcement){spanning_branch(a.subtree, SPANNING_FANOUT, i), a.rank});
    }
    if (r->placement->peer_of[a.rank] != NOBODY) {
        set_speaker(&r->consensus, (uint32_t)f->number, r->placement->peer_of[a.rank]);
    }
}

/* ---------------------------------------------------------------- the core's output */

static bool is_periodic(const mp_message *m)
{
    return m->kind == MP_HEARTBEAT || m->kind == MP_ECHO || m->kind == MP_BEAT || (m->kind == MP_FOLLOW && m->yes);
}

/* The values follow the message in its frame. */
static frame *pack(const rank *r, const mp_message *m)
{
    size_t bytes = sizeof *m;

    for (uint32_t i = 0; i < m->vote_count; i++) {
        bytes += m->votes[i].value.bytes;
    }
    frame *f = frame_new(is_periodic(m) ? FRAME_HEARTBEAT : FRAME_PAXOS, r->consensus.member, NULL, bytes);
    mp_message *copy = memcpy(f->payload, m, sizeof *m);
    char *end = (char *)(copy + 1);

    for (uint32_t i = 0; i < m->vote_count; i++) {
        const mp_value *value = &m->votes[i].value;

        copy->votes[i].value.data = value->bytes > 0 ? memcpy(end, value->data, value->bytes) : NULL;
        end += value->bytes;
    }
    return f;
}

static void append_record(paxos_log *log, mp_record record)
{
    void *value = world_allocate(record.value.bytes, 1);

    record.value.data = record.value.bytes > 0 ? memcpy(value, record.value.data, record.value.bytes) : value;
    log->records = sim_grow(log->records, &log->capacity, log->count + 1, sizeof *log->records);
    log->records[log->count++] = record;
}

static void carry_out(rank *r, const mp_output *out)
{
    consensus *c = &r->consensus;

    for (uint32_t i = 0; i < out->record_count && c->log != NULL; i++) {
        append_record(c->log, out->records[i]);
        c->recorded = out->records[i].number;
    }
    for (uint32_t i = 0; i < out->send_count; i++) {
        uint32_t receivers[MP_RECEIVERS_MAX];
        const uint32_t count = mp_receivers(c->core, out->sends[i].to, receivers);

        for (uint32_t k = 0; k < count; k++) {
            network_send(r, consensus_speaker(r, receivers[k]), pack(r, &out->sends[i].message));
        }
    }
    if (out->serve) {
        world_fail(r->world, "window", "%" PRIu32 " needs an image of this short log", out->serve_to);
    }
}

static void apply(rank *r, mp_value value)
{
    consensus *c = &r->consensus;
    const uint32_t spares = r->world->ranks_a_host;
    command head;

    if (value.type != MP_COMMANDS) {
        return;
    }
    memcpy(&head, value.data, sizeof head);
    if (head.view != c->view.number) {
        return;
    }
    if (head.attempt == 0) {
        c->view.moves = c->view.moves != NULL ? c->view.moves : world_allocate(spares, sizeof *c->view.moves);
        if (!rc_view_get((const uint8_t *)value.data + sizeof head, value.bytes - sizeof head, spares, &c->view)) {
            world_fail(r->world, "state", "the log has a view that is not sound");
        }
        return;
    }
    c->committed = head.attempt;
    if (c->awaited_commit == head.attempt) {
        c->awaited_commit = 0;
        network_after(r, SYNC_TIME, frame_new(FRAME_RECORD_NAMED, head.attempt, NULL, 0));
    }
}

/* Returns false if nothing new is chosen. */
static bool apply_chosen(rank *r)
{
    consensus *c = &r->consensus;
    const uint64_t before = c->applied;

    while (c->applied < mp_chosen(c->core)) {
        apply(r, mp_value_at(c->core, ++c->applied));
    }
    return c->applied > before;
}

static void step(rank *r, mp_event e)
{
    static mp_output out;
    consensus *c = &r->consensus;

    do {
        e.now = r->clock;
        mp_step(c->core, &e, &out);
        carry_out(r, &out);
        e = (mp_event){.kind = out.again ? MP_AGAIN : MP_APPLIED, .number = mp_chosen(c->core)};
    } while (out.again || apply_chosen(r));
    if (c->log != NULL && !c->is_writing && c->log->durable < c->log->count) {
        const uint64_t written = c->log->count;

        c->is_writing = true;
        network_after(r, SYNC_TIME, frame_new(FRAME_LOGGED, c->recorded, &written, sizeof written));
    }
}

/* ---------------------------------------------------------------- events */

static bool propose(rank *r, const void *value, size_t bytes)
{
    const bool may = mp_may_propose(r->consensus.core);

    if (may) {
        step(r, (mp_event){.kind = MP_PROPOSE, .value = {MP_COMMANDS, (uint32_t)bytes, value}});
    }
    return may;
}

bool consensus_propose_view(rank *r, const rc_view *view)
{
    const size_t bytes = sizeof(command) + RC_VIEW_BYTES(view->move_count);
    command *value = world_allocate(1, bytes);

    value->view = view->number - 1;
    rc_view_put((uint8_t *)(value + 1), view);
    const bool is_proposed = propose(r, value, bytes);

    free(value);
    return is_proposed;
}

static void submit_commit(rank *r)
{
    consensus *c = &r->consensus;
    const command commit = {.view = r->placement->view, .attempt = c->unsent_commit};
    const uint32_t leader = mp_leader(c->core);

    if (mp_is_leader(c->core)) {
        c->unsent_commit = propose(r, &commit, sizeof commit) ? 0 : commit.attempt;
    } else if (leader != NOBODY && leader != c->member) {
        c->unsent_commit = 0;
        network_send(r, consensus_speaker(r, leader), frame_new(FRAME_COMMAND, 0, &commit, sizeof commit));
    }
}

void consensus_commit(rank *r, uint64_t attempt)
{
    r->consensus.unsent_commit = r->consensus.awaited_commit = attempt;
    submit_commit(r);
}

void consensus_tick(rank *r)
{
    consensus *c = &r->consensus;

    step(r, (mp_event){.kind = MP_TICK});
    if (c->has_moved && !c->leads && mp_is_leader(c->core)) {
        c->announce_until = r->clock + ANNOUNCE_TIME;
    }
    c->leads = mp_is_leader(c->core);
    if (r->clock >= c->announce_at && r->clock < c->announce_until) {
        c->announce_at = r->clock + ANNOUNCE_PERIOD;
        announce(r);
    }
    if (c->unsent_commit != 0) {
        submit_commit(r);
    }
}

void consensus_frame(rank *r, uint32_t from, const frame *f)
{
    consensus *c = &r->consensus;

    if (f->kind == FRAME_LOGGED) {
        c->is_writing = false;
        c->log->durable = f->payload[0];
        step(r, (mp_event){.kind = MP_PERSISTED, .number = f->number});
    } else if (f->kind == FRAME_COMMAND) {
        (void)propose(r, f->payload, f->bytes);
    } else if (f->kind == FRAME_ANNOUNCEMENT) {
        take_announcement(r, f);
    } else {
        set_speaker(c, (uint32_t)f->number, from);
        step(r, (mp_event){.kind = MP_MESSAGE, .from = (uint32_t)f->number, .message = (const void *)f->payload});
    }
}

void consensus_ended(rank *r, uint32_t peer)
{
    step(r, (mp_event){.kind = MP_ENDED, .from = peer});
}

/* ---------------------------------------------------------------- begin and end */

static mp_options options_of(const world *w, uint32_t member, paxos_log **log)
{
    mp_options o = w->paxos;

    o.self = member;
    o.first = member == o.acceptors[0];
    o.window = LEARNER_WINDOW;
    *log = NULL;
    for (uint32_t i = 0; i < ACCEPTORS; i++) {
        if (o.acceptors[i] == member) {
            o.window = WINDOW;
            o.storage = i + 1;
            *log = &w->logs[i];
        }
    }
    return o;
}

/* The acceptors are the lowest ranks of the first hosts, as by cairn_group_choose. */
void consensus_configure(world *w)
{
    const uint64_t election = w->height <= SMALL_DEPTH ? ELECTION : ELECTION * w->height / 2;
    const uint32_t hosts = w->count / w->ranks_a_host;

    w->heartbeat = election / BEATS_PER_ELECTION;
    w->logs = world_allocate(ACCEPTORS, sizeof *w->logs);
    w->paxos = (mp_options){.count = w->rank_count,
                            .value_max = (uint32_t)(sizeof(command) + RC_VIEW_BYTES(w->ranks_a_host)),
                            .pipeline = PIPELINE,
                            .heartbeat = w->heartbeat,
                            .election = election,
                            .drift = 10,
                            .spares = w->ranks_a_host,
                            .is_absent = is_absent};
    for (uint32_t id = 0; id < w->count; id++) {
        if ((id % w->ranks_a_host * hosts) + host_of_rank(w, id) < ACCEPTORS) {
            w->paxos.acceptors[w->paxos.acceptor_count++] = id;
        }
    }
}

static void replay_log(rank *r, uint64_t storage)
{
    consensus *c = &r->consensus;

    while (c->log->count > c->log->durable) {
        free((void *)c->log->records[--c->log->count].value.data);
    }
    for (size_t i = 0; i < c->log->count; i++) {
        const bool is_sound = mp_restore_chosen(c->core, c->log->records[i].chosen);

        (void)apply_chosen(r);
        mp_restore_applied(c->core, c->applied);
        if (!is_sound || !mp_restore_record(c->core, &c->log->records[i])) {
            world_fail(r->world, "state", "the log of acceptor %" PRIu32 " is refused", c->member);
        }
    }
    mp_restored(c->core, storage, false);
}

void consensus_open(rank *r)
{
    world *w = r->world;
    consensus *c = &r->consensus;
    mp_options options = options_of(w, r->peer, &c->log);

    if (c->log == NULL) {
        options.window = SHORT_WINDOW;
        options.pipeline = SHORT_WINDOW / 2;
    }
    options.seed = chance_draw(&w->random);
    options.context = r;
    free(c->core);
    c->member = r->peer;
    c->core = mp_init(world_allocate(1, mp_bytes(&options)), &options, r->clock);
    c->applied = c->committed = 0;
    c->view = (rc_view){.count = w->count, .ranks = w->rank_count, .moves = c->view.moves};
    if (c->log != NULL && r->peer != r->id) {
        c->has_moved = true;
        c->announce_until = r->clock + ANNOUNCE_TIME;
        replay_log(r, options.storage);
    }
}

void consensus_close(rank *r)
{
    free(r->consensus.core);
    free(r->consensus.speakers);
    free(r->consensus.view.moves);
}

static size_t bytes_with(const rank *r, uint32_t value_max)
{
    paxos_log *log;
    mp_options options = options_of(r->world, r->consensus.member, &log);

    options.value_max = value_max;
    return mp_bytes(&options);
}

size_t consensus_bytes(const rank *r)
{
    return bytes_with(r, 0);
}

size_t consensus_ring_bytes(const rank *r)
{
    return bytes_with(r, RUNTIME_VALUE_MAX) - bytes_with(r, 0);
}
