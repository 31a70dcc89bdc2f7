/* Requests from outside for a snapshot or a stop: from `cairn run` through a file
 * (rundir/run_request.h), and from anybody by a signal (os/rank/request_signals.h). */
#include "process/snapshot/signals.h"
#include "process/snapshot/checkpoint_parts.h"

#include "os/rank/request_signals.h"
#include "os/time.h"
#include "rundir/config.h"
#include "rundir/run_request.h"

#include <math.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

/* Between two reads of the request file. On a slow file system they take 2 % of the time at most. */
#define POLL_SECONDS     0.1
#define POLL_SECONDS_MAX 1.0
#define POLL_SHARE       50.0

/* Like signal handlers, these belong to the operating system's process. */
static _Atomic(atomic_bool *) diverted;
static uint32_t snapshots_served; /* of those that the request file counts */
static double next_poll;

__attribute__((constructor)) static void announce(void)
{
    if (cairn_config_is_set(CONFIG_RUN)) {
        cairn_run_request_announce();
    }
}

void cairn_divert_stop(atomic_bool *flag)
{
    atomic_store(&diverted, flag);
}

static void request_snapshot(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    if (p->self != COORDINATOR) {
        cairn_send_control(p, COORDINATOR, CONTROL_SNAPSHOT_REQUEST, 0);
    } else if (own->can_snapshot && !p->finishing) {
        own->level.wanted = CAIRN_LEVEL_SHARED;
        cairn_snapshot_begin(p);
    }
}

static void request_stop(cairn_process *p)
{
    /* Remembered here too, since the coordinator may be about to be lost. */
    p->checkpoint->stop_requested = true;
    if (p->self != cairn_coordinator(p)) {
        cairn_send_control(p, cairn_coordinator(p), CONTROL_STOP_REQUEST, 0);
    }
}

/* A stop stays in the file, so a rank that becomes the coordinator later finds it too. */
static void poll_requests(cairn_process *p, double now)
{
    atomic_bool *flag = atomic_load(&diverted);
    cairn_run_request request;

    if (now < next_poll || p->run[0] == '\0' || (flag == NULL && p->self != cairn_coordinator(p))) {
        return;
    }
    const cairn_status status = cairn_run_request_read(p->dir, p->launch, &request);
    next_poll = now + fmin(fmax(POLL_SHARE * (cairn_monotonic() - now), POLL_SECONDS), POLL_SECONDS_MAX);
    if (status != CAIRN_OK) {
        return;
    }
    if (request.snapshots > snapshots_served && p->self == COORDINATOR && p->checkpoint->can_snapshot) {
        snapshots_served = request.snapshots;
        request_snapshot(p);
    }
    if (request.stop && flag != NULL) {
        atomic_store(flag, true);
    } else if (request.stop) {
        request_stop(p);
    }
}

/* SIGTERM ends the rank after CAIRN_TERM seconds, with a last snapshot or without. */
static void obey_term(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;

    if (cairn_signal_take(SIGTERM)) {
        own->term_at = own->term_at > 0.0 ? own->term_at : now;
        request_stop(p);
    }
    if (own->term_at > 0.0 && now > own->term_at + own->term_grace && cairn_signal_is_ours(SIGTERM)) {
        (void)signal(SIGTERM, SIG_DFL);
        (void)kill(getpid(), SIGTERM); /* not raise: only the job's own threads take signals */
    }
}

void cairn_signals_drive(cairn_process *p, double now)
{
    poll_requests(p, now);
    if (cairn_signal_take(SIGUSR1)) {
        request_snapshot(p);
    }
    if (cairn_signal_take(SIGUSR2)) {
        request_stop(p);
    }
    obey_term(p, now);
}

cairn_status cairn_signals_start(cairn_process *p, cairn_error *error)
{
    cairn_run_request request;

    if (cairn_config_read(CONFIG_TERM, &p->checkpoint->term_grace, error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    if (p->dir[0] == '\0') {
        return CAIRN_OK;
    }
    cairn_signals_claim(cairn_config_is_set(CONFIG_TERM));
    /* A replacement does not repeat the snapshots that its predecessor was asked for. */
    if (p->self == COORDINATOR && cairn_run_request_read(p->dir, p->launch, &request) == CAIRN_OK) {
        snapshots_served = request.snapshots;
    }
    return CAIRN_OK;
}
