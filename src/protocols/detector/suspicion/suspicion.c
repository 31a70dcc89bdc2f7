/* The failure detector's looks and messages: reports to the leader, and its list of suspects. */
#include "protocols/detector/suspicion/core.h"

#include <stdlib.h>
#include <string.h>

#define REPORT_US      UINT64_C(250000) /* between two reports of the same suspects */
#define REPORTS_MISSED 4                /* then the leader forgets an accusation that it has refuted */

cairn_suspicion *cairn_suspicion_new(const cairn_suspicion_options *options, const cairn_suspicion_shell *shell,
                                     uint64_t now_us)
{
    cairn_suspicion *core = malloc(sizeof *core);
    void *memory = malloc(cairn_accrual_bytes(0, options->accrual.window));

    if (core == NULL || cairn_accrual_init(memory, 0, &options->accrual, now_us) == NULL) {
        free(memory);
        free(core);
        return NULL;
    }
    *core = (cairn_suspicion){.options = *options,
                              .shell = *shell,
                              .now = now_us,
                              .group = {.leader = SUSPICION_NONE},
                              .followed = SUSPICION_NONE,
                              .accrual = memory,
                              .pass_at = CAIRN_ACCRUAL_NEVER,
                              .informed = SUSPICION_NONE};
    return core;
}

void cairn_suspicion_free(cairn_suspicion *core)
{
    if (core != NULL) {
        free(core->watched);
        free(core->slots);
        free(core->accrual);
        free(core->ends);
        free(core);
    }
}

static void advance(cairn_suspicion *core, uint64_t now_us)
{
    core->now = now_us > core->now ? now_us : core->now;
}

/* ---------------------------------------------------------------- reports */

static void report(cairn_suspicion *core)
{
    cairn_suspicion_message message = {.kind = SUSPICION_REPORT};
    cairn_suspect *suspects = calloc((size_t)core->watched_count + 1, sizeof *suspects);

    if (suspects == NULL) {
        return;
    }
    for (uint32_t i = 0; i < core->watched_count; i++) {
        const watched *w = &core->watched[i];

        if (w->silence.is_suspected && w->peer != core->group.leader) {
            suspects[message.count++] = (cairn_suspect){.peer = w->peer,
                                                        .silence_ms = (uint32_t)(suspicion_silence(core, w) / 1000),
                                                        .is_unreachable = w->silence.is_host_down};
        }
    }
    message.suspects = suspects;
    if (message.count > 0 || core->has_reported) {
        core->shell.send(core->shell.context, core->group.leader, &message);
    }
    core->has_reported = message.count > 0;
    core->report_at = core->has_reported ? core->now + REPORT_US : CAIRN_ACCRUAL_NEVER;
    free(suspects);
}

static bool names(const cairn_suspicion_message *message, uint32_t peer)
{
    for (uint32_t i = 0; i < message->count; i++) {
        if (message->suspects[i].peer == peer) {
            return true;
        }
    }
    return false;
}

/* The leader's own neighbours, and peers that have answered it, keep their usual timeout. */
static void accuse(cairn_suspicion *core, uint32_t from, const cairn_suspect *suspect)
{
    watched *w = suspicion_examine(core, suspect->peer);

    if (w == NULL) {
        return;
    }
    w->accuser = from;
    w->accused_until = core->now + (REPORTS_MISSED * REPORT_US);
    if (w->is_examined && !w->has_answered && !w->silence.confirms) {
        const uint64_t reported = (uint64_t)suspect->silence_ms * 1000;
        const uint64_t own = suspicion_silence(core, w);

        w->silence.confirms = true;
        w->silence.reported = reported > own ? reported - own : 0;
    }
    /* The verdict may come before the kernel is found unreachable, and so only a later report may say that. */
    if (suspect->is_unreachable && !w->has_answered && !w->silence.is_host_down) {
        suspicion_mark_host_down(core, suspect->peer);
    }
}

static void take_report(cairn_suspicion *core, uint32_t from, const cairn_suspicion_message *message)
{
    for (uint32_t i = 0; i < core->watched_count; i++) {
        watched *w = &core->watched[i];

        if (w->accuser == from && !names(message, w->peer)) {
            w->accuser = SUSPICION_NONE;
            w->accused_until = 0;
            w->is_examined = w->silence.confirms = false;
            core->review_at = 0;
        }
    }
    for (uint32_t i = 0; i < message->count; i++) {
        accuse(core, from, &message->suspects[i]);
    }
}

/* ---------------------------------------------------------------- the leader's list */

static void examine_host(cairn_suspicion *core, uint32_t silent, bool is_host_down)
{
    const cairn_suspicion_shell *shell = &core->shell;
    const uint32_t host = shell->host_of(shell->context, silent);

    for (uint32_t peer = 0; peer < core->options.count; peer++) {
        watched *w = shell->host_of(shell->context, peer) == host ? suspicion_examine(core, peer) : NULL;

        if (w != NULL) {
            w->silence.is_host_known = true;
            w->silence.is_host_down = w->silence.is_host_down || is_host_down;
        }
    }
}

