#include "command/cli/runs/directory.h"

#include "command/cli/sbatch/index.h"
#include "command/client/run_steps.h"
#include "command/supervisor/monitor/processes.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/claim/leases.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/scheduler/scheduler.h"
#include "protocols/snapshot/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define RESERVE_SECONDS 120.0 /* its holder may have been suspended */
#define IGNORE_FILE     ".gitignore"
#define IGNORE_HEADER   "# Written by Cairn. Snapshots hold a program's memory, and so its secrets.\n"

cairn_lock *runs_directory_reserve(const char *dir, bool creates)
{
    const double began = cairn_monotonic();
    char path[CAIRN_PATH_BYTES];
    cairn_lock *lock = NULL;
    cairn_error error;

    (void)cairn_rundir_path(path, dir, RUNDIR_CHOICE_LOCK, NULL);
    while (cairn_monotonic() < began + RESERVE_SECONDS && (!creates || cairn_rundir_make(dir, &error) == CAIRN_OK)) {
        const cairn_status status = cairn_lock_take(&lock, path, CAIRN_LOCK_LOG_TIMEOUT, &error);

        if (status != CAIRN_E_BUSY && status != CAIRN_E_AGAIN && !(status == CAIRN_E_NOT_FOUND && creates)) {
            break;
        }
        if (status == CAIRN_E_AGAIN) {
            cairn_leases_watch(dir);
        }
        cairn_sleep(cairn_pause_after(cairn_monotonic() - began, 0.005, 0.4));
    }
    cairn_fs_refresh(AT_FDCWD, dir);
    return lock;
}

/* ---------------------------------------------------------------- git */

/* The job or the user may put results into DIR at any time, so the file names only what is Cairn's. */
static void list_own_names(cairn_pack *text)
{
    static const char *const patterns[] = {
#define ENTRY(id, pattern) pattern,
#define TRANSIENT(id, pattern)
#include "foundation/rundir/paths.def"
    };

    cairn_pack_printf(text, IGNORE_HEADER "/" IGNORE_FILE "\n/lock.*\n");
    for (size_t i = 0; i < CAIRN_COUNT_OF(patterns); i++) {
        if (strpbrk(patterns[i], "/#") == NULL) {
            cairn_pack_printf(text, "/%s\n", patterns[i]);
        }
    }
}

/* With `--dir .` the file would be that of the user's project. */
static void hide_from_git(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    cairn_pack text = {0};

    if (getcwd(path, sizeof path) == NULL || cairn_path_is_within(path, dir)) {
        return;
    }
    int fd = open(cairn_path_join(path, dir, IGNORE_FILE), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);

    list_own_names(&text);
    if (fd >= 0 && !(cairn_pack_ok(&text) && cairn_write_all(fd, text.data, text.bytes))) {
        (void)unlink(path);
    }
    cairn_close(&fd);
    free(text.data);
}

static void remove_ignore_file(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char start[sizeof IGNORE_HEADER];

    if (cairn_file_read_start(cairn_path_join(path, dir, IGNORE_FILE), start, sizeof start) > 0 &&
        strcmp(start, IGNORE_HEADER) == 0) {
        (void)unlink(path);
    }
}

void runs_directory_publish(const char *dir)
{
    char real[CAIRN_PATH_BYTES];

    if (realpath(dir, real) != NULL) {
        hide_from_git(real);
        index_add_run(real);
    }
}

/* ---------------------------------------------------------------- storage that ends with a job */

static bool lies_in(const char *path, const char *directory)
{
    char real[2][CAIRN_PATH_BYTES];

    return directory != NULL && realpath(path, real[0]) != NULL && realpath(directory, real[1]) != NULL &&
           cairn_path_is_within(real[0], real[1]);
}

/* The directory from which the job was submitted is taken to last. */
static bool is_temporary(const char *dir, const char *submitted)
{
    struct stat here;
    struct stat there;

    if (lies_in(dir, getenv("TMPDIR")) && !lies_in(submitted, getenv("TMPDIR"))) {
        return true;
    }
    if (cairn_fs_kind_of(cairn_fs_type_at(dir)) != CAIRN_FS_LOCAL) {
        return false;
    }
    return (lies_in(dir, "/tmp") && !lies_in(submitted, "/tmp")) || stat(dir, &here) != 0 ||
           stat(submitted, &there) != 0 || here.st_dev != there.st_dev;
}

