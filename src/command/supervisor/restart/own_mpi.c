/* Takes a script back to before one of its commands loaded Cairn's MPI (own_mpi.h).
 *
 * At the first cut after a command has loaded a front, the companion writes that attempt's number
 * to RUNDIR_FIRST_WITH_MPI. The newest snapshot below that number is then not pruned, and neither
 * is its journal. If the command turns out to need its own MPI, the companion writes the mark with
 * its reason. The supervisor checks the floor and the journal, goes back as for --from, and only
 * then empties the mark. Later launches tell the commands of that mark through the control block,
 * since a variable would not reach the commands of a restored shell. */
#include "command/supervisor/restart/own_mpi.h"

#include "command/supervisor/restart/back.h"
#include "command/supervisor/restart/files.h"
#include "foundation/rundir/steps/home.h"
#include "foundation/rundir/steps/native.h"
#include "protocols/snapshot/store/aside.h"
#include "protocols/snapshot/store/files.h"

#include <inttypes.h>
#include <unistd.h>

static cairn_status find_target(const cairn_run *run, uint64_t *target, cairn_error *error)
{
    const char *const dir = run->options->dir;

    if (!cairn_store_before_mpi(dir, run->record->run, target)) {
        return cairn_fail(error, CAIRN_E_STATE, "it has since started a step, or changed more files than Cairn keeps");
    }
    if (cairn_files_check_floor(dir, run->record, *target, error) != CAIRN_OK) {
        return error->status;
    }
    return cairn_files_reach_as(dir, run->record->run, *target, error);
}

/* The later snapshots can never be resumed, so only those stay that the user has kept. */
static cairn_status move_back(cairn_run *run, uint64_t target, cairn_error *error)
{
    char aside[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;

    if (cairn_back_move(run, target, error) != CAIRN_OK) {
        return error->status;
    }
    (void)cairn_store_numbers(cairn_store_aside(aside, run->options->dir), &numbers, &count, NULL);
    for (size_t i = 0; i < count && numbers[i] > target; i++) {
        (void)cairn_store_remove(aside, numbers[i], &(bool){false}, NULL);
    }
    free(numbers);
    run->has_state = target > 0;
    return CAIRN_OK;
}

bool cairn_own_mpi_go_back(cairn_run *run, const char *reason)
{
    const char *const dir = run->options->dir;
    char home[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char where[48] = "begins again";
    uint64_t target = 0;
    cairn_error error;

    (void)cairn_call_home(home, dir, run->record->run, false);
    if (find_target(run, &target, &error) != CAIRN_OK || move_back(run, target, &error) != CAIRN_OK ||
        cairn_native_mark(home, "", &error) != CAIRN_OK) {
        cairn_console_print(run->console, CAIRN_WARNING,
                            "the run cannot go back to before a program without a launcher loaded MPI: %s", error.text);
        (void)cairn_rundir_path(path, home, RUNDIR_TASK_NATIVE, NULL);
        (void)unlink(path);
        return false;
    }
    if (target > 0) {
        (void)snprintf(where, sizeof where, "returns to snapshot %" PRIu64, target);
    }
    cairn_console_print(run->console, CAIRN_WARNING,
                        "%s. The run %s, and programs without a launcher now keep their own MPI. It may not be saved "
                        "while one of them runs",
                        reason, where);
    return true;
}
