#include "command/start/decision.h"

#include <stddef.h>

bool cairn_run_has_snapshots(cairn_run_facts run)
{
    return run.may_have_snapshot || run.may_have_local;
}

bool cairn_run_has_work(cairn_run_facts run)
{
    if (run.is_finished || run.is_over) {
        return false;
    }
    return cairn_run_has_snapshots(run) || run.has_restart_files;
}

/* Whether the run's own command would roll files back before it starts the program again. */
static bool has_changes_to_undo(cairn_run_facts run)
{
    return run.has_journal && !run.is_finished && !run.is_over;
}

const char *cairn_run_why_futile(cairn_run_facts run)
{
    if (run.record != CAIRN_RECORD_READ) {
        return "there is no record of a run";
    }
    if (run.is_finished || run.is_over) {
        return "the run has ended";
    }
    if (run.is_overdue) {
        return "the run has reached its launcher's time limit, which a resume does not extend";
    }
    if (run.is_branch && !cairn_run_has_snapshots(run)) {
        return "the run has begun with a snapshot of another, and has none left";
    }
    if (run.has_failed && !cairn_run_has_work(run) && !has_changes_to_undo(run)) {
        return "the run has failed before it had saved anything";
    }
    return NULL;
}

/* ---------------------------------------------------------------- the choice of a DIR */

bool cairn_start_respects(cairn_run_facts run, cairn_dir_wish wish)
{
    if (run.record != CAIRN_RECORD_READ) { /* the supervisor reports damage */
        return false;
    }
    return !run.is_finished || run.is_running || run.has_kept || wish.wants_finished;
}

/* A user who has looked at the first lines has not asked for a resume. */
static bool is_ended_by_reader(cairn_run_facts run, cairn_dir_wish wish)
{
    return run.has_lost_reader && !run.is_running && wish.is_in_front && !wish.start_over && !wish.means_to_resume;
}

/* A case of a sweep that was killed early is undone when its turn comes again. */
static bool awaits_undo(cairn_run_facts run, cairn_dir_wish wish)
{
    return has_changes_to_undo(run) && wish.is_in_front && !wish.is_given && !is_ended_by_reader(run, wish);
}

cairn_likeness cairn_start_likeness(cairn_run_facts run, cairn_dir_wish wish, cairn_likeness compared)
{
    if (!cairn_start_respects(run, wish)) {
        return RUNS_SAME;
    }
    /* A command that has ended starts again, as it would without Cairn. What is left of its run may
     * be processes in the background, or a kept snapshot. */
    const bool has_ended = run.has_returned || (run.is_finished && !run.is_running);
    const bool is_discarded = wish.start_over && !run.is_running;

    if ((has_ended && !wish.wants_finished && !is_discarded) || is_ended_by_reader(run, wish)) {
        return RUNS_OTHER;
    }
    /* Beside a run that was killed before its first snapshot, a new one would append to its files. */
    const bool was_killed_early = awaits_undo(run, wish) && !run.has_failed && !wish.means_to_resume;
    const bool is_worth_asking = (cairn_run_has_work(run) || was_killed_early) && !run.is_running && !wish.start_over;

    return compared == RUNS_DOUBTFUL && !is_worth_asking ? RUNS_OTHER : compared;
}

cairn_dir_choice cairn_start_choose(cairn_run_facts run, cairn_dir_wish wish, cairn_likeness likeness)
{
    if (likeness <= RUNS_ALIKE) {
        return CAIRN_DIR_TAKE;
    }
    if (likeness == RUNS_DOUBTFUL) {
        return CAIRN_DIR_ASK;
    }
    const bool is_worth_keeping = cairn_run_has_work(run) || run.has_kept || awaits_undo(run, wish);

    if (!run.is_running && !is_worth_keeping) {
        return CAIRN_DIR_REPLACE;
    }
    if (!run.is_running && wish.means_this) {
        return wish.start_over ? CAIRN_DIR_TAKE : CAIRN_DIR_REFUSE;
    }
    return wish.is_given ? CAIRN_DIR_REFUSE : CAIRN_DIR_LEAVE;
}

/* ---------------------------------------------------------------- the start in that DIR */

static cairn_start act(cairn_start_action action)
{
    return (cairn_start){action, CAIRN_START_AS_EXPECTED};
}

static cairn_start refuse(cairn_start_reason reason)
{
    return (cairn_start){CAIRN_START_REFUSE, reason};
}

/* The user has not asked to discard the run. A new one would remove its journal. */
static cairn_start begin_over(cairn_run_facts run, cairn_start_wish wish, cairn_start_reason reason)
{
    if (run.has_kept && !wish.extends) {
        return refuse(CAIRN_START_KEPT_SNAPSHOT);
    }
    return (cairn_start){CAIRN_START_BEGIN, reason};
}

static cairn_start_reason difference_of(cairn_start_wish wish)
{
    if (!wish.has_same_arguments) {
        return CAIRN_START_OTHER_ARGUMENTS;
    }
    return wish.has_same_mode ? CAIRN_START_AS_EXPECTED : CAIRN_START_OTHER_MODE;
}

static cairn_start decide_without_record(cairn_run_facts run, cairn_start_wish wish)
{
    if (run.record != CAIRN_RECORD_NONE && !wish.start_over) {
        return refuse(CAIRN_START_BAD_RECORD);
    }
    return wish.goes_back ? refuse(CAIRN_START_NO_RUN) : act(CAIRN_START_BEGIN);
}

static cairn_start decide_for_unfinished(cairn_run_facts run, cairn_start_wish wish)
{
    const bool has_snapshots = cairn_run_has_snapshots(run);
    const cairn_start_reason difference = difference_of(wish);

    /* A batch job repeats its command with --from PATH, which must then resume the run that it began. */
    if (wish.has_origin && !(wish.has_same_origin && wish.has_same_arguments)) {
        const bool has_own = run.may_have_local || (run.may_have_snapshot && !run.has_only_origin);

        return has_own ? refuse(CAIRN_START_OTHER_ORIGIN) : begin_over(run, wish, CAIRN_START_AS_EXPECTED);
    }
    /* The user may have corrected a host file, so that the launcher now starts other ranks. */
    if (wish.is_launcher && !has_snapshots && !run.has_journal) {
        return begin_over(run, wish, CAIRN_START_AS_EXPECTED);
    }
    if (difference != CAIRN_START_AS_EXPECTED) {
        return has_snapshots ? refuse(difference) : begin_over(run, wish, difference);
    }
    /* From the beginning, a branch would compute something else. */
    if (run.is_branch && !has_snapshots) {
        return wish.has_origin ? begin_over(run, wish, CAIRN_START_AS_EXPECTED) : refuse(CAIRN_START_LOST_ORIGIN);
    }
    return act(CAIRN_START_RESUME);
}

cairn_start cairn_start_decide(cairn_run_facts run, cairn_start_wish wish)
{
    if (run.record != CAIRN_RECORD_READ) {
        return decide_without_record(run, wish);
    }
    if (run.is_finished && wish.is_done && !wish.start_over) {
        return act(CAIRN_START_NOTHING);
    }
    if (wish.goes_back) {
        const cairn_start_reason difference = difference_of(wish);

        return difference == CAIRN_START_AS_EXPECTED ? act(CAIRN_START_GO_BACK) : refuse(difference);
    }
    if (wish.start_over) {
        return act(CAIRN_START_BEGIN);
    }
    return run.is_finished ? begin_over(run, wish, CAIRN_START_AS_EXPECTED) : decide_for_unfinished(run, wish);
}
