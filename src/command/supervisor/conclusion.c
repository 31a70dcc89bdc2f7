/* The end of a launch. This file completes the verdict on it, and carries out what
 * cores/launch_end.h decides. */
#include "command/supervisor/state.h"

#include "command/supervisor/input_files/named.h"
#include "command/supervisor/launcher/layout.h"
#include "command/supervisor/restart/back.h"
#include "command/supervisor/restart/own_mpi.h"
#include "command/supervisor/restart/own_restart.h"
#include "command/supervisor/restart/risk.h"
#include "command/supervisor/steps/end.h"
#include "command/supervisor/steps/files.h"
#include "command/supervisor/steps/lost.h"
#include "command/supervisor/steps/standin.h"
#include "command/supervisor/substitute.h"
#include "command/supervisor/summary.h"
#include "command/supervisor/transparent.h"
#include "command/supervisor/undo_files.h"
#include "foundation/base/invariant.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/home.h"
#include "foundation/rundir/steps/native.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/ties.h"

#include <fcntl.h>
#include <inttypes.h>

/* ---------------------------------------------------------------- the verdict */

/* The newest loss is the reason for the restart; the job may have recovered from earlier ones. */
static void blame_daemons(supervisor *s, const cairn_evidence *evidence, cairn_verdict *verdict)
{
    const cairn_report *const report = &evidence->report;

    for (uint32_t i = 0; evidence->plan->traits->follows_hostfile && i < report->lost_daemon_count; i++) {
        const char *const host = cairn_placement_daemon_host(&evidence->plan->placement, report->ended_daemons[i]);

        if (host != NULL) {
            cairn_hosts_mark_lost(&s->hosts, host);
            *verdict = cairn_verdict_restart("host %s was lost", host);
        }
    }
}

/* For a failure of which the launcher names no host. One that fails the run's first launch is the
 * user's mistake. */
static void blame_silent_hosts(supervisor *s, const cairn_evidence *evidence, cairn_verdict *verdict)
{
    const cairn_report *const report = &evidence->report;
    const bool has_started = evidence->ranks.joined > 0 || report->failed_rank >= 0;
    const bool is_first = evidence->plan->number == 0 && s->options.layout == NULL;

    if ((s->options.launcher->names_lost_hosts && (has_started || s->hosts.lost.count > s->hosts_left_out)) ||
        report->signal == SIGKILL || evidence->shutdown->phase != CAIRN_SHUTDOWN_NONE ||
        (verdict->outcome != CAIRN_OUTCOME_RESTART && is_first)) {
        return;
    }
    const char *const host = cairn_supervisor_find_silent(s, evidence->plan);

    if (host != NULL) {
        *verdict = cairn_verdict_restart("host %s was lost", host);
    }
}

/* Returns whether the allocation is gone. The run is then stopping, and no host is to blame. */
static bool blame_allocation(supervisor *s, cairn_verdict *verdict)
{
    const bool has_failed = verdict->outcome == CAIRN_OUTCOME_RESTART || verdict->outcome == CAIRN_OUTCOME_FAILED;

    if (verdict->is_requested || verdict->is_of_output || !(verdict->is_own ? s->options.kind.is_native : has_failed) ||
        !cairn_monitor_control_has_lost_allocation(&s->control)) {
        return false;
    }
    *verdict = cairn_verdict_restart("the ranks were ended");
    return true;
}