void runs_directory_warn_if_temporary(const char *dir)
{
    const char *const submitted = cairn_scheduler_getenv(SCHEDULER_SUBMIT_DIR);
    char real[CAIRN_PATH_BYTES];

    if (cairn_in_batch_job() && submitted != NULL && is_temporary(dir, submitted) && realpath(dir, real) != NULL) {
        cairn_notify(CAIRN_WARNING,
                     "the snapshots go to %s, which is temporary or local to this node, so a later job may not find "
                     "them. Give a --dir on a shared file system",
                     real);
    }
}

/* ---------------------------------------------------------------- removing */

/* A supervisor that was killed may have left processes, which would write again. */
static cairn_status remove_contents(const char *dir, cairn_error *error)
{
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && !record->finished) {
        cairn_processes_kill((cairn_run_key){record->run, dir});
    }
    cairn_run_record_free(record);
    const cairn_status status = cairn_rundir_remove_run(dir, error);

    if (status == CAIRN_OK) {
        remove_ignore_file(dir);
        index_remove_run(dir);
    }
    return status;
}

static void release(cairn_lock *lock, const char *dir, cairn_rundir_entry entry, bool removes)
{
    char path[CAIRN_PATH_BYTES];

    if (removes && cairn_rundir_path(path, dir, entry, NULL) == CAIRN_OK) {
        (void)unlink(path);
    }
    cairn_lock_release(lock);
}

cairn_status runs_directory_remove(const char *dir, bool (*may_remove)(const char *dir, const void *context),
                                   const void *context, cairn_error *error)
{
    char real[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_lock *lock = NULL;

    if (realpath(dir, real) == NULL) {
        return cairn_fail_errno(error, errno, dir, "find");
    }
    cairn_lock *const reservation = runs_directory_reserve(real, false);

    (void)cairn_rundir_path(path, real, RUNDIR_LOCK, NULL);
    cairn_status status = cairn_rundir_is_held(real, true, NULL)
                              ? CAIRN_E_BUSY
                              : cairn_lock_take(&lock, path, CAIRN_LOCK_DIR_TIMEOUT, error);

    if (status == CAIRN_E_BUSY || status == CAIRN_E_AGAIN) {
        status = cairn_fail(error, CAIRN_E_BUSY, "%s is in use", dir);
    } else if (status == CAIRN_OK || status == CAIRN_E_FULL) { /* no run can lock a full disk either */
        status = may_remove(real, context) ? remove_contents(real, error)
                                           : cairn_fail(error, CAIRN_E_STATE, "%s has been used meanwhile", dir);
    }
    release(lock, real, RUNDIR_LOCK, status == CAIRN_OK);
    release(reservation, real, RUNDIR_CHOICE_LOCK, status == CAIRN_OK);
    if (status == CAIRN_OK && !lies_in(".", real)) {
        (void)rmdir(real);
    }
    return status;
}

static bool was_undisturbed(cairn_run_status *status)
{
    bool was = status->record->launches == 1 && cairn_run_steps_read(status, 0, SIZE_MAX, NULL) == CAIRN_OK;

    for (size_t i = 0; was && i < status->script.count; i++) {
        was = cairn_run_events_last(&status->script.of[i].status.events, RUN_EVENT_FAILURE) == NULL;
    }
    return was;
}

static bool is_unneeded(const char *dir, const void *context)
{
    const char *const run = context;
    cairn_run_status status;

    if (run[0] == '\0') {
        return !cairn_rundir_has(dir, RUNDIR_RECORD) && !cairn_rundir_has(dir, RUNDIR_LOG);
    }
    if (cairn_store_has_committed(dir) || cairn_run_status_read(dir, 0, &status, NULL) != CAIRN_OK) {
        return false;
    }
    const bool is = status.record != NULL && strcmp(status.record->run, run) == 0 &&
                    (status.record->launches == 0 || (status.record->finished && was_undisturbed(&status)));

    cairn_run_status_free(&status);
    return is;
}

void runs_directory_remove_unneeded(const char *dir, const char *run)
{
    cairn_error error;

    if (is_unneeded(dir, run)) {
        (void)runs_directory_remove(dir, is_unneeded, run, &error);
    }
}
