/* Which processes are ready, and which have left: the shell of two roll calls
 * (recovery/roll_call.h). */
#include "rank/membership/membership_parts.h"

#include "foundation/base/invariant.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "protocols/recovery/roll_call.h"
#include "rank/channel/launched.h"

#include <stdlib.h>
#include <string.h>

#define PAUSE_US       UINT64_C(20000)   /* between two reports of an incomplete call */
#define CROWDED_PAUSES 10                /* so many of them with more ranks than cores */
#define TIMEOUT_US     UINT64_C(1000000) /* for the release, in a small job */
#define SMALL_RANKS    32                /* it grows by TIMEOUT_US for every so many ranks */
#define TIMEOUTS_MAX   60                /* up to this multiple */
#define FLUSH_SECONDS  1.0               /* for the last frames */

static void send_message(void *context, uint32_t to, const roll_message *message, size_t bytes)
{
    attendance *call = context;
    cairn_process *p = call->process;

    if (!cairn_link_takes(p->link, to)) {
        return;
    }
    call->sent++;
    cairn_send_control_bytes(p, to, call->tag, 0, message, bytes);
    if (message->kind == ROLL_RELEASE && to < p->count) {
        call->unacknowledged++;
        if (cairn_link_backlog(p->link, to) == 0) { /* it is about to exit */
            cairn_link_mute(p->link, to);
        }
    }
}

/* A rank that times out connects to all others. In a large job that takes long, and slows the others
 * down. If they timed out meanwhile, every rank would connect to every other. */
static uint64_t timeout_us(const cairn_process *p)
{
    const uint64_t factor = 1 + (p->count / SMALL_RANKS);

    return TIMEOUT_US * (factor < TIMEOUTS_MAX ? factor : TIMEOUTS_MAX);
}

static void begin_call(cairn_process *p, attendance *call)
{
    const roll_options options = {.count = p->count,
                                  .ranks = p->peers,
                                  .self = p->self,
                                  .confirms = call->tag == CONTROL_LEAVING && p->survive,
                                  .pause = cairn_launched_is_crowded() ? CROWDED_PAUSES * PAUSE_US : PAUSE_US,
                                  .timeout = timeout_us(p),
                                  .send = send_message,
                                  .context = call};

    call->core = roll_init(call->core, &options);
}

static bool open_call(cairn_process *p, attendance *call, enum control tag)
{
    *call = (attendance){.process = p, .tag = tag, .core = malloc(roll_bytes(p->count))};
    if (call->core != NULL) {
        begin_call(p, call);
    }
    return call->core != NULL;
}

bool cairn_attendance_open(cairn_process *p)
{
    return open_call(p, &p->membership->ready, CONTROL_JOINING) && open_call(p, &p->membership->left, CONTROL_LEAVING);
}

void cairn_attendance_close(cairn_process *p)
{
    membership *own = p->membership;

    if (cairn_config_flag(CONFIG_STATS)) {
        cairn_notify(CAIRN_NOTE, "rank %u: sent %llu messages to join and %llu to leave", p->self,
                     (unsigned long long)own->ready.sent, (unsigned long long)own->left.sent);
    }
    free(own->ready.core);
    free(own->left.core);
    own->ready.core = own->left.core = NULL;
}

static void send_due(attendance *call)
{
    if (!roll_is_idle(call->core)) {
        roll_send_due(call->core, cairn_now_us());
        CAIRN_CHECK_CORE(roll_check, call->core);
    }
}

void cairn_attendance_drive(cairn_process *p)
{
    if (!p->membership->has_view) {
        send_due(&p->membership->ready);
    }
    send_due(&p->membership->left);
    cairn_set_parting(p, p->survive && cairn_all_left(p));
}

/* A view voids what was said of leaving before it. A spare may hear of leaving before it has the view. */
void cairn_attendance_told(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    membership *own = p->membership;
    roll_message message = {0};

    if (e->bytes == 0) {
        own->left.unacknowledged -= own->left.unacknowledged > 0;
    } else if (e->bytes <= sizeof message && e->incarnation >= p->incarnation) {
        memcpy(&message, frame->payload, (size_t)e->bytes);
        if (message.kind == ROLL_RELEASE && p->self < p->count) {
            cairn_send_control_bytes(p, frame->from, CONTROL_LEAVING, 0, &message, 0);
        }
        roll_receive(e->tag == CONTROL_LEAVING ? own->left.core : own->ready.core, &message, (size_t)e->bytes);
        cairn_attendance_drive(p);
    }
}

