/* Serves other ranks' one-sided calls, in the program's thread or in the progress thread. */
#include "mpi/back/parts.h"

#include "rank/runtime/gate.h"
#include "rank/runtime/messages/channels.h"

#include <setjmp.h>

#define SERVE_MAX    256 /* messages at once: the program may be waiting to make a call */
#define DOZE_NS      999000000L
#define POLL_SECONDS 2.0 /* see release_held */

static jmp_buf *background_end; /* in back_serve_in_background; else NULL */
static enum { DOZE_UNARMED, DOZE_SHORT, DOZE_LONG } next_doze;

void serve_abandon(cairn_status status)
{
    if (background_end != NULL) {
        cairn_keep_fatal(back.process, status);
        longjmp(*background_end, 1); // NOLINT(cert-err52-cpp): the callers cannot fail
    }
    back.is_serving = false;
}

/* A program that polls its window may be waiting for a put that a snapshot holds back, and then
 * never reaches its safe point. From outside it looks like one that computes. So the attempt is
 * abandoned after a while, and the next one gets twice as long: a long step has its snapshot in the
 * end. */
static void release_held(void)
{
    static double limit = POLL_SECONDS;
    static double since;
    static uint64_t step;

    if (!back.process->is_active || step != back.process->step || since <= 0) {
        since = back.process->is_active ? cairn_monotonic() : 0;
        step = back.process->step;
    } else if (cairn_monotonic() - since > limit) {
        stop_holding(BACK_ANY, since);
        if (back.front->poll(BACK_ANY)) {
            since = 0;
            limit *= 2;
        }
    }
}

bool back_serve(void)
{
    const bool was_serving = back.is_serving;
    int served = 0;

    back.is_serving = true;
    while (served < SERVE_MAX && back.front->poll(BACK_ANY)) {
        served++;
    }
    if (served == 0 && !is_in_setup()) {
        release_held();
    }
    back.is_serving = was_serving;
    return served > 0;
}

/* A replacement rank replays its setup phase while the runtime still returns CAIRN_E_ROLLBACK. */
static bool is_running(void)
{
    return (back.process->fatal == CAIRN_OK || back_is_replaying()) && !back.process->stopped &&
           !back.process->finishing;
}

/* During a snapshot release_held needs its calls, and a replay has messages that no rank sends. */
static void arm(void)
{
    const bool is_sure = cairn_link_arm(back.process->link);

    next_doze = is_sure && !back.process->is_active && !back_is_replaying() ? DOZE_LONG : DOZE_SHORT;
}

bool back_serve_in_background(bool will_doze)
{
    jmp_buf end;
    volatile bool served = false;

    if (!cairn_gate_borrow(back.process)) {
        return false;
    }
    background_end = &end;
    if (setjmp(end) == 0) { // NOLINT(cert-err52-cpp): see serve_abandon
        served = is_running() && back_serve();
        if (will_doze && !served && is_running() && !cairn_has_message(back.process)) {
            arm();
        }
    }
    background_end = NULL;
    back.is_serving = false;
    cairn_gate_return(back.process);
    return served;
}

void back_doze(double seconds)
{
    if (next_doze == DOZE_UNARMED) {
        cairn_sleep(seconds);
    } else {
        cairn_link_await(back.process->link, next_doze == DOZE_LONG ? DOZE_NS : (long)(seconds * 1e9));
    }
    next_doze = DOZE_UNARMED;
}

void back_rouse(void)
{
    cairn_link_rouse(back.process->link);
}
