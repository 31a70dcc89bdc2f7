#include "foundation/rundir/claim/contents.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/state.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define IS_ONE_OF(entry, ...)                                                                                          \
    is_among(entry, (const cairn_rundir_entry[]){__VA_ARGS__}, CAIRN_COUNT_OF(((cairn_rundir_entry[]){__VA_ARGS__})))

static bool is_among(cairn_rundir_entry entry, const cairn_rundir_entry *entries, size_t count)
{
    while (count > 0 && entries[count - 1] != entry) {
        count--;
    }
    return count > 0;
}

/* ---------------------------------------------------------------- by its contents */

/* A text that every release has written near the start of the file; "" if `fits` knows its form,
 * and NULL if it has none. */
static const char *signature_of(cairn_rundir_entry entry)
{
    static const struct {
        cairn_rundir_entry entry;
        const char *text;
    } signatures[] = {
        {RUNDIR_RECORD, "\"launches\":"},
        {RUNDIR_LOCK, ""},
        {RUNDIR_CHOICE_LOCK, "process "},
        {RUNDIR_FLOOR, ""},
        {RUNDIR_SESSION, ""},
        {RUNDIR_INVOCATION, "\"format\":"},
        {RUNDIR_STOP, "cairn-stop "},
        {RUNDIR_WORKDIR, "cairn-workdir "},
        {RUNDIR_LAST_NUMBER, "cairn last-number "},
        {RUNDIR_ARRAY_TASK, "cairn-task "},
        {RUNDIR_COSTS, "{\"processes\":"},
        {RUNDIR_DEADLOCK_REPORT, "{\n \"snapshot\":"},
        {RUNDIR_SBATCH_SUBMISSION, "format="},
        {RUNDIR_SBATCH_STATE, "format="},
        {RUNDIR_SBATCH_QUEUED, "format="},
        {RUNDIR_SBATCH_GATE, "format="},
        {RUNDIR_REQUEUED, "cairn-requeued "},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(signatures); i++) {
        if (signatures[i].entry == entry) {
            return signatures[i].text;
        }
    }
    return NULL;
}

static bool fits(const char *start, cairn_rundir_entry entry)
{
    switch (entry) {
    case RUNDIR_LOCK:
        return cairn_rundir_holder_of(start).pid > 0;
    case RUNDIR_FLOOR:
        return start[0] == '\0';
    case RUNDIR_SESSION:
        return cairn_take_u64(&start, &(uint64_t){0}) && cairn_take_text(&start, " ") &&
               strspn(start, "0123456789abcdef") == CAIRN_RUN_BYTES - 1;
    default:
        return strstr(start, signature_of(entry)) != NULL;
    }
}

static bool has_signature(const char *path, cairn_rundir_entry entry)
{
    char start[256];
    struct stat file;

    return stat(path, &file) == 0 && S_ISREG(file.st_mode) && cairn_file_read_start(path, start, sizeof start) > 0 &&
           fits(start, entry);
}

/* Another process may just have created it, and `touch DIR/stop` is a request. */
static bool is_own_file(const char *path, cairn_rundir_entry entry)
{
    struct stat file;

    if (lstat(path, &file) != 0) {
        return true;
    }
    return S_ISREG(file.st_mode) && signature_of(entry) != NULL && (file.st_size == 0 || has_signature(path, entry));
}

/* After a power cut the lock may be empty, but its lease is there. */
bool cairn_rundir_was_used(const char *dir)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_RECORD, RUNDIR_WORKDIR, RUNDIR_LAST_NUMBER, RUNDIR_LOCK};
    char path[CAIRN_PATH_BYTES];
    bool is_used = cairn_rundir_has(dir, RUNDIR_LEASE);

    for (size_t i = 0; i < CAIRN_COUNT_OF(entries) && !is_used; i++) {
        (void)cairn_rundir_path(path, dir, entries[i], NULL);
        is_used = has_signature(path, entries[i]);
    }
    return is_used;
}

/* ---------------------------------------------------------------- by its name */

/* These directories have common names, and are looked into. The others lie below them, and are
 * Cairn's as a whole. */
static bool is_listed(cairn_rundir_entry entry)
{
    return IS_ONE_OF(entry, RUNDIR_SNAPSHOTS, RUNDIR_SNAPSHOT, RUNDIR_ASIDE, RUNDIR_INCOMING, RUNDIR_CONSENSUS,
                     RUNDIR_TRANSPARENT, RUNDIR_STEPS, RUNDIR_STEP, RUNDIR_LOG, RUNDIR_INEXACT);
}

