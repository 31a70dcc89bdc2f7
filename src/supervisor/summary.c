#include "supervisor/summary.h"

#include "base/text.h"
#include "rundir/paths.h"

#define LISTED 10 /* of the failed launches, this many first and this many last ones */

void cairn_summary_done(const cairn_run *run, const cairn_evidence *evidence, double seconds, uint32_t restarts)
{
    char snapshot[64] = "";

    if (run->options->kill_count > 0 && evidence->ranks.joined == 0) {
        cairn_console_print(run->console, "--kill did nothing, since %s does not use Cairn", run->options->job[0]);
    }
    if (run->newest_snapshot > 0) {
        (void)snprintf(snapshot, sizeof snapshot, ", last committed snapshot %llu",
                       (unsigned long long)run->newest_snapshot);
    }
    if (!run->options->quiet) {
        cairn_console_print(run->console, "done in %.1f s, %u restart%s%s", seconds, restarts, cairn_plural(restarts),
                            snapshot);
    }
}

void cairn_summary_stopped(const cairn_run *run, const cairn_shutdown *shutdown, const char *failure)
{
    const cairn_run_options *const options = run->options;
    const uint64_t snapshot = cairn_restart_point_of(options->dir, run->record->run).snapshot;
    const char *const requeue =
        shutdown->by_command && options->allocation.nodes.count > 0 ? "; Slurm will not requeue the job" : "";

    /* If there was nothing to save, that has been said when the stop was requested. */
    if (!shutdown->nothing_to_save && shutdown->phase == CAIRN_SHUTDOWN_FORCED) {
        cairn_console_print(run->console, "killed before a last snapshot was committed");
    } else if (!shutdown->nothing_to_save && failure != NULL) {
        cairn_console_print(run->console, "%s while the job was stopping", failure);
    }
    if (snapshot > 0) {
        cairn_console_print(run->console, "stopped at snapshot %llu%s. To resume: %s", (unsigned long long)snapshot,
                            requeue, options->resume_command);
    } else {
        cairn_console_print(run->console, "stopped without a snapshot%s. To %s: %s", requeue,
                            cairn_run_uses_resume_arguments(run) ? "resume with the arguments of --resume-with"
                                                                 : "start from the beginning",
                            options->resume_command);
    }
}

void cairn_summary_failed(const cairn_run *run, const cairn_evidence *evidence, const char *failure)
{
    const cairn_report *const report = &evidence->report;
    const bool has_joined = evidence->ranks.joined > 0;
    char log[CAIRN_PATH_BYTES];

    cairn_console_write_err(run->console, report->mpi_error, strlen(report->mpi_error));
    /* The launcher's last message is shown only where it adds to the supervisor's. */
    if (has_joined ? report->unfinalized_rank >= 0 && !cairn_program_is_native(evidence->plan->program)
                   : report->exit_status < 0) {
        cairn_console_write_err(run->console, report->last_message, strlen(report->last_message));
    }
    if (has_joined) {
        cairn_console_print(run->console, "%s: the job's own failure, not restarted", failure);
    } else {
        (void)cairn_rundir_path(log, run->options->dir, RUNDIR_LAUNCHER_LOG, NULL);
        cairn_console_print(run->console, "%s; not restarted (the full output is in %s)", failure, log);
    }
}

void cairn_summary_gave_up(const cairn_run *run, const cairn_failed_launch *launches, uint32_t count)
{
    char log[CAIRN_PATH_BYTES];

    cairn_console_print(run->console, "still failing after %u restart%s; giving up:", count - 1,
                        cairn_plural(count - 1));
    for (uint32_t i = 0; i < count; i++) {
        const cairn_failed_launch *const launch = &launches[i];
        char snapshot[48] = "no snapshot yet";

        if (launch->snapshot > 0) {
            (void)snprintf(snapshot, sizeof snapshot, "newest snapshot: %llu", (unsigned long long)launch->snapshot);
        }
        if (i < LISTED || i + LISTED >= count) {
            cairn_console_print(run->console, "  launch %u: %s; %s", launch->number, launch->verdict.text, snapshot);
        }
    }
    (void)cairn_rundir_path(log, run->options->dir, RUNDIR_LAUNCHER_LOG, NULL);
    cairn_console_print(run->console, "the full output is in %s. To resume: %s", log, run->options->resume_command);
}
