#include "command/supervisor/steps/files.h"

#include "command/supervisor/monitor/processes.h"
#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/ties.h"
#include "foundation/rundir/sums.h"
#include "protocols/snapshot/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static bool find_pool(char pool[CAIRN_PATH_BYTES], const char *step)
{
    char dir[CAIRN_PATH_BYTES];

    return cairn_step_locate(step, dir, &(uint64_t){0}) &&
           cairn_rundir_path(pool, dir, RUNDIR_STEP_COPIES, NULL) == CAIRN_OK;
}

void cairn_step_share_copies(const cairn_run *run)
{
    char pool[CAIRN_PATH_BYTES];

    if (find_pool(pool, run->options->dir)) {
        (void)mkdir(pool, 0700);
    }
}

/* Removes the copies that neither this step nor an unfinished one uses. So the pool does not grow,
 * and the next step still finds the libraries of this one. */
static void prune_pool(const char *step)
{
    char pool[CAIRN_PATH_BYTES];
    struct stat file;

    if (!cairn_rundir_has(step, RUNDIR_SNAPSHOTS) || !cairn_rundir_has(step, RUNDIR_TRANSPARENT) ||
        !find_pool(pool, step)) {
        return;
    }
    CAIRN_DIR_EACH(entry, pool) {
        if (fstatat(entry.fd, entry.name, &file, AT_SYMLINK_NOFOLLOW) == 0 && file.st_nlink == 1) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
}

bool cairn_step_can_be_debugged(const char *step)
{
    return cairn_store_has_committed(step) && cairn_provisional_attempt(step) == 0 && cairn_tie_read(step) == 0;
}

uint64_t cairn_steps_find_debuggable(const char *dir)
{
    char step[CAIRN_PATH_BYTES];

    for (uint64_t number = cairn_step_count(dir); number > 0; number--) {
        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, number, NULL);
        if (cairn_step_can_be_debugged(step)) {
            return number;
        }
    }
    return 0;
}

bool cairn_step_has_crashed(const char *step, uint32_t *rank)
{
    cairn_run_record *record = NULL;
    const bool has_crashed = cairn_step_can_be_debugged(step) &&
                             cairn_run_record_read(step, &record, NULL) == CAIRN_OK && !record->finished &&
                             cairn_ending_is_crash(step, record->launches, rank);

    cairn_run_record_free(record);
    return has_crashed;
}

static void remove_state(const char *step)
{
    static const cairn_rundir_entry entries[] = {
        RUNDIR_TRANSPARENT, RUNDIR_SNAPSHOTS, RUNDIR_ASIDE, RUNDIR_CONSENSUS, RUNDIR_STATUS, RUNDIR_LAST_NUMBER,
        RUNDIR_OUTPUT_COPY, RUNDIR_SITE,      RUNDIR_FLOOR, RUNDIR_SIGNALS,   RUNDIR_TASKS,
    };
    const bool may_be_revoked = cairn_provisional_attempt(step) != 0;
    char path[CAIRN_PATH_BYTES];

    if (cairn_tie_read(step) != 0) { /* it may be reopened */
        return;
    }
    prune_pool(step);
    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        if (may_be_revoked && (entries[i] == RUNDIR_TRANSPARENT || entries[i] == RUNDIR_TASKS)) {
            continue;
        }
        (void)cairn_rundir_path(path, step, entries[i], NULL);
        if (entries[i] == RUNDIR_SIGNALS) {
            (void)cairn_sums_remove(path, NULL);
        }
        (void)cairn_rundir_remove(path, entries[i], NULL);
    }
}

void cairn_step_discard_state(const char *step)
{
    if (!cairn_step_has_crashed(step, &(uint32_t){0})) {
        remove_state(step);
    }
}

void cairn_step_discard_crash(const char *step)
{
    if (cairn_step_has_crashed(step, &(uint32_t){0})) {
        remove_state(step);
    }
}

