#include "command/supervisor/restart/policy.h"

#include "command/supervisor/restart/back.h"
#include "command/supervisor/restart/files.h"
#include "foundation/os/debug_log.h"
#include "foundation/rundir/debugging.h"
#include "protocols/snapshot/store/aside.h"
#include "protocols/snapshot/store/files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SIGNAL_STATUS 128

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* ---------------------------------------------------------------- progress */

/* Reads one commit record, and no part. A job without steps stores UINT64_MAX, which becomes 0. */
static cairn_run_reach reach_in_dir(const cairn_run *run)
{
    cairn_run_reach reach = {0};
    uint64_t *numbers = NULL;
    size_t count = 0;
    uint64_t step;

    (void)cairn_store_numbers(run->options->dir, &numbers, &count, NULL);
    for (size_t i = 0; i < count && reach.snapshot == 0; i++) {
        if (cairn_store_step(run->options->dir, numbers[i], run->record->run, &step)) {
            reach = (cairn_run_reach){.snapshot = numbers[i], .saved_steps = step + 1};
        }
    }
    free(numbers);
    return reach;
}

static cairn_run_reach reach_of(const cairn_run *run, const cairn_ranks *ranks)
{
    cairn_run_reach reach = reach_in_dir(run);

    if (run->options->local != NULL && run->newest_snapshot > reach.snapshot) {
        reach = (cairn_run_reach){.snapshot = run->newest_snapshot, .is_local = true};
    }
    if (ranks != NULL) {
        reach.steps = ranks->summary.most_steps;
        reach.done = ranks->summary.most.done;
        for (uint32_t i = 0; i < ranks->count; i++) {
            reach.steps = larger(reach.steps, ranks->of[i].step + 1);
            reach.done = larger(reach.done, ranks->of[i].done);
        }
    }
    return reach;
}

cairn_restarts cairn_restarts_begin(const cairn_run *run)
{
    return (cairn_restarts){.allowed = run->options->restarts,
                            .best = run->newest_snapshot > 0 ? reach_in_dir(run) : (cairn_run_reach){0}};
}

/* ---------------------------------------------------------------- the trial */

static bool has_unkept(const cairn_run *run, const cairn_entry *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (entries[i].use == CAIRN_USE_YES && !entries[i].is_kept && entries[i].number != run->record->previous) {
            return true;
        }
    }
    return false;
}

/* The newest snapshot with an earlier state, or 0. One that is left only because the user keeps it,
 * or because the previous run ended with it, may be weeks old, and is not taken. */
static uint64_t snapshot_before(const cairn_run *run, const cairn_run_reach *now)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t found = 0;

    (void)cairn_store_list(run->options->dir, run->record->run, CAIRN_DEPTH_SEALS, &entries, &count, NULL);
    for (size_t i = 0; i < count && found == 0; i++) {
        const cairn_entry *const entry = &entries[i];

        if (entry->use == CAIRN_USE_YES && entry->number < now->snapshot &&
            (now->saved_steps == 0 || entry->commit->step + 1 < now->saved_steps) &&
            (entry->number + 1 == now->snapshot || has_unkept(run, entry, count - i))) {
            found = entry->number;
        }
    }
    cairn_store_list_free(entries, count);
    return cairn_files_check_floor(run->options->dir, run->record, found, NULL) == CAIRN_OK ? found : 0;
}

static void suggest(const cairn_run *run, uint64_t newest, uint64_t before)
{
    if (cairn_debugging_read(run->options->dir).is_on) { /* the copy is about to be removed */
        return;
    }
    cairn_console_print(run->console, CAIRN_NOTE,
                        "to give up snapshot %" PRIu64 ", and try the one before: %s --from %" PRIu64, newest,
                        run->options->resume_command, before);
}

void cairn_restarts_suggest(const cairn_run *run, int exit_status)
{
    const cairn_run_reach now = reach_of(run, NULL);
    /* --from does not take the number of a step's snapshot. */
    const uint64_t before =
        !run->options->kind.is_step && cairn_is_crash(exit_status - SIGNAL_STATUS) ? snapshot_before(run, &now) : 0;

    if (before != 0) {
        suggest(run, now.snapshot, before);
    }
}

