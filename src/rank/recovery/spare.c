/* Spares: waiting, and taking the place of a process. */
#include "rank/recovery/recover_parts.h"

#include "foundation/os/lock.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/request_signals.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/stdin/reference.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* For the log of the one before to be let go. */
#define LOCK_SECONDS   (3.0 * CAIRN_LOCK_LOG_TIMEOUT)
#define SPARE_PAUSE_MS 2
/* When nothing was agreed on of late: a spare costs a process a core now and then. */
#define SPARE_DOZE_MS 10
#define SPARE_AWAKE   100 /* pauses that are short after something was, or somebody has ended */

/* Who carried this process before may only sleep: on this host, and in this container, it is ended,
 * so that its log is free. It is the one that wrote the sign of life, and runs this program, or it
 * is left alone. */
static void end_predecessor(const cairn_process *p)
{
    const cairn_heartbeats near = cairn_heartbeats_read_near(p->dir, p->launch);
    char own[CAIRN_PATH_BYTES];
    char its[CAIRN_PATH_BYTES];
    cairn_heartbeat beat = {0};
    cairn_pid_handle handle;

    for (size_t i = 0; i < near.count; i++) {
        beat = near.of[i].process == p->self ? near.of[i] : beat;
    }
    free(near.of);
    if (beat.pid == 0 || beat.pid == (int64_t)getpid()) {
        return;
    }
    if (!cairn_pid_open(&handle, beat.pid)) {
        return;
    }
    if (cairn_proc_program(beat.pid, its) && cairn_proc_program(0, own) && strcmp(own, its) == 0) {
        (void)cairn_pid_signal(&handle, SIGKILL);
    }
    cairn_pid_close(&handle);
}

static cairn_status take_over(cairn_process *p)
{
    cairn_status status;

    p->recovery->taking = false;
    p->recovery->stands_in = false;
    cairn_consensus_suspend(p);
    end_predecessor(p);
    stand_in_relieve(p);
    status = cairn_carry_process(p, 0);
    if (status == CAIRN_OK) {
        status = cairn_consensus_resume(p, LOCK_SECONDS, &p->error);
    }
    if (status == CAIRN_OK && p->self == 0) { /* libcairnmpi reports a failure, if the input matters */
        (void)cairn_input_reference_adopt();
    }
    if (status == CAIRN_OK) {
        cairn_set_started(p);
        cairn_forget_fatal(p); /* another view may have come meanwhile */
        cairn_set_fatal(p, CAIRN_E_ROLLBACK,
                        "this rank replaces a failed one: it must call cairn_restore before it communicates");
    }
    return status;
}

/* Nothing goes on that it has a part in, but signs of life. */
static bool spare_may_doze(cairn_process *p, uint32_t *awake, uint64_t *revision)
{
    uint64_t now = cairn_consensus_revision(p);

    if (now != *revision || rc_lost(&p->recovery->core) != RC_NONE) {
        *revision = now;
        *awake = SPARE_AWAKE;
    }
    *awake -= *awake > 0;
    return *awake == 0;
}

cairn_status cairn_spare_wait(cairn_process *p)
{
    uint32_t awake = SPARE_AWAKE;
    uint64_t revision = 0;

    cairn_driver_doze(p, true);
    cairn_signals_claim(cairn_config_is_set(CONFIG_TERM)); /* mpirun and Slurm signal spares too */
    while (!p->recovery->taking) {
        cairn_drive(p);
        if (p->fatal != CAIRN_OK) {
            return p->fatal;
        }
        if (!p->recovery->taking && cairn_all_left(p)) {
            exit(CAIRN_EXIT_OK);
        }
        if (cairn_wait_for_ends(p, spare_may_doze(p, &awake, &revision) ? SPARE_DOZE_MS : SPARE_PAUSE_MS, NULL)) {
            awake = SPARE_AWAKE;
        }
    }
    cairn_driver_doze(p, false);
    cairn_signals_discard();
    return take_over(p);
}