void cairn_attendance_viewed(cairn_process *p)
{
    p->membership->has_view = true;
    begin_call(p, &p->membership->left);
    cairn_set_parting(p, false);
}

void cairn_attendance_lost(cairn_process *p, uint32_t process)
{
    roll_set_absent(p->membership->ready.core, process);
    roll_set_absent(p->membership->left.core, process);
}

/* A process that has left is not declared lost, and none is replaced before all are ready. So the
 * calls must get around such a process by themselves. */
void cairn_attendance_bypass(cairn_process *p, uint32_t process)
{
    if (cairn_has_left(p, process)) {
        roll_set_absent(p->membership->left.core, process);
    }
    if (cairn_is_ready(p, process) && !cairn_all_ready(p)) {
        roll_set_absent(p->membership->ready.core, process);
    }
}

/* ---------------------------------------------------------------- ready */

void cairn_say_ready(cairn_process *p)
{
    if (p->survive) {
        roll_answer(p->membership->ready.core);
        cairn_attendance_drive(p);
    }
}

bool cairn_is_ready(const cairn_process *p, uint32_t peer)
{
    return peer < p->count && (p->membership->has_view || roll_has_answered(p->membership->ready.core, peer));
}

bool cairn_all_ready(const cairn_process *p)
{
    return p->membership->has_view || roll_is_complete(p->membership->ready.core);
}

/* ---------------------------------------------------------------- left */

bool cairn_has_left(const cairn_process *p, uint32_t peer)
{
    return peer < p->count ? roll_has_answered(p->membership->left.core, peer) : cairn_all_left(p);
}

bool cairn_all_left(const cairn_process *p)
{
    return roll_is_complete(p->membership->left.core);
}

static cairn_status pause_to_leave(cairn_process *p, waiting *w)
{
    w->outlasts_stop = true;
    const cairn_status status = cairn_pause(p, w);

    return status == CAIRN_E_TIMEOUT && p->stopped ? CAIRN_OK : status; /* `cairn run` bounds a stop */
}

/* Over TCP, the last frames of a process that exits may be lost. So it waits until its RELEASEs are
 * acknowledged, each by an empty frame. If one of those is lost, the wait is short. It also waits for
 * a loss that it has proposed, which no other process would report. */
static void flush_frames(cairn_process *p)
{
    const membership *own = p->membership;
    const double end = cairn_monotonic() + FLUSH_SECONDS;
    waiting w = {0};

    while ((own->left.unacknowledged > 0 || own->asking) && cairn_monotonic() < end &&
           pause_to_leave(p, &w) == CAIRN_OK) {
    }
}

cairn_status cairn_await_all_leaving(cairn_process *p)
{
    roll_call *call = p->membership->left.core;
    waiting w = {.by = BLOCKED_BY_END};
    cairn_status status = CAIRN_OK;

    roll_answer(call);
    cairn_attendance_drive(p);
    while (status == CAIRN_OK && !roll_is_complete(call)) {
        status = pause_to_leave(p, &w);
    }
    if (status == CAIRN_E_TIMEOUT && !roll_is_complete(call)) {
        return cairn_fail(&p->error, status,
                          "cairn_finalize: only %u of %u ranks called it within %.3g s; rank %u did not",
                          roll_answer_count(call), p->count, p->deadline, roll_first_missing(call));
    }
    /* The core's own timeout ends this wait. */
    for (w = (waiting){0}; (status == CAIRN_OK || status == CAIRN_E_TIMEOUT) && !roll_is_over(call);) {
        status = pause_to_leave(p, &w);
        cairn_attendance_drive(p);
    }
    flush_frames(p);
    return status == CAIRN_E_TIMEOUT ? CAIRN_OK : status;
}
