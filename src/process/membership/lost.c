/* When a process dies and the others go on: what is dropped, what ends, who is told. That a process
 * is lost is not decided here. */
#include "os/time.h"
#include "process/coord/consensus.h"
#include "process/membership/membership_parts.h"
#include "process/runtime/messages/channels.h"
#include "process/runtime/tracing.h"

#include <stdlib.h>
#include <unistd.h>

#define END_ROUNDS        20
#define END_PAUSE_SECONDS 0.001

bool cairn_may_lose(const cairn_process *p, uint32_t who)
{
    membership *own = p->membership;

    return p->survive && who < p->count && own->lost[who] == LOST_NOT && own->ready[who] && !own->left[who] &&
           !own->all_left;
}

void cairn_fenced(cairn_process *p)
{
    /* Not through exit(): what is left in stdio's buffers may have been said by another one by now.
     * And its last sign of life stays that of a process that was killed. */
    if (p->self < p->count) {
        fprintf(stderr, "cairn: process %u: declared lost by the others\n", p->self);
    }
    _exit(CAIRN_EXIT_AGAIN);
}

void cairn_lose(cairn_process *p, uint32_t who)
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
    own->lost[who] = LOST_DECIDED;
    own->losing = true;
}

uint32_t cairn_coordinator(const cairn_process *p)
{
    uint32_t lowest = 0;

    while (lowest < p->self && p->membership->lost[lowest] != LOST_NOT) {
        lowest++;
    }
    return lowest;
}

/* `cairn run` ends the ranks that this does not reach. */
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
    cairn_set_fatal(p, CAIRN_E_PEER, "process %u is lost", who);
    if (cairn_consensus_leads(p)) {
        fprintf(stderr, "cairn: process %u is lost, and this job cannot continue without it\n", who);
        cairn_end_all(p, CAIRN_EXIT_AGAIN);
    }
}

static void lose(cairn_process *p, uint32_t who)
{
    membership *own = p->membership;

    cairn_drive_from(p, who); /* what it sent before its end */
    cairn_note(p, TRACE_DEATH, who, 0, 0);
    p->hooks->lost(p); /* releases what was held, too */
    cairn_channel_end(p, who);
    own->lost[who] = LOST_GONE;
    own->untold++;
    own->beat.lost = p->gone;
    /* If it only sleeps: what would tell it that it is lost may have been left out (BACKLOG_MAX in
     * consensus.c), and nobody talks to it any more. MPI keeps this word for it. */
    cairn_send_control(p, who, CONTROL_LOST, 0);
    cairn_link_lose(p->link, who);
    cairn_beat_now(p, own->beat.phase, -1);
    if (own->left[who] || own->all_left) {
        return;
    }
    if (own->on_lost == NULL) {
        end_launch(p, who);
    } else if (cairn_consensus_leads(p)) {
        fprintf(stderr, "cairn: process %u is lost; the others continue%s\n", who,
                p->gone == 1 && p->dir[0] != '\0' ? "; no more snapshots in this launch" : "");
    }
}

void cairn_lost_drive(cairn_process *p)
{
    membership *own = p->membership;

    if (!own->losing) {
        return;
    }
    own->losing = false;
    for (uint32_t i = 0; i < p->count; i++) {
        if (own->lost[i] == LOST_DECIDED) {
            lose(p, i);
        }
    }
}

bool cairn_has_untold(const cairn_process *p)
{
    return p->membership->untold > 0;
}

cairn_status cairn_tell_lost(cairn_process *p)
{
    membership *own = p->membership;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < p->count && own->untold > 0 && status == CAIRN_OK; i++) {
        if (own->lost[i] == LOST_GONE) {
            own->lost[i] = LOST_TOLD;
            own->untold--;
            if (own->on_lost != NULL) {
                cairn_exit_call(p);
                status = own->on_lost(p, i, own->lost_context);
                cairn_enter(p);
            }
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