/* Turns a failure into a restart if the cluster is to blame, and notes the lost hosts. */
static void blame_cluster(supervisor *s, const cairn_evidence *evidence, cairn_verdict *verdict)
{
    const cairn_allocation *const allocation = &s->options.allocation;
    const cairn_report *const report = &evidence->report;
    const bool has_failed_to_start = verdict->outcome == CAIRN_OUTCOME_FAILED && evidence->ranks.joined == 0;

    if (s->options.kind.is_native && verdict->is_own && !verdict->is_requested &&
        cairn_allocation_find_lost(allocation, &s->hosts, &s->console)) {
        *verdict = cairn_verdict_restart("the launcher has failed, and a host was lost");
    }
    if (verdict->outcome != CAIRN_OUTCOME_RESTART && !has_failed_to_start) {
        return;
    }
    /* Slurm knows better: mpirun may name a daemon that Slurm ended because of another. */
    const bool has_lost_nodes = cairn_allocation_find_lost(allocation, &s->hosts, &s->console);
    if (!has_lost_nodes && report->host_lost) {
        cairn_hosts_mark_lost(&s->hosts, report->lost_host);
    } else if (!has_lost_nodes && verdict->outcome == CAIRN_OUTCOME_RESTART) {
        blame_daemons(s, evidence, verdict);
    }
    blame_silent_hosts(s, evidence, verdict);
    if (has_lost_nodes || (report->start_failed && allocation->nodes.count > 0)) { /* Slurm may be back soon */
        verdict->outcome = CAIRN_OUTCOME_RESTART;
    } else if (has_failed_to_start && report->signal == SIGSEGV &&
               s->spurious_crashes < s->options.launcher->spurious_crashes) {
        s->spurious_crashes++; /* a crash of the job's own will recur */
        verdict->outcome = CAIRN_OUTCOME_RESTART;
    }
}

/* ---------------------------------------------------------------- the actions */

int cairn_supervisor_sync_output(supervisor *s, int exit_status)
{
    cairn_error error;

    if (cairn_output_sync(s->output, &s->console, &error) == CAIRN_OK &&
        (exit_status != CAIRN_EXIT_OK || cairn_transparent_prepare_finish(&s->run, s->output, &error) == CAIRN_OK)) {
        return exit_status;
    }
    cairn_console_print(&s->console, CAIRN_WARNING,
                        "%s. Output may be lost, and the run is not finished; to resume it: %s", error.text,
                        s->options.resume_command);
    return exit_status == CAIRN_EXIT_OK || exit_status == CAIRN_EXIT_STOPPED ? cairn_exit_code(error.status)
                                                                             : exit_status;
}

static int finish(supervisor *s, const cairn_evidence *evidence, const cairn_verdict *verdict)
{
    if (verdict->text[0] != '\0' && evidence->wait_status != 0) {
        cairn_console_print(&s->console, CAIRN_NOTE, "%s, but the job had ended by then", verdict->text);
    }
    if ((s->options.final_snapshot || cairn_config_flag(CONFIG_FINAL_SNAPSHOT)) &&
        !cairn_rundir_has(s->options.dir, RUNDIR_FINAL)) {
        cairn_console_print(&s->console, CAIRN_WARNING, "the job is done, but has NO FINAL SNAPSHOT; %s",
                            s->run.newest_snapshot > 0 && !s->options.kind.saves_processes
                                ? "--from would repeat the steps after its newest one"
                                : "it cannot be extended");
    }
    if (!s->options.kind.is_step) {
        cairn_summary_excuse(&s->console, s->options.dir);
    }
    const cairn_journal_cost journal = cairn_price_of_journal(&s->run);
    const bool is_finished = !s->options.kind.is_step && cairn_run_finish(&s->run);

    if (is_finished && s->options.kind.saves_processes) { /* the journal of named state stays, for --from */
        cairn_transparent_finish(&s->run, s->output);
    }
    cairn_monitor_control_await_steps(&s->control, true);
    if (s->options.kind.ranks_keep_journal && s->options.undo_files == CAIRN_UNDO_YES &&
        !cairn_undo_files_has_joined(&s->run)) {
        cairn_console_print(&s->console, CAIRN_WARNING,
                            "--undo-files had no effect: %s is not linked with a Cairn that has this option",
                            s->options.job[0]);
    }
    const double seconds = cairn_monotonic() - s->started;
    /* A step leaves the verdict to its script, which gets the program's own status. */
    const int exit_status = s->options.kind.is_step ? CAIRN_EXIT_OK : cairn_summary_judge(&s->console, s->options.dir);

    s->is_judged = true;
    cairn_summary_done(&s->run, evidence, seconds, s->failure_count, journal, exit_status);
    if (s->options.costs) {
        cairn_costs_report(&s->costs, seconds, s->failure_count, &s->options, &s->console);
    }
    return exit_status;
}