static bool identify(cairn_rundir_entry parent, const char *name, cairn_rundir_entry *entry)
{
    if (parent == RUNDIR_TRANSPARENT) {
        *entry = RUNDIR_OF_RUN;
        return cairn_run_is_id(name);
    }
    if (parent == RUNDIR_ASIDE || parent == RUNDIR_INCOMING) {
        *entry = RUNDIR_SNAPSHOTS;
        return cairn_rundir_match(name, RUNDIR_SNAPSHOTS, NULL);
    }
    if (parent == RUNDIR_STEP && (cairn_starts_with(name, "lock.") || cairn_starts_with(name, "lock-"))) {
        *entry = RUNDIR_LOCK;
        return true;
    }
    return cairn_rundir_identify(name, &parent, entry) ||
           (parent == RUNDIR_STEP && cairn_rundir_identify(name, NULL, entry));
}

/* A server replaces nothing under its names, and the last three are those of steps and arrays. */
static bool is_used_by_run(cairn_rundir_entry entry)
{
    return !IS_ONE_OF(entry, RUNDIR_JOBS, RUNDIR_SERVE_SOCKET, RUNDIR_SERVE_TOKENS, RUNDIR_SERVE_RESUME, RUNDIR_TASKS,
                      RUNDIR_SIGNALS, RUNDIR_ARRAY_SHARED);
}

bool cairn_rundir_owns(const char *dir, const char *path)
{
    char name[NAME_MAX + 1];
    cairn_rundir_entry entry = RUNDIR_RECORD;

    if (!cairn_take_text(&path, dir) || *path != '/') {
        return false;
    }
    for (bool is_top = true; *path == '/' && (is_top || is_listed(entry)); is_top = false) {
        const size_t length = strcspn(++path, "/");

        (void)snprintf(name, sizeof name, "%.*s", (int)length, path);
        path += length;
        if (is_top ? !cairn_rundir_identify(name, NULL, &entry) || !is_used_by_run(entry)
                   : !identify(entry, name, &entry)) {
            return false;
        }
    }
    return true;
}

static cairn_status refuse(const char *path, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_STATE, "%.300s is not Cairn's, but lies under a name that Cairn uses in DIR",
                      path);
}

/* Hidden names are those of NFS and of file managers. Notes beside a snapshot of an earlier run do
 * no harm, so its directory is only looked into with `is_deep`. */
// NOLINTNEXTLINE(misc-no-recursion): paths.def limits the depth
static cairn_status check_names(const char *path, cairn_rundir_entry entry, bool is_deep, cairn_error *error)
{
    char below[CAIRN_PATH_BYTES];
    cairn_rundir_entry kind;
    struct stat file;

    if (!is_listed(entry) || (entry == RUNDIR_SNAPSHOT && !is_deep) ||
        (entry == RUNDIR_STEP ? lstat(path, &file) : stat(path, &file)) != 0) {
        return CAIRN_OK;
    }
    if (!S_ISDIR(file.st_mode)) {
        return refuse(path, error);
    }
    CAIRN_DIR_EACH(child, path) {
        (void)cairn_path_join(below, path, child.name);
        if (child.name[0] != '.' && (identify(entry, child.name, &kind) ? check_names(below, kind, is_deep, error)
                                                                        : refuse(below, error)) != CAIRN_OK) {
            return CAIRN_E_STATE;
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_rundir_check_reusable(const char *dir, cairn_error *error)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_SNAPSHOTS, RUNDIR_ASIDE,       RUNDIR_INCOMING,
                                                 RUNDIR_CONSENSUS, RUNDIR_TRANSPARENT, RUNDIR_STEPS};
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < CAIRN_COUNT_OF(entries) && status == CAIRN_OK; i++) {
        (void)cairn_rundir_path(path, dir, entries[i], NULL);
        status = check_names(path, entries[i], false, error);
    }
    return status;
}

/* ---------------------------------------------------------------- a DIR that is new to Cairn */

static bool is_of_submission(cairn_rundir_entry parent, const char *path)
{
    char job_log[CAIRN_PATH_BYTES];
    cairn_rundir_entry entry;

    if (!identify(parent, cairn_path_base(path), &entry)) {
        return false;
    }
    if (entry == RUNDIR_DEBUG_LOG) { /* a batch job begins it after its own log */
        (void)cairn_rundir_child(job_log, cairn_path_parent(job_log, path), RUNDIR_SBATCH_LOG, 0, NULL);
        return access(job_log, F_OK) == 0;
    }
    return IS_ONE_OF(entry, RUNDIR_SBATCH_LOG, RUNDIR_SBATCH_SCRIPT, RUNDIR_UNFIT_HOSTS) || is_own_file(path, entry);
}

