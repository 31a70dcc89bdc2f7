/* A rehearsal of either kind, from its start to its report. It runs in a child with a session of its own, which
 * puts the user's files back even if the command or its process group gets SIGKILL. */
#include "command/cli/rehearse/unmodified/unmodified.h"

#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/state.h"

#include <errno.h>
#include <sys/prctl.h>
#include <unistd.h>

#define CLOCK_SKEW_SECONDS 2

/* Writes and returns the command that puts the files back. */
static const char *restore_command(char text[CAIRN_SHELL_COMMAND_BYTES], const job_rehearsal *r)
{
    if (strcmp(job_shown_path(r, r->dir), CAIRN_REHEARSAL_NAME) != 0) {
        return cairn_shell_command(text, "rehearse --restore --dir", r->dir);
    }
    (void)snprintf(text, CAIRN_SHELL_COMMAND_BYTES, "%s rehearse --restore", cairn_program_name());
    return text;
}

/* ---------------------------------------------------------------- the directory */

static cairn_status find_directory(job_rehearsal *r, cairn_error *error)
{
    char parent[CAIRN_PATH_BYTES];

    if (realpath(".", r->workdir) == NULL) {
        return cairn_fail_errno(error, errno, "the working directory", "get its path");
    }
    if (realpath(rehearse_parent(parent, r->settings), r->dir) == NULL) {
        return cairn_fail_errno(error, errno, parent, "create a directory in it");
    }
    if (cairn_is_rehearsed(cairn_path_join(parent, r->dir, ""))) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s belongs to another rehearsal", r->dir);
    }
    return cairn_path_format(r->dir, error, "%s/%s", r->dir[1] != '\0' ? r->dir : "", CAIRN_REHEARSAL_NAME);
}

/* To put a file back would destroy what a real run has written to it meanwhile. */
static cairn_status refuse_running(const char *dir, cairn_error *error)
{
    return dir != NULL && cairn_rundir_is_held(dir, true, NULL)
               ? cairn_fail(error, CAIRN_E_BUSY,
                            "the job of %s is running, and may use the same files: stop it, or rehearse in another "
                            "directory",
                            dir)
               : CAIRN_OK;
}

static cairn_status check_neighbours(const job_rehearsal *r, cairn_error *error)
{
    char earlier[CAIRN_PATH_BYTES];
    cairn_names dirs = cairn_cli_default_dirs();
    cairn_status status = refuse_running(r->settings->run.run.dir, error);

    for (size_t i = 0; status == CAIRN_OK && i < dirs.count; i++) {
        status = refuse_running(dirs.names[i], error);
    }
    cairn_names_free(&dirs);
    CAIRN_DIR_EACH(entry, ".") { /* a run's --dir may have any name */
        if (status == CAIRN_OK && cairn_rundir_has(entry.name, RUNDIR_RECORD)) {
            status = refuse_running(entry.name, error);
        }
    }
    return status == CAIRN_OK ? refuse_running(cairn_path_join(earlier, r->dir, REHEARSAL_RUN_DIR), error) : status;
}

static cairn_status lock_directory(const job_rehearsal *r, cairn_lock **lock, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status;

    if (mkdir(r->dir, S_IRWXU) != 0 && errno != EEXIST) {
        return cairn_fail_errno(error, errno, r->dir, "create");
    }
    if (!cairn_dir_is_own(r->dir)) {
        return cairn_fail(error, CAIRN_E_ACCESS, "%s is not a directory of yours", r->dir);
    }
    (void)cairn_path_join(path, r->dir, "holder");
    while ((status = cairn_lock_take(lock, path, CAIRN_LOCK_DIR_TIMEOUT, error)) == CAIRN_E_AGAIN &&
           rehearse_caught_signal() == 0) {
        cairn_sleep(0.2);
    }
    return status == CAIRN_E_BUSY ? cairn_fail(error, status, "another rehearsal is using %s", r->dir) : status;
}

