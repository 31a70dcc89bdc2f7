/* Signs of life: what `cairn run` and whoever looks at DIR see of this process (rundir/heartbeat.h). */
#include "process/membership/membership_parts.h"

#include "os/durable.h"
#include "os/host.h"
#include "os/path.h"
#include "os/rank/request_signals.h"
#include "os/time.h"
#include "process/coord/consensus.h"
#include "process/membership/result.h"
#include "rundir/paths.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BEAT_SECONDS     0.1
#define BEAT_SHARE       50.0 /* a sign of life took so long: none for so many times as long, */
#define BEAT_SECONDS_MAX 2.0  /* but not longer than this                                     */

/* Exit handlers know no handle: there is one process of a job in a program. */
static cairn_process *the_process;
static bool exits_midway;

/* It stays noted, since a program may remove its handlers before it leaves. */
static void note_early(cairn_process *p, bool program_thread)
{
    cairn_heartbeat *beat = &p->membership->beat;

    if (p->stopped && p->error.status == CAIRN_E_STOPPED) {
        beat->early = CAIRN_EARLY_TOLD;
    } else if (beat->early == CAIRN_EARLY_NO && cairn_program_hears_signals(program_thread)) {
        beat->early = CAIRN_EARLY_ON_SIGNAL;
    }
}

void cairn_beat_now(cairn_process *p, cairn_phase phase, int exit_status)
{
    membership *own = p->membership;

    if (!own->has_beat) {
        return;
    }
    own->beat.phase = phase;
    own->beat.activity = p->activity;
    own->beat.step = p->step;
    own->beat.messages = p->sent;
    own->beat.bytes = p->sent_bytes;
    if (phase == CAIRN_PHASE_FINISHING && own->beat.took == 0) {
        own->beat.took = (uint64_t)fmax(1.0, 1e6 * (cairn_monotonic() - own->job_began));
    }
    own->beat.vote =
        phase == CAIRN_PHASE_RUNNING || phase == CAIRN_PHASE_FINISHING ? cairn_consensus_vote(p) : CAIRN_VOTE_UNKNOWN;
    own->beat.exit = exit_status;
    note_early(p, phase == CAIRN_PHASE_FINISHED || exit_status >= 0);
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): see memcpy below */
    if (memcmp(&own->beat, &own->beat_written, sizeof own->beat) != 0) {
        if (cairn_heartbeat_write(p->dir, p->self, &own->beat) == CAIRN_OK) {
            /* With the bytes between its members. */
            memcpy(&own->beat_written, &own->beat, sizeof own->beat);
        }
    }
}

/* On a network file system a sign of life is several messages to its server, and the job waits for
 * them: it is given a fiftieth of the time at most. */
void cairn_beat_drive(cairn_process *p, double now)
{
    membership *own = p->membership;
    double pause;

    if (now < own->beat_at) {
        return;
    }
    cairn_look_at_run(p);
    cairn_beat_now(p, p->finishing && !p->stopped ? CAIRN_PHASE_FINISHING : CAIRN_PHASE_RUNNING, -1);
    pause = BEAT_SHARE * (cairn_monotonic() - now);
    own->beat_at = now + fmin(fmax(pause, BEAT_SECONDS), BEAT_SECONDS_MAX);
}

static void on_end(int status, void *unused)
{
    cairn_process *p = the_process;

    (void)unused;
    /* A child that the job has forked inherits this handler. Its end says nothing of the job. */
    if (p != NULL && p->membership->beat.pid == getpid()) {
        exits_midway = p->membership->job_began > 0.0 && p->membership->beat.exit < 0 && status != CAIRN_EXIT_AGAIN;
        cairn_beat_now(p, p->membership->beat.phase, status);
        cairn_unlock_run(p);
    }
}

cairn_process *cairn_exiting_midway(void)
{
    return exits_midway && the_process->membership->beat.phase != CAIRN_PHASE_FINISHED ? the_process : NULL;
}

/* What is registered last is called first. */
void cairn_beat_at_exit(void)
{
    (void)on_exit(on_end, NULL);
}

cairn_status cairn_beat_start(cairn_process *p, cairn_error *error)
{
    membership *own = p->membership;
    char path[CAIRN_PATH_BYTES];
    char folder[CAIRN_PATH_BYTES];

    if (p->dir[0] == '\0') {
        return CAIRN_OK;
    }
    own->beat.launch = p->launch;
    own->beat.pid = getpid();
    own->beat.place = cairn_place();
    own->beat.result = -1;
    /* mpirun makes what it starts the leader of a process group. */
    own->beat.wrapper = getpgrp() == getpid() ? 0 : getpgrp();
    own->beat.rank = (int32_t)p->ranks[p->self];
    if (cairn_host_name(own->beat.host)[0] == '\0') {
        (void)snprintf(own->beat.host, sizeof own->beat.host, "unknown");
    }
    (void)cairn_rundir_numbered(path, p->dir, RUNDIR_HEARTBEAT, p->self, NULL);
    if (cairn_make_directories(cairn_path_parent(folder, path), error) != CAIRN_OK) {
        return error->status;
    }
    own->has_beat = true;
    cairn_beat_now(p, CAIRN_PHASE_STARTING, -1);
    /* Later it is tried again and again, but who cannot write here at all is to say so. */
    if (own->beat_written.pid == 0) {
        return cairn_fail_errno(error, errno, path, "write");
    }
    the_process = p;
    cairn_beat_at_exit();
    return CAIRN_OK;
}

void cairn_beat_job_begins(cairn_process *p)
{
    p->membership->job_began = cairn_monotonic();
}

double cairn_job_began(const cairn_process *p)
{
    return p->membership->job_began;
}

void cairn_beat_set_snapshot(cairn_process *p, uint64_t number)
{
    p->membership->beat.attempt = number;
}

void cairn_beat_set_held(cairn_process *p, uint64_t number)
{
    p->membership->beat.held = number;
}

void cairn_say_result(cairn_process *p, int exit_status)
{
    p->membership->beat.result = exit_status;
}
