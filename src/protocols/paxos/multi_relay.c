/* The relay of Multi-Paxos: learners get the leader's ballot and the chosen values over the spanning
 * tree. See "relaying" in multi.h.
 *
 * Only values that are chosen are passed on, and only acceptors answer the leader's heartbeats, so
 * safety does not depend on this file. */
#include "protocols/paxos/multi_core.h"

#include "protocols/spanning/peers.h"

#define EXPIRY_ELECTIONS 2  /* a follower that is silent for so long is dropped */
#define SEEKERS          16 /* without a leader: requests to the acceptors for each level of the tree */

static spanning_peers tree_of(const mp *core)
{
    const mp_options *o = &core->options;

    return (spanning_peers){.processes = {.count = o->count - o->spares,
                                          .fanout = o->fanout != 0 ? o->fanout : SPANNING_FANOUT,
                                          .is_absent = o->is_absent,
                                          .context = o->context},
                            .count = o->count};
}

static bool is_absent(const mp *core, uint32_t process)
{
    return core->options.is_absent != NULL && core->options.is_absent(core->options.context, process);
}

/* The ballot of a leader that is known to be alive, or PX_NONE. */
static px_ballot live_ballot(const mp *core)
{
    if (core->role == MP_LEADING) {
        return core->ballot;
    }
    return core->leader != MP_NOBODY && core->now < core->leader_heard + core->options.election ? core->leads_with
                                                                                                : PX_NONE;
}

void mp_relay_init(mp *core)
{
    core->relay->upstream = core->relay->parent = MP_NOBODY;
}

/* ---------------------------------------------------------------- serving followers */

static mp_follower *find_follower(const mp *core, uint32_t process)
{
    for (uint32_t i = 0; i < core->relay->follower_count; i++) {
        if (core->relay->followers[i].process == process) {
            return &core->relay->followers[i];
        }
    }
    return NULL;
}

static void send_beat(mp *core, uint32_t to, mp_output *out)
{
    mp_emit(core, out, to, MP_BEAT)->ballot = live_ballot(core);
}

/* A learner for which the table has no capacity is answered all the same, and so polls. */
void mp_on_follow(mp *core, uint32_t from, const mp_message *m, mp_output *out)
{
    mp_relay *relay = core->relay;
    mp_follower *follower = find_follower(core, from);

    if (follower == NULL && relay->follower_count < MP_FOLLOWERS_MAX) {
        follower = &relay->followers[relay->follower_count++];
        *follower = (mp_follower){.process = from};
    }
    if (follower != NULL) {
        follower->expires = core->now + (EXPIRY_ELECTIONS * core->options.election);
        follower->answered = m->yes ? core->now : follower->answered;
    }
    if (!m->yes) {
        send_beat(core, from, out);
    }
}

static void drop_silent_followers(mp *core)
{
    mp_relay *relay = core->relay;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < relay->follower_count; i++) {
        if (core->now < relay->followers[i].expires) {
            relay->followers[kept++] = relay->followers[i];
        }
    }
    relay->follower_count = kept;
}

static void push_chosen(mp *core, mp_output *out)
{
    mp_relay *relay = core->relay;
    mp_message *m = mp_emit(core, out, MP_TO_FOLLOWERS, MP_LEARN);

    m->ballot = mp_ballot(core);
    while (relay->pushed < core->chosen) {
        const mp_place *place = mp_find(core, relay->pushed + 1);

        if (place != NULL && !mp_tell(core, m, place, PX_CHOSEN)) {
            break;
        }
        relay->pushed++;
    }
}

static bool is_beat_due(const mp *core)
{
    const px_ballot ballot = live_ballot(core);

    return core->relay->follower_count > 0 &&
           (core->now >= core->relay->beat_at || (ballot != PX_NONE && ballot != core->relay->announced));
}

static bool is_notice_due(const mp *core)
{
    return core->role == MP_LEADING && core->relay->relays != 0 && core->relay->noticed < core->chosen;
}