static cairn_status prepare_directory(const job_rehearsal *r, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];

    CAIRN_DIR_EACH(entry, r->dir) { /* of a rehearsal that was killed between its runs */
        if (!cairn_starts_with(entry.name, "holder") &&
            cairn_remove_tree(cairn_path_join(path, r->dir, entry.name), error) != CAIRN_OK) {
            return error->status;
        }
    }
    if (cairn_make_directories(cairn_path_join(path, r->dir, CAIRN_ORIGINALS), error) != CAIRN_OK ||
        cairn_sync_directory(cairn_path_parent(path, r->dir), error) != CAIRN_OK) {
        return error->status;
    }
    (void)cairn_host_name(host);
    return cairn_replace_file(cairn_path_join(path, r->dir, CAIRN_REHEARSAL_HOST), host, strlen(host), error);
}

static cairn_status make_kept(job_rehearsal *r, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_path_join(path, cairn_path_parent(path, r->dir), "rehearsal-XXXXXX");
    return mkdtemp(path) != NULL ? cairn_path_format(r->kept, error, "%s", path)
                                 : cairn_fail_errno(error, errno, path, "create");
}

/* Returns a file from which another job's lines may have been taken too, or NULL. That is ruled out
 * if two runs have left the same in it. */
static const char *find_shared_file(const job_rehearsal *r)
{
    for (version v = 0; v < VERSIONS; v++) {
        for (size_t i = 0; i < r->runs[v].files.count; i++) {
            const job_file *const file = &r->runs[v].files.items[i];
            const job_file *const other =
                job_files_find(&r->runs[v == VERSION_FIRST ? VERSION_KILLED : VERSION_FIRST].files, file->path);

            if (file->existed && file->is_appended &&
                (other == NULL || !cairn_digest_equal(file->digest, other->digest))) {
                return file->path;
            }
        }
    }
    return NULL;
}

