#include "command/supervisor/supervisor.h"

#include "command/supervisor/build_tool.h"
#include "command/supervisor/check/check.h"
#include "command/supervisor/companion.h"
#include "command/supervisor/gpu.h"
#include "command/supervisor/input_files/named.h"
#include "command/supervisor/input_files/opened.h"
#include "command/supervisor/input_files/outputs.h"
#include "command/supervisor/launcher/layout.h"
#include "command/supervisor/launcher/preload.h"
#include "command/supervisor/logind.h"
#include "command/supervisor/mistakes.h"
#include "command/supervisor/monitor/processes.h"
#include "command/supervisor/output/passed.h"
#include "command/supervisor/restart/clock.h"
#include "command/supervisor/restart/earlier.h"
#include "command/supervisor/restart/experience.h"
#include "command/supervisor/restart/force.h"
#include "command/supervisor/restart/own_restart.h"
#include "command/supervisor/restart/risk.h"
#include "command/supervisor/site.h"
#include "command/supervisor/state.h"
#include "command/supervisor/stdin/choice.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/end.h"
#include "command/supervisor/steps/files.h"
#include "command/supervisor/steps/signals.h"
#include "command/supervisor/steps/standin.h"
#include "command/supervisor/substitute.h"
#include "command/supervisor/summary.h"
#include "command/supervisor/transparent.h"
#include "command/supervisor/undo_files.h"
#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/claim/privacy.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/preloads.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/ties.h"

#include <errno.h>
#include <unistd.h>

#define HANG_TIMEOUT_DEFAULT 600.0

static int fail(supervisor *s, const cairn_error *error, int exit_status)
{
    cairn_console_print(&s->console, CAIRN_ERROR, "%s", error->text);
    return exit_status;
}

/* ---------------------------------------------------------------- the setup */

/* Examines the program, the launcher and the input. Nothing is written yet. */
static int examine(supervisor *s)
{
    cairn_run_options *const options = &s->options;
    cairn_error error;

    if (cairn_run_check_dir(options, &error) != CAIRN_OK) {
        return fail(s, &error, error.status == CAIRN_E_STATE ? CAIRN_EXIT_USAGE : cairn_exit_code(error.status));
    }
    if (cairn_step_refuse_alone(options, &error) != CAIRN_OK ||
        (options->kind.saves_processes && cairn_companion_find(s->program.companion, &error) != CAIRN_OK)) {
        return fail(s, &error, CAIRN_EXIT_USAGE);
    }
    /* Images need nothing of the program's file, which may have been replaced or removed. */
    const bool resumes_images = options->kind.saves_processes && cairn_transparent_resumes(options);
    /* Only the container has the program, or a translation examines the programs. */
    const bool is_elsewhere = options->container != NULL || options->layout != NULL || options->kind.is_launcher;
    if (resumes_images) {
        s->program.name = options->job[0];
        s->program.kind = CAIRN_PROGRAM_TRANSPARENT;
        (void)cairn_path_format(s->program.path, NULL, "%s", options->job[0]);
        cairn_companion_recall(&s->program, options);
    } else if (is_elsewhere) {
        s->program.name = options->job[0];
        s->program.kind = CAIRN_PROGRAM_TRANSPARENT;
        (void)cairn_path_format(s->program.path, NULL, "%s", options->job[0]);
    } else if (!cairn_program_find(&s->program, options, &s->console)) {
        return CAIRN_EXIT_USAGE;
    }
    if (!resumes_images && !is_elsewhere &&
        (options->kind.saves_processes ? cairn_companion_choose(&s->program, options, &s->console, &error)
                                       : cairn_preload_choose(&s->program, options, &s->console, &error)) != CAIRN_OK) {
        return fail(s, &error, CAIRN_EXIT_USAGE);
    }
    if (!options->kind.is_launcher && options->launcher->probe(options, &s->program, &s->traits, &error) != CAIRN_OK) {
        return fail(s, &error, CAIRN_EXIT_FAILURE);
    }
    if (options->has_rank_per_core && options->ranks > 1 && s->program.may_be_serial && !resumes_images &&
        !options->is_next_attempt) {
        cairn_console_print(&s->console, CAIRN_WARNING,
                            "nothing shows that %s uses MPI, and without -n it is started %u times, once for "
                            "each core. To run it once, give -n 1%s",
                            s->program.name, options->ranks,
                            options->kind.saves_processes ? ", or --script if it is a job script" : "");
    }
    if (!options->kind.saves_processes && cairn_undo_files_choose(options, &s->program, &error) != CAIRN_OK) {
        return fail(s, &error, CAIRN_EXIT_USAGE);
    }
    if (options->kind.saves_processes && s->program.kind != CAIRN_PROGRAM_TRANSPARENT) {
        options->kind = cairn_named_run;
        options->restarts = 0; /* without a journal it would begin again over its own output */
    }
    if (!options->kind.is_launcher && cairn_probe_examine(options, &s->traits, &error) != CAIRN_OK) {
        return fail(s, &error, CAIRN_EXIT_USAGE);
    }
    if (options->from != NULL && s->program.kind == CAIRN_PROGRAM_UNMODIFIED) {
        cairn_console_print(&s->console, CAIRN_ERROR,
                            "--from: %s protects no state, so it cannot start from a snapshot", s->program.name);
        return CAIRN_EXIT_USAGE;
    }
    /* An unmodified program may compute for hours without an MPI call. */
    if (options->hang_timeout < 0) {
        options->hang_timeout = options->kind.saves_processes ? 0 : HANG_TIMEOUT_DEFAULT;
    }
    /* Without Cairn it cannot survive a failure, and mpirun would leave the others waiting. */
    if (s->program.kind == CAIRN_PROGRAM_UNMODIFIED) {
        options->survive = false;
    }
    if (!resumes_images) {
        cairn_gpu_warn(&s->program, options, &s->console);
    }
    if (options->kind.is_script && s->program.found.uses_mpi && options->shows_no_launcher) {
        cairn_summary_no_steps(options, &s->console);
    }
    if (cairn_input_consider(&s->input, options, &s->console, &error) != CAIRN_OK) {
        return fail(s, &error, cairn_exit_code(error.status));
    }
    return CONTINUE;
}