static void announce_stop(supervisor *s, const cairn_verdict *verdict)
{
    const cairn_steps_outcome steps = cairn_steps_get_outcome(s->control.steps);

    if (steps.failed > 0) {
        cairn_summary_step_failed(&s->run, steps.failed);
    } else {
        cairn_summary_stopped(&s->run, &s->control.shutdown, s->end.names_failure ? verdict->text : NULL, steps.loss);
    }
    if (s->options.kind.is_step && s->control.shutdown.phase != CAIRN_SHUTDOWN_FORCED) {
        (void)cairn_output_wait(s->output, NULL);
        cairn_standin_await_output(s->options.step);
    }
}

static bool count_failure(supervisor *s, const cairn_evidence *evidence, const cairn_verdict *verdict)
{
    if (s->options.own_restart && !s->options.kind.is_step) {
        s->restarts.count = cairn_own_restart_failures(s->options.attempts, cairn_monotonic() - s->started);
    }
    const bool is_allowed = cairn_restarts_note(&s->restarts, &s->run, evidence, verdict);
    const cairn_run_event failure =
        cairn_summary_failure(evidence, verdict->text, is_allowed ? RUN_RECOVERY_RELAUNCH : RUN_RECOVERY_NONE);

    s->failure_count++;
    s->failure = *verdict;
    s->is_failure_unannounced = true;
    cairn_event_log_add(&s->console.record, &failure);
    return is_allowed;
}

/* A transparent run reads its own copy. */
static bool is_input_unchanged(supervisor *s, const cairn_verdict *verdict)
{
    cairn_error error;

    if (s->options.kind.saves_processes) {
        return true;
    }
    const cairn_identity identity = cairn_identity_of(s->options.job, &s->program, &s->input);
    if (cairn_run_recheck(&s->run, &identity, &error) == CAIRN_OK) {
        return true;
    }
    cairn_console_print(&s->console, CAIRN_ERROR, "%s; not restarted, since the input file has changed", verdict->text);
    cairn_console_print(&s->console, CAIRN_ERROR, "%s", error.text);
    return false;
}

/* Returns whether the job is relaunched. A log that gets no notes must still tell of a lost host. */
static bool check_hosts(supervisor *s)
{
    if (s->options.kind.is_step) {
        return cairn_step_relaunches(&s->options, &s->hosts);
    }
    while (s->options.kind.is_launcher && s->console.diversion.is_on && s->warned_hosts < s->hosts.lost.count) {
        cairn_console_print(&s->console, CAIRN_WARNING,
                            "host %s was lost, so its ranks share the other hosts and their disks",
                            s->hosts.lost.names[s->warned_hosts++]);
    }
    return true;
}

/* `step` is the step that has crashed, or 0. */
static void suggest_debugger(supervisor *s, uint64_t step, uint32_t rank, uint64_t snapshot)
{
    const char *const dir = s->options.dir;
    char words[80] = "debug";
    char command[CAIRN_SHELL_COMMAND_BYTES];

    if (snapshot == 0 || cairn_is_rehearsed(dir) || cairn_debugging_read(dir).is_on) {
        return;
    }
    if (cairn_step_count(dir) > 0) {
        (void)cairn_text_append(words, sizeof words, " --step %" PRIu64, step);
    }
    (void)cairn_text_append(words, sizeof words, " --rank %" PRIu32, rank);
    cairn_console_print(&s->console, CAIRN_NOTE, "to debug the crash from snapshot %" PRIu64 ": %s", snapshot,
                        cairn_shell_command(command, words, dir));
}

