#include "command/supervisor/summary.h"

#include "command/client/run_account.h"
#include "command/supervisor/companion.h"
#include "command/supervisor/display/price.h"
#include "command/supervisor/monitor/launch_events.h"
#include "command/supervisor/output/disturbed.h"
#include "command/supervisor/output/file.h"
#include "foundation/base/duration.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/rank/container_runtime.h"
#include "foundation/os/time.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/scheduler/scheduler.h"
#include "protocols/snapshot/store/store.h"

#include <unistd.h>

#define LISTED 10 /* findings; and of the failed launches, this many first and this many last ones */

void cairn_summary_start(cairn_console *console)
{
    char host[CAIRN_HOST_NAME_BYTES];
    char text[CAIRN_LOCK_TEXT_BYTES];
    const cairn_run_event start = {
        .kind = RUN_EVENT_START, .job = cairn_scheduler_number(SCHEDULER_JOB_ID), .text = text};

    (void)snprintf(text, sizeof text, "process %ld on %s", (long)getpid(), cairn_host_name(host));
    cairn_event_log_add(&console->record, &start);
}

/* With these Cairn ends a run that it cannot continue, and no step has got a result from that. */
static bool is_cairns_status(uint64_t status)
{
    return status == CAIRN_EXIT_NO_SNAPSHOT || status == CAIRN_EXIT_GAVE_UP || status == CAIRN_EXIT_CANNOT_WRITE ||
           status == CAIRN_EXIT_IO;
}

void cairn_summary_resumed(const cairn_run *run)
{
    const cairn_run_event *const end = cairn_run_events_last(&run->console->record.events, RUN_EVENT_END);

    if (run->options->kind.is_script && run->newest_snapshot > 0 && end != NULL && end->state == RUN_FAILED &&
        end->exit_status != 0 && !is_cairns_status(end->exit_status)) {
        cairn_console_print(
            run->console, CAIRN_WARNING,
            "this run had failed with exit status %llu, and resumes from its last snapshot. Programs "
            "that had ended by then are not run again, even if they failed; to begin anew, add --start-over",
            (unsigned long long)end->exit_status);
    }
}

void cairn_summary_launch(const cairn_run *run, const cairn_launch_plan *plan, uint64_t snapshot, const char *note)
{
    char here[1][CAIRN_HOST_NAME_BYTES];
    char names[CAIRN_HOST_NAMES_BYTES];
    cairn_nodelist hosts = plan->placement.hosts;
    cairn_run_event event = {.kind = RUN_EVENT_LAUNCH,
                             .launch = plan->number,
                             .ranks = run->options->ranks,
                             .spares = run->options->spares,
                             .snapshot = snapshot};

    (void)cairn_host_name(here[0]);
    if (hosts.count == 0) {
        hosts = (cairn_nodelist){.names = here, .count = plan->traits->is_local};
    }
    hosts.count = hosts.count < cairn_plan_ranks(plan) ? hosts.count : cairn_plan_ranks(plan);
    cairn_launch_events_name_hosts(&event, &hosts, names);
    if (note != NULL) {
        cairn_console_event(run->console, &event, "%s", note);
    } else {
        cairn_event_log_add(&run->console->record, &event);
    }
}

cairn_run_event cairn_summary_failure(const cairn_evidence *evidence, const char *cause, cairn_run_recovery recovery)
{
    return (cairn_run_event){.kind = RUN_EVENT_FAILURE,
                             .time = evidence->ended,
                             .launch = evidence->plan->number,
                             .recovery = recovery,
                             .snapshot = evidence->ranks.newest_snapshot,
                             .text = cause};
}

static cairn_run_event end_event(const cairn_run *run, cairn_run_state state, int exit_status, uint64_t snapshot,
                                 const char *reason)
{
    return (cairn_run_event){.kind = RUN_EVENT_END,
                             .state = state,
                             .exit_status = (uint64_t)exit_status,
                             .snapshot = snapshot,
                             .count = run->record->launches,
                             .text = reason};
}

/* The log of a batch job gets the totals of `cairn status`, over all jobs of the run. */
static void print_account(const cairn_run *run, uint64_t snapshot)
{
    cairn_run_account account = {0};
    char texts[3][CAIRN_DURATION_BYTES];

    if (run->console->timestamps && !run->options->quiet &&
        cairn_run_account_of(&run->console->record.events, (double)cairn_wall_ms() / 1000, snapshot, &account) &&
        account.availability >= 0) {
        cairn_console_print(
            run->console, CAIRN_NOTE, "availability %.1f%% over %s: %s paused by snapshots, %s of work lost",
            account.availability * 100, cairn_format_duration(texts[0], account.total),
            cairn_format_duration(texts[1], account.paused), cairn_format_duration(texts[2], account.lost));
    }
    cairn_run_account_free(&account);
}