bool mp_relay_left(const mp *core)
{
    return core->relay->pushed < core->chosen || is_notice_due(core) || is_beat_due(core);
}

/* Values go before a beat, which would otherwise make the followers fetch them. */
void mp_relay_pump(mp *core, mp_output *out)
{
    mp_relay *relay = core->relay;

    if (is_notice_due(core) && mp_room_to_send(out)) {
        mp_emit(core, out, MP_TO_RELAYS, MP_CHOSEN)->ballot = core->ballot;
        relay->noticed = core->chosen;
    }
    if (relay->follower_count == 0) {
        relay->pushed = core->chosen;
    }
    if (relay->pushed < core->chosen && mp_room_to_send(out)) {
        push_chosen(core, out);
    }
    if (relay->pushed == core->chosen && is_beat_due(core) && mp_room_to_send(out)) {
        drop_silent_followers(core);
        send_beat(core, MP_TO_FOLLOWERS, out);
        relay->announced = live_ballot(core);
        relay->beat_at = core->now + core->options.heartbeat;
    }
}

void mp_relay_installed(mp *core)
{
    core->relay->pushed = core->chosen;
    core->relay->beat_at = core->now;
    core->relay->has_installed = true;
}

void mp_note_relay(mp *core, uint32_t index, bool has_followers)
{
    core->relay->relays &= ~(1U << index);
    core->relay->relays |= has_followers ? 1U << index : 0;
}

uint32_t mp_receivers(const mp *core, uint32_t to, uint32_t receivers[MP_RECEIVERS_MAX])
{
    uint32_t count = 0;

    if (to == MP_TO_FOLLOWERS) {
        for (; count < core->relay->follower_count; count++) {
            receivers[count] = core->relay->followers[count].process;
        }
    } else if (to == MP_TO_ACCEPTORS || to == MP_TO_RELAYS) {
        for (uint32_t i = 0; i < core->options.acceptor_count; i++) {
            if (i != core->index && (to == MP_TO_ACCEPTORS || (core->relay->relays >> i & 1U) != 0)) {
                receivers[count++] = core->options.acceptors[i];
            }
        }
    } else {
        receivers[count++] = to;
    }
    return count;
}

uint64_t mp_relay_heard(const mp *core, uint32_t process)
{
    const mp_follower *follower = find_follower(core, process);

    if (process == core->relay->upstream) {
        return core->relay->upstream_heard;
    }
    return follower != NULL ? follower->answered : 0;
}

/* ---------------------------------------------------------------- following */

static bool is_attached(const mp *core)
{
    const mp_relay *relay = core->relay;

    return relay->upstream != MP_NOBODY && core->now < relay->attached_until && !is_absent(core, relay->upstream);
}

static void attach(mp *core, uint32_t upstream)
{
    mp_relay *relay = core->relay;

    relay->upstream = upstream;
    relay->upstream_heard = 0;
    relay->attached_until = core->now + core->options.election;
    relay->tries = 0;
}

static void request_beats(mp *core, uint32_t from, mp_output *out)
{
    if (from != MP_NOBODY) {
        (void)mp_emit(core, out, from, MP_FOLLOW);
    }
}

/* The acceptors in turn. Learners begin at different ones. */
static uint32_t next_acceptor(mp *core)
{
    const mp_options *o = &core->options;

    for (uint32_t i = 0; i < o->acceptor_count; i++) {
        const uint32_t acceptor = o->acceptors[(o->self + core->relay->turn++) % o->acceptor_count];

        if (!is_absent(core, acceptor)) {
            return acceptor;
        }
    }
    return MP_NOBODY;
}

/* The grandparent is tried once. The ancestors above it may all be on the host that was lost. */
static uint32_t next_upstream(mp *core, const spanning_peers *tree)
{
    mp_relay *relay = core->relay;
    const bool has_grandparent = relay->tries++ == 0 && relay->parent < core->options.self;
    const uint32_t grandparent = has_grandparent ? spanning_peers_parent(tree, relay->parent) : SPANNING_NONE;

    return grandparent != SPANNING_NONE ? grandparent : next_acceptor(core);
}

