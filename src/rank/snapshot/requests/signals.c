/* Requests from outside for a snapshot or a stop: from `cairn run` through a file
 * (rundir/requests/run_request.h), and from anybody by a signal (os/rank/request_signals.h). */
#include "rank/snapshot/requests/signals.h"
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/rank/request_signals.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/requests/run_request.h"
#include "rank/snapshot/requests/requested.h"

#include <signal.h>
#include <unistd.h>

/* Like signal handlers, these belong to the operating system's process. */
static _Atomic(atomic_bool *) diverted;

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

/* Once the job is to stop, its last snapshot serves the request. Any other would let the program go
 * on, perhaps into a hold. */
static void request_snapshot(cairn_process *p, const char *why)
{
    checkpoint *own = p->checkpoint;

    if (own->stop_requested) {
        return;
    }
    if (p->self != COORDINATOR) {
        cairn_snapshot_requested(p, why);
    } else if (own->can_snapshot && !p->finishing) {
        cairn_storage_try_again(p);
        own->level.wanted = CAIRN_LEVEL_SHARED;
        cairn_snapshot_begin(p, why);
    }
}

static void request_stop(cairn_process *p, const char *why)
{
    if (p->self == COORDINATOR && !p->checkpoint->stop_requested) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "the job is to stop: %s", why);
    }
    cairn_stop_note_request(p);
}

/* A stop stays in the file, so a rank that becomes the coordinator later finds it too. If it is
 * withdrawn during an attempt, that may still succeed, and then the job stops. */
static void obey_stop(cairn_process *p, const cairn_run_request *request)
{
    checkpoint *own = p->checkpoint;

    if (request->stop) {
        own->stopping.is_in_file = true;
        own->stopping.must_save = request->stop_must_save;
        request_stop(p, "the supervisor has requested it");
    } else if (own->stopping.is_in_file && !own->stop_begun && !p->stopped) {
        cairn_stop_withdraw(p);
    }
}

static void obey_requests(cairn_process *p, double now)
{
    atomic_bool *flag = atomic_load(&diverted);
    const cairn_run_request request = *cairn_beat_request();

    if (request.stop && flag != NULL) {
        atomic_store(flag, true);
    } else if (p->self == cairn_coordinator(p)) {
        obey_stop(p, &request);
    }
    if (p->self == COORDINATOR && cairn_requested_is_due(p, request.snapshots, now)) {
        request_snapshot(p, "the supervisor has requested it");
    }
}

/* SIGTERM ends the rank after CAIRN_TERM seconds, with a last snapshot or without. With the
 * default grace period, the time in which a snapshot is written does not count. */
static void obey_term(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;

    if (own->term_at > 0.0 && own->cut != NULL && cairn_config_flag(CONFIG_TERM_WAITS)) {
        own->term_at += now - own->term_ticked_at;
    }
    own->term_ticked_at = now;
    if (cairn_signal_take(SIGTERM)) {
        own->term_at = own->term_at > 0.0 ? own->term_at : now;
        request_stop(p, "this rank has received SIGTERM");
    }
    if (own->term_at > 0.0 && now > own->term_at + own->term_grace && cairn_signal_is_ours(SIGTERM)) {
        CAIRN_DEBUG(DEBUG_FAILURE, "this rank ends: %g s have passed since SIGTERM", own->term_grace);
        (void)signal(SIGTERM, SIG_DFL);
        (void)kill(getpid(), SIGTERM); /* not raise: only the job's own threads take signals */
    }
}

void cairn_signals_drive(cairn_process *p, double now)
{
    obey_requests(p, now);
    if (cairn_signal_take(SIGUSR1)) {
        request_snapshot(p, "this rank has received SIGUSR1");
    }
    if (cairn_signal_take(SIGUSR2)) {
        request_stop(p, "this rank has received SIGUSR2");
    }
    obey_term(p, now);
}

cairn_status cairn_signals_start(cairn_process *p, cairn_error *error)
{
    if (cairn_config_read(CONFIG_TERM, &p->checkpoint->term_grace, error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    if (p->dir[0] == '\0') {
        return CAIRN_OK;
    }
    cairn_signals_claim(cairn_config_is_set(CONFIG_TERM));
    if (p->self == COORDINATOR) {
        cairn_requested_start(p);
    }
    return CAIRN_OK;
}
