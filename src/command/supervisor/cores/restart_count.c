#include "command/supervisor/cores/restart_count.h"

/* A job that reports neither steps nor work may be stuck although it commits snapshots. */
#define UNMEASURED_PER_RESTART 10

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static bool note_progress(cairn_restarts *restarts, const cairn_run_reach *now)
{
    cairn_run_reach *const best = &restarts->best;
    const bool is_measured = now->saved_steps > 0 || now->steps > 0 || now->done > 0;
    const bool is_further = now->saved_steps > best->saved_steps || now->steps > best->steps || now->done > best->done;
    const bool has_progress =
        now->snapshot > best->snapshot &&
        (is_measured ? is_further : restarts->unmeasured++ < (uint64_t)UNMEASURED_PER_RESTART * restarts->allowed);

    *best = (cairn_run_reach){.snapshot = larger(best->snapshot, now->snapshot),
                              .saved_steps = larger(best->saved_steps, now->saved_steps),
                              .steps = larger(best->steps, now->steps),
                              .done = larger(best->done, now->done)};
    return has_progress;
}

static bool is_past_crash(const cairn_restarts *restarts, const cairn_run_reach *now)
{
    const cairn_run_reach *const left = &restarts->trial.left;

    return now->snapshot > larger(left->snapshot, restarts->trial.last) &&
           (now->saved_steps > 0 ? now->saved_steps > left->steps : now->steps > left->steps || now->done > left->done);
}

bool cairn_restarts_allow_launch(const cairn_restarts *restarts)
{
    return restarts->count <= restarts->allowed;
}

cairn_trial_move cairn_restarts_count(cairn_restarts *restarts, const cairn_run_reach *now, int crash,
                                      bool has_crashed_twice)
{
    const bool has_progress = note_progress(restarts, now);
    const bool is_repeated = crash != 0 && (has_crashed_twice || (crash == restarts->crash && !has_progress));

    restarts->crash = crash;
    restarts->count = has_progress ? 1 : restarts->count + 1;

    const bool is_allowed = cairn_restarts_allow_launch(restarts);
    if (restarts->trial.phase != CAIRN_TRIAL_NONE && is_past_crash(restarts, now)) {
        restarts->trial.phase = CAIRN_TRIAL_NONE;
    }
    if (restarts->trial.phase == CAIRN_TRIAL_NONE) {
        return is_repeated && is_allowed ? CAIRN_TRIAL_GO_BACK : CAIRN_TRIAL_STAY;
    }
    return crash == restarts->trial.signal || !is_allowed ? cairn_trial_end(restarts, now) : CAIRN_TRIAL_STAY;
}

void cairn_trial_found(cairn_restarts *restarts, const cairn_run_reach *now)
{
    restarts->trial.phase = CAIRN_TRIAL_OVER;
    restarts->trial.signal = restarts->crash;
    restarts->trial.left = *now;
    restarts->trial.left.steps = larger(now->steps, now->saved_steps);
}

void cairn_trial_moved(cairn_restarts *restarts, uint64_t highest_snapshot)
{
    restarts->trial.phase = CAIRN_TRIAL_RUNNING;
    restarts->trial.last = highest_snapshot;
}

/* Without steps to compare, a trial that has committed a snapshot stays where it is. */
cairn_trial_move cairn_trial_end(cairn_restarts *restarts, const cairn_run_reach *now)
{
    const bool is_behind = now->snapshot <= restarts->trial.last ||
                           (now->saved_steps > 0 && now->saved_steps < restarts->trial.left.saved_steps);

    if (restarts->trial.phase != CAIRN_TRIAL_RUNNING) {
        return CAIRN_TRIAL_STAY;
    }
    restarts->trial.phase = CAIRN_TRIAL_OVER;
    return is_behind ? CAIRN_TRIAL_RETURN : CAIRN_TRIAL_STAY;
}
