#include "command/supervisor/steps/files.h"

#include "command/supervisor/monitor/processes.h"
#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <unistd.h>

void cairn_step_discard_state(const char *step)
{
    static const cairn_rundir_entry entries[] = {
        RUNDIR_TRANSPARENT, RUNDIR_SNAPSHOTS, RUNDIR_ASIDE, RUNDIR_CONSENSUS, RUNDIR_STATUS, RUNDIR_LAST_NUMBER,
        RUNDIR_OUTPUT_COPY, RUNDIR_SITE,      RUNDIR_FLOOR, RUNDIR_SIGNALS,   RUNDIR_TASKS,
    };
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        (void)cairn_rundir_path(path, step, entries[i], NULL);
        (void)cairn_remove_tree(path, NULL);
    }
}

/* The output goes last, since it tells a later supervisor that something is left. */
void cairn_step_discard_streams(const char *step)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_STEP_INPUT, RUNDIR_STEP_INPUT_END, RUNDIR_STEP_ERRORS,
                                                 RUNDIR_STEP_OUTPUT};
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        (void)cairn_rundir_child(path, step, entries[i], 0, NULL);
        (void)unlink(path);
    }
}

/* Files that a rollback has taken away may be the user's, and move to DIR's own place for them. */
static cairn_status discard_step(const char *dir, const char *step, cairn_error *error)
{
    char unclaimed[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(step, &record, NULL) == CAIRN_OK && !record->finished) {
        cairn_processes_kill((cairn_run_key){record->run, step});
    }
    (void)cairn_rundir_path(unclaimed, step, RUNDIR_UNCLAIMED, NULL);
    (void)cairn_rundir_path(path, dir, RUNDIR_UNCLAIMED, NULL);
    cairn_status status = CAIRN_OK;

    if (record != NULL && access(unclaimed, F_OK) == 0) {
        status = cairn_make_directories(path, error);
        if (status == CAIRN_OK && rename(unclaimed, cairn_path_join(path, path, record->run)) != 0) {
            status = cairn_fail_errno(error, errno, unclaimed, "rename");
        }
    }
    cairn_run_record_free(record);
    return status == CAIRN_OK ? cairn_remove_tree(step, error) : status;
}

/* The new record comes first, so that the earlier run is never resumed without its steps. DIR may
 * have files of the user's with such names, but hardly with all of them. */
cairn_status cairn_steps_discard_earlier(const cairn_run *run, cairn_error *error)
{
    const char *const dir = run->options->dir;
    char steps[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (run->record->launches > 0 || !cairn_rundir_has(dir, RUNDIR_SIGNALS) || run->options->step > 0 ||
        !(run->options->script || (cairn_rundir_has(dir, RUNDIR_STEPS) && cairn_rundir_has(dir, RUNDIR_FLOOR)))) {
        return CAIRN_OK;
    }
    cairn_status status = cairn_run_record_write(dir, run->record, error);

    (void)cairn_rundir_path(steps, dir, RUNDIR_STEPS, NULL);
    CAIRN_DIR_EACH(entry, steps) {
        if (status == CAIRN_OK && cairn_rundir_match(entry.name, RUNDIR_STEP, NULL)) {
            status = discard_step(dir, cairn_path_join(path, steps, entry.name), error);
        }
    }
    if (status == CAIRN_OK && rmdir(steps) != 0 && errno != ENOENT) {
        status = cairn_sync_directory(steps, error);
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_FLOOR, NULL);
    status = status == CAIRN_OK ? cairn_remove_tree(path, error) : status;
    (void)cairn_rundir_path(path, dir, RUNDIR_SIGNALS, NULL);
    return status == CAIRN_OK ? cairn_remove_tree(path, error) : status;
}