typedef struct finding_printer {
    cairn_console *console;
    size_t count;
} finding_printer;

static void print_finding(void *context, const cairn_inexact_entry *entry)
{
    finding_printer *const printer = context;

    if (printer->count++ < LISTED) {
        cairn_console_print(printer->console, CAIRN_WARNING, CAIRN_INEXACT_LABEL "%s", entry->text);
    }
}

static size_t print_findings(cairn_console *console, const char *dir, bool is_done)
{
    const size_t count = cairn_inexact_list(dir, is_done, print_finding, &(finding_printer){.console = console});

    if (count > LISTED) {
        cairn_console_print(console, CAIRN_WARNING, "`cairn status` lists %zu more", count - LISTED);
    }
    return count;
}

void cairn_summary_findings(cairn_console *console, const char *dir)
{
    (void)print_findings(console, dir, false);
}

static void warn_of_finding(void *console, const cairn_inexact_entry *entry)
{
    cairn_console_print(console, CAIRN_WARNING, "%s", entry->text);
}

void cairn_summary_excuse(cairn_console *console, const char *dir)
{
    if ((console->has_shown_finding || cairn_inexact_exists(dir)) && !cairn_run_was_disturbed(console)) {
        (void)cairn_inexact_list(dir, true, warn_of_finding, console);
        cairn_inexact_clear(dir);
        console->has_shown_finding = false;
    }
}

int cairn_summary_judge(cairn_console *console, const char *dir)
{
    if (print_findings(console, dir, true) == 0 && !console->has_shown_finding) {
        return CAIRN_EXIT_OK;
    }
    cairn_console_forget(console);
    cairn_console_print(console, CAIRN_ERROR,
                        "the job is done, but its result can differ from that of an undisturbed run, so the exit "
                        "status is %d. Its snapshots stay in %s",
                        CAIRN_EXIT_INEXACT, dir);
    return CAIRN_EXIT_INEXACT;
}

void cairn_summary_no_steps(const cairn_run_options *options, cairn_console *console)
{
    if (options->invocation->in_front == 0) { /* the user has called it a job script, which may lack steps this time */
        return;
    }
    for (const char *const *name = CAIRN_ARGV("spares", "local", "watch", "wait-timeout"); *name != NULL; name++) {
        if (cairn_strings_find(&options->invocation->options, *name) != NULL) {
            cairn_console_print(console, CAIRN_WARNING,
                                "--%s applies only to the ranks of a launcher. Without one, give Cairn -n 1", *name);
        }
    }
    for (uint32_t i = 0; i < options->kill_count; i++) {
        if (options->kills[i].rank > 0) {
            cairn_console_print(console, CAIRN_WARNING,
                                "--kill: there is no rank %u; a command without a launcher is rank 0",
                                options->kills[i].rank);
        }
    }
}

void cairn_summary_done(const cairn_run *run, const cairn_evidence *evidence, double seconds, uint32_t restarts,
                        cairn_journal_cost journal, int exit_status)
{
    const cairn_run_event end = end_event(run, RUN_FINISHED, exit_status, run->newest_snapshot, NULL);
    const bool has_price = !run->options->kind.is_step; /* that of a script includes its steps */
    char price[CAIRN_PRICE_TEXT_BYTES];
    char snapshot[64] = "";

    if (run->options->kill_count > 0 && !run->options->kind.is_script && evidence->ranks.joined == 0) {
        cairn_console_print(run->console, CAIRN_NOTE, "--kill did nothing, since %s does not use Cairn",
                            run->options->job[0]);
    }
    if (run->options->kind.is_script && !evidence->plan->program->found.uses_mpi &&
        cairn_step_count(run->options->dir) == 0) {
        cairn_summary_no_steps(run->options, run->console);
    }
    if (run->options->from != NULL && evidence->ranks.joined == 0) {
        cairn_console_print(run->console, CAIRN_NOTE, "--from did nothing, since %s does not use Cairn",
                            run->options->job[0]);
    }
    if (run->newest_snapshot > 0) {
        (void)snprintf(snapshot, sizeof snapshot, ", last committed snapshot %llu",
                       (unsigned long long)run->newest_snapshot);
    }
    print_account(run, run->newest_snapshot);
    if (run->options->quiet || exit_status != CAIRN_EXIT_OK) {
        cairn_event_log_add(&run->console->record, &end);
    } else {
        cairn_console_event(run->console, &end, "done in %.1f s, %u restart%s%s%s%s", seconds, restarts,
                            cairn_plural(restarts), snapshot, has_price ? "; " : "",
                            has_price ? cairn_price_text(price, run, seconds, journal) : "");
    }
}