/* Every failure means that DIR cannot be written. */
static cairn_status make_directory(const char *path, cairn_error *error)
{
    if (cairn_rundir_make(path, error) != CAIRN_OK) {
        return CAIRN_E_ACCESS;
    }
    if (access(path, R_OK | W_OK | X_OK) == 0) {
        return CAIRN_OK;
    }
    (void)cairn_fail(error, CAIRN_E_ACCESS, "%s: cannot be written: %s", path, strerror(errno));
    return cairn_rundir_name_owner(path, error);
}

static cairn_status claim_directory(supervisor *s, const cairn_identity *identity, cairn_error *error)
{
    static const cairn_rundir_entry subdirectories[] = {RUNDIR_STATUS, RUNDIR_LOG, RUNDIR_SNAPSHOT_REQUESTS};
    const char *const dir = s->options.dir;
    char path[CAIRN_PATH_BYTES];
    cairn_status status = make_directory(dir, error);

    if (status == CAIRN_OK) {
        status = cairn_dir_lock_take(&s->lock, &s->options, identity, &s->console, error);
        /* Another user may have begun a run since the first look. */
        status = cairn_run_check_dir(&s->options, error) != CAIRN_OK ? error->status : status;
    }
    for (size_t i = 0; status == CAIRN_OK && i < CAIRN_COUNT_OF(subdirectories); i++) {
        status = cairn_rundir_path(path, dir, subdirectories[i], error);
        status = status == CAIRN_OK ? make_directory(path, error) : status;
    }
    if (status != CAIRN_OK) {
        return status;
    }
    cairn_privacy_close(dir);
    cairn_rundir_clear_status(dir);
    if (!s->options.kind.is_step) { /* a step has done so before its survey */
        (void)cairn_rundir_path(path, dir, RUNDIR_WAITING, NULL);
        cairn_long_wait_report_to(s->console.err, path);
    }
    return cairn_console_open_log(&s->console, dir, error);
}