static void begin_trial(cairn_restarts *restarts, cairn_run *run, const cairn_run_reach *now)
{
    const uint64_t before = snapshot_before(run, now);
    char what[160];
    cairn_error error;

    if (before == 0) {
        return;
    }
    cairn_trial_found(restarts, now);
    (void)snprintf(what, sizeof what, "the job has crashed twice (signal %d, %s) from snapshot %" PRIu64,
                   restarts->crash, strsignal(restarts->crash), now->snapshot);
    /* In these cases the run could not return, so the user decides. */
    if (cairn_files_have_journal(run->options->dir, run->record) || (now->is_local && run->options->in_place)) {
        cairn_console_print(run->console, CAIRN_NOTE, "%s", what);
        suggest(run, now->snapshot, before);
        return;
    }
    if (cairn_back_move(run, before, &error) != CAIRN_OK) {
        cairn_console_print(run->console, CAIRN_WARNING, "%s", error.text);
    }
    if (run->newest_snapshot == before) { /* the ranks complete moves that have failed */
        cairn_trial_moved(restarts, run->record->back.last);
        cairn_console_event(run->console, &(cairn_run_event){.kind = RUN_EVENT_FELL_BACK, .snapshot = before},
                            "%s: setting it aside, and trying snapshot %" PRIu64, what, before);
    }
}

static void return_from_trial(const cairn_restarts *restarts, cairn_run *run)
{
    const cairn_run_reach *const left = &restarts->trial.left;
    char home[CAIRN_PATH_BYTES];
    cairn_error error;

    /* `cairn prune --aside` may have removed it. Returning would then leave the run no snapshot. */
    (void)cairn_store_home(home, run->options->dir, left->snapshot);
    cairn_status status = left->is_local
                              ? CAIRN_OK
                              : cairn_store_check(home, left->snapshot, run->record->run, CAIRN_DEPTH_SEALS, &error);

    /* The number of a local snapshot comes from the heartbeats, and may be too low. */
    if (status == CAIRN_OK) {
        status = cairn_back_move(run, left->is_local ? restarts->trial.last : left->snapshot, &error);
    }
    if (status == CAIRN_OK) {
        run->newest_snapshot = left->snapshot;
        cairn_console_event(run->console, &(cairn_run_event){.kind = RUN_EVENT_FELL_BACK, .snapshot = left->snapshot},
                            "the older snapshot has not helped: returning to snapshot %" PRIu64, left->snapshot);
    } else {
        cairn_console_print(run->console, CAIRN_NOTE, "cannot return to snapshot %" PRIu64 ": %s", left->snapshot,
                            error.text);
    }
}

static void debug_reach(const char *when, const cairn_run_reach *reach)
{
    CAIRN_DEBUG(DEBUG_LAUNCH,
                "%s, the run had reached snapshot %" PRIu64 ", saved steps %" PRIu64 ", steps %" PRIu64
                ", work %" PRIu64,
                when, reach->snapshot, reach->saved_steps, reach->steps, reach->done);
}

bool cairn_restarts_note(cairn_restarts *restarts, cairn_run *run, const cairn_evidence *evidence,
                         const cairn_verdict *verdict)
{
    const cairn_run_reach now = reach_of(run, &evidence->ranks);
    const int crash = cairn_report_crash(&evidence->report);

    debug_reach("before this launch", &restarts->best);
    debug_reach("by this failure", &now);
    const cairn_trial_move move = cairn_restarts_count(restarts, &now, crash, verdict->has_crashed_twice);

    CAIRN_DEBUG(DEBUG_LAUNCH, "the count of failures without progress is %u, of %u allowed; crash signal %d",
                restarts->count, restarts->allowed, crash);
    if (move == CAIRN_TRIAL_GO_BACK) {
        begin_trial(restarts, run, &now);
    } else if (move == CAIRN_TRIAL_RETURN) {
        return_from_trial(restarts, run);
    }
    return cairn_restarts_allow_launch(restarts);
}

void cairn_restarts_end(cairn_restarts *restarts, cairn_run *run)
{
    const cairn_run_reach now = reach_of(run, NULL);

    if (cairn_trial_end(restarts, &now) == CAIRN_TRIAL_RETURN) {
        return_from_trial(restarts, run);
    }
}
