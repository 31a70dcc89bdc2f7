/* Ordered kills: `cairn run --kill`. A process ends itself when it is time, or when the job has
 * come so far. */
#include "rank/membership/membership_parts.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <signal.h>
#include <unistd.h>

/* While a kill waits for a snapshot: */
#define HELD_TIMES    20.0 /* each step takes so many times as long */
#define HELD_SECONDS  20.0 /* and the rest of the job at least this long, */
#define PAUSE_SECONDS 2.0  /* but no pause is longer than this */

static void kill_self(cairn_process *p, kill_order *order)
{
    char path[CAIRN_PATH_BYTES];
    int fd;

    (void)cairn_rundir_numbered(path, p->dir, RUNDIR_KILLED, order->index, NULL);
    fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);
    order->done = true;
    if (fd < 0 && errno == EEXIST) {
        return; /* who carried this process before has carried it out */
    }
    if (fd >= 0) {
        close(fd);
    }
    (void)kill(getpid(), SIGKILL);
}

void cairn_kill_ordered(cairn_process *p, uint64_t index)
{
    membership *own = p->membership;

    for (size_t i = 0; i < own->kill_count; i++) {
        if (own->kills[i].index == index && own->kills[i].process == p->self) {
            kill_self(p, &own->kills[i]);
        }
    }
}

void cairn_kills_again(cairn_process *p)
{
    membership *own = p->membership;

    for (size_t i = 0; i < own->kill_count; i++) {
        own->kills[i].done = false;
    }
}

/* "K:PROC@SECONDS" or "K:PROC@PERCENT%", separated by commas; checked by `cairn run`, and again
 * here. */
cairn_status cairn_kills_start(cairn_process *p, cairn_error *error)
{
    membership *own = p->membership;
    const char *text = cairn_config_text(CONFIG_KILL);

    own->kills_wait = cairn_config_equals(CONFIG_KILL_WAITS, "1");
    while (text != NULL && *text != '\0') {
        kill_order order = {.seconds = -1.0, .fraction = -1.0};
        const char *given = text;
        double value;

        if (!cairn_take_u32(&text, &order.index) || !cairn_take_text(&text, ":") ||
            !cairn_take_u32(&text, &order.process) || !cairn_take_text(&text, "@") || !cairn_take_real(&text, &value) ||
            !(value >= 0.0)) {
            return cairn_fail(error, CAIRN_E_INVALID, "%s: not K:PROC@SECONDS or K:PROC@PERCENT%%: %s",
                              cairn_config_name(CONFIG_KILL), given);
        }
        if (cairn_take_text(&text, "%")) {
            order.fraction = value / 100.0;
        } else {
            order.seconds = value;
        }
        (void)cairn_take_text(&text, ",");
        if (!CAIRN_RESIZE(own->kills, own->kill_count + 1)) {
            return cairn_fail(error, CAIRN_E_NOMEM, "%s", cairn_config_name(CONFIG_KILL));
        }
        own->kills[own->kill_count++] = order;
    }
    return CAIRN_OK;
}

/* Carries out the kills that the progress has made due. True: one of them waits for a snapshot. */
static bool kill_due(cairn_process *p)
{
    membership *own = p->membership;

    for (size_t i = 0; i < own->kill_count && p->fatal == CAIRN_OK; i++) {
        kill_order *order = &own->kills[i];

        if (order->done || order->fraction < 0.0 ||
            (double)own->beat.done < order->fraction * (double)own->beat.total) {
            continue;
        }
        if (own->kills_wait && own->beat.attempt == 0) {
            return true;
        }
        order->done = true;
        if (order->process == p->self) {
            kill_self(p, order);
        } else if (order->process < p->count) {
            cairn_send_control(p, order->process, CONTROL_KILL, order->index);
        }
    }
    return false;
}

/* A kill waits for a snapshot, so the job must not end. It must not stand still either: a process
 * records itself at safe points only. So it pauses after each step, and the driver thread does what
 * is due meanwhile. `step` is the step's share of the work that was left when the wait began. */
static void hold_back(cairn_process *p, double step)
{
    membership *own = p->membership;
    const double now = cairn_monotonic();
    const double slowed = own->held_at > 0.0 ? HELD_TIMES * (now - own->held_at) : 0.0;
    const double until = now + fmin(fmax(slowed, HELD_SECONDS * step), PAUSE_SECONDS);
    bool waits = true;

    while (waits && cairn_monotonic() < until) {
        cairn_sleep(0.002);
        cairn_enter(p);
        waits = kill_due(p);
        cairn_exit_call(p);
    }
    own->held_at = cairn_monotonic();
}

void cairn_progress(cairn_process *p, uint64_t done, uint64_t total)
{
    membership *own = p->membership;
    uint64_t before;
    bool waits;

    cairn_enter(p);
    before = own->beat.done;
    own->beat.done = done;
    own->beat.total = total;
    waits = kill_due(p);
    cairn_exit_call(p);
    if (waits) {
        own->held_left = own->held_at > 0.0 ? own->held_left : (double)total - (double)before;
        hold_back(p, ((double)done - (double)before) / fmax(own->held_left, 1.0));
    }
}

void cairn_get_progress(const cairn_process *p, uint64_t *done, uint64_t *total)
{
    *done = p->membership->beat.done;
    *total = p->membership->beat.total;
}

void cairn_kills_drive(cairn_process *p, double now)
{
    membership *own = p->membership;

    for (size_t i = 0; i < own->kill_count; i++) {
        kill_order *order = &own->kills[i];

        if (order->process == p->self && !order->done && order->seconds >= 0.0 && now - p->started >= order->seconds) {
            kill_self(p, order);
        }
    }
}
