/* The silence of one peer. Its messages are answered by the thread that drives, which may block on a
 * file or wait for a core. Probes are answered by another thread, which gives the excuse. */
#include "protocols/detector/suspicion/core.h"

#define PROBE_BEATS 2                /* heartbeats that are missing when a peer is probed */
#define PROBE_US    UINT64_C(200000) /* without an answer to a probe: the kernel is asked */
#define PING_SHARE  4                /* pings become rarer: the next comes after this part of the silence */
/* How long a silence is excused. A peer that drives and is not heard has lost its MPI transport. */
#define STALLED_MAX_US UINT64_C(120000000)
#define IN_MPI_MAX_US  UINT64_C(4000000)
#define DRIVING_MAX_US UINT64_C(2000000) /* since it was last stalled */

void suspicion_hear(cairn_suspicion *core, watched *w, uint64_t when)
{
    cairn_accrual_heard(core->accrual, w->slot, when);
    if (w->silence.is_asked) {
        cairn_accrual_known(core->accrual, w->slot, core->shell.ask(core->shell.context, w->slot, false));
    }
    core->report_at = w->silence.is_suspected ? 0 : core->report_at;
    w->silence = (silence){0};
    w->is_examined = false;
    w->has_answered = true;
}

static void ping(cairn_suspicion *core, watched *w, uint64_t length)
{
    const uint64_t heartbeat = core->options.accrual.heartbeat_us;

    if ((w->is_examined || length > 3 * heartbeat / 2) && core->now >= w->silence.ping_at) {
        w->silence.ping_at = core->now + (length / PING_SHARE > heartbeat ? length / PING_SHARE : heartbeat);
        core->shell.send(core->shell.context, w->peer, &(cairn_suspicion_message){.kind = SUSPICION_PING});
    }
}

/* With a fixed timeout only a stall is an excuse. The time of a peer that drives begins anew at the
 * leader, whose link to it may be new. */
static bool is_excused(const cairn_suspicion *core, const silence *s, cairn_liveness state, uint64_t length)
{
    if (state == LIVENESS_STALLED) {
        return s->reported + length < STALLED_MAX_US;
    }
    if (core->options.lost_after_us > 0) {
        return false;
    }
    return state == LIVENESS_IN_MPI ? s->reported + length < IN_MPI_MAX_US : length < s->stalled + DRIVING_MAX_US;
}

static bool answers_probes(const cairn_suspicion *core, const silence *s)
{
    return s->answered_at != 0 && core->now <= s->answered_at + PROBE_US;
}

/* A peer may be so starved that it does not even answer probes. On this host the kernel tells that
 * from being stopped. */
static void probe(cairn_suspicion *core, watched *w, uint64_t length)
{
    const cairn_suspicion_shell *shell = &core->shell;
    silence *s = &w->silence;
    cairn_liveness state = shell->probe(shell->context, w->slot);

    if (state == LIVENESS_NONE && !answers_probes(core, s)) {
        s->is_stalled = false;
        state = shell->is_busy(shell->context, w->slot) ? LIVENESS_STALLED : LIVENESS_NONE;
    }
    if (state == LIVENESS_NONE) {
        return;
    }
    const bool has_excuse = is_excused(core, s, state, length);

    s->answered_at = core->now;
    s->stalled = state == LIVENESS_STALLED ? length : s->stalled;
    s->is_stalled = has_excuse && state != LIVENESS_DRIVING;
    w->is_examined = w->is_examined && !s->is_stalled;
    if (has_excuse) {
        s->excused = length;
        cairn_accrual_forgive(core->accrual, w->slot, length);
    }
}

void suspicion_mark_host_down(cairn_suspicion *core, uint32_t peer)
{
    const cairn_suspicion_shell *shell = &core->shell;
    const uint32_t host = shell->host_of(shell->context, peer);

    for (uint32_t i = 0; i < core->watched_count; i++) {
        if (shell->host_of(shell->context, core->watched[i].peer) == host) {
            core->watched[i].silence.is_host_down = true;
        }
    }
}

/* A stalled peer accepts no connections, so its backlog would fill up. A peer that is only examined
 * is not asked either: that takes a descriptor, and a host has many peers. */
static void ask_kernel(cairn_suspicion *core, watched *w)
{
    silence *s = &w->silence;
    const bool answers = answers_probes(core, s);
    cairn_accrual_word word = core->shell.ask(core->shell.context, w->slot, !answers && (w->roles & ROLE_HELD) != 0);

    if (word == CAIRN_ACCRUAL_UNREACHABLE && !s->is_host_down) {
        suspicion_mark_host_down(core, w->peer);
        core->report_at = s->is_suspected ? 0 : core->report_at;
    }
    if (answers) {
        word = CAIRN_ACCRUAL_EXISTS;
    } else if (word == CAIRN_ACCRUAL_UNKNOWN && s->is_host_down) {
        word = CAIRN_ACCRUAL_UNREACHABLE;
    }
    cairn_accrual_known(core->accrual, w->slot, word);
    s->is_asked = true;
}

static bool is_overdue(const cairn_suspicion *core, const watched *w, uint64_t length)
{
    const uint64_t forgiven = w->silence.excused > core->more ? w->silence.excused : core->more;

    if (w->silence.confirms) {
        return length >= forgiven + core->options.accrual.floor_us;
    }
    if (core->options.lost_after_us > 0) {
        return length > forgiven + core->options.lost_after_us;
    }
    return cairn_accrual_suspects(core->accrual, w->slot, core->now);
}

void suspicion_judge(cairn_suspicion *core, watched *w)
{
    const uint64_t heard = core->shell.heard(core->shell.context, w->peer);

    if (heard > w->heard) {
        w->heard = heard;
        suspicion_hear(core, w, heard);
    }
    const uint64_t length = suspicion_silence(core, w);

    ping(core, w, length);
    if (w->is_examined || length > PROBE_BEATS * core->options.accrual.heartbeat_us) {
        probe(core, w, length);
        ask_kernel(core, w);
    }
    cairn_accrual_forgive(core->accrual, w->slot, core->more);
    const bool is_suspected = is_overdue(core, w, length);

    core->report_at = is_suspected != w->silence.is_suspected ? 0 : core->report_at;
    w->silence.is_suspected = is_suspected;
    w->silence.is_listed = w->silence.is_listed && is_suspected;
}