/* A run does not depend on this. run.json is written next, which syncs DIR. */
static void remember_invocation(supervisor *s)
{
    const cairn_run_options *const options = &s->options;
    cairn_invocation *const invocation = options->invocation;
    cairn_error error;

    invocation->dir = realpath(options->dir, NULL);
    if (cairn_job_input_remember(&s->input, options->dir, !options->kind.saves_processes, invocation, &error) !=
            CAIRN_OK ||
        cairn_invocation_write(options->dir, invocation, &error) != CAIRN_OK) {
        cairn_console_print(&s->console, CAIRN_WARNING, "`cairn resume` will not know the options of this start: %s",
                            error.text);
    }
}

static cairn_status prepare_steps(supervisor *s, cairn_error *error)
{
    const cairn_run_options *const options = &s->options;

    if (options->kind.is_step) {
        cairn_step_share_copies(&s->run);
        return cairn_part_signals_prepare(options->dir, error);
    }
    cairn_status status = cairn_steps_discard_earlier(&s->run, error);

    status = status == CAIRN_OK ? cairn_job_files_copy(&options->job_files, options->dir, error) : status;
    return status == CAIRN_OK && options->kind.is_script
               ? cairn_steps_open(&s->control.steps, s->given, s->started, &s->console, error)
               : status;
}

static int fail_setup(supervisor *s, cairn_status status, const cairn_error *error)
{
    const bool is_misuse = status == CAIRN_E_STATE || status == CAIRN_E_INVALID;

    return fail(s, error, is_misuse ? CAIRN_EXIT_USAGE : cairn_exit_code(status));
}

/* From here on the run obeys signals, and other commands know of this start. */
static int open_run(supervisor *s)
{
    const cairn_run_options *const options = &s->options;
    cairn_error error;

    s->control = (cairn_monitor_control){.options = options, .console = &s->console, .lease = s->lock.lease};
    if (prepare_steps(s, &error) != CAIRN_OK || cairn_monitor_control_open(&s->control, &error) != CAIRN_OK) {
        return fail_setup(s, error.status, &error);
    }
    if (!options->kind.is_step) { /* a step's streams are files of DIR already */
        cairn_output_copy_begin(&s->console.copy, s->run.record->launches == 0);
        remember_invocation(s);
    }
    if (cairn_event_log_open(&s->console.record, options->dir, s->run.record->run, s->lock.lease, &error) != CAIRN_OK) {
        cairn_console_print(&s->console, CAIRN_NOTE, "%s; nothing is recorded for `cairn status`", error.text);
    }
    return CONTINUE;
}

/* `result` is that of cairn_translate. */
static int end_unplaced(supervisor *s, int result)
{
    const int exit_status = result & ~CAIRN_OF_LAUNCHER;

    if (result == CAIRN_EXIT_STOPPED) {
        (void)cairn_monitor_control_read_signals(&s->control, cairn_monotonic());
        (void)cairn_monitor_control_poll(&s->control, true, cairn_monotonic());
        s->control.shutdown.nothing_to_save = true;
        cairn_summary_stopped(&s->run, &s->control.shutdown, NULL, "");
        return exit_status;
    }
    if (exit_status == CAIRN_EXIT_OK) { /* as with --version */
        (void)cairn_run_finish(&s->run);
    }
    cairn_console_forget(&s->console);
    cairn_summary_unlaunched(&s->run, exit_status);
    return exit_status;
}

static cairn_status report_launch(const supervisor *s, cairn_error *error)
{
    const cairn_run_options *const options = &s->options;

    return options->on_launch != NULL
               ? options->on_launch(options->launch_context, s->run.record->run, s->run.has_state, error)
               : CAIRN_OK;
}

/* Until its record counts a launch, a run makes all its files again at each start. */
static void group_syncs_if_new(const supervisor *s)
{
    if (s->run.record->launches == 0) {
        cairn_sync_group_begin();
    }
}

/* Asks the user's launcher for the ranks, and examines what depends on them. srun may wait for a
 * long time, so a new run is recorded first. */
