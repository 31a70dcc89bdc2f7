#include "command/supervisor/transparent.h"

#include "command/start/facts.h"
#include "command/supervisor/output/file.h"
#include "command/supervisor/restart/files.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/host/lustre.h"
#include "foundation/os/time.h"
#include "foundation/rundir/output.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/session.h"
#include "protocols/snapshot/store/store.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *path_of(char path[CAIRN_PATH_BYTES], const cairn_run *run, cairn_rundir_entry entry)
{
    (void)cairn_rundir_of_run(path, run->options->dir, run->record->run, entry, NULL);
    return path;
}

static void remove_tree(const cairn_run *run, const char *path)
{
    cairn_error error;

    if (cairn_remove_tree(path, &error) != CAIRN_OK) {
        cairn_console_print(run->console, CAIRN_WARNING, "%s", error.text);
    }
}

bool cairn_transparent_resumes(const cairn_run_options *options)
{
    const cairn_identity identity = {.job = options->job};
    cairn_run_record *record = NULL;
    const bool begins_anew = options->start_over || options->own_restart;
    const bool resumes = !begins_anew && cairn_run_record_read(options->dir, &record, NULL) == CAIRN_OK &&
                         !record->finished && record->transparent > 0 &&
                         cairn_identity_same_arguments(&identity, record) &&
                         cairn_run_facts_of(options->dir, record).may_have_snapshot;

    cairn_run_record_free(record);
    return resumes;
}

/* ---------------------------------------------------------------- the directory */

/* The journal and the input hold the contents of files that may be private. */
static cairn_status make_directories(const cairn_run *run, cairn_error *error)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_JOURNAL, RUNDIR_OUTPUT, RUNDIR_MAPPED};
    const size_t count = CAIRN_COUNT_OF(entries) - (run->options->kind.saves_processes ? 0 : 1);
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    cairn_status status = cairn_make_directories(cairn_path_parent(parent, path_of(path, run, RUNDIR_OUTPUT)), error);

    /* Some file systems have no modes. */
    if (status == CAIRN_OK && chmod(parent, 0700) != 0) {
        cairn_console_print(run->console, CAIRN_WARNING, "%s cannot be made private: %s", parent, strerror(errno));
    }
    cairn_lustre_stripe(parent);
    for (size_t i = 0; status == CAIRN_OK && i < count; i++) {
        status = cairn_make_directories(path_of(path, run, entries[i]), error);
    }
    return status;
}

/* A run that extends an earlier one, in the same DIR and working directory, takes over its journal and
 * its output. *inherits says whether it has. */
