/* The runs of a rehearsal, and what is compared:
 *
 *   first    undisturbed. It finds the last step: that of a limit, or the program's own.
 *   second   undisturbed, with snapshots at four neighbouring steps halfway, and at the last one
 *   restart  from the first of these, and another from the next; each with snapshots at the rest
 *
 * A buffer that is swapped without cairn_region_move is wrong only in every second snapshot, and
 * the error may show only at every second step after it. Four steps cover that for three buffers
 * too.
 *
 * Both undisturbed runs begin with the user's files. A restart finds those of the run before it.
 *
 * Event style has no steps, so all runs go to the end, and their final snapshots are compared. */
#include "command/cli/rehearse/rehearse.h"

#include "command/cli/rehearse/files.h"
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/dir.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <inttypes.h>

#define POINTS_DEFAULT  1000
#define SECONDS_DEFAULT 5.0
#define NEVER           (NO_STEP - 1)

/* The snapshots of the second run that restarts begin from and are compared with. */
typedef struct references {
    const cairn_commit *at[NEIGHBOURS + 1]; /* the last one is of the last step, or the final one */
    size_t count;
} references;

static CAIRN_PRINTF(2, 3) void announce(const rehearsal *r, const char *format, ...)
{
    va_list arguments;

    if (!r->settings->run.run.quiet) {
        (void)fputs("cairn: rehearse: ", stderr);
        va_start(arguments, format);
        (void)vfprintf(stderr, format, arguments);
        va_end(arguments);
        (void)fputc('\n', stderr);
    }
}

/* Ends the rehearsal: returns false. */
static CAIRN_PRINTF(3, 4) bool conclude(rehearsal *r, verdict result, const char *format, ...)
{
    va_list arguments;

    r->verdict = result;
    va_start(arguments, format);
    (void)vsnprintf(r->reason.text, sizeof r->reason.text, format, arguments);
    va_end(arguments);
    return false;
}

/* The same, with the run's own messages. */
static bool conclude_from(rehearsal *r, const trial *t, verdict result, const char *reason)
{
    (void)fputs(t->errors, stderr);
    return conclude(r, result, "%s", reason);
}

static bool succeeds(rehearsal *r, cairn_status status, const cairn_error *error)
{
    return status == CAIRN_OK || conclude(r, VERDICT_UNKNOWN, "%s", error->text);
}

static bool has_failed(const trial *t)
{
    return t->exit_status != CAIRN_EXIT_OK && t->exit_status != CAIRN_EXIT_STOPPED;
}

static bool has_final(const trial *t)
{
    return t->takes_final && t->exit_status == CAIRN_EXIT_OK && t->count > 0 && cairn_rundir_has(t->dir, RUNDIR_FINAL);
}

static const cairn_commit *newest(const trial *t)
{
    return t->snapshots[t->count - 1];
}

/* The first snapshot of this step or a later one, or NULL. For NO_STEP, the final one. */
static const cairn_commit *find_from(const trial *t, uint64_t step)
{
    for (size_t i = 0; step != NO_STEP && i < t->count; i++) {
        if (t->snapshots[i]->step >= step && t->snapshots[i]->step != NO_STEP) {
            return t->snapshots[i];
        }
    }
    return step == NO_STEP && has_final(t) ? newest(t) : NULL;
}

static double time_limit(const rehearsal *r)
{
    return r->settings->seconds > 0.0 ? r->settings->seconds : SECONDS_DEFAULT;
}

/* Notes the names that differ for the first time. */
static bool compare(rehearsal *r, snapshot_at expected, snapshot_at found, uint64_t from_step)
{
    state_results results = {0};
    cairn_error error;
    bool is_ok = succeeds(r, rehearse_compare(expected, found, r->settings->ignore, &results, &error), &error);

    for (size_t i = 0; is_ok && i < results.count; i++) {
        const state_result *const one = &results.items[i];
        state_result *const change = rehearse_find(&r->changes, one->name);

        if (change != NULL && one->is_skipped) {
            change->is_skipped = true;
        }
        if (one->ranks == 0 || rehearse_find(&r->differences, one->name) != NULL) {
            continue;
        }
        state_result *const noted = CAIRN_APPEND(r->differences.items, r->differences.count, r->differences.capacity);

        if (noted == NULL) {
            is_ok = conclude(r, VERDICT_UNKNOWN, "out of memory");
        } else {
            *noted = *one;
            noted->step = expected.commit->step;
            noted->from_step = from_step;
        }
    }
    free(results.items);
    return is_ok;
}

/* ---------------------------------------------------------------- the undisturbed runs */

/* A run that has taken its snapshots may end as it likes: some programs take a stop for an error,
 * or for their end. So the exit status only explains why snapshots are missing. */
static bool conclude_missing(rehearsal *r, const trial *t, const char *reason)
{
    char failure[80];

    (void)snprintf(failure, sizeof failure, "an undisturbed run has failed with exit status %d", t->exit_status);
    return conclude_from(r, t, VERDICT_UNKNOWN, has_failed(t) ? failure : reason);
}