/* It has been silent for long enough to have failed, and has not shown that it is only stalled. */
static bool is_doubtful(const cairn_suspicion *core, const watched *w)
{
    return (w->roles & ROLE_JUDGED) != 0 && !w->silence.is_stalled &&
           (w->silence.confirms || suspicion_silence(core, w) >= core->options.accrual.floor_us);
}

static void expand(cairn_suspicion *core)
{
    for (uint32_t i = 0; i < core->watched_count; i++) {
        watched *w = &core->watched[i];
        const uint32_t peer = w->peer;

        if (w->silence.is_expanded || !is_doubtful(core, w)) {
            continue;
        }
        w->silence.is_expanded = true;
        core->review_at = 0;
        if (!w->silence.is_host_known) {
            examine_host(core, peer, w->silence.is_host_down);
            i = suspicion_index(core, peer);
        }
    }
}

/* Peers that are slow again and again must not hold a suspect back for ever. */
static void list_silent(cairn_suspicion *core)
{
    bool has_new = false;
    bool is_open = false;

    for (uint32_t i = 0; i < core->watched_count; i++) {
        const watched *w = &core->watched[i];

        has_new = has_new || (w->silence.is_suspected && !w->silence.is_listed);
        is_open = is_open || (!w->silence.is_suspected && (w->is_examined || is_doubtful(core, w)));
    }
    if (has_new && core->list_at == 0) {
        core->list_at = core->now + core->options.accrual.ceiling_us;
    }
    if (has_new && is_open && core->now < core->list_at) {
        return;
    }
    core->list_at = 0;
    for (uint32_t i = 0; i < core->watched_count; i++) {
        core->watched[i].silence.is_listed = core->watched[i].silence.is_suspected;
    }
}

static void list_ends(cairn_suspicion *core)
{
    for (uint32_t i = 0; i < core->end_count && core->now >= core->ends_settled; i++) {
        core->ends[i].is_listed = true;
    }
}

/* ---------------------------------------------------------------- events */

static void stop_leading(cairn_suspicion *core)
{
    for (uint32_t i = 0; i < core->watched_count; i++) {
        watched *w = &core->watched[i];

        w->is_examined = w->silence.confirms = w->silence.is_listed = false;
        w->silence.is_expanded = w->silence.is_host_known = false;
        w->accuser = SUSPICION_NONE;
        w->accused_until = 0;
    }
    for (uint32_t i = 0; i < core->end_count; i++) {
        core->ends[i].is_listed = false;
    }
    core->list_at = 0;
}

/* The old leader has been silent for long, but only towards this rank perhaps: it is asked once more. */
static void begin_to_lead(cairn_suspicion *core)
{
    watched *w = suspicion_find(core, core->followed);

    if (w != NULL && (w->roles & ROLE_JUDGED) != 0) {
        const uint64_t until = suspicion_silence(core, w) + (3 * core->options.accrual.heartbeat_us / 2);
        const uint64_t allowed = cairn_accrual_allowed(core->accrual, w->slot);

        cairn_accrual_forgive(core->accrual, w->slot, until > allowed ? until - allowed : 0);
        w->silence.ping_at = 0;
    }
}

static void meet_leader(cairn_suspicion *core, uint32_t leader)
{
    if (suspicion_leads(core)) {
        stop_leading(core);
    }
    if (leader == core->options.self) {
        begin_to_lead(core);
    } else if (leader != SUSPICION_NONE) {
        core->followed = leader;
        core->report_at = 0;
        for (uint32_t i = 0; i < core->end_count; i++) {
            core->tells_leader = core->tells_leader || core->ends[i].is_first_hand;
        }
        core->pass_at = core->tells_leader && core->pass_at == CAIRN_ACCRUAL_NEVER ? core->now : core->pass_at;
    }
}

/* A new neighbour may turn out to have ended, which changes the neighbours again. */
static void review(cairn_suspicion *core)
{
    while (core->now >= core->review_at) {
        suspicion_review(core);
    }
}

void cairn_suspicion_look(cairn_suspicion *core, const cairn_suspicion_group *group, uint64_t now_us, uint64_t more_us)
{
    advance(core, now_us);
    core->more = more_us;
    cairn_accrual_look(core->accrual, core->now);
    if (group->leader != core->group.leader) {
        meet_leader(core, group->leader);
    }
    if (memcmp(group, &core->group, sizeof *group) != 0) {
        core->group = *group;
        core->review_at = 0;
    }
    review(core);
    for (uint32_t i = 0; i < core->watched_count; i++) {
        if ((core->watched[i].roles & ROLE_JUDGED) != 0) {
            suspicion_judge(core, &core->watched[i]);
        }
    }
    if (suspicion_leads(core)) {
        expand(core);
        review(core);
        list_silent(core);
        list_ends(core);
    } else if (core->now >= core->report_at && group->leader != SUSPICION_NONE) {
        report(core);
    }
    suspicion_pass_ends(core);
}

