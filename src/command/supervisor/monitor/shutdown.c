#include "command/supervisor/monitor/shutdown.h"

#include "command/supervisor/monitor/processes.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"

#include <signal.h>

void cairn_shutdown_announce(const cairn_monitor_control *control, cairn_evidence *evidence)
{
    cairn_ranks *const ranks = &evidence->ranks;
    const char *plan = "stopping after a last snapshot";

    /* Ranks may have joined since the last tick. */
    cairn_ranks_update(ranks, control->options->dir, CAIRN_RANKS_SUMMARY, cairn_monotonic());
    if (evidence->plan->program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        plan = "stopping without a snapshot, since the program protects no state";
    } else if (ranks->joined == 0 && cairn_program_is_native(evidence->plan->program)) {
        plan = "stopping"; /* they may yet join, and be saved */
    } else if (ranks->joined == 0) {
        plan = "stopping without a snapshot, since no rank has joined the job";
    } else if (cairn_ranks_lack_consensus(ranks)) {
        plan = "stopping without a last snapshot, since the ranks' disks are full or have failed";
    }
    cairn_monitor_control_announce(control, plan);
}

/* Stops ranks that have nothing to save like any program: with SIGTERM and time to clean up. mpirun
 * would give them none, and would kill the others as soon as one has ended. So it is suspended
 * until no rank is left on this host, and then ends those on other hosts. It continues earlier if
 * all that are left wait for it, as they do in MPI_Finalize. */
void cairn_shutdown_terminate(cairn_shutdown *shutdown, const cairn_evidence *evidence)
{
    const cairn_launch_plan *const plan = evidence->plan;

    CAIRN_DEBUG(DEBUG_LAUNCH, "the ranks have nothing to save, and are terminated; %u have joined",
                evidence->ranks.joined);
    shutdown->nothing_to_save = true;
    if (plan->options->launcher->terminates_gently || plan->options->launcher->is_the_rank) {
        shutdown->phase = CAIRN_SHUTDOWN_FORCED;
        return;
    }
    shutdown->phase = CAIRN_SHUTDOWN_SENT;
    if (plan->options->launcher->wraps_ranks) {
        (void)kill(evidence->launcher, SIGTERM);
        return;
    }
    (void)kill(evidence->launcher, SIGSTOP);
    (void)cairn_processes_signal_ranks(cairn_run_key_of(plan), SIGTERM);
    (void)cairn_processes_signal_ranks(cairn_run_key_of(plan), SIGCONT);
}

void cairn_shutdown_advance(cairn_shutdown *shutdown, const cairn_evidence *evidence, double now)
{
    const cairn_launch_plan *const plan = evidence->plan;

    if (shutdown->phase == CAIRN_SHUTDOWN_SENT && shutdown->nothing_to_save) {
        if (plan->options->launcher->wraps_ranks ? evidence->report.ended_count >= cairn_plan_ranks(plan)
                                                 : cairn_processes_signal_ranks(cairn_run_key_of(plan), 0) == 0) {
            shutdown->phase = CAIRN_SHUTDOWN_FORCED;
        } else if (cairn_processes_ranks_await_launcher(cairn_run_key_of(plan))) {
            CAIRN_DEBUG(DEBUG_LAUNCH, "the launcher continues, since all ranks of this host wait for it");
            (void)kill(evidence->launcher, SIGCONT);
        } else if (evidence->ranks.joined == 0) {
            cairn_processes_end_late_ranks(cairn_run_key_of(plan));
        }
    }
    if (shutdown->phase != CAIRN_SHUTDOWN_NONE && now - shutdown->requested_at > shutdown->grace) {
        if (shutdown->phase != CAIRN_SHUTDOWN_FORCED) {
            CAIRN_DEBUG(DEBUG_LAUNCH, "the stop is forced: its grace period of %g s is over", shutdown->grace);
        }
        shutdown->phase = CAIRN_SHUTDOWN_FORCED;
    }
}