/* Appends what is lost by a stop without a last snapshot. `snapshot` is the newest in DIR. */
static void append_cost(char *text, size_t capacity, const cairn_run *run, uint64_t snapshot)
{
    const cairn_run_events *const events = &run->console->record.events;
    const cairn_run_event *const progress = cairn_run_events_last(events, RUN_EVENT_PROGRESS);
    const cairn_run_event *const last = cairn_run_events_last(events, RUN_EVENT_SNAPSHOT);
    const bool is_local = last != NULL && last->level == RUN_LEVEL_LOCAL && last->snapshot > snapshot;
    const cairn_run_event *since = &events->of[events->count - 1];
    uint64_t step = 0;

    if (is_local) {
        snapshot = last->snapshot;
        step = last->steps - 1;
    } else if (snapshot > 0 && !cairn_store_step(run->options->dir, snapshot, run->record->run, &step)) {
        step = UINT64_MAX;
    }
    while (since > events->of &&
           ((since->kind != RUN_EVENT_SNAPSHOT && since->kind != RUN_EVENT_COMPUTING) || since->snapshot > snapshot)) {
        since--;
    }
    if (snapshot > 0) {
        (void)cairn_text_append(text, capacity, "; the work since snapshot %llu", (unsigned long long)snapshot);
    } else {
        (void)cairn_text_append(text, capacity, "; %s", run->options->kind.is_step ? "this step's work" : "all work");
    }
    (void)cairn_text_append(
        text, capacity, " is lost: %s",
        cairn_format_duration((char[CAIRN_DURATION_BYTES]){0},
                              (progress != NULL && progress > since ? progress : &events->of[events->count - 1])->time -
                                  since->time));
    if (progress != NULL && progress->steps > 0 && progress->steps - 1 > step) {
        (void)cairn_text_append(text, capacity, ", steps %llu to %llu", (unsigned long long)step,
                                (unsigned long long)(progress->steps - 1));
    }
}

/* Leaves `text` empty unless a stop has lost work. `failure` has ended the launch, or is NULL. */
static void describe_loss(char *text, size_t capacity, const cairn_run *run, uint64_t snapshot, const char *failure)
{
    const cairn_run_events *const events = &run->console->record.events;
    const cairn_run_event *const progress = cairn_run_events_last(events, RUN_EVENT_PROGRESS);
    bool is_requested = false;
    bool has_computed = false;
    bool is_saved = false;

    for (size_t i = 0; i < events->count; i++) {
        const cairn_run_event *const event = &events->of[i];
        const bool is_same_launch = event->kind != RUN_EVENT_START && event->kind != RUN_EVENT_LAUNCH;

        is_requested =
            (is_requested && is_same_launch && event->kind != RUN_EVENT_WENT_ON) || event->kind == RUN_EVENT_STOP;
        has_computed = (has_computed && is_same_launch) || event->kind == RUN_EVENT_COMPUTING;
        is_saved =
            is_requested && (is_saved || (event->kind == RUN_EVENT_SNAPSHOT && event->level == RUN_LEVEL_SHARED));
    }
    const cairn_run_event *const launch = cairn_run_events_last(events, RUN_EVENT_LAUNCH);
    const char *cause = progress != NULL && launch != NULL && progress > launch ? progress->warning : NULL;
    char obstacle[300] = "";

    /* A stop that was still trying when its time was over has counted no attempt as failed. */
    if (cause == NULL && failure != NULL && launch != NULL) {
        cairn_obstacle_read(run->options->dir, (uint32_t)launch->launch, obstacle, sizeof obstacle);
        cause = obstacle[0] != '\0' && cairn_obstacle_prevents_stop(obstacle) ? obstacle : NULL;
    }

    /* A job that stops itself leaves no event, so only a known cause counts then. */
    if (!has_computed || (failure == NULL && (is_saved || (!is_requested && cause == NULL)))) {
        return;
    }
    (void)cairn_text_append(text, capacity, "%s: %.300s",
                            is_saved ? "the last snapshot may be missing" : "no last snapshot was taken",
                            cause != NULL     ? cause
                            : failure != NULL ? failure
                                              : "see log/mpirun.log in DIR");
    append_cost(text, capacity, run, snapshot);
}