static cairn_status keep_results(job_rehearsal *r, cairn_error *error)
{
    const char *const shared = find_shared_file(r);
    char path[CAIRN_PATH_BYTES];

    if (r->runs[VERSION_FIRST].dir[0] == '\0' || (!r->settings->keep_files && shared == NULL)) {
        return CAIRN_OK;
    }
    if (make_kept(r, error) != CAIRN_OK) {
        return error->status;
    }
    for (version v = 0; v < VERSIONS && r->runs[v].dir[0] != '\0'; v++) {
        if (rename(r->runs[v].dir, cairn_path_join(path, r->kept, version_names[v])) != 0) {
            return cairn_fail_errno(error, errno, r->runs[v].dir, "rename");
        }
    }
    fprintf(stderr, "cairn: rehearse: the runs' output and files are in %s", job_shown_path(r, r->kept));
    if (shared != NULL) {
        fprintf(stderr, ", in case another job has appended to %s too", job_shown_path(r, shared));
    }
    fprintf(stderr, "\n");
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the runs */

static bool fail_to_restore(job_rehearsal *r, const cairn_error *error)
{
    char command[CAIRN_SHELL_COMMAND_BYTES];

    return job_conclude(r, VERDICT_UNRESTORED, "not all files were put back: %s. Remove the cause, and run: %s",
                        error->text, restore_command(command, r));
}

/* The snapshots go first, since a full disk may be what has ended the run. */
static cairn_status discard_run_dir(const job_rehearsal *r, const char *results, cairn_error *error)
{
    char dir[CAIRN_PATH_BYTES];
    char log[CAIRN_PATH_BYTES];
    char kept[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(log, cairn_path_join(dir, r->dir, REHEARSAL_RUN_DIR), RUNDIR_LOG, NULL);
    (void)cairn_rundir_path(kept, results, RUNDIR_LOG, NULL);
    (void)rename(log, kept);
    return cairn_remove_tree(dir, error);
}

/* Removes the runs' results, except for files that other jobs may have appended to. */
static void make_space(const job_rehearsal *r)
{
    char stored[CAIRN_PATH_BYTES];

    for (version v = 0; v < VERSIONS; v++) {
        for (size_t i = 0; i < r->runs[v].files.count; i++) {
            const job_file *const file = &r->runs[v].files.items[i];

            if (!file->existed || !file->is_appended) {
                (void)unlink(job_file_stored(stored, r->runs[v].dir, file->path));
            }
        }
    }
}

static bool run_once(job_rehearsal *r, version which)
{
    static const char *const announcements[VERSIONS] = {
        "undisturbed. The files that the job changes are put back after each run", "killed and resumed",
        "undisturbed, to see what varies by itself"};
    job_run *const run = &r->runs[which];
    const double cache_seconds = cairn_fs_cache_seconds(r->dir);
    cairn_error of_run;
    cairn_error of_results;
    cairn_error of_restore;

    if (!r->settings->run.run.quiet) {
        fprintf(stderr, "cairn: rehearse: run %d of %d, %s\n", (int)which + 1, VERSIONS, announcements[which]);
    }
    const bool has_run = job_run_perform(r, which, &of_run) == CAIRN_OK;

    cairn_sleep(cache_seconds);
    const bool is_discarded = discard_run_dir(r, run->dir, &of_results) == CAIRN_OK;
    bool has_results = job_files_take(r->dir, run->dir, &run->files, &of_results) == CAIRN_OK && is_discarded;
    cairn_status restored = job_files_restore(r->dir, &of_restore);

    if (restored == CAIRN_E_FULL) {
        of_results = of_restore;
        has_results = false;
        make_space(r);
        restored = job_files_restore(r->dir, &of_restore);
    }
    if (restored != CAIRN_OK) {
        return fail_to_restore(r, &of_restore);
    }
    cairn_sleep(cache_seconds);
    if (!has_run) {
        return job_conclude(r, VERDICT_UNKNOWN, "%s", of_run.text);
    }
    if (run->names_state) {
        r->verdict = VERDICT_NAMES_STATE;
        return false;
    }
    return job_judge_end(r, which) && (has_results || job_conclude(r, VERDICT_UNKNOWN, "%s", of_results.text));
}

static bool prepare(job_rehearsal *r)
{
    char command[CAIRN_SHELL_COMMAND_BYTES];
    cairn_error error;

    if (job_files_have_originals(r->dir)) {
        return job_conclude(r, VERDICT_UNRESTORED,
                            "an earlier rehearsal has not put its files back. `%s` does that. To leave them as they "
                            "are, remove %s",
                            restore_command(command, r), job_shown_path(r, r->dir));
    }
    return prepare_directory(r, &error) == CAIRN_OK || job_conclude(r, VERDICT_UNKNOWN, "%s", error.text);
}

static void run_unmodified(job_rehearsal *r)
{
    r->span.from = (cairn_wall_ms() / 1000) - CLOCK_SKEW_SECONDS;
    if (run_once(r, VERSION_FIRST) && run_once(r, VERSION_KILLED) && run_once(r, VERSION_SECOND)) {
        r->span.to = (cairn_wall_ms() / 1000) + CLOCK_SKEW_SECONDS;
        job_judge_results(r);
    }
}

static void run_named(job_rehearsal *r, rehearsal *named)
{
    cairn_error error;

    r->verdict = VERDICT_NAMES_STATE;
    rehearse_named(named);
    cairn_sleep(cairn_fs_cache_seconds(r->dir));
    if (job_files_restore(r->dir, &error) != CAIRN_OK) {
        (void)fail_to_restore(r, &error);
    }
    if (!r->settings->keep_files) {
        return;
    }
    if (make_kept(r, &error) != CAIRN_OK) {
        (void)cairn_cli_fail("rehearse", &error);
    } else if (rename(named->dir, r->kept) != 0) {
        (void)cairn_fail_errno(&error, errno, named->dir, "rename");
        (void)cairn_cli_fail("rehearse", &error);
    } else {
        fprintf(stderr, "cairn: rehearse: the runs' snapshots and output are in %s\n", job_shown_path(r, r->kept));
    }
}

static void run_all(job_rehearsal *r, rehearsal *named)
{
    if (!prepare(r)) {
        return;
    }
    if (r->settings->is_unmodified) {
        run_unmodified(r);
        if (r->verdict != VERDICT_NAMES_STATE) {
            return;
        }
        fprintf(stderr, "cairn: rehearse: the job names its state, so that is compared instead\n");
        r->runs[VERSION_FIRST].dir[0] = '\0'; /* it has no results to keep */
    }
    run_named(r, named);
}

/* The user may have worked on the files since, so what is taken away is kept. */
static void restore_later(job_rehearsal *r)
{
    job_files files = {0};
    cairn_error error;

    r->verdict = VERDICT_EXACT;
    if (!job_files_have_originals(r->dir)) {
        fprintf(stderr, "cairn: rehearse: there are no files to put back\n");
    } else if (make_kept(r, &error) != CAIRN_OK || discard_run_dir(r, r->kept, &error) != CAIRN_OK ||
               job_files_take(r->dir, r->kept, &files, &error) != CAIRN_OK ||
               job_files_restore(r->dir, &error) != CAIRN_OK) {
        (void)fail_to_restore(r, &error);
    } else {
        fprintf(stderr, "cairn: rehearse: the files are as before the rehearsal; what was in their place is in %s\n",
                job_shown_path(r, r->kept));
    }
    job_files_free(&files);
}

/* ---------------------------------------------------------------- the whole */

static void work(job_rehearsal *r, rehearsal *named)
{
    cairn_lock *lock = NULL;
    cairn_error error;

    if (check_neighbours(r, &error) != CAIRN_OK || lock_directory(r, &lock, &error) != CAIRN_OK) {
        (void)job_conclude(r, VERDICT_UNKNOWN, "%s", error.text);
        return;
    }
    if (r->settings->restore) {
        restore_later(r);
    } else {
        run_all(r, named);
    }
    const cairn_status status = keep_results(r, &error);

    cairn_lock_release(lock);
    if (status != CAIRN_OK || (r->verdict != VERDICT_UNRESTORED && cairn_remove_tree(r->dir, &error) != CAIRN_OK)) {
        (void)cairn_cli_fail("rehearse", &error);
    }
}

static void release(job_rehearsal *r)
{
    for (size_t i = 0; i < r->result_count; i++) {
        free(r->results[i].found.examples);
    }
    free(r->results);
    for (version v = 0; v < VERSIONS; v++) {
        job_files_free(&r->runs[v].files);
    }
    job_files_free(&r->before_snapshot);
    job_files_free(&r->at_kill);
}

static int await_worker(job_rehearsal *r, pid_t worker)
{
    const int status = rehearse_await(worker);

    if (status > SIGNAL_STATUS) {
        (void)fail_to_restore(r, &(cairn_error){.text = "the rehearsal was killed"});
        return job_report(r);
    }
    return status == VERDICT_UNKNOWN && rehearse_caught_signal() != 0 ? SIGNAL_STATUS + rehearse_caught_signal()
                                                                      : status;
}

int rehearse(const rehearse_settings *settings)
{
    job_rehearsal r = {
        .settings = settings, .input_offset = lseek(STDIN_FILENO, 0, SEEK_CUR), .verdict = VERDICT_UNKNOWN};
    rehearsal named = {.settings = settings,
                       .session = r.dir,
                       .input_offset = r.input_offset,
                       .verdict = VERDICT_UNKNOWN,
                       .until = NO_STEP};

    if (find_directory(&r, &r.reason) != CAIRN_OK) {
        return job_report(&r);
    }
    rehearse_catch_signals();
    const pid_t worker = cairn_fork(SIGTERM);

    if (worker < 0) {
        (void)cairn_fail_errno(&r.reason, errno, "the rehearsal", "start");
        return job_report(&r);
    }
    if (worker > 0) {
        return await_worker(&r, worker);
    }
    (void)setsid();
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    work(&r, &named);
    int status = CAIRN_EXIT_OK;

    if (r.verdict == VERDICT_NAMES_STATE) {
        status = rehearse_report(&named);
    } else if (!settings->restore || r.verdict != VERDICT_EXACT) {
        status = job_report(&r);
    }
    free(named.changes.items);
    free(named.differences.items);
    release(&r);
    return status;
}