/* The upstream may be cut off from a leader that this learner could reach. But if there is no leader,
 * all learners are here, so each asks the less often the smaller its share of the tree is. Only the
 * few followers of acceptors ask at once. */
static void seek_leader(mp *core, const spanning_peers *tree, mp_output *out)
{
    const uint32_t self = core->options.self;
    const uint64_t subtree = self < tree->processes.count ? spanning_end(&tree->processes, self) - self : 1;
    mp_relay *relay = core->relay;
    const uint64_t delay = mp_is_acceptor(core, relay->upstream) ? 0 : 1 + (core->options.count / (SEEKERS * subtree));

    if (live_ballot(core) != PX_NONE || relay->seek_at == 0) {
        relay->seek_at = core->now + ((delay + 1) * core->options.election);
    } else if (core->now >= relay->seek_at) {
        relay->seek_at = core->now + (delay * core->options.election);
        request_beats(core, next_acceptor(core), out);
    }
}

/* Once a heartbeat period, and when a process has ended. */
void mp_check_upstream(mp *core, mp_output *out)
{
    const spanning_peers tree = tree_of(core);
    const uint32_t above = spanning_peers_parent(&tree, core->options.self);
    const uint32_t parent = above != SPANNING_NONE ? above : core->leader;
    mp_relay *relay = core->relay;

    relay->check_at = core->now + core->options.heartbeat;
    if (parent != relay->parent) {
        relay->parent = parent;
        relay->return_at = core->now;
        if (parent != MP_NOBODY && !is_attached(core)) {
            attach(core, parent);
        }
    }
    if (!is_attached(core)) {
        request_beats(core, next_upstream(core, &tree), out);
    } else if (relay->upstream_heard == 0 || core->now > relay->upstream_heard + (3 * core->options.heartbeat / 2)) {
        request_beats(core, relay->upstream, out);
    } else {
        seek_leader(core, &tree, out);
    }
    if ((parent != relay->upstream || !is_attached(core)) && core->now >= relay->return_at) {
        relay->return_at = core->now + core->options.election;
        request_beats(core, parent, out);
    }
}

/* A learner has no log, so what has left its window comes as an image. Under load the next image
 * would be out of date as well when it arrives: the leader's log closes that gap. */
static void fetch_missing(mp *core, uint32_t from, uint64_t chosen, mp_output *out)
{
    mp_relay *relay = core->relay;

    mp_learn_to(core, chosen, PX_CHOSEN);
    if (chosen <= core->chosen) {
        relay->has_installed = false;
    } else if (core->now >= core->fetch_not_before) {
        const bool needs_log = relay->has_installed && !mp_is_acceptor(core, from) && core->leader != MP_NOBODY &&
                               chosen - core->chosen >= core->options.window;

        relay->has_installed = false;
        mp_ask_for_missing(core, needs_log ? core->leader : from, chosen, out);
    }
}

/* Beats come only from acceptors and ancestors, since only those are asked: there are no cycles. */
void mp_on_beat(mp *core, uint32_t from, const mp_message *m, mp_output *out)
{
    mp_relay *relay = core->relay;
    const bool has_leader = m->ballot != PX_NONE && m->ballot >= core->leads_with;

    if (core->index != MP_NOBODY) {
        return;
    }
    if (from == relay->upstream || !is_attached(core) ||
        (has_leader && (from == relay->parent || live_ballot(core) == PX_NONE))) {
        attach(core, from);
        relay->upstream_heard = core->now;
        mp_emit(core, out, from, MP_FOLLOW)->yes = true;
    }
    if (has_leader) {
        mp_note_leader(core, px_owner(m->ballot), m->ballot);
    }
    fetch_missing(core, from, m->chosen, out);
}