void cairn_summary_stopped(const cairn_run *run, const cairn_shutdown *shutdown, const char *failure,
                           const char *of_steps)
{
    const cairn_run_options *const options = run->options;
    const uint64_t snapshot = cairn_restart_point_of(options->dir, run->record->run).snapshot;
    const char *const requeue =
        shutdown->by_command && options->allocation.nodes.count > 0 && cairn_scheduler_current() == &cairn_slurm
            ? "; Slurm will not requeue the job"
            : "";
    char loss[512] = "";
    cairn_run_event end = end_event(run, RUN_STOPPED, CAIRN_EXIT_STOPPED, snapshot, cairn_shutdown_cause(shutdown));
    cairn_run_event unsaved = {.kind = RUN_EVENT_FAILURE, .launch = run->record->launches - 1, .snapshot = snapshot};

    /* If there was nothing to save, that has been said when the stop was requested. A user who has
     * insisted on it has been told the cause of the loss. */
    if (!shutdown->nothing_to_save && shutdown->phase == CAIRN_SHUTDOWN_FORCED &&
        shutdown->on_failure != CAIRN_ON_FAILURE_KILL) {
        unsaved.text = "killed before it had finished stopping";
        cairn_console_event(run->console, &unsaved, "%s", unsaved.text);
    } else if (!shutdown->nothing_to_save && failure != NULL) {
        unsaved.text = failure;
        cairn_console_event(run->console, &unsaved, "%s while the job was stopping", unsaved.text);
    }
    if (!options->own_restart && ((!shutdown->is_saved && !shutdown->is_unrestored) || unsaved.text != NULL)) {
        describe_loss(loss, sizeof loss, run, snapshot, unsaved.text);
    }
    if (loss[0] != '\0') {
        end.warning = loss;
        cairn_console_print(run->console, CAIRN_WARNING, "%s", loss);
    }
    end.warning = of_steps[0] != '\0' ? of_steps : end.warning;
    print_account(run, snapshot);
    if (options->own_restart) {
        cairn_console_event(run->console, &end, "stopped%s. To continue from the program's own files: %s", requeue,
                            options->resume_command);
    } else if (snapshot > 0) {
        const bool is_in_pipeline =
            run->console->is_terse && !options->is_resume && cairn_output_fd_is_pipe(run->console->out);

        cairn_console_event(run->console, &end, "stopped at snapshot %llu%s. To resume: %s%s",
                            (unsigned long long)snapshot, requeue,
                            is_in_pipeline ? "repeat the whole line with its pipe, or for the new lines alone: " : "",
                            options->resume_command);
    } else {
        cairn_console_event(run->console, &end, "stopped without a snapshot%s. To %s: %s", requeue,
                            cairn_run_uses_resume_arguments(run) ? "resume with the arguments of --resume-with"
                                                                 : "start from the beginning",
                            options->resume_command);
    }
}

void cairn_summary_step_failed(const cairn_run *run, uint64_t step)
{
    const bool is_resumable = !cairn_is_rehearsed(run->options->dir);

    cairn_console_forget(run->console);
    cairn_console_print(run->console, CAIRN_ERROR, "step %llu cannot continue, so the run has stopped%s%s",
                        (unsigned long long)step, is_resumable ? ". To resume: " : "",
                        is_resumable ? run->options->resume_command : "");
}

/* The launcher may have refused an option, which a plain `cairn resume` would repeat. */
static void suggest_without(const cairn_run *run)
{
    const cairn_run_options *const options = run->options;

    if (options->container != NULL || cairn_is_container_runtime(cairn_path_base(options->job[0]))) {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "a rank's container must see Cairn and DIR at the host's paths, have the "
                            "same MPI, and share the host's process ids and network");
    }
    if (options->layout != NULL) { /* its arguments and hosts are those of a translation */
        return;
    }
    if (options->launcher_arguments != NULL && options->launcher_arguments[0] != '\0') {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "--%s-args '%s' is remembered; if it is the cause, give it anew, or: %s --without %s-args",
                            options->launcher->name, options->launcher_arguments, options->resume_command,
                            options->launcher->name);
    }
    if (options->hostfile != NULL) {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "--hostfile %s is remembered; if it is the cause, give it anew, or: %s --without hostfile",
                            options->hostfile, options->resume_command);
    }
}