static cairn_status inherit(const cairn_run *run, const char *working, bool *inherits, cairn_error *error)
{
    const char *const dir = run->options->dir;
    char all[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    cairn_files_owner owner;
    cairn_commit *commit = NULL;
    cairn_status status = cairn_store_read(dir, run->newest_snapshot, &commit, error);

    (void)cairn_rundir_path(all, dir, RUNDIR_TRANSPARENT, NULL);
    *inherits =
        status == CAIRN_OK && cairn_files_find_owner(dir, commit->run, &owner) && strcmp(owner.workdir, working) == 0;
    if (*inherits) {
        status = rename(cairn_path_join(path, all, owner.run), cairn_path_join(target, all, run->record->run)) == 0
                     ? cairn_sync_directory(all, error)
                     : cairn_fail_errno(error, errno, path, "rename");
    }
    cairn_store_free(commit);
    return status;
}

static cairn_status prepare_undo_files(const cairn_run *run, bool *inherits, cairn_error *error)
{
    const bool is_branch = run->record->launches == 0 && run->newest_snapshot > 0 &&
                           cairn_files_are_recorded(run->options->dir, run->newest_snapshot);
    char working[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (getcwd(working, sizeof working) == NULL) {
        return cairn_fail_errno(error, errno, "the working directory", "find its path");
    }
    cairn_status status = is_branch ? inherit(run, working, inherits, error) : CAIRN_OK;

    status = status == CAIRN_OK ? make_directories(run, error) : status;
    if (status == CAIRN_OK && run->record->launches == 0 && !*inherits) {
        status = cairn_replace_file(path_of(path, run, RUNDIR_NO_CHANGES), "", 0, error);
    }
    (void)cairn_output_served_path(path, run->options->dir, run->record->run, run->record->run);
    return status == CAIRN_OK && access(path, F_OK) != 0 ? cairn_replace_file(path, working, strlen(working), error)
                                                         : status;
}

cairn_status cairn_transparent_prepare(const cairn_run *run, cairn_job_output **output, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    bool inherits = false;
    cairn_status status =
        run->options->kind.saves_processes ? make_directories(run, error) : prepare_undo_files(run, &inherits, error);

    if (status == CAIRN_OK && run->options->kind.is_script) {
        status = cairn_session_begin(run->options->dir, run->record->run, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_output_open(output, path_of(path, run, RUNDIR_OUTPUT), run->options, run->console, error);
    }
    if (status == CAIRN_OK && inherits) {
        cairn_output_allow_repeats(*output, false);
    }
    if (status == CAIRN_OK && !run->options->quiet && !run->console->is_terse && isatty(run->console->out) &&
        cairn_output_has_shown(*output)) {
        cairn_console_print(run->console, CAIRN_NOTE, "the run's earlier output is in %s", path);
    }
    return status;
}

/* Their snapshots cannot be resumed any more, and go when this run commits one. */
void cairn_transparent_remove_earlier(const cairn_run *run)
{
    char all[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(all, run->options->dir, RUNDIR_TRANSPARENT, NULL);
    CAIRN_DIR_EACH(entry, all) {
        /* DIR may be a directory in which the user has other files. */
        if (cairn_run_is_id(entry.name) && strcmp(entry.name, run->record->run) != 0) {
            remove_tree(run, cairn_path_join(path, all, entry.name));
        }
    }
}

/* ---------------------------------------------------------------- the end of a launch */

/* CAIRN_E_STOPPED: a signal has ended the wait. */
static cairn_status show_all(cairn_job_output *output, cairn_monitor_control *control, cairn_output_phase phase,
                             bool waits, cairn_error *error)
{
    const cairn_shutdown_phase before = control->shutdown.phase;
    struct pollfd fds[1 + CAIRN_OUTPUT_STREAMS] = {{.fd = control->signals, .events = POLLIN}};
    cairn_status status = cairn_output_enter(output, phase, error);

    while (status == CAIRN_OK && cairn_output_watch(output, 0, &fds[1])) {
        (void)poll(fds, CAIRN_COUNT_OF(fds), waits ? (int)(CAIRN_TICK_SECONDS * 1000) : 0);
        (void)cairn_monitor_control_read_signals(control, cairn_monotonic());
        /* POLLIN awaits a disk, and not a reader. */
        const bool is_unread =
            (fds[1].revents | fds[2].revents) == 0 && ((fds[1].events | fds[2].events) & POLLIN) == 0;

        if (is_unread && (control->shutdown.phase != before || before == CAIRN_SHUTDOWN_FORCED)) {
            return CAIRN_E_STOPPED;
        }
        status = cairn_output_show(output, 0, error);
        if (status != CAIRN_OK && control->shutdown.phase == CAIRN_SHUTDOWN_NONE && cairn_output_break_pipe(output)) {
            status = CAIRN_OK;
        }
        if (!waits) {
            break;
        }
    }
    return status;
}

cairn_status cairn_transparent_show_so_far(cairn_job_output *output, cairn_monitor_control *control, cairn_error *error)
{
    /* The first phase finds all output, and the second shows an incomplete line too. */
    cairn_status status = cairn_output_enter(output, CAIRN_OUTPUT_PAUSED, error);

    if (status == CAIRN_OK) {
        status = show_all(output, control, CAIRN_OUTPUT_RUNNING, true, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_output_wait(output, error);
    }
    return status;
}

cairn_verdict cairn_transparent_show_rest(cairn_job_output *output, cairn_monitor_control *control,
                                          cairn_verdict verdict)
{
    const bool has_ended = verdict.outcome == CAIRN_OUTCOME_DONE || verdict.is_own;
    cairn_error error;
    cairn_status status = cairn_output_take_over(output, &error);

    /* Complete lines come first, so that none is appended to another rank's incomplete one. */
    if (status == CAIRN_OK) {
        status = show_all(output, control, CAIRN_OUTPUT_PAUSED, verdict.outcome != CAIRN_OUTCOME_RESTART, &error);
    }
    if (status == CAIRN_OK && verdict.outcome == CAIRN_OUTCOME_DONE) {
        cairn_output_correct_steps(output);
    }
    if (status == CAIRN_OK && has_ended) {
        status = show_all(output, control, CAIRN_OUTPUT_ENDED, true, &error);
    }
    if (status == CAIRN_OK && verdict.outcome == CAIRN_OUTCOME_DONE && cairn_output_owes_sigpipe(output)) {
        verdict = cairn_verdict_failed(128 + SIGPIPE, "the reader of the command's output has left");
        verdict.outcome = CAIRN_OUTCOME_ENDED;
        verdict.is_own = true;
    }
    if (status == CAIRN_OK && has_ended) {
        cairn_output_check_end(output, verdict.outcome != CAIRN_OUTCOME_DONE);
    }
    if (status == CAIRN_OK) {
        status = cairn_output_end_others(output, has_ended, &error);
    }
    (void)cairn_output_enter(output, CAIRN_OUTPUT_RUNNING, NULL);
    const bool is_unread = status != CAIRN_OK && verdict.outcome == CAIRN_OUTCOME_STOPPED &&
                           !cairn_output_fd_is_file(control->console->out);

    if (status == CAIRN_E_STOPPED || is_unread) {
        return (cairn_verdict){.outcome = CAIRN_OUTCOME_STOPPED,
                               .text = "standard output is not being read; the resumed run shows the rest"};
    }
    const bool has_failed = verdict.outcome == CAIRN_OUTCOME_FAILED || verdict.outcome == CAIRN_OUTCOME_ENDED;
    return status == CAIRN_OK || has_failed ? verdict : cairn_verdict_failed(CAIRN_EXIT_IO, "%s", error.text);
}

/* Its index goes first, since that would report the journal as lost. */
static void remove_journal(const cairn_run *run)
{
    char path[CAIRN_PATH_BYTES];

    remove_tree(run, path_of(path, run, RUNDIR_JOURNAL_INDEX));
    remove_tree(run, path_of(path, run, RUNDIR_JOURNAL));
}

/* Even a finished run may go back to a kept snapshot, or be revoked. An inexact one keeps all. */
static bool may_go_back(const cairn_run *run)
{
    return cairn_store_has_kept(run->options->dir, run->record->run) || cairn_inexact_exists(run->options->dir) ||
           cairn_provisional_attempt(run->options->dir) != 0;
}

/* A command with --unless-done is meant to be repeated, and its `>` with it. */
cairn_status cairn_transparent_prepare_finish(const cairn_run *run, cairn_job_output *output, cairn_error *error)
{
    if (output == NULL || !run->options->kind.saves_processes || run->options->kind.is_step) {
        return CAIRN_OK;
    }
    return cairn_output_sync_copies(output, run->options->unless_done < 0 && !may_go_back(run), error);
}

/* The journal has hard links to files that the program has removed. */
void cairn_transparent_finish(const cairn_run *run, cairn_job_output *output)
{
    char path[CAIRN_PATH_BYTES];

    if (may_go_back(run)) {
        return;
    }
    remove_journal(run);
    remove_tree(run, path_of(path, run, RUNDIR_KEPT_INPUT));
    remove_tree(run, path_of(path, run, RUNDIR_GIVEN));
    cairn_output_remove_duplicates(output);
}

void cairn_transparent_fail(const cairn_run *run, cairn_job_output *output)
{
    const cairn_restart_point point = cairn_restart_point_of(run->options->dir, run->record->run);
    const cairn_run_facts facts = cairn_run_facts_of(run->options->dir, run->record);
    const bool has_nothing_to_resume = !cairn_run_has_snapshots(facts);
    char path[CAIRN_PATH_BYTES];

    cairn_output_allow_repeats(output, has_nothing_to_resume);
    if (point.snapshot > 0 && cairn_run_why_futile(facts) == NULL && !run->options->quiet) {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "to resume from snapshot %llu: %s (--start-over begins a new run)",
                            (unsigned long long)point.snapshot, run->options->resume_command);
    }
    /* With nothing to resume, the next attempt finds the files as the program and the user have
     * left them, as it would without Cairn. */
    if (has_nothing_to_resume) {
        remove_journal(run);
        remove_tree(run, path_of(path, run, RUNDIR_CRASH));
    }
}