/* A purge of old files leaves their directories. */
// NOLINTNEXTLINE(misc-no-recursion): the length of a path limits the depth
static bool has_files(const char *path)
{
    char *below = NULL;
    struct stat file;
    bool has = lstat(path, &file) == 0 && (!S_ISDIR(file.st_mode) || access(path, R_OK | X_OK) != 0);

    CAIRN_DIR_EACH(child, path) {
        if (has || asprintf(&below, "%s/%s", path, child.name) < 0) {
            return true;
        }
        has = has_files(below);
        free(below);
    }
    return has;
}

/* A directory may be a link to another disk. */
static cairn_status check_new(const char *path, cairn_rundir_entry entry, cairn_error *error)
{
    char below[CAIRN_PATH_BYTES];
    struct stat file;

    if (entry == RUNDIR_SNAPSHOTS || entry == RUNDIR_ASIDE) {
        return check_names(path, entry, true, error);
    }
    if (signature_of(entry) != NULL || stat(path, &file) != 0 || !S_ISDIR(file.st_mode)) {
        /* Only a run writes these. */
        const bool is_early =
            IS_ONE_OF(entry, RUNDIR_FLOOR, RUNDIR_SESSION, RUNDIR_INVOCATION, RUNDIR_COSTS, RUNDIR_DEADLOCK_REPORT);

        return !is_early && is_own_file(path, entry) ? CAIRN_OK : refuse(path, error);
    }
    CAIRN_DIR_EACH(child, path) {
        if (child.name[0] != '.' && !is_of_submission(entry, cairn_path_join(below, path, child.name)) &&
            has_files(below)) {
            return refuse(below, error);
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_rundir_check_name(const char *dir, cairn_rundir_entry entry, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, entry, NULL);
    return check_new(path, entry, error);
}

cairn_status cairn_rundir_check_unused(const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_rundir_entry entry;

    if (cairn_rundir_was_used(dir)) {
        return CAIRN_OK;
    }
    CAIRN_DIR_EACH(child, dir) {
        if (cairn_rundir_identify(child.name, NULL, &entry) && is_used_by_run(entry) &&
            check_new(cairn_path_join(path, dir, child.name), entry, error) != CAIRN_OK) {
            return cairn_rundir_was_used(dir) ? CAIRN_OK : CAIRN_E_STATE; /* a run may have begun meanwhile */
        }
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- cleaning up */

// NOLINTNEXTLINE(misc-no-recursion): paths.def limits the depth
cairn_status cairn_rundir_remove(const char *path, cairn_rundir_entry entry, cairn_error *error)
{
    char below[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    cairn_rundir_entry kind;
    struct stat file;

    if (lstat(path, &file) != 0) {
        return errno == ENOENT || errno == ENOTDIR ? CAIRN_OK : cairn_fail_errno(error, errno, path, "examine");
    }
    const bool is_link = S_ISLNK(file.st_mode);

    if (!is_listed(entry)) {
        return is_link || entry == RUNDIR_UNCLAIMED ? CAIRN_OK : cairn_remove_tree(path, error);
    }
    /* A link to a single snapshot or step leads to an archive, or into another run. */
    if (is_link && (entry == RUNDIR_SNAPSHOT || entry == RUNDIR_STEP)) {
        return CAIRN_OK;
    }
    CAIRN_DIR_EACH(child, path) {
        if (identify(entry, child.name, &kind)) {
            const cairn_status result =
                cairn_rundir_remove(cairn_path_join(below, path, child.name), kind, status == CAIRN_OK ? error : NULL);

            status = status == CAIRN_OK ? result : status;
        }
    }
    (void)rmdir(path); /* unless it has other files */
    return status;
}

/* A job may also write into the directories of DIR that a run never cleans up. */
static bool is_own_child(cairn_rundir_entry parent, const char *name)
{
    cairn_rundir_entry entry;

    switch (parent) {
    case RUNDIR_TRACE:
        return fnmatch("[0-9]*.[0-9]*.h5", name, 0) == 0 || fnmatch("[0-9]*.[0-9]*.tail", name, 0) == 0;
    case RUNDIR_SPILL:
        return fnmatch("*-[0-9]*.run", name, 0) == 0;
    case RUNDIR_DEADLOCK:
        return cairn_rundir_match(name, RUNDIR_PART, NULL);
    case RUNDIR_INPUT_COPIES:
        return cairn_run_is_id(name);
    case RUNDIR_SERVE_RESUME:
    case RUNDIR_ARRAY_SHARED:
    case RUNDIR_DEBUGGER_COPY:
        return true;
    default:
        return strcmp(name, "format") == 0 || cairn_rundir_identify(name, &parent, &entry);
    }
}

static cairn_status remove_from_top(const char *path, cairn_rundir_entry entry, cairn_error *error)
{
    char below[CAIRN_PATH_BYTES];
    struct stat file;

    if (is_listed(entry)) {
        return cairn_rundir_remove(path, entry, error);
    }
    if (lstat(path, &file) != 0 || !S_ISDIR(file.st_mode)) {
        const bool is_own = IS_ONE_OF(entry, RUNDIR_INVOCATION_INPUT, RUNDIR_VARIABLES, RUNDIR_SOCKET, RUNDIR_SIGNALS,
                                      RUNDIR_DEADLOCK_PAGE, RUNDIR_SERVE_TOKENS) ||
                            is_own_file(path, entry);

        return is_own ? cairn_rundir_remove(path, entry, error) : CAIRN_OK;
    }
    CAIRN_DIR_EACH(child, path) {
        if (is_own_child(entry, child.name) &&
            cairn_remove_tree(cairn_path_join(below, path, child.name), error) != CAIRN_OK) {
            return error->status;
        }
    }
    (void)rmdir(path); /* unless it has other files */
    return CAIRN_OK;
}

/* Some names are Cairn's only in the DIR of an array, or of a launcher's ranks. */
static bool is_removed_with_run(const char *dir, cairn_rundir_entry entry)
{
    switch (entry) {
    case RUNDIR_ARRAY_SHARED:
        return cairn_rundir_has(dir, RUNDIR_SBATCH_QUEUED) && !cairn_rundir_has(dir, RUNDIR_SBATCH_STATE) &&
               !cairn_rundir_has(dir, RUNDIR_RECORD);
    case RUNDIR_SIGNALS:
        return cairn_rundir_has(dir, RUNDIR_TASK_TABLE);
    case RUNDIR_SERVE_TOKENS:
        return !cairn_rundir_has(dir, RUNDIR_SERVE_SOCKET);
    default:
        return !IS_ONE_OF(entry, RUNDIR_LOCK, RUNDIR_LEASE, RUNDIR_CHOICE_LOCK, RUNDIR_UNCLAIMED, RUNDIR_JOBS);
    }
}

/* What shows the kind of DIR is removed last, so that an interrupted removal can be repeated. */
cairn_status cairn_rundir_remove_run(const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_rundir_entry entry;

    for (int pass = 0; pass < 2; pass++) {
        CAIRN_DIR_EACH(child, dir) {
            if (cairn_rundir_identify(child.name, NULL, &entry) && is_removed_with_run(dir, entry) &&
                IS_ONE_OF(entry, RUNDIR_RECORD, RUNDIR_SBATCH, RUNDIR_TASKS) == (pass == 1) &&
                remove_from_top(cairn_path_join(path, dir, child.name), entry, error) != CAIRN_OK) {
                return error->status;
            }
        }
    }
    return CAIRN_OK;
}

bool cairn_rundir_keep_other(const char *dir, cairn_rundir_entry entry, cairn_error *warning)
{
    char path[CAIRN_PATH_BYTES];
    char kept[CAIRN_PATH_BYTES];
    struct stat file;

    (void)cairn_rundir_path(path, dir, entry, NULL);
    /* A directory cannot be replaced by a file, and the caller fails. */
    if (is_own_file(path, entry) || (stat(path, &file) == 0 && S_ISDIR(file.st_mode))) {
        return false;
    }
    (void)cairn_rundir_path(kept, dir, RUNDIR_UNCLAIMED, NULL);
    (void)cairn_make_directories(kept, NULL);
    (void)cairn_path_format(kept, NULL, "%s/%" PRIu64 "-%s", kept, cairn_wall_ns(), cairn_path_base(path));
    if (rename(path, kept) == 0) {
        (void)cairn_fail(warning, CAIRN_E_STATE, "Cairn needs the name %.200s; the file that had it is now %.240s",
                         path, kept);
    } else {
        (void)cairn_fail_errno(warning, errno, path, "move it out of Cairn's way");
    }
    return true;
}