static int place_ranks(supervisor *s)
{
    cairn_run_options *const options = &s->options;
    cairn_error error;

    if (cairn_sync_group_end(&error) != CAIRN_OK ||
        (s->run.record->launches == 0 && cairn_run_record_write(options->dir, s->run.record, &error) != CAIRN_OK) ||
        report_launch(s, &error) != CAIRN_OK || cairn_launcher_call_open(&s->call, &s->run, &error) != CAIRN_OK) {
        return fail_setup(s, error.status, &error);
    }
    const int result = cairn_launcher_call_place(&s->call, &s->run, options, &s->program);

    if (result != CAIRN_TRANSLATED) {
        return end_unplaced(s, result);
    }
    group_syncs_if_new(s);
    if (options->launcher->probe(options, &s->program, &s->traits, &error) != CAIRN_OK) {
        return fail(s, &error, CAIRN_EXIT_FAILURE);
    }
    return cairn_probe_examine(options, &s->traits, &error) == CAIRN_OK ? CONTINUE : fail(s, &error, CAIRN_EXIT_USAGE);
}

static int open_output(supervisor *s)
{
    cairn_error error;

    cairn_layout_await_survey(s->options.layout);
    const cairn_status status = s->options.kind.has_journal ? cairn_transparent_prepare(&s->run, &s->output, &error)
                                                            : cairn_undo_files_check_absent(&s->run, &error);

    return status == CAIRN_OK ? CONTINUE : fail_setup(s, status, &error);
}

/* A reopened step may have printed after the end of its peer. The restored script has read none of that.
 * Without a stand-in, all lines are shown anew. */
static int reopen_output(supervisor *s)
{
    const char *const step = s->options.dir;
    uint64_t read[CAIRN_OUTPUT_STREAMS] = {0};
    cairn_error error;

    s->only_rolls_back = s->options.kind.is_step && cairn_step_has(step, RUNDIR_STEP_REOPENED);
    if (!s->only_rolls_back) {
        return CONTINUE;
    }
    (void)cairn_standin_find_offsets(s->options.step, read);
    return cairn_output_take_back(s->output, read, &error) == CAIRN_OK ? CONTINUE : fail_setup(s, error.status, &error);
}

/* Takes DIR, and begins a run in it or finds the one to resume. */
static int choose_run(supervisor *s)
{
    const cairn_run_options *const options = &s->options;
    const cairn_identity identity = cairn_identity_of(options->job, &s->program, &s->input);
    cairn_error error;
    cairn_status status = claim_directory(s, &identity, &error);

    if (status == CAIRN_OK && options->kind.is_step && cairn_step_has_ended(options->dir)) {
        return CAIRN_EXIT_OK;
    }
    if (status == CAIRN_OK && !options->is_next_attempt && cairn_monitor_control_forbids_start(options, &s->console)) {
        return CAIRN_EXIT_STOPPED;
    }
    cairn_summary_start(&s->console);
    s->is_forced = status == CAIRN_OK && options->force && !options->kind.is_step;
    status = s->is_forced ? cairn_force_begin(options->dir, &error) : status;
    status =
        status == CAIRN_OK ? cairn_run_resume_or_begin(&s->run, &identity, s->lock.previous_holder, &error) : status;
    s->console.has_earlier_finding = !options->kind.is_step && cairn_inexact_exists(options->dir);
    if (status == CAIRN_OK && s->run.record->finished) {
        s->is_judged = true;
        return options->kind.is_step ? CAIRN_EXIT_OK : cairn_summary_judge(&s->console, options->dir);
    }
    if (status == CAIRN_OK) {
        group_syncs_if_new(s);
    }
    status = status == CAIRN_OK ? cairn_check_before_resume(&s->run, &error) : status;
    status = status == CAIRN_OK ? cairn_move_begin(&s->move, &s->run, &s->options, &error) : status;
    if (status == CAIRN_OK) {
        status = cairn_check_rollbacks(&s->run, &error);
    }
    status = status == CAIRN_OK ? cairn_input_choose(&s->input, &s->run, &error) : status;
    return status == CAIRN_OK ? CONTINUE : fail_setup(s, status, &error);
}

