/* When a process dies and the others go on: what is dropped, what ends, who is told. That a process
 * is lost is not decided here. */
#include "foundation/base/array.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "rank/coord/consensus.h"
#include "rank/membership/launch_history.h"
#include "rank/membership/membership_parts.h"
#include "rank/runtime/messages/channels.h"
#include "rank/runtime/tracing.h"

#include <stdlib.h>
#include <unistd.h>

#define END_ROUNDS        20
#define END_PAUSE_SECONDS 0.001

bool cairn_may_lose(const cairn_process *p, uint32_t who)
{
    return cairn_is_ready(p, who) && p->membership->lost[who] == LOST_NOT && !cairn_has_left(p, who);
}

void cairn_fenced(cairn_process *p)
{
    /* Not through exit(): what is left in stdio's buffers may have been said by another one by now.
     * And its last sign of life stays that of a process that was killed. */
    CAIRN_DEBUG(DEBUG_FAILURE, "this process exits: it is alive, but the others have declared it lost");
    if (p->self < p->count) {
        cairn_notify(CAIRN_NOTE, "rank %u: declared lost by the others", p->self);
    }
    _exit(CAIRN_EXIT_AGAIN);
}

void cairn_lose(cairn_process *p, uint32_t who, bool is_own_proposal)
{
    membership *own = p->membership;

    if (!p->survive || who >= p->peers || own->lost[who] != LOST_NOT) {
        return;
    }
    if (who == p->self) {
        cairn_fenced(p);
    }
    if (who >= p->count) {
        return;
    }
    if (!CAIRN_RESERVE(own->losses, own->loss_capacity, own->loss_count + 1)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "the loss of rank %u", who);
        return;
    }
    own->lost[who] = is_own_proposal ? LOST_TO_REPORT : LOST_DECIDED;
    own->losses[own->loss_count++] = who;
}

/* No rank talks to it any more, so it may never read its name in the log. MPI keeps this frame for
 * it. The acceptors send it: they are few, and most of them live. */
void cairn_dismiss(cairn_process *p, uint32_t peer)
{
    if (p->consensus != NULL && cairn_consensus_votes(p, p->self)) {
        cairn_link_suspect(p->link, peer);
        cairn_send_control(p, peer, CONTROL_LOST, 0);
    }
}

uint32_t cairn_coordinator(const cairn_process *p)
{
    uint32_t lowest = 0;

    while (lowest < p->self && p->membership->lost[lowest] != LOST_NOT) {
        lowest++;
    }
    return lowest;
}

/* Directly, because each receiver exits at once and cannot pass it on. `cairn run` ends the ranks that
 * this does not reach. */
static void end_others(cairn_process *p, int code)
{
    cairn_frame frame;

    cairn_send_control(p, CAIRN_TO_ALL, CONTROL_END, (uint64_t)code);
    for (int i = 0; i < END_ROUNDS; i++) {
        if (cairn_link_poll_any(p->link, &frame)) {
            cairn_link_consume(p->link, &frame);
        }
        cairn_sleep(END_PAUSE_SECONDS);
    }
}

void cairn_end_all(cairn_process *p, int code)
{
    cairn_beat_now(p, p->finishing && !p->stopped ? CAIRN_PHASE_FINISHING : CAIRN_PHASE_RUNNING, code);
    cairn_tracing_end(p); /* its last events say why */
    if (p->survive) {
        end_others(p, code);
    }
    cairn_link_abort(p->link, code);
}

/* A program's own exit is no failure to recover from: its replacement would do the same again. This
 * runs after all exit handlers, since one of them may still call MPI_Finalize. */
__attribute__((destructor)) static void end_others_at_exit(void)
{
    cairn_process *p = cairn_exiting_midway();

    if (p != NULL && p->recovery != NULL && !p->stopped) {
        cairn_enter(p);
        end_others(p, CAIRN_EXIT_AGAIN);
    }
}

/* This job cannot go on without it: the leader ends the launch, and the restart is `cairn
 * run`'s. */
static void end_launch(cairn_process *p, uint32_t who)
{
    cairn_set_fatal(p, CAIRN_E_PEER, "rank %u is lost", who);
    if (cairn_consensus_leads(p)) {
        cairn_notify(CAIRN_ERROR, "rank %u is lost, and this job cannot continue without it", who);
        cairn_end_all(p, CAIRN_EXIT_AGAIN);
    }
}

static void lose(cairn_process *p, uint32_t who)
{
    membership *own = p->membership;
    const bool reports = own->lost[who] == LOST_TO_REPORT;

    if (reports) {
        CAIRN_DEBUG(DEBUG_FAILURE, "rank %u is declared lost: a majority has accepted this rank's proposal", who);
    }
    cairn_drive_from(p, who); /* what it sent before its end */
    cairn_note(p, TRACE_DEATH, who, 0, 0);
    p->hooks->lost(p); /* releases what was held, too */
    cairn_channel_end(p, who);
    own->lost[who] = LOST_GONE;
    own->beat.lost = p->gone;
    cairn_dismiss(p, who);
    cairn_link_lose(p->link, who);
    cairn_beat_now(p, own->beat.phase, -1);
    if (!cairn_has_left(p, who) && own->on_lost == NULL) {
        end_launch(p, who);
        return;
    }
    cairn_launch_history_survived(who);
    /* The others may have finished leaving, or have elected another leader, since the proposal. */
    if (reports && own->on_lost != NULL) {
        cairn_notify(CAIRN_NOTE, "rank %u is lost; the others continue%s", who,
                     p->gone == 1 && p->dir[0] != '\0' ? "; no more snapshots in this launch" : "");
    }
    cairn_attendance_lost(p, who);
}

void cairn_lost_drive(cairn_process *p)
{
    membership *own = p->membership;

    while (own->carried_out < own->loss_count) {
        lose(p, own->losses[own->carried_out++]);
    }
}

bool cairn_has_untold(const cairn_process *p)
{
    return p->membership->told < p->membership->carried_out;
}

cairn_status cairn_tell_lost(cairn_process *p)
{
    membership *own = p->membership;
    cairn_status status = CAIRN_OK;

    while (cairn_has_untold(p) && status == CAIRN_OK) {
        const uint32_t process = own->losses[own->told++];

        if (own->on_lost != NULL) {
            cairn_exit_call(p);
            status = own->on_lost(p, process, own->lost_context);
            cairn_enter(p);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- for the job */

bool cairn_survives(const cairn_process *p)
{
    return p->survive && !p->recover;
}

bool cairn_alive(const cairn_process *p, uint32_t id)
{
    return id < p->count && p->membership->lost[id] < LOST_GONE;
}

void cairn_lost_handler(cairn_process *p, cairn_lost handler, void *context)
{
    membership *own = p->membership;

    cairn_enter(p);
    own->on_lost = handler;
    own->lost_context = context;
    cairn_say_ready(p);
    cairn_exit_call(p);
}
