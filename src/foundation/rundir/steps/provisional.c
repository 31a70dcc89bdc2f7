#include "foundation/rundir/steps/provisional.h"

#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/ties.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

cairn_status cairn_provisional_mark(const char *dir, const char *step, uint64_t attempt, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_PROVISIONAL_FLOOR, NULL);
    const cairn_status status = cairn_floor_file_raise(path, attempt, error);

    return status == CAIRN_OK
               ? cairn_floor_file_raise(cairn_step_path(path, step, RUNDIR_STEP_PROVISIONAL), attempt, error)
               : status;
}

uint64_t cairn_provisional_attempt(const char *step)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t attempt = UINT64_MAX;

    (void)cairn_floor_file_read(cairn_step_path(path, step, RUNDIR_STEP_PROVISIONAL), &attempt, NULL);
    return attempt;
}

cairn_status cairn_provisional_confirm(const char *dir, const char *step, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t attempt = 0;
    cairn_status status = cairn_floor_file_read(cairn_step_path(path, step, RUNDIR_STEP_PROVISIONAL), &attempt, error);

    status = status == CAIRN_OK ? cairn_floor_raise(dir, attempt, error) : status;
    if (status == CAIRN_OK && unlink(path) != 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "remove");
    }
    return status;
}

cairn_status cairn_provisional_revoke(const char *step, cairn_error *error)
{
    char from[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];

    if (rename(cairn_step_path(from, step, RUNDIR_STEP_PROVISIONAL), cairn_step_path(to, step, RUNDIR_STEP_REVOKED)) !=
        0) {
        return cairn_fail_errno(error, errno, from, "rename");
    }
    return cairn_sync_directory(step, error);
}

bool cairn_provisional_is_revoked(const char *step)
{
    return cairn_step_has(step, RUNDIR_STEP_REVOKED);
}

/* UINT64_MAX if that cannot be told. */
static uint64_t newest_snapshot(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    uint64_t newest = 0;
    size_t count = 0;

    (void)cairn_rundir_path(path, dir, RUNDIR_SNAPSHOTS, NULL);
    if (cairn_rundir_list(path, RUNDIR_SNAPSHOT, &numbers, &count, NULL) != CAIRN_OK) {
        return UINT64_MAX;
    }
    for (size_t i = 0; i < count && newest == 0; i++) {
        (void)cairn_rundir_numbered(path, dir, RUNDIR_COMMIT, numbers[i], NULL);
        newest = access(path, F_OK) == 0 ? numbers[i] : 0;
    }
    free(numbers);
    return newest;
}

uint64_t cairn_provisional_find_firm_rival(const char *dir)
{
    const uint64_t saved = newest_snapshot(dir);
    char step[CAIRN_PATH_BYTES];

    for (uint64_t number = 1;; number++) {
        if (cairn_rundir_numbered(step, dir, RUNDIR_STEP, number, NULL) != CAIRN_OK || access(step, F_OK) != 0) {
            return 0;
        }
        if (cairn_step_has(step, RUNDIR_STEP_RESULT) || cairn_tie_read(step) != 0) {
            continue;
        }
        const bool is_requested = cairn_step_has(step, RUNDIR_STEP_REQUEST); /* the mark comes before the request */
        const uint64_t attempt = cairn_provisional_attempt(step);

        if (attempt == 0 ? is_requested : attempt <= saved) {
            return number;
        }
    }
}

cairn_status cairn_provisional_floor(const char *dir, uint64_t *snapshot, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t provisional = 0;
    uint64_t firm = 0;

    (void)cairn_rundir_path(path, dir, RUNDIR_PROVISIONAL_FLOOR, NULL);
    cairn_status status = cairn_floor_file_read(path, &provisional, error);

    status = status == CAIRN_OK ? cairn_floor_read(dir, &firm, error) : status;
    if (status == CAIRN_OK) {
        *snapshot = provisional > firm ? provisional : firm;
    }
    return status;
}