static bool run_trial(rehearsal *r, trial *t)
{
    cairn_error error;

    return succeeds(r, trial_run(r, t, &error), &error);
}

static bool run_first(rehearsal *r, trial *t)
{
    const rehearse_settings *const settings = r->settings;
    const bool has_until = settings->until != NO_STEP;

    *t = (trial){.name = "first", .takes_final = !settings->run.run.no_copy && !cairn_config_flag(CONFIG_NO_COPY)};
    t->plan = (trial_plan){.points = has_until || settings->seconds > 0.0 ? 0 : POINTS_DEFAULT,
                           .seconds = has_until ? 0.0 : time_limit(r),
                           .from = settings->at != NO_STEP ? settings->at : 0,
                           .steps = {0, has_until ? settings->until : NEVER},
                           .step_count = 2};
    announce(r, "first undisturbed run. The files that the job changes are put back afterwards");
    if (!run_trial(r, t)) {
        return false;
    }
    if (t->count == 0) {
        return conclude_missing(r, t,
                                "no snapshot was taken. The program must call cairn_restore, and pass safe points");
    }
    if (!has_final(t) && t->exit_status != CAIRN_EXIT_STOPPED && (newest(t)->step == NO_STEP || t->count == 1)) {
        return conclude_missing(r, t, "the last safe point was not saved: give a step before it as --until");
    }
    r->ranks = newest(t)->count;
    r->until = newest(t)->step;
    if (r->until == NO_STEP && (has_until || settings->at != NO_STEP)) {
        return conclude(r, VERDICT_UNKNOWN, "--at and --until need steps, and the program is in event style");
    }
    if (r->until == NO_STEP && !has_final(t)) {
        return conclude(r, VERDICT_UNKNOWN,
                        "a program in event style can be compared only at its end, and this one has not ended within "
                        "%g s: give it less work, or a longer --time",
                        time_limit(r));
    }
    return true;
}

/* Takes the two newest snapshots before the final one, which are the farthest from the start. */
static void choose_events(const trial *t, references *chosen)
{
    for (size_t i = t->count > RESTARTS_MAX ? t->count - RESTARTS_MAX - 1 : 0; i + 1 < t->count; i++) {
        chosen->at[chosen->count++] = t->snapshots[i];
    }
}

static void choose_steps(const trial *t, uint64_t at, uint64_t until, references *chosen)
{
    for (const cairn_commit *next = find_from(t, at); next != NULL && next->step < until && chosen->count < NEIGHBOURS;
         next = find_from(t, next->step + 1)) {
        chosen->at[chosen->count++] = next;
    }
}

static bool run_second(rehearsal *r, const trial *first, trial *t, references *chosen)
{
    const uint64_t begin = first->snapshots[0]->step;
    const uint64_t at = r->settings->at != NO_STEP ? r->settings->at : begin + ((r->until - begin) / 2);

    *t = (trial){.name = "second", .takes_final = r->until == NO_STEP};
    if (r->until == NO_STEP) {
        t->plan = (trial_plan){.steps = {NEVER}, .step_count = 1};
        announce(r, "second undisturbed run, to the end");
    } else if (at >= r->until || (at == begin && r->settings->at == NO_STEP)) {
        return conclude(r, VERDICT_UNKNOWN, "too few steps: the safe points are those from %" PRIu64 " to %" PRIu64,
                        begin, r->until);
    } else {
        for (int i = 0; i <= NEIGHBOURS; i++) {
            t->plan.steps[t->plan.step_count++] = i < NEIGHBOURS ? at : r->until;
        }
        announce(r, "second undisturbed run, to step %" PRIu64, r->until);
    }
    if (!run_trial(r, t)) {
        return false;
    }
    const cairn_commit *const last = find_from(t, r->until);

    if (last == NULL) {
        return t->exit_status == CAIRN_EXIT_OK && r->until != NO_STEP
                   ? conclude(r, VERDICT_UNREPEATABLE, "the second one has ended before step %" PRIu64, r->until)
                   : conclude_missing(r, t, "the second run has not taken its snapshots");
    }
    r->until = last->step; /* a stop may name a step between two of the program's */
    if (r->until == NO_STEP) {
        choose_events(t, chosen);
    } else {
        choose_steps(t, at, r->until, chosen);
    }
    chosen->at[chosen->count++] = last;
    if (!compare(r, (snapshot_at){t->dir, last}, (snapshot_at){first->dir, newest(first)}, NO_STEP)) {
        return false;
    }
    if (r->differences.count > 0) {
        r->verdict = VERDICT_UNREPEATABLE;
        return false;
    }
    return chosen->count > 1 || conclude_from(r, t, VERDICT_UNKNOWN, "no snapshot was taken before the last step");
}

/* ---------------------------------------------------------------- the restarts */