/* The script has failed, perhaps because one of its steps has crashed. */
static void suggest_debugger_for_step(supervisor *s)
{
    const uint64_t number = cairn_steps_find_debuggable(s->options.dir);
    char step[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    uint32_t rank = 0;

    (void)cairn_rundir_numbered(step, s->options.dir, RUNDIR_STEP, number, NULL);
    if (number > 0 && cairn_step_has_crashed(step, &rank) && cairn_run_record_read(step, &record, NULL) == CAIRN_OK) {
        suggest_debugger(s, number, rank, cairn_restart_point_of(step, record->run).snapshot);
        cairn_console_release(&s->console);
    }
    cairn_run_record_free(record);
}

/* Carries out an action that needs the monitor of the launch, and returns its answer. */
static int act_on_launch(supervisor *s, const cairn_monitor *monitor, const cairn_verdict *verdict)
{
    const cairn_evidence *const evidence = cairn_monitor_evidence(monitor);

    switch (s->end.action) {
    case CAIRN_END_ANNOUNCE_ENDING: {
        const cairn_run_event failure = cairn_summary_failure(evidence, verdict->text, RUN_RECOVERY_NONE);
        uint32_t rank = 0;

        cairn_console_event(&s->console, &failure, "%s", failure.text);
        /* The user's shell would have named a crash, but sees only an exit status. */
        if (!s->options.kind.is_step && cairn_ending_is_crash(s->options.dir, s->run.record->launches, &rank)) {
            suggest_debugger(s, 0, rank, s->run.newest_snapshot);
            cairn_console_release(&s->console);
        }
        return 0;
    }
    case CAIRN_END_COUNT_COSTS:
        cairn_costs_add_launch(&s->costs, &evidence->ranks, evidence->plan->placement.slots);
        return 0;
    case CAIRN_END_ANNOUNCE_FAILURE:
        cairn_summary_failed(&s->run, evidence, verdict->text);
        return 0;
    case CAIRN_END_CLOSE_FAILURE:
        if (cairn_monitor_deadlock(monitor) != NULL) {
            cairn_deadlock_report(cairn_monitor_deadlock(monitor), evidence->plan, s->run.newest_snapshot, &s->console);
        }
        cairn_restarts_end(&s->restarts, &s->run);
        return 0;
    case CAIRN_END_FINISH:
        return finish(s, evidence, verdict);
    case CAIRN_END_COUNT_FAILURE:
        return count_failure(s, evidence, verdict);
    default:
        cairn_broken("no action \"%s\" after a launch", cairn_end_action_text(s->end.action));
    }
}

static int act(supervisor *s, const cairn_monitor *monitor, const cairn_verdict *verdict)
{
    switch (s->end.action) {
    case CAIRN_END_RECORD_FAILURE:
        cairn_transparent_fail(&s->run, s->output);
        if (s->options.kind.is_script) {
            suggest_debugger_for_step(s);
        }
        return 0;
    case CAIRN_END_LEAVE_RESUMABLE:
        cairn_output_allow_repeats(s->output, false);
        (void)cairn_supervisor_sync_output(s, verdict->exit_status);
        cairn_standin_await_output(s->options.step);
        return 0;
    case CAIRN_END_SYNC_OUTPUT:
        cairn_inexact_review(s->options.dir);
        return cairn_supervisor_sync_output(s, CAIRN_EXIT_OK);
    case CAIRN_END_TELL_SCRIPT:
        cairn_step_report(&s->run, verdict->text);
        return 0;
    case CAIRN_END_SUGGEST:
        cairn_restarts_suggest(&s->run, s->end.exit_status);
        return 0;
    case CAIRN_END_REVOKE:
        cairn_back_revoke(&s->run);
        return 0;
    case CAIRN_END_ANNOUNCE_REASON:
        if (verdict->text[0] != '\0') {
            cairn_console_print(&s->console, CAIRN_NOTE, "%s", verdict->text);
        }
        return 0;
    case CAIRN_END_AWAIT_STEPS:
        cairn_monitor_control_await_steps(&s->control, false);
        return cairn_steps_get_outcome(s->control.steps).exit_status;
    case CAIRN_END_ANNOUNCE_STOP:
        announce_stop(s, verdict);
        return 0;
    case CAIRN_END_GIVE_UP:
        if (s->output != NULL) {
            (void)cairn_transparent_show_rest(s->output, &s->control, CAIRN_VERDICT(STOPPED));
        }
        cairn_summary_gave_up(&s->run, s->restarts.count);
        return 0;
    case CAIRN_END_CHECK_HOSTS:
        return check_hosts(s);
    case CAIRN_END_PAUSE:
        cairn_console_print(&s->console, CAIRN_NOTE, "no rank started running; waiting %u s before the next launch",
                            s->end.backoff);
        cairn_monitor_control_pause(&s->control, s->end.backoff);
        return 0;
    case CAIRN_END_CHECK_INPUT:
        return is_input_unchanged(s, verdict);
    default:
        return act_on_launch(s, monitor, verdict);
    }
}

/* ---------------------------------------------------------------- the driver */

/* `monitor` is NULL if there was no launch. */
static cairn_end_facts facts_of(const supervisor *s, const cairn_monitor *monitor, const cairn_verdict *verdict)
{
    const cairn_shutdown *const shutdown = &s->control.shutdown;
    const cairn_evidence *const evidence = monitor != NULL ? cairn_monitor_evidence(monitor) : NULL;

    return (cairn_end_facts){
        .kind = &s->options.kind,
        .verdict = verdict,
        .is_stopping = shutdown->phase != CAIRN_SHUTDOWN_NONE,
        .is_forced = shutdown->phase == CAIRN_SHUTDOWN_FORCED,
        .has_nothing_to_save = shutdown->nothing_to_save,
        .outlasts_failure = verdict->is_own && !verdict->is_requested && cairn_step_outlasts_failure(&s->run),
        .has_run =
            evidence != NULL && cairn_ranks_in_phases(&evidence->ranks, CAIRN_PHASE_RUNNING, CAIRN_PHASE_FINISHED) > 0,
        .is_cluster_at_fault = s->hosts.lost.count > 0 || (evidence != NULL && evidence->report.start_failed),
    };
}

static int drive(supervisor *s, const cairn_monitor *monitor, const cairn_verdict *verdict)
{
    cairn_launch_end *const end = &s->end;
    cairn_end_facts facts = facts_of(s, monitor, verdict);

    if (monitor != NULL) {
        cairn_launch_end_begin(end, &facts);
    } else {
        cairn_launch_end_cancel(end, &facts);
    }
    for (;;) {
        CAIRN_CHECK_CORE(cairn_launch_end_check, end);
        CAIRN_DEBUG(DEBUG_LAUNCH, "%s: %s (status %d)", end->why, cairn_end_action_text(end->action), end->exit_status);
        if (end->action == CAIRN_END_RELAUNCH) {
            return CONTINUE;
        }
        if (end->action == CAIRN_END_EXIT) {
            return end->exit_status;
        }
        const int answer = act(s, monitor, verdict);

        facts = facts_of(s, monitor, verdict);
        cairn_launch_end_step(end, &facts, answer);
    }
}

static bool has_rolled_back(const char *step)
{
    cairn_fs_refresh(AT_FDCWD, step);
    return !cairn_step_has(step, RUNDIR_STEP_REOPENED);
}

/* Nothing counts that a script has done after a failure or a stop has ended a tied step. */
static void blame_tied_step(const supervisor *s, cairn_verdict *verdict)
{
    const bool has_ended = verdict->outcome == CAIRN_OUTCOME_DONE || verdict->is_own;
    uint64_t step = cairn_steps_get_outcome(s->control.steps).torn;

    if (step == 0 && has_ended && s->options.kind.is_script && s->control.shutdown.phase != CAIRN_SHUTDOWN_NONE) {
        step = cairn_ties_find_unfinished(s->options.dir);
    }
    if (step != 0 && (has_ended || verdict->outcome == CAIRN_OUTCOME_RESTART)) {
        *verdict = cairn_verdict_restart("step %" PRIu64 " was interrupted%s", step,
                                         s->options.own_restart ? "" : " while it talked to another part");
    }
}

/* Whether the ranks need their own MPI. Those of a launcher have rolled back to their start. */
static bool must_fall_back(const supervisor *s, const cairn_verdict *verdict,
                           char reason[static CAIRN_NATIVE_REASON_BYTES])
{
    char home[CAIRN_PATH_BYTES];

    return (s->options.layout != NULL || s->options.kind.is_script) && !s->options.kind.is_native &&
           verdict->outcome != CAIRN_OUTCOME_DONE &&
           cairn_native_read(cairn_call_home(home, s->options.dir, s->run.record->run, s->options.kind.is_step),
                             reason) &&
           (reason[0] != '\0' || !s->options.kind.is_script);
}

/* Returns whether the script is launched again, with commands that keep their own MPI. */
static bool fall_back_in_script(supervisor *s, const char *reason)
{
    (void)cairn_transparent_show_rest(s->output, &s->control, CAIRN_VERDICT(STOPPED));
    return cairn_own_mpi_go_back(&s->run, reason);
}

/* Prepares the next launch to run the launcher natively. Returns CONTINUE, or an exit status. */
static int fall_back(supervisor *s)
{
    const cairn_layout *const layout = s->options.layout;
    cairn_error error;

    (void)cairn_transparent_show_rest(s->output, &s->control, CAIRN_VERDICT(STOPPED));
    if (cairn_output_sync(s->output, &s->console, &error) == CAIRN_OK &&
        layout->fall_back(layout->context, &s->options, &error) == CAIRN_OK) {
        cairn_output_close(s->output);
        s->output = NULL;
        s->run.record->transparent = 1;
        s->run.newest_snapshot = 0;
        s->run.has_state = false;
        if (s->options.launcher->probe(&s->options, &s->program, &s->traits, &error) == CAIRN_OK &&
            cairn_transparent_prepare(&s->run, &s->output, &error) == CAIRN_OK) {
            return CONTINUE;
        }
    }
    cairn_console_print(&s->console, CAIRN_ERROR, "%s", error.text);
    return cairn_exit_code(error.status);
}

int cairn_supervisor_fail_for_loss(supervisor *s)
{
    if (!s->options.kind.is_step || cairn_substitute_order()[0] == '\0') { /* or the script's supervisor says it */
        cairn_console_print(&s->console, CAIRN_ERROR,
                            "%s was removed or renamed during the run, which cannot be resumed. If the program cleans "
                            "its working directory, choose a --dir outside of it",
                            s->options.dir);
    }
    return CAIRN_EXIT_CANNOT_WRITE;
}

int cairn_conclude_launch(supervisor *s, const cairn_monitor *monitor, cairn_verdict verdict)
{
    const cairn_evidence *const evidence = cairn_monitor_evidence(monitor);
    char reason[CAIRN_NATIVE_REASON_BYTES];

    const bool is_lost = cairn_substitute_review(&s->console, true);

    if (is_lost && verdict.outcome != CAIRN_OUTCOME_DONE && !verdict.is_own) {
        if (verdict.text[0] != '\0') {
            cairn_console_print(&s->console, CAIRN_NOTE, "%s", verdict.text);
        }
        (void)cairn_transparent_show_rest(s->output, &s->control, CAIRN_VERDICT(STOPPED));
        return cairn_supervisor_fail_for_loss(s);
    }
    if (!is_lost && s->output != NULL && verdict.outcome != CAIRN_OUTCOME_DONE &&
        !cairn_rundir_has(s->options.dir, RUNDIR_RECORD)) {
        return cairn_supervisor_fail_for_loss(s);
    }
    if (s->only_rolls_back && has_rolled_back(s->options.dir)) {
        return CAIRN_EXIT_AGAIN;
    }
    if (must_fall_back(s, &verdict, reason) && (!s->options.kind.is_script || fall_back_in_script(s, reason))) {
        const int exit_status = s->options.kind.is_script ? CONTINUE : fall_back(s);

        if (exit_status != CONTINUE || s->control.shutdown.phase == CAIRN_SHUTDOWN_NONE) {
            return exit_status;
        }
        verdict = CAIRN_VERDICT(STOPPED);
    }
    blame_tied_step(s, &verdict);
    if (verdict.outcome != CAIRN_OUTCOME_STOPPED && !verdict.is_requested && !verdict.is_of_output &&
        cairn_risk_has_failed(&s->run)) {
        verdict = cairn_verdict_restart("the program could not continue from its snapshot");
    }
    if (!blame_allocation(s, &verdict)) {
        blame_cluster(s, evidence, &verdict);
    }
    verdict.is_own = verdict.is_own || (s->options.layout != NULL && cairn_step_is_failure_final(&s->run, &verdict));
    if (s->options.kind.is_launcher || (!verdict.is_own && cairn_step_outlasts_failure(&s->run))) {
        verdict = cairn_step_judge_tasks(&s->run, verdict);
    }
    if (s->output != NULL) {
        verdict.is_own = verdict.is_own || (s->options.kind.ranks_keep_journal &&
                                            verdict.outcome == CAIRN_OUTCOME_FAILED && !verdict.is_of_output);
        verdict = cairn_transparent_show_rest(s->output, &s->control, verdict);
    }
    return drive(s, monitor, &verdict);
}

int cairn_conclude_unlaunched(supervisor *s, int signal)
{
    const cairn_verdict verdict = cairn_step_verdict_on_signal(s->options.dir, signal);

    return drive(s, NULL, &verdict);
}