/* The record and the invocation keep the command as it was typed. A script's probe stores it. */
static int take_resumed_job(supervisor *s)
{
    cairn_run_options *const options = &s->options;
    cairn_error error;

    if (options->resumed_job == NULL || !options->attempts->has_predecessor) {
        return CONTINUE;
    }
    options->job = options->resumed_job;
    if (options->kind.is_script && options->launcher->probe(options, &s->program, &s->traits, &error) != CAIRN_OK) {
        return fail(s, &error, CAIRN_EXIT_FAILURE);
    }
    return CONTINUE;
}

static int prepare_launches(supervisor *s)
{
    const cairn_run_options *const options = &s->options;
    cairn_error error;

    s->control.suspension.is_impossible =
        options->cannot_pause || !cairn_launcher_can_pause(options->launcher, s->traits.is_local);
    if (s->output == NULL) {
        cairn_output_check_passed(options->dir, s->run.record->launches == 0, &s->console);
    }
    if (cairn_supervisor_list_hosts(s, &error) != CAIRN_OK ||
        cairn_inputs_note_start(&s->run, &s->program, &error) != CAIRN_OK ||
        cairn_clock_start(&s->run, &error) != CAIRN_OK) {
        return fail(s, &error, cairn_exit_code(error.status));
    }
    cairn_summary_resumed(&s->run);
    s->restarts = cairn_restarts_begin(&s->run);
    if (s->run.has_gone_back && s->output != NULL) {
        cairn_output_allow_repeats(s->output, false);
    }
    cairn_probe_log(options, &s->traits, &s->console);
    if (options->local != NULL) {
        cairn_logind_warn(options->local, &s->console);
    }
    if (options->in_place && !options->kind.saves_processes) {
        cairn_job_input_share(&s->input, options->dir, &s->console);
    }
    if (options->launcher->takes_no_input && !options->kind.saves_processes &&
        cairn_job_input_publish(&s->input, options->dir, s->traits.is_local, &error) != CAIRN_OK) {
        return fail(s, &error, cairn_exit_code(error.status));
    }
    return CONTINUE;
}

typedef int setup_stage(supervisor *s);

/* The output has a file for each rank, so that of a launcher's run must await its ranks. */
static int set_up(supervisor *s)
{
    static setup_stage *const usual[] = {choose_run, take_resumed_job, open_output, reopen_output,
                                         open_run,   prepare_launches, NULL};
    static setup_stage *const of_launcher[] = {choose_run,  take_resumed_job, open_run, place_ranks,
                                               open_output, prepare_launches, NULL};
    setup_stage *const *stage = s->options.kind.is_launcher ? of_launcher : usual;
    int exit_status = CONTINUE;
    cairn_error error;

    for (; *stage != NULL && exit_status == CONTINUE; stage++) {
        exit_status = (*stage)(s);
    }
    const cairn_status status = cairn_sync_group_end(&error);

    return status == CAIRN_OK || exit_status != CONTINUE ? exit_status : fail_setup(s, status, &error);
}

/* ---------------------------------------------------------------- a launch */

static void plan_launch(supervisor *s, cairn_launch_plan *plan)
{
    const cairn_run_options *const options = &s->options;
    const char *const first_reason = s->run.has_started ? "the run was not finished" : "";

    *plan = (cairn_launch_plan){
        .options = options,
        .traits = &s->traits,
        .program = &s->program,
        .arguments = cairn_run_uses_resume_arguments(&s->run) ? options->resume_arguments : options->job + 1,
        .input = &s->input,
        .output = s->output,
        .run_id = s->run.record->run,
        .clock_gaps = &s->run.record->clock_gaps,
        .number = s->run.record->launches,
        .reason = s->failure_count > 0 ? s->failure.text : first_reason,
        .elapsed = cairn_monotonic() - s->started,
        .lock = s->lock.file,
        .past = cairn_experience_of(&s->console.record.events),
    };
    cairn_supervisor_place(s, plan);
}

static cairn_status count_launch(supervisor *s, cairn_error *error)
{
    const cairn_status status = cairn_run_count_launch(&s->run, error);

    if (status == CAIRN_OK && s->failure_count == 0) {
        cairn_transparent_remove_earlier(&s->run);
        return report_launch(s, error);
    }
    if (status == CAIRN_E_FULL && s->failure_count > 0) {
        cairn_console_print(&s->console, CAIRN_NOTE, "restarting, although that cannot be recorded: %s", error->text);
        return CAIRN_OK;
    }
    return status;
}