static bool judge_restart(rehearsal *r, const trial *second, const references *chosen, size_t from, const trial *t)
{
    const uint64_t from_step = chosen->at[from]->step;
    const size_t last = chosen->count - 1;
    size_t compared = 0;
    cairn_error error;

    for (size_t i = r->until == NO_STEP ? last : from; i <= last; i++) {
        const cairn_commit *const found = find_from(t, chosen->at[i]->step);

        if (found != NULL && found->step == chosen->at[i]->step) {
            compared = i;
            if (!compare(r, (snapshot_at){second->dir, chosen->at[i]}, (snapshot_at){t->dir, found}, from_step)) {
                return false;
            }
        }
    }
    if (r->until != NO_STEP && t->count > 0 && t->snapshots[0]->step < from_step) {
        return conclude(r, VERDICT_DIFFERS,
                        "the restart from step %" PRIu64 " begins at step %" PRIu64 ": is the step counter protected?",
                        from_step, t->snapshots[0]->step);
    }
    if (compared == last) {
        return true;
    }
    if (has_failed(t)) {
        const bool is_environment = t->exit_status == CAIRN_EXIT_USAGE || t->exit_status == CAIRN_EXIT_CANNOT_WRITE ||
                                    t->exit_status == CAIRN_EXIT_IO || t->exit_status == CAIRN_EXIT_BUG;

        (void)cairn_fail(&error, CAIRN_E_STATE, "the restarted run has failed with exit status %d", t->exit_status);
        return conclude_from(r, t, is_environment ? VERDICT_UNKNOWN : VERDICT_DIFFERS, error.text);
    }
    if (t->exit_status == CAIRN_EXIT_OK && r->until != NO_STEP) {
        return conclude(r, VERDICT_DIFFERS, "the restarted run has ended before step %" PRIu64, r->until);
    }
    return conclude_from(r, t, r->differences.count > 0 ? VERDICT_DIFFERS : VERDICT_UNKNOWN,
                         "the restarted run has not taken its last snapshot");
}

static bool restart(rehearsal *r, const trial *second, const references *chosen, size_t from)
{
    static const char *const names[RESTARTS_MAX] = {"restart-1", "restart-2"};
    const cairn_commit *const origin = chosen->at[from];
    char path[CAIRN_PATH_BYTES];
    trial t = {.name = names[from],
               .takes_final = r->until == NO_STEP,
               .from = cairn_store_snapshot_path(path, second->dir, origin->number)};

    if (r->until == NO_STEP) { /* a wrong restart may never end */
        t.plan = (trial_plan){.seconds = 10 * time_limit(r), .steps = {NEVER}, .step_count = 1};
        announce(r, "restart from snapshot %" PRIu64, origin->number);
    } else {
        t.plan = (trial_plan){.steps = {0}, .step_count = 1};
        for (size_t i = from + 1; i < chosen->count; i++) {
            t.plan.steps[t.plan.step_count++] = chosen->at[i]->step;
        }
        announce(r, "restart from step %" PRIu64, origin->step);
    }
    r->restarts[r->restart_count++] = origin->step;
    const bool continues = run_trial(r, &t) && judge_restart(r, second, chosen, from, &t);

    trial_free(r, &t);
    return continues;
}

static void run_restarts(rehearsal *r, const trial *second, const references *chosen)
{
    const snapshot_at end = {second->dir, chosen->at[chosen->count - 1]};
    cairn_error error;
    bool has_changes = false;

    for (size_t i = 0; i < RESTARTS_MAX && i + 1 < chosen->count; i++) { /* a value may alternate */
        const snapshot_at begin = {second->dir, chosen->at[i]};

        if (!succeeds(r, rehearse_compare(end, begin, r->settings->ignore, &r->changes, &error), &error)) {
            return;
        }
    }
    for (size_t from = 0; from < RESTARTS_MAX && from + 1 < chosen->count && r->differences.count == 0; from++) {
        if (!restart(r, second, chosen, from)) {
            return;
        }
    }
    for (size_t i = 0; i < r->changes.count; i++) {
        has_changes = has_changes || (r->changes.items[i].ranks > 0 && !r->changes.items[i].is_skipped);
    }
    if (r->differences.count > 0 || has_changes) {
        r->verdict = r->differences.count > 0 ? VERDICT_DIFFERS : VERDICT_EXACT;
    } else {
        (void)conclude(r, VERDICT_UNKNOWN, "no state that can be compared changes after the restart");
    }
}

/* ---------------------------------------------------------------- the whole */

/* Other hosts may cache what they know of the files, before and after. */
static bool put_files_back(rehearsal *r)
{
    const double cache_seconds = cairn_fs_cache_seconds(r->session);
    cairn_error error;

    cairn_sleep(cache_seconds);
    const cairn_status status = job_files_restore(r->session, &error);

    cairn_sleep(cache_seconds);
    return succeeds(r, status, &error);
}

void rehearse_named(rehearsal *r)
{
    references chosen = {0};
    trial first = {0};
    trial second = {0};
    cairn_error error;

    if (!succeeds(r, cairn_make_directories(cairn_path_join(r->dir, r->session, "runs"), &error), &error)) {
        return;
    }
    const bool is_repeatable = run_first(r, &first) && put_files_back(r) && run_second(r, &first, &second, &chosen);

    trial_free(r, &first);
    if (is_repeatable) {
        run_restarts(r, &second, &chosen);
    }
    trial_free(r, &second);
}