void cairn_summary_failed(const cairn_run *run, const cairn_evidence *evidence, const char *failure)
{
    const cairn_report *const report = &evidence->report;
    const bool has_joined = evidence->ranks.joined > 0;
    const cairn_run_event event = cairn_summary_failure(evidence, failure, RUN_RECOVERY_NONE);
    char log[CAIRN_PATH_BYTES];
    char function[100];

    cairn_console_write_err(run->console, report->mpi_error, strlen(report->mpi_error));
    /* The launcher's last message is shown only where it adds to the supervisor's. */
    if (has_joined ? report->unfinalized_rank >= 0 && !cairn_program_is_native(evidence->plan->program)
                   : report->exit_status < 0) {
        cairn_console_write_err(run->console, report->last_message, strlen(report->last_message));
    }
    (void)cairn_rundir_path(log, run->options->dir, RUNDIR_LACKS, NULL);
    if (has_joined && cairn_file_read_line(log, function, sizeof function)) {
        cairn_console_event(run->console, &event, "%s, since Cairn does not have %s; not restarted", failure, function);
    } else if (has_joined) {
        cairn_console_event(run->console, &event, "%s%s not restarted", failure,
                            run->options->kind.saves_processes ? ";" : ": the job's own failure,");
    } else {
        (void)cairn_rundir_path(log, run->options->dir, RUNDIR_LAUNCHER_LOG, NULL);
        cairn_console_event(run->console, &event, "%s; not restarted (the full output is in %s)", failure, log);
        suggest_without(run);
    }
}

/* The newest snapshot after a failure is the one with which the next launch has begun. */
static void print_failed_launch(const cairn_run *run, size_t index, uint64_t newest)
{
    const cairn_run_events *const events = &run->console->record.events;
    const cairn_run_event *const failure = &events->of[index];
    char snapshot[48] = "no snapshot yet";

    while (index < events->count && events->of[index].kind != RUN_EVENT_LAUNCH) {
        index++;
    }
    newest = index < events->count ? events->of[index].snapshot : newest;
    if (newest > 0) {
        (void)snprintf(snapshot, sizeof snapshot, "newest snapshot: %llu", (unsigned long long)newest);
    }
    cairn_console_print(run->console, CAIRN_NOTE, "  launch %llu: %s; %s", (unsigned long long)failure->launch,
                        failure->text != NULL ? failure->text : "", snapshot);
}

static bool has_ended_launch(const cairn_run_event *event)
{
    return event->kind == RUN_EVENT_FAILURE &&
           (event->recovery == RUN_RECOVERY_RELAUNCH || event->recovery == RUN_RECOVERY_NONE);
}

void cairn_summary_gave_up(const cairn_run *run, uint32_t count)
{
    const cairn_run_events *const events = &run->console->record.events;
    const uint64_t snapshot = cairn_restart_point_of(run->options->dir, run->record->run).snapshot;
    char log[CAIRN_PATH_BYTES];
    char reason[64];
    size_t index = events->count;
    uint32_t found = 0;

    print_account(run, snapshot);
    (void)snprintf(reason, sizeof reason, "still failing after %u restart%s", count - 1, cairn_plural(count - 1));
    cairn_console_print(run->console, CAIRN_NOTE, "%s; giving up:", reason);
    while (index > 0 && found < count) {
        found += has_ended_launch(&events->of[--index]);
    }
    for (uint32_t i = 0; index < events->count; index++) {
        if (has_ended_launch(&events->of[index]) && (i++ < LISTED || i + LISTED > found)) {
            print_failed_launch(run, index, snapshot);
        }
    }
    const cairn_run_event end = end_event(run, RUN_FAILED, CAIRN_EXIT_GAVE_UP, snapshot, reason);
    (void)cairn_rundir_path(log, run->options->dir, RUNDIR_LAUNCHER_LOG, NULL);
    cairn_console_event(run->console, &end, "the full output is in %s. To resume: %s", log,
                        run->options->resume_command);
}

void cairn_summary_unlaunched(const cairn_run *run, int exit_status)
{
    const cairn_run_event end = end_event(run, run->record->finished ? RUN_FINISHED : RUN_FAILED, exit_status,
                                          run->newest_snapshot, "the launcher has started no ranks");

    cairn_event_log_add(&run->console->record, &end);
}

void cairn_summary_exit(const cairn_run *run, int exit_status)
{
    cairn_event_log *const log = &run->console->record;
    const cairn_run_event *const last = log->events.count > 0 ? &log->events.of[log->events.count - 1] : NULL;

    if (last != NULL && last->kind != RUN_EVENT_END && run->record != NULL) {
        const bool has_failed = last->kind == RUN_EVENT_FAILURE && last->recovery == RUN_RECOVERY_NONE;
        const cairn_run_event end = end_event(run, RUN_FAILED, exit_status, run->newest_snapshot,
                                              has_failed ? last->text : run->console->last_message);

        cairn_event_log_add(log, &end);
    }
    cairn_event_log_close(log);
}