/* Listing the snapshots takes time, so this waits until the next launch is under way. */
static void announce_restart(supervisor *s, const cairn_launch_plan *plan)
{
    const cairn_restart_point point = cairn_restart_point_of(s->options.dir, s->run.record->run);
    char note[sizeof s->failure.text + 200];

    s->is_failure_unannounced = false;
    (void)snprintf(note, sizeof note, "%s; restart %u of %u%s%s", s->failure.text, s->restarts.count,
                   s->options.restarts, s->hosts.lost.count > 0 ? ", without the hosts that were lost" : "",
                   cairn_run_describe_start((char[CAIRN_START_TEXT_BYTES]){0}, &s->run, point));
    cairn_summary_launch(&s->run, plan, point.snapshot, note);
}

static int supervise_launch(supervisor *s, cairn_monitor *monitor, cairn_launch *launch)
{
    const cairn_evidence *const evidence = cairn_monitor_evidence(monitor);

    if (s->is_failure_unannounced) {
        announce_restart(s, evidence->plan);
    } else {
        cairn_summary_launch(&s->run, evidence->plan, s->run.newest_snapshot, NULL);
    }
    s->has_launched = true;
    cairn_console_forget(&s->console);
    const cairn_verdict verdict = cairn_monitor_watch(monitor, launch);
    if (verdict.outcome != CAIRN_OUTCOME_DONE || evidence->wait_status != 0) {
        cairn_processes_kill(cairn_run_key_of(evidence->plan));
        while (cairn_monitor_control_reap(&s->control, &(int){0}) > 0) {
        }
    }
    cairn_launch_close(launch);
    if (s->program.notes_opens && evidence->ranks.published.history.latest.view > 0) {
        cairn_opened_review_spares(&s->run);
    }
    s->run.newest_snapshot = evidence->ranks.newest_snapshot;
    s->run.has_started = s->run.has_started || !evidence->report.start_failed;
    return cairn_conclude_launch(s, monitor, cairn_mistakes_report(&s->options, verdict, &s->console));
}

/* With --own-restart a new run takes the place of a relaunch. That of a step is its script's. */
static int end_attempt(supervisor *s)
{
    cairn_attempts *const attempts = s->options.attempts;

    (void)cairn_transparent_show_rest(s->output, &s->control, CAIRN_VERDICT(STOPPED));
    if (s->options.kind.is_step) {
        return CAIRN_EXIT_AGAIN;
    }
    const int spent = cairn_own_restart_find_spent_input(&s->options);

    if (spent >= 0) {
        cairn_console_print(&s->console, CAIRN_ERROR,
                            "%s; not restarted, since the command could not read descriptor %d again. Repeat its line",
                            s->failure.text, spent);
        return CAIRN_EXIT_GAVE_UP;
    }
    cairn_console_print(&s->console, CAIRN_NOTE, "%s; restart %u of %u, with the files as they are", s->failure.text,
                        s->restarts.count, s->options.restarts);
    if (s->input.file == STDIN_FILENO) { /* a command without a launcher has read that file itself */
        (void)lseek(STDIN_FILENO, s->input.offset, SEEK_SET);
    }
    attempts->has_predecessor = true;
    attempts->failures = s->restarts.count;
    attempts->lost = s->hosts.lost;
    s->hosts.lost = (cairn_nodelist){0};
    s->begins_again = true;
    return CAIRN_EXIT_AGAIN;
}

static int refuse_inputs(supervisor *s, const cairn_error *error)
{
    if (s->failure_count > 0) {
        cairn_console_print(&s->console, CAIRN_ERROR, "%s; not restarted", s->failure.text);
    }
    return fail(s, error, error->status == CAIRN_E_MISMATCH ? CAIRN_EXIT_NO_SNAPSHOT : cairn_exit_code(error->status));
}

