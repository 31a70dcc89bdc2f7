/* Which peers a rank watches, and their slots. */
#include "protocols/detector/suspicion/core.h"

#include "foundation/base/array.h"

/* Consecutive ranks, so that one of them is on another host also when ranks are dealt to the hosts in turn. */
#define DISTANT_PEERS 2

uint32_t suspicion_index(const cairn_suspicion *core, uint32_t peer)
{
    uint32_t low = 0;

    for (uint32_t high = core->watched_count; low < high;) {
        const uint32_t middle = low + ((high - low) / 2);

        if (core->watched[middle].peer < peer) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

watched *suspicion_find(const cairn_suspicion *core, uint32_t peer)
{
    const uint32_t at = suspicion_index(core, peer);

    return at < core->watched_count && core->watched[at].peer == peer ? &core->watched[at] : NULL;
}

static watched *find_or_add(cairn_suspicion *core, uint32_t peer)
{
    if (peer == SUSPICION_NONE || peer == core->options.self || suspicion_is_gone(core, peer)) {
        return NULL;
    }
    const uint32_t at = suspicion_index(core, peer);

    if (suspicion_find(core, peer) == NULL) {
        if (!CAIRN_RESERVE(core->watched, core->watched_capacity, (size_t)core->watched_count + 1)) {
            return NULL;
        }
        memmove(&core->watched[at + 1], &core->watched[at], (core->watched_count++ - at) * sizeof *core->watched);
        core->watched[at] = (watched){.peer = peer, .slot = SUSPICION_NONE, .accuser = SUSPICION_NONE};
    }
    return &core->watched[at];
}

static bool add_slots(cairn_suspicion *core)
{
    const uint32_t count = core->slot_count + (core->slot_count / 2) + 4;
    void *memory = malloc(cairn_accrual_bytes(count, core->options.accrual.window));

    if (memory == NULL || !CAIRN_RESIZE(core->slots, count)) {
        free(memory);
        return false;
    }
    cairn_accrual *grown = cairn_accrual_grow(memory, count, core->accrual);

    free(core->accrual);
    core->accrual = grown;
    while (core->slot_count < count) {
        core->slots[core->slot_count++] = SUSPICION_NONE;
    }
    return true;
}

static bool take_slot(cairn_suspicion *core, watched *w)
{
    uint32_t slot = 0;

    while (slot < core->slot_count && core->slots[slot] != SUSPICION_NONE) {
        slot++;
    }
    if (slot == core->slot_count && !add_slots(core)) {
        return false;
    }
    core->slots[slot] = w->peer;
    w->slot = slot;
    return true;
}

static void release_slot(cairn_suspicion *core, const watched *w)
{
    if (w->slot != SUSPICION_NONE) {
        core->shell.unwatch(core->shell.context, w->slot);
        core->slots[w->slot] = SUSPICION_NONE;
    }
    core->report_at = w->silence.is_suspected ? 0 : core->report_at;
}

void suspicion_drop(cairn_suspicion *core, uint32_t peer)
{
    watched *w = suspicion_find(core, peer);

    if (w != NULL) {
        release_slot(core, w);
        memmove(w, w + 1, (size_t)(&core->watched[--core->watched_count] - w) * sizeof *w);
    }
    core->review_at = 0;
}

static void restart_judging(cairn_suspicion *core, watched *w, uint8_t roles)
{
    const cairn_suspicion_shell *shell = &core->shell;

    core->report_at = w->silence.is_suspected ? 0 : core->report_at;
    w->silence = (silence){0};
    w->heard = shell->heard(shell->context, w->peer);
    w->has_answered = false;
    w->is_examined = roles == ROLE_JUDGED;
    cairn_accrual_forget(core->accrual, w->slot, core->now);
    cairn_accrual_heard(core->accrual, w->slot, core->now);
    cairn_accrual_known(core->accrual, w->slot, shell->ask(shell->context, w->slot, false));
}

/* false: there is no memory for a slot. */
static bool set_roles(cairn_suspicion *core, watched *w, uint8_t roles)
{
    const bool is_new = w->slot == SUSPICION_NONE;
    const unsigned changed = roles ^ w->roles;

    if (is_new && !take_slot(core, w)) {
        return false;
    }
    if ((is_new || (changed & ROLE_HELD) != 0) &&
        !core->shell.watch(core->shell.context, w->slot, w->peer, (roles & ROLE_HELD) != 0)) {
        suspicion_add_end(core, w->peer, true);
    }
    if ((changed & ROLE_JUDGED) != 0) {
        restart_judging(core, w, roles);
    }
    w->roles = roles;
    return true;
}

watched *suspicion_examine(cairn_suspicion *core, uint32_t peer)
{
    watched *w = find_or_add(core, peer);

    if (w == NULL || (w->roles & ROLE_JUDGED) != 0) {
        return w;
    }
    if (!set_roles(core, w, w->roles | ROLE_JUDGED)) {
        suspicion_drop(core, peer);
        return NULL;
    }
    w->is_examined = true;
    return w;
}

static void want(cairn_suspicion *core, uint32_t peer, uint8_t roles)
{
    watched *w = find_or_add(core, peer);

    if (w != NULL) {
        w->wanted |= roles;
    }
}

static bool votes(const cairn_suspicion *core, uint32_t peer)
{
    for (uint32_t i = 0; i < core->group.voter_count; i++) {
        if (core->group.voters[i] == peer) {
            return true;
        }
    }
    return false;
}

static void want_neighbour(cairn_suspicion *core, uint32_t peer)
{
    want(core, peer, votes(core, peer) ? ROLE_HELD : ROLE_HELD | ROLE_JUDGED);
}

static void want_as_leader(cairn_suspicion *core, const spanning_peers *tree)
{
    want(core, spanning_peers_root(tree), ROLE_HELD | ROLE_JUDGED);
    for (uint32_t i = 0; i < core->group.voter_count; i++) {
        want(core, core->group.voters[i], ROLE_HELD | ROLE_JUDGED);
    }
    /* Children are higher than their parent, so they are inserted behind it. */
    for (uint32_t i = 0; i < core->watched_count; i++) {
        const watched w = core->watched[i];

        if (w.is_examined || core->now < w.accused_until) {
            core->watched[i].wanted |= ROLE_JUDGED;
        }
        for (uint32_t child = w.peer; w.silence.is_expanded && !suspicion_is_gone(core, w.peer) &&
                                      (child = spanning_peers_next_child(tree, w.peer, child)) != SPANNING_NONE;) {
            want(core, child, ROLE_JUDGED);
        }
    }
}

static void want_all(cairn_suspicion *core)
{
    const cairn_suspicion_options *o = &core->options;
    const spanning_peers tree = suspicion_tree(core);

    want_neighbour(core, spanning_peers_parent(&tree, o->self));
    for (uint32_t child = o->self; (child = spanning_peers_next_child(&tree, o->self, child)) != SPANNING_NONE;) {
        want_neighbour(core, child);
    }
    for (uint32_t i = 0; i < DISTANT_PEERS; i++) {
        want(core, (o->self + (o->count / 2) + i) % o->count, ROLE_HELD);
    }
    if (suspicion_leads(core)) {
        want_as_leader(core, &tree);
    } else if (votes(core, o->self)) {
        want(core, core->followed, ROLE_HELD | ROLE_JUDGED);
    }
}

void suspicion_review(cairn_suspicion *core)
{
    uint32_t kept = 0;

    core->review_at = core->now + core->options.accrual.heartbeat_us;
    suspicion_drop_absent_ends(core);
    want_all(core);
    for (uint32_t i = 0; i < core->watched_count; i++) {
        watched w = core->watched[i];

        if (w.wanted == 0 || suspicion_is_gone(core, w.peer) || !set_roles(core, &w, w.wanted)) {
            release_slot(core, &w);
            continue;
        }
        w.wanted = 0;
        core->watched[kept++] = w;
    }
    core->watched_count = kept;
}