uint64_t cairn_suspicion_due(const cairn_suspicion *core)
{
    const bool settles = suspicion_leads(core) && core->ends_settled > core->now;

    if (core->review_at == 0) {
        return core->now;
    }
    return settles && core->ends_settled < core->pass_at ? core->ends_settled : core->pass_at;
}

void cairn_suspicion_receive(cairn_suspicion *core, uint32_t from, const cairn_suspicion_message *message,
                             uint64_t now_us)
{
    watched *w = suspicion_find(core, from);

    advance(core, now_us);
    /* A ping is no sign of life: a peer that hears nothing sends them too. */
    if (message->kind == SUSPICION_PING) {
        core->shell.send(core->shell.context, from, &(cairn_suspicion_message){.kind = SUSPICION_PONG});
    } else if (message->kind == SUSPICION_PONG && w != NULL && (w->roles & ROLE_JUDGED) != 0) {
        suspicion_hear(core, w, core->now);
    } else if (message->kind == SUSPICION_REPORT && suspicion_leads(core)) {
        take_report(core, from, message);
    } else if (message->kind == SUSPICION_ENDS) {
        suspicion_take_ends(core, from, message);
    }
}

void cairn_suspicion_exited(cairn_suspicion *core, uint32_t slot, uint64_t now_us)
{
    advance(core, now_us);
    if (slot < core->slot_count && core->slots[slot] != SUSPICION_NONE) {
        suspicion_add_end(core, core->slots[slot], true);
    }
}

void cairn_suspicion_moved(cairn_suspicion *core, uint32_t peer, uint32_t from, uint64_t now_us)
{
    advance(core, now_us);
    core->options.self = core->options.self == from ? peer : core->options.self;
    core->followed = core->followed == peer || core->followed == from ? SUSPICION_NONE : core->followed;
    if (core->group.leader == from && core->options.self == peer) {
        core->group.leader = peer;
    }
    suspicion_drop(core, peer);
    suspicion_drop(core, from);
    suspicion_move_end(core, peer, from);
}

/* ---------------------------------------------------------------- results */

uint32_t cairn_suspicion_next_suspect(const cairn_suspicion *core, uint32_t first)
{
    uint32_t silent = suspicion_index(core, first);
    uint32_t end = suspicion_end_index(core, first);

    while (silent < core->watched_count && !core->watched[silent].silence.is_listed) {
        silent++;
    }
    while (end < core->end_count && !core->ends[end].is_listed) {
        end++;
    }
    const uint32_t one = silent < core->watched_count ? core->watched[silent].peer : SUSPICION_NONE;

    return end < core->end_count && core->ends[end].peer < one ? core->ends[end].peer : one;
}

uint32_t cairn_suspicion_next_ended(const cairn_suspicion *core, uint32_t first)
{
    const uint32_t at = suspicion_end_index(core, first);

    return at < core->end_count ? core->ends[at].peer : SUSPICION_NONE;
}

uint64_t cairn_suspicion_silence(const cairn_suspicion *core, uint32_t peer)
{
    const watched *w = suspicion_find(core, peer);

    if (suspicion_has_ended(core, peer)) {
        return core->now - core->ends_since;
    }
    return w != NULL && (w->roles & ROLE_JUDGED) != 0 ? w->silence.reported + suspicion_silence(core, w) : 0;
}

uint32_t cairn_suspicion_watched(const cairn_suspicion *core)
{
    return core->watched_count;
}

size_t cairn_suspicion_bytes(const cairn_suspicion *core)
{
    return sizeof *core + (core->watched_capacity * sizeof *core->watched) + (core->end_capacity * sizeof *core->ends) +
           (core->slot_count * sizeof *core->slots) +
           cairn_accrual_bytes(core->slot_count, core->options.accrual.window);
}

static const char *check_watched(const cairn_suspicion *core, uint32_t index)
{
    const watched *w = &core->watched[index];

    if (index > 0 && core->watched[index - 1].peer >= w->peer) {
        return "the watched peers are out of order";
    }
    if (w->slot >= core->slot_count || core->slots[w->slot] != w->peer) {
        return "a watched peer has no slot of its own";
    }
    if (!suspicion_leads(core) && (w->is_examined || w->silence.is_listed)) {
        return "a rank that does not lead examines or lists a peer";
    }
    if (w->silence.is_suspected ? (w->roles & ROLE_JUDGED) == 0 : w->silence.is_listed) {
        return "a peer is listed without a verdict";
    }
    return NULL;
}

bool cairn_suspicion_check(const cairn_suspicion *core, const char **broken)
{
    const char *fault = NULL;

    (void)cairn_accrual_check(core->accrual, &fault);
    for (uint32_t i = 0; fault == NULL && i < core->watched_count; i++) {
        fault = check_watched(core, i);
    }
    if (broken != NULL) {
        *broken = fault;
    }
    return fault == NULL;
}