static int launch_once(supervisor *s)
{
    cairn_monitor *monitor = NULL;
    cairn_launch_plan plan;
    cairn_launch launch;
    cairn_error error;

    if (s->has_launched && cairn_tie_read(s->options.dir) != 0) { /* the script must roll back too */
        return CAIRN_EXIT_AGAIN;
    }
    if (s->options.own_restart && s->failure_count > 0) {
        return end_attempt(s);
    }
    const int signal = s->options.kind.is_step ? cairn_step_pass_signals(s->options.dir, 0) : 0;
    if (signal != 0) {
        return cairn_conclude_unlaunched(s, signal);
    }
    if (s->has_launched && cairn_check_authors(&s->run, &error) != CAIRN_OK) {
        return fail(s, &error, cairn_exit_code(error.status));
    }
    if (s->program.notes_opens && cairn_opened_check(&s->run, s->has_launched, &error) != CAIRN_OK) {
        return refuse_inputs(s, &error);
    }
    if (cairn_risk_go_back(&s->run, &error) != CAIRN_OK) {
        return fail(s, &error, cairn_exit_code(error.status));
    }
    if (cairn_steps_revoke(s->control.steps, s->run.record, &error) != CAIRN_OK) {
        return fail(s, &error, cairn_exit_code(error.status));
    }
    cairn_substitute_prepare(&s->run, s->lock.lease, s->traits.is_local);
    if (cairn_substitute_review(&s->console, true)) { /* a launch would roll the files back */
        return cairn_supervisor_fail_for_loss(s);
    }
    if (s->output != NULL && cairn_output_offer(s->output, &error) != CAIRN_OK) {
        return fail(s, &error, cairn_exit_code(error.status));
    }
    plan_launch(s, &plan);
    if (s->options.kind.ranks_keep_journal) { /* a relaunch repeats what the ranks print before they join */
        cairn_output_pass_others(s->output, plan.number == 0 || !cairn_undo_files_has_joined(&s->run));
    }
    cairn_status status = count_launch(s, &error);
    if (status == CAIRN_OK && s->program.notes_opens) { /* that has listed the files of stopped runs */
        status = cairn_outputs_prepare(&s->run, &error);
    }
    if (status == CAIRN_OK) {
        monitor = cairn_monitor_new(&plan, s->run.newest_snapshot, &s->control, &s->progress);
        status = monitor != NULL ? cairn_launch_start(&launch, &plan, &s->console, &error)
                                 : cairn_fail(&error, CAIRN_E_NOMEM, "a launch of %u ranks", s->options.ranks);
    }
    const int exit_status =
        status == CAIRN_OK ? supervise_launch(s, monitor, &launch) : fail(s, &error, cairn_exit_code(status));
    cairn_monitor_free(monitor);
    cairn_nodelist_free(&plan.placement.hosts);
    return exit_status;
}

/* Returns the exit status of this process. That of a step is 0 once its result is written. */
static int conclude_part(supervisor *s, int exit_status)
{
    const bool is_routine = (exit_status == CAIRN_EXIT_STOPPED && s->has_launched) ||
                            (exit_status == CAIRN_EXIT_AGAIN && (s->options.kind.is_step || s->begins_again));
    /* A launcher would have said which rank has failed. */
    const bool is_explained =
        s->end.has_result && !(s->options.kind.is_launcher && exit_status != CAIRN_EXIT_OK && !s->is_judged);

    if (!is_explained && !is_routine) {
        cairn_console_release(&s->console);
    }
    return s->options.kind.is_step && s->end.has_result ? cairn_step_end(&s->run, exit_status) : exit_status;
}

static void begin_attempt(supervisor *s)
{
    s->options.interval = "off";
    s->options.local = NULL;
    if (!s->options.kind.is_step) {
        s->hosts.lost = s->options.attempts->lost;
        s->options.attempts->lost = (cairn_nodelist){0};
    }
}