/* The output goes last, since it tells a later supervisor that something is left. */
void cairn_step_discard_streams(const char *step)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_STEP_INPUT_SUMS,   RUNDIR_STEP_INPUT,  RUNDIR_STEP_INPUT_END,
                                                 RUNDIR_STEP_INPUT_WANTED, RUNDIR_STEP_ERRORS, RUNDIR_STEP_OUTPUT};
    char path[CAIRN_PATH_BYTES];

    cairn_step_discard_crash(step);
    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        (void)cairn_rundir_child(path, step, entries[i], 0, NULL);
        if (entries[i] == RUNDIR_STEP_OUTPUT || entries[i] == RUNDIR_STEP_ERRORS) {
            (void)cairn_sums_remove(path, NULL);
        }
        (void)unlink(path);
    }
}

/* Files that a rollback has taken away may be the user's, and move to DIR's own place for them. */
static cairn_status discard_step(const cairn_run *run, const char *step, cairn_error *error)
{
    char unclaimed[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(step, &record, NULL) == CAIRN_OK && !record->finished) {
        cairn_processes_kill((cairn_run_key){record->run, step});
    }
    (void)cairn_rundir_path(unclaimed, step, RUNDIR_UNCLAIMED, NULL);
    (void)cairn_rundir_path(path, run->options->dir, RUNDIR_UNCLAIMED, NULL);
    cairn_status status = CAIRN_OK;

    if (access(unclaimed, F_OK) == 0) {
        status = cairn_make_directories(path, error);
        (void)(record != NULL
                   ? cairn_path_format(path, NULL, "%s/%s", path, record->run)
                   : cairn_path_format(path, NULL, "%s/%s-%s", path, run->record->run, cairn_path_base(step)));
        if (status == CAIRN_OK && rename(unclaimed, path) != 0) {
            status = cairn_fail_errno(error, errno, unclaimed, "rename");
        }
    }
    cairn_run_record_free(record);
    status = status == CAIRN_OK ? cairn_rundir_remove(step, RUNDIR_STEP, error) : status;
    /* The new run needs the number. */
    return status == CAIRN_OK && access(step, F_OK) == 0
               ? cairn_fail(error, CAIRN_E_STATE,
                            "%s has files that are not Cairn's: move it away, or give Cairn a --dir of its own", step)
               : status;
}

void cairn_steps_discard_shared(const char *dir)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_STEP_COPIES, RUNDIR_CLAIMS, RUNDIR_ENDS, RUNDIR_OFFERS};
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        (void)cairn_rundir_path(path, dir, entries[i], NULL);
        (void)cairn_rundir_remove(path, entries[i], NULL);
    }
}

/* The new record comes first, so that the earlier run is never resumed without its steps. DIR may
 * have files of the user's, so a run that is no script acts only if there is a floor too. */
cairn_status cairn_steps_discard_earlier(const cairn_run *run, cairn_error *error)
{
    const char *const dir = run->options->dir;
    char steps[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_rundir_entry kind;

    if (run->record->launches > 0 || !cairn_rundir_has(dir, RUNDIR_STEPS) ||
        !(run->options->kind.is_script || cairn_rundir_has(dir, RUNDIR_FLOOR))) {
        return CAIRN_OK;
    }
    cairn_status status = cairn_run_record_write(dir, run->record, error);

    (void)cairn_rundir_path(steps, dir, RUNDIR_STEPS, NULL);
    CAIRN_DIR_EACH(entry, steps) {
        (void)cairn_path_join(path, steps, entry.name);
        if (status == CAIRN_OK && cairn_rundir_identify(entry.name, &(cairn_rundir_entry){RUNDIR_STEPS}, &kind)) {
            status = kind == RUNDIR_STEP ? discard_step(run, path, error) : cairn_rundir_remove(path, kind, error);
        }
    }
    status = status == CAIRN_OK ? cairn_sync_directory(steps, error) : status;
    (void)cairn_rundir_path(path, dir, RUNDIR_FLOOR, NULL);
    return status == CAIRN_OK && unlink(path) != 0 && errno != ENOENT ? cairn_fail_errno(error, errno, path, "remove")
                                                                      : status;
}
