/* Peers that have ended, from when a kernel reports it until the shell counts them as absent. */
#include "protocols/detector/suspicion/core.h"

#include "foundation/base/array.h"

/* Before an end is acted on, so that the peer's last messages and the ends of other peers of its host
 * arrive first. On this host they are in memory already. */
#define NEAR_GRACE_US UINT64_C(3000)
#define FAR_GRACE_US  UINT64_C(20000)
#define PASS_PAUSE_US UINT64_C(5000) /* ends that arrive within it are passed on together */

uint32_t suspicion_end_index(const cairn_suspicion *core, uint32_t peer)
{
    uint32_t low = 0;

    for (uint32_t high = core->end_count; low < high;) {
        const uint32_t middle = low + ((high - low) / 2);

        if (core->ends[middle].peer < peer) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

bool suspicion_has_ended(const cairn_suspicion *core, uint32_t peer)
{
    const uint32_t at = suspicion_end_index(core, peer);

    return at < core->end_count && core->ends[at].peer == peer;
}

bool suspicion_is_gone(const cairn_suspicion *core, uint32_t peer)
{
    return peer != core->options.self &&
           (core->shell.is_absent(core->shell.context, peer) || suspicion_has_ended(core, peer));
}

static bool is_gone(const void *core, uint32_t peer)
{
    return suspicion_is_gone(core, peer);
}

spanning_peers suspicion_tree(const cairn_suspicion *core)
{
    const cairn_suspicion_options *o = &core->options;

    return (spanning_peers){
        .processes = {.count = o->processes, .fanout = o->fanout, .is_absent = is_gone, .context = core},
        .count = o->count};
}

void suspicion_add_end(cairn_suspicion *core, uint32_t peer, bool is_first_hand)
{
    const cairn_suspicion_shell *shell = &core->shell;

    if (peer == core->options.self || suspicion_is_gone(core, peer) ||
        !CAIRN_RESERVE(core->ends, core->end_capacity, (size_t)core->end_count + 1)) {
        return;
    }
    const uint32_t at = suspicion_end_index(core, peer);
    const bool is_near = shell->host_of(shell->context, peer) == shell->host_of(shell->context, core->options.self);
    const uint64_t graced = core->now + (is_near ? NEAR_GRACE_US : FAR_GRACE_US);
    const uint64_t pass_at = is_first_hand ? graced : core->passed_at + PASS_PAUSE_US;
    /* The witnesses of other ends on that host pass them on only after their own grace. */
    const uint64_t settled = graced + (is_first_hand && !is_near ? FAR_GRACE_US : 0);

    memmove(&core->ends[at + 1], &core->ends[at], (core->end_count++ - at) * sizeof *core->ends);
    core->ends[at] = (ended){.peer = peer, .is_first_hand = is_first_hand};
    core->ends_since = core->now >= core->ends_settled ? core->now : core->ends_since;
    core->ends_settled = settled > core->ends_settled ? settled : core->ends_settled;
    core->pass_at = pass_at < core->pass_at ? pass_at : core->pass_at;
    core->informed = SUSPICION_NONE;
    core->tells_leader = core->tells_leader || is_first_hand;
    core->review_at = 0;
    shell->ended(shell->context, peer);
}

void suspicion_take_ends(cairn_suspicion *core, uint32_t from, const cairn_suspicion_message *message)
{
    uint32_t shared = 0;

    for (uint32_t i = 0; i < message->count; i++) {
        suspicion_add_end(core, message->suspects[i].peer, false);
        shared += suspicion_has_ended(core, message->suspects[i].peer) ? 1 : 0;
    }
    if (shared == core->end_count) {
        core->informed = from;
    }
}

static void remove_end(cairn_suspicion *core, uint32_t peer)
{
    if (suspicion_has_ended(core, peer)) {
        const uint32_t at = suspicion_end_index(core, peer);

        memmove(&core->ends[at], &core->ends[at + 1], (--core->end_count - at) * sizeof *core->ends);
    }
}

/* A spare may have ended before the view that gives it a process arrives. */
void suspicion_move_end(cairn_suspicion *core, uint32_t peer, uint32_t from)
{
    const bool has_ended = suspicion_has_ended(core, from);
    const bool is_first_hand = has_ended && core->ends[suspicion_end_index(core, from)].is_first_hand;

    remove_end(core, peer);
    remove_end(core, from);
    if (has_ended) {
        suspicion_add_end(core, peer, is_first_hand);
    }
}

void suspicion_drop_absent_ends(cairn_suspicion *core)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < core->end_count; i++) {
        if (!core->shell.is_absent(core->shell.context, core->ends[i].peer)) {
            core->ends[kept++] = core->ends[i];
        }
    }
    core->end_count = kept;
}

static void send_ends(const cairn_suspicion *core, uint32_t to, const cairn_suspicion_message *message)
{
    if (to != SUSPICION_NONE && to != core->options.self && to != core->informed && !suspicion_is_gone(core, to)) {
        core->shell.send(core->shell.context, to, message);
    }
}

/* The tree may be cut by ends that are not known here, so a witness also tells the leader directly. */
static void tell_leader(const cairn_suspicion *core, const cairn_suspicion_message *message)
{
    const cairn_suspicion_group *group = &core->group;

    if (group->leader != SUSPICION_NONE && !suspicion_is_gone(core, group->leader)) {
        send_ends(core, group->leader, message);
        return;
    }
    for (uint32_t i = 0; i < group->voter_count; i++) {
        send_ends(core, group->voters[i], message);
    }
}

/* All ends are sent each time, since every end may give this rank new neighbours. */
void suspicion_pass_ends(cairn_suspicion *core)
{
    const spanning_peers tree = suspicion_tree(core);
    const uint32_t self = core->options.self;
    cairn_suspect *suspects = core->now >= core->pass_at ? calloc((size_t)core->end_count + 1, sizeof *suspects) : NULL;
    const cairn_suspicion_message message = {.kind = SUSPICION_ENDS, .count = core->end_count, .suspects = suspects};

    if (suspects == NULL) {
        return;
    }
    for (uint32_t i = 0; i < core->end_count; i++) {
        suspects[i].peer = core->ends[i].peer;
    }
    if (message.count > 0) {
        if (core->tells_leader) {
            tell_leader(core, &message);
        }
        send_ends(core, spanning_peers_parent(&tree, self), &message);
        for (uint32_t child = self; (child = spanning_peers_next_child(&tree, self, child)) != SPANNING_NONE;) {
            send_ends(core, child, &message);
        }
    }
    free(suspects);
    core->tells_leader = false;
    core->passed_at = core->now;
    core->pass_at = CAIRN_ACCRUAL_NEVER;
}