int cairn_supervise(const cairn_run_options *options)
{
    const bool in_allocation = options->allocation.nodes.count > 0;
    const bool is_terminal = isatty(STDERR_FILENO);
    const bool is_step = options->kind.is_step;
    supervisor s = {
        .options = *options,
        .given = options,
        .started = cairn_monotonic(),
        .console = {.out = STDOUT_FILENO,
                    .err = STDERR_FILENO,
                    .is_terminal = is_terminal,
                    .is_terse = options->invocation != NULL && options->invocation->in_front != 0,
                    .timestamps = in_allocation && !is_terminal && !is_step,
                    .diversion = {.is_on = is_step || (options->kind.is_part && !is_terminal),
                                  .step = options->step,
                                  .user = CAIRN_STEP_NOTICES}},
        .input = {.file = -1, .earlier = {.data = -1, .sums = -1}},
        .run = {.options = &s.options, .console = &s.console},
    };

    s.progress = (cairn_progress_display){.console = &s.console,
                                          .is_quiet = options->quiet,
                                          .publish = in_allocation && !is_step ? cairn_scheduler_set_comment : NULL,
                                          .started = s.started};
    cairn_monitor_control_prepare();
    cairn_choose_checks();
    if (options->own_restart) {
        begin_attempt(&s);
    }

    int exit_status = examine(&s);
    const char *const preloads = getenv(CAIRN_PRELOAD);

    if (options->kind.is_script) { /* its command has been recorded, and all that starts from here is Cairn's */
        cairn_preloads_withhold();
    }
    if (exit_status == CONTINUE) {
        exit_status = set_up(&s);
    }
    while (exit_status == CONTINUE) {
        exit_status = launch_once(&s);
    }

    cairn_monitor_control_await_steps(&s.control, false);
    if (exit_status != CAIRN_EXIT_OK && !s.is_judged && (s.run.has_started || s.end.has_result)) {
        exit_status = cairn_supervisor_sync_output(&s, exit_status);
    }
    if (s.has_launched && exit_status != CAIRN_EXIT_OK) {
        cairn_run_reclaim_record(&s.run);
    }
    /* Ctrl-C ends the reader too, but asks for a stop. A mistyped reader must not cost earlier work. */
    if (s.has_launched && exit_status != CAIRN_EXIT_OK && s.control.shutdown.phase == CAIRN_SHUTDOWN_NONE &&
        !s.run.has_state) {
        cairn_output_note_lost_reader(s.output);
    }
    if (s.has_launched) {
        cairn_inputs_note_end(&s.run);
    }
    cairn_summary_exit(&s.run, exit_status);
    exit_status = conclude_part(&s, exit_status);
    if (s.has_launched && !s.is_judged && !is_step) {
        cairn_summary_findings(&s.console, options->dir);
    }
    cairn_build_tool_note_end(&s.console, options->dir, exit_status, s.end.has_result);
    cairn_steps_close(s.control.steps);
    cairn_output_close(s.output);
    cairn_launcher_call_close(&s.call, &s.run,
                              exit_status == CAIRN_EXIT_STOPPED && !s.end.has_result ? 0 : exit_status);
    cairn_output_copy_end(&s.console.copy);
    if (s.end.is_refused) {
        cairn_earlier_put_back(&s.run);
    }
    if (s.is_forced) {
        cairn_force_end(options->dir);
    }
    cairn_move_end(&s.move);
    cairn_job_input_release(&s.input);
    if (s.lock.lease != NULL && !is_step) {
        cairn_input_remove_earlier(options->dir);
    }
    if (options->free_finished != NULL && exit_status == CAIRN_EXIT_OK && s.has_launched) {
        options->free_finished(options->dir);
    }
    cairn_monitor_control_close(options->dir, s.lock.lease);
    if (is_step && exit_status == CAIRN_EXIT_OK) {
        cairn_step_discard_state(options->dir);
    }
    cairn_long_wait_report_to(is_step ? CAIRN_STEP_NOTICES : STDERR_FILENO, "");
    cairn_substitute_end(&s.run);
    cairn_dir_lock_release(&s.lock);
    cairn_console_close_log(&s.console);
    cairn_run_record_free(s.run.record);
    cairn_nodelist_free(&s.hosts.lost);
    free(s.program.preload_list);
    free(s.run.before.snapshots);
    cairn_earlier_free(s.run.earlier);
    if (preloads != NULL) { /* the job may be started again in another mode */
        (void)setenv(CAIRN_PRELOAD, preloads, 1);
    }
    return s.begins_again ? CAIRN_BEGINS_AGAIN : exit_status;
}
