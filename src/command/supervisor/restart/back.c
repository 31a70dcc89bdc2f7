#include "command/supervisor/restart/back.h"

#include "command/supervisor/restart/clock.h"
#include "command/supervisor/restart/files.h"
#include "foundation/base/parse.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"
#include "protocols/snapshot/store/aside.h"
#include "protocols/snapshot/store/files.h"

#include <inttypes.h>
#include <stdlib.h>

cairn_status cairn_back_move(cairn_run *run, uint64_t snapshot, cairn_error *error)
{
    const char *const dir = run->options->dir;
    cairn_run_record *const record = run->record;
    cairn_run_record changed = *record;
    uint64_t last = 0;
    cairn_status status = cairn_store_latest(dir, &last, error);

    last = run->newest_snapshot > last ? run->newest_snapshot : last;
    changed.finished = false;
    changed.back.to = snapshot;
    changed.back.last = record->back.last > last ? record->back.last : last;
    status = status == CAIRN_OK ? cairn_run_record_write(dir, &changed, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    *record = changed;
    run->newest_snapshot = snapshot;
    cairn_store_note_number(dir, record->back.last);
    return cairn_store_settle(dir, &record->back, error);
}

/* ---------------------------------------------------------------- --from N */

bool cairn_back_is_requested(const cairn_run *run)
{
    const cairn_run_back *const back = &run->record->back;

    return run->options->back_to > 0 &&
           !(cairn_scheduler_was_requeued() && back->job == cairn_scheduler_number(SCHEDULER_JOB_ID) &&
             back->asked == run->options->back_to && !run->record->finished);
}

static cairn_status check(const cairn_run *run, uint64_t snapshot, cairn_error *error)
{
    const char *const dir = run->options->dir;
    char home[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_error cause;

    (void)cairn_store_home(home, dir, snapshot);
    /* Ranks with named state roll their files back before they read their parts, which spoils newer snapshots. */
    const cairn_depth depth = run->options->kind.ranks_keep_journal ? CAIRN_DEPTH_FULL : CAIRN_DEPTH_SEALS;
    const cairn_status status = cairn_store_check(home, snapshot, run->record->run, depth, &cause);
    if (status == CAIRN_E_MISMATCH && run->options->kind.saves_processes) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "--from %" PRIu64 ": that snapshot is of an earlier run, whose files cannot be rolled back",
                          snapshot);
    }
    if (status == CAIRN_E_MISMATCH) {
        char command[CAIRN_SHELL_COMMAND_BYTES];

        return cairn_fail(
            error, CAIRN_E_STATE,
            "--from %" PRIu64 ": that snapshot is of an earlier run; to begin a new run from it: "
            "%.300s -- PROGRAM ARGS",
            snapshot,
            cairn_shell_command(command, "run --dir NEW --from", cairn_store_snapshot_path(path, home, snapshot)));
    }
    if (status != CAIRN_OK) {
        return cairn_fail(error, status == CAIRN_E_NOT_FOUND ? CAIRN_E_CORRUPT : status,
                          "--from %" PRIu64 ": %.400s; `cairn list` shows the snapshots", snapshot, cause.text);
    }
    if (cairn_files_check_floor(dir, run->record, snapshot, &cause) != CAIRN_OK) { /* no `force` helps */
        return cairn_fail(error, CAIRN_E_CORRUPT, "--from %" PRIu64 ": %.400s. Nothing was changed", snapshot,
                          cause.text);
    }
    const cairn_status reach = cairn_files_reach(dir, run->record, snapshot, &cause);
    if (reach != CAIRN_OK && !cairn_files_are_forced(dir, run->record->run)) {
        const bool is_for_files = reach == CAIRN_E_MISMATCH || cairn_files_have_journal(dir, run->record);

        return cairn_fail(error, CAIRN_E_CORRUPT, "--from %" PRIu64 ": %s: %.400s. Nothing was changed", snapshot,
                          is_for_files ? "the program's files cannot go back" : "the snapshot cannot be used",
                          cause.text);
    }
    return CAIRN_OK;
}

