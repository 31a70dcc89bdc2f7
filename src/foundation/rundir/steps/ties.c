/* A tie is a file with the format of a floor. It is empty while it is open. */
#include "foundation/rundir/steps/ties.h"

#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/sums.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* Another host may have made the directory, or a tie in it, a moment ago. */
static bool find_ties(char ties[CAIRN_PATH_BYTES], const char *dir)
{
    (void)cairn_rundir_path(ties, dir, RUNDIR_STEPS, NULL);
    cairn_fs_refresh(AT_FDCWD, ties);
    (void)cairn_rundir_path(ties, dir, RUNDIR_TIES, NULL);
    if (access(ties, F_OK) != 0 && errno == ENOENT) {
        return false;
    }
    cairn_fs_refresh(AT_FDCWD, ties);
    return true;
}

/* Each rank asks at each look for obstacles, so the path is resolved only if that is needed. */
static bool find_tie(char path[CAIRN_PATH_BYTES], const char *step)
{
    char dir[CAIRN_PATH_BYTES];
    uint64_t number = 0;
    const bool is_step = cairn_step_split(step, dir, &number) || cairn_step_locate(step, dir, &number);

    if (!is_step || !find_ties(path, dir)) {
        return false;
    }
    (void)cairn_rundir_numbered(path, dir, RUNDIR_TIE, number, NULL);
    return access(path, F_OK) == 0 || errno != ENOENT;
}

cairn_status cairn_tie_make(const char *dir, uint64_t number, cairn_error *error)
{
    char ties[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(ties, dir, RUNDIR_TIES, NULL);
    (void)cairn_rundir_numbered(path, dir, RUNDIR_TIE, number, NULL);
    const cairn_status status = cairn_make_directories(ties, error);

    if (status != CAIRN_OK) {
        return status;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    cairn_close(&fd);
    return cairn_sync_directory(ties, error);
}

uint64_t cairn_tie_read(const char *step)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t attempt = 0;

    if (!find_tie(path, step)) {
        return 0;
    }
    (void)cairn_floor_file_read(path, &attempt, NULL);
    return attempt != 0 ? attempt : CAIRN_TIE_OPEN;
}

typedef struct tie_list {
    uint64_t *numbers;
    size_t count;
    uint64_t unfinished;
} tie_list;

/* A step may tie another one and end between the listing and the look at its result. So the list is
 * complete only when it has stopped growing. The caller frees the numbers. */
static cairn_status list_ties(const char *dir, tie_list *list, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    while (list->unfinished == 0 && find_ties(path, dir)) {
        const size_t known = list->count;

        free(list->numbers);
        *list = (tie_list){0};
        const cairn_status status = cairn_rundir_list(path, RUNDIR_TIE, &list->numbers, &list->count, error);

        for (size_t i = 0; i < list->count; i++) {
            (void)cairn_rundir_numbered(path, dir, RUNDIR_STEP, list->numbers[i], NULL);
            if (!cairn_step_has(path, RUNDIR_STEP_RESULT)) {
                list->unfinished = list->numbers[i];
            }
        }
        if (status != CAIRN_OK || list->count == known) {
            return status;
        }
    }
    return CAIRN_OK;
}

uint64_t cairn_ties_find_unfinished(const char *dir)
{
    tie_list list = {0};

    (void)list_ties(dir, &list, NULL);
    free(list.numbers);
    return list.unfinished;
}

static cairn_status close_tie(const char *dir, uint64_t number, uint64_t attempt, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(path, dir, RUNDIR_STEP, number, NULL);
    if (cairn_tie_read(path) != CAIRN_TIE_OPEN) {
        return CAIRN_OK;
    }
    (void)cairn_rundir_numbered(path, dir, RUNDIR_TIE, number, NULL);
    return cairn_floor_file_raise(path, attempt, error);
}

cairn_status cairn_ties_close(const char *dir, uint64_t attempt, uint64_t *unfinished, cairn_error *error)
{
    tie_list list = {0};
    cairn_status status = list_ties(dir, &list, error);

    for (size_t i = 0; status == CAIRN_OK && list.unfinished == 0 && i < list.count; i++) {
        status = close_tie(dir, list.numbers[i], attempt, error);
    }
    free(list.numbers);
    *unfinished = list.unfinished;
    return status;
}

cairn_status cairn_tie_remove(const char *step, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char ties[CAIRN_PATH_BYTES];

    if (!find_tie(path, step)) {
        return CAIRN_OK;
    }
    if (unlink(path) != 0) {
        return cairn_fail_errno(error, errno, path, "remove");
    }
    return cairn_sync_directory(cairn_path_parent(ties, path), error);
}

cairn_status cairn_tie_confirm(const char *dir, const char *step, cairn_error *error)
{
    const uint64_t attempt = cairn_tie_read(step); /* it is open if the script has finished instead */
    const cairn_status status = cairn_floor_raise(dir, attempt != CAIRN_TIE_OPEN ? attempt : 0, error);

    return status == CAIRN_OK ? cairn_tie_remove(step, error) : status;
}

/* The last signal goes first, so that their numbers never have a gap. */
static cairn_status withdraw_endings(const char *step, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t count = 0;
    uint64_t kept = 0;

    for (int signal; cairn_step_signal_read(step, count + 1, &signal, NULL) == CAIRN_OK; count++) {
        kept += kept == count && !cairn_launcher_ends_on(signal);
    }
    for (; count > kept; count--) {
        (void)cairn_rundir_child(path, step, RUNDIR_STEP_SIGNAL, count, NULL);
        if (unlink(path) != 0) {
            return cairn_fail_errno(error, errno, path, "remove");
        }
    }
    return cairn_part_signals_withdraw_ending(step, error);
}

cairn_status cairn_tie_reopen(const char *step, cairn_error *error)
{
    static const cairn_rundir_entry of_end[] = {RUNDIR_STEP_RESULT, RUNDIR_STEP_EXACT_OUTPUT, RUNDIR_STEP_EXACT_ERRORS,
                                                RUNDIR_STEP_CORRECTED_OUTPUT, RUNDIR_STEP_CORRECTED_ERRORS};
    char path[CAIRN_PATH_BYTES];

    if (withdraw_endings(step, error) != CAIRN_OK) {
        return error->status;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(of_end); i++) {
        if (cairn_sums_remove(cairn_step_path(path, step, of_end[i]), error) != CAIRN_OK) {
            return error->status;
        }
        if (unlink(path) != 0 && errno != ENOENT) {
            return cairn_fail_errno(error, errno, path, "remove");
        }
    }
    const cairn_status status = cairn_replace_file(cairn_step_path(path, step, RUNDIR_STEP_REOPENED), "", 0, error);

    return status == CAIRN_OK ? cairn_tie_remove(step, error) : status;
}

bool cairn_ties_have_reopened(const char *dir)
{
    char step[CAIRN_PATH_BYTES];

    for (uint64_t number = cairn_rundir_has(dir, RUNDIR_TIES) ? cairn_step_count(dir) : 0; number > 0; number--) {
        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, number, NULL);
        if (cairn_step_has(step, RUNDIR_STEP_REOPENED) && !cairn_step_has(step, RUNDIR_STEP_RESULT)) {
            return true;
        }
    }
    return false;
}
