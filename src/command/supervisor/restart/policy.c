#include "command/supervisor/restart/policy.h"

#include "command/supervisor/restart/back.h"
#include "command/supervisor/restart/files.h"
#include "protocols/snapshot/store/aside.h"
#include "protocols/snapshot/store/files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A job that reports neither steps nor work may be stuck although it commits snapshots. */
#define UNMEASURED_PER_RESTART 10
#define SIGNAL_STATUS          128

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* ---------------------------------------------------------------- progress */

/* Reads one commit record, and no part. A job without steps stores UINT64_MAX, which becomes 0. */
static cairn_reach reach_in_dir(const cairn_run *run)
{
    cairn_reach reach = {0};
    uint64_t *numbers = NULL;
    size_t count = 0;
    uint64_t step;

    (void)cairn_store_numbers(run->options->dir, &numbers, &count, NULL);
    for (size_t i = 0; i < count && reach.snapshot == 0; i++) {
        if (cairn_store_step(run->options->dir, numbers[i], run->record->run, &step)) {
            reach = (cairn_reach){.snapshot = numbers[i], .saved_steps = step + 1};
        }
    }
    free(numbers);
    return reach;
}

static cairn_reach reach_of(const cairn_run *run, const cairn_ranks *ranks)
{
    cairn_reach reach = reach_in_dir(run);

    if (run->options->local != NULL && run->newest_snapshot > reach.snapshot) {
        reach = (cairn_reach){.snapshot = run->newest_snapshot, .is_local = true};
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

static bool note_progress(cairn_restarts *restarts, const cairn_reach *now, uint32_t allowed)
{
    cairn_reach *const best = &restarts->best;
    const bool is_measured = now->saved_steps > 0 || now->steps > 0 || now->done > 0;
    const bool is_further = now->saved_steps > best->saved_steps || now->steps > best->steps || now->done > best->done;
    const bool has_progress =
        now->snapshot > best->snapshot &&
        (is_measured ? is_further : restarts->unmeasured++ < (uint64_t)UNMEASURED_PER_RESTART * allowed);

    *best = (cairn_reach){.snapshot = larger(best->snapshot, now->snapshot),
                          .saved_steps = larger(best->saved_steps, now->saved_steps),
                          .steps = larger(best->steps, now->steps),
                          .done = larger(best->done, now->done)};
    return has_progress;
}

cairn_restarts cairn_restarts_begin(const cairn_run *run)
{
    return (cairn_restarts){.best = run->newest_snapshot > 0 ? reach_in_dir(run) : (cairn_reach){0}};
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
static uint64_t snapshot_before(const cairn_run *run, const cairn_reach *now)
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
    cairn_console_print(run->console, CAIRN_NOTE,
                        "to give up snapshot %" PRIu64 ", and try the one before: %s --from %" PRIu64, newest,
                        run->options->resume_command, before);
}

void cairn_restarts_suggest(const cairn_run *run, int exit_status)
{
    const cairn_reach now = reach_of(run, NULL);
    /* --from does not take the number of a step's snapshot. */
    const uint64_t before =
        !run->options->kind.is_step && cairn_is_crash(exit_status - SIGNAL_STATUS) ? snapshot_before(run, &now) : 0;

    if (before != 0) {
        suggest(run, now.snapshot, before);
    }
}

static void begin_trial(cairn_restarts *restarts, cairn_run *run, const cairn_reach *now)
{
    const uint64_t before = snapshot_before(run, now);
    char what[160];
    cairn_error error;

    if (before == 0) {
        return;
    }
    restarts->trial.phase = CAIRN_TRIAL_OVER;
    restarts->trial.signal = restarts->crash;
    restarts->trial.left = *now;
    restarts->trial.left.steps = larger(now->steps, now->saved_steps);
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
        restarts->trial.phase = CAIRN_TRIAL_RUNNING;
        restarts->trial.last = run->record->back.last;
        cairn_console_event(run->console, &(cairn_run_event){.kind = RUN_EVENT_FELL_BACK, .snapshot = before},
                            "%s: setting it aside, and trying snapshot %" PRIu64, what, before);
    }
}

static bool is_past_crash(const cairn_restarts *restarts, const cairn_reach *now)
{
    const cairn_reach *const left = &restarts->trial.left;

    return now->snapshot > larger(left->snapshot, restarts->trial.last) &&
           (now->saved_steps > 0 ? now->saved_steps > left->steps : now->steps > left->steps || now->done > left->done);
}

/* Without steps to compare, a trial that has committed a snapshot stays where it is. */
static void end_trial(cairn_restarts *restarts, cairn_run *run, const cairn_reach *now)
{
    const cairn_reach *const left = &restarts->trial.left;
    const bool is_behind =
        now->snapshot <= restarts->trial.last || (now->saved_steps > 0 && now->saved_steps < left->saved_steps);
    char home[CAIRN_PATH_BYTES];
    cairn_error error;

    restarts->trial.phase = CAIRN_TRIAL_OVER;
    if (!is_behind) {
        return;
    }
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

bool cairn_restarts_note(cairn_restarts *restarts, cairn_run *run, const cairn_evidence *evidence,
                         const cairn_verdict *verdict)
{
    const cairn_reach now = reach_of(run, &evidence->ranks);
    const bool has_progress = note_progress(restarts, &now, run->options->restarts);
    const int crash = cairn_report_crash(&evidence->report);
    const bool is_repeated = crash != 0 && (verdict->has_crashed_twice || (crash == restarts->crash && !has_progress));

    restarts->crash = crash;
    restarts->count = has_progress ? 1 : restarts->count + 1;

    const bool is_allowed = restarts->count <= run->options->restarts;
    if (restarts->trial.phase != CAIRN_TRIAL_NONE && is_past_crash(restarts, &now)) {
        restarts->trial.phase = CAIRN_TRIAL_NONE;
    }
    if (restarts->trial.phase == CAIRN_TRIAL_RUNNING && (crash == restarts->trial.signal || !is_allowed)) {
        end_trial(restarts, run, &now);
    } else if (restarts->trial.phase == CAIRN_TRIAL_NONE && is_repeated && is_allowed) {
        begin_trial(restarts, run, &now);
    }
    return is_allowed;
}

void cairn_restarts_end(cairn_restarts *restarts, cairn_run *run)
{
    if (restarts->trial.phase == CAIRN_TRIAL_RUNNING) {
        const cairn_reach now = reach_of(run, NULL);

        end_trial(restarts, run, &now);
    }
}