static void announce(const cairn_run *run)
{
    const cairn_run_before *const before = &run->before;
    const char *const dir = run->options->dir;
    char home[CAIRN_PATH_BYTES];
    uint64_t newest = 0;
    uint64_t oldest = 0;
    char which[80];

    for (size_t i = 0; i < before->count; i++) {
        if (cairn_store_home(home, dir, before->snapshots[i])) {
            newest = newest == 0 ? before->snapshots[i] : newest;
            oldest = before->snapshots[i];
        }
    }
    cairn_console_event(run->console, &(cairn_run_event){.kind = RUN_EVENT_WENT_BACK, .snapshot = run->newest_snapshot},
                        "the run in %s goes back to snapshot %" PRIu64 "%s", dir, run->newest_snapshot,
                        cairn_clock_describe((char[CAIRN_CLOCK_TEXT_BYTES]){0}, run));
    if (newest == 0) {
        return;
    }
    if (oldest == newest) {
        (void)snprintf(which, sizeof which, "snapshot %" PRIu64 " is", newest);
    } else {
        (void)snprintf(which, sizeof which, "snapshots %" PRIu64 " to %" PRIu64 " are", oldest, newest);
    }
    if (cairn_files_have_journal(dir, run->record)) {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "%s set aside, and cannot be resumed once the program's files have gone back; `cairn "
                            "prune --aside` frees the space",
                            which);
    } else {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "%s set aside; --from %" PRIu64 " returns there, and `cairn prune --aside` frees the space",
                            which, newest);
    }
}

cairn_status cairn_back_on_request(cairn_run *run, cairn_error *error)
{
    const uint64_t snapshot = run->options->back_to;
    cairn_run_before *const before = &run->before;
    cairn_status status = check(run, snapshot, error);

    *before = (cairn_run_before){.back = run->record->back, .finished = run->record->finished};
    if (status == CAIRN_OK) {
        status = cairn_store_numbers(run->options->dir, &before->snapshots, &before->count, error);
    }
    run->record->back.job = cairn_scheduler_number(SCHEDULER_JOB_ID);
    run->record->back.asked = snapshot;
    status = status == CAIRN_OK ? cairn_back_move(run, snapshot, error) : status;
    if (status == CAIRN_OK) {
        run->has_gone_back = true;
        cairn_clock_find_stop(run, cairn_restart_point_of(run->options->dir, run->record->run));
        announce(run);
    }
    return status;
}

/* The record is written last. Until then the next start would set the snapshots aside again. */
void cairn_back_revoke(cairn_run *run)
{
    const char *const dir = run->options->dir;
    const cairn_run_before *const before = &run->before;
    char home[CAIRN_PATH_BYTES];
    cairn_error error;
    cairn_status status = CAIRN_OK;
    size_t newest = 0;

    while (newest < before->count && !cairn_store_home(home, dir, before->snapshots[newest])) {
        newest++;
    }
    if (!run->has_gone_back || run->newest_snapshot != run->options->back_to || newest == before->count ||
        cairn_files_reach(dir, run->record, before->snapshots[newest], NULL) != CAIRN_OK) {
        return;
    }
    for (size_t i = 0; i < before->count && status == CAIRN_OK; i++) {
        status = cairn_store_bring_back(dir, before->snapshots[i], &error);
    }
    run->record->back = before->back;
    run->record->finished = before->finished;
    status = status == CAIRN_OK ? cairn_run_record_write(dir, run->record, &error) : status;
    if (status != CAIRN_OK) {
        cairn_console_print(run->console, CAIRN_NOTE, "%s", error.text);
        return;
    }
    run->newest_snapshot = before->snapshots[newest];
    cairn_console_event(run->console, &(cairn_run_event){.kind = RUN_EVENT_WENT_BACK, .snapshot = run->newest_snapshot},
                        "the run has not gone back, and its newer snapshots are in place again");
}
