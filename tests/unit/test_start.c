/* The invariants of start/decision.h, for all facts and all wishes. */
#include "command/start/decision.h"
#include "support/unit.h"

#define FACT_BITS       15
#define CHOICE_BITS     2 /* the last facts, which only the choice of a DIR reads */
#define DIR_WISH_BITS   6
#define START_WISH_BITS 9

static bool take_bit(unsigned *bits)
{
    const bool bit = (*bits & 1U) != 0;

    *bits >>= 1U;
    return bit;
}

static cairn_run_facts facts_of(unsigned bits)
{
    cairn_run_facts run = {.record = CAIRN_RECORD_READ};
    bool *const flags[FACT_BITS] = {
        &run.is_finished,    &run.has_launched,      &run.is_branch,   &run.may_have_snapshot, &run.has_only_origin,
        &run.may_have_local, &run.has_restart_files, &run.has_journal, &run.has_kept,          &run.has_failed,
        &run.is_overdue,     &run.has_returned,      &run.is_over,     &run.is_running,        &run.has_lost_reader};

    for (size_t i = 0; i < FACT_BITS; i++) {
        *flags[i] = take_bit(&bits);
    }
    return run;
}

static cairn_dir_wish dir_wish_of(unsigned bits)
{
    cairn_dir_wish wish = {0};
    bool *const flags[DIR_WISH_BITS] = {&wish.is_given,       &wish.is_in_front, &wish.start_over,
                                        &wish.wants_finished, &wish.means_this,  &wish.means_to_resume};

    for (size_t i = 0; i < DIR_WISH_BITS; i++) {
        *flags[i] = take_bit(&bits);
    }
    return wish;
}

static cairn_start_wish start_wish_of(unsigned bits)
{
    cairn_start_wish wish = {0};
    bool *const flags[START_WISH_BITS] = {&wish.has_same_arguments, &wish.has_same_mode,   &wish.is_launcher,
                                          &wish.start_over,         &wish.is_done,         &wish.goes_back,
                                          &wish.has_origin,         &wish.has_same_origin, &wish.extends};

    for (size_t i = 0; i < START_WISH_BITS; i++) {
        *flags[i] = take_bit(&bits);
    }
    return wish;
}

/* Returns how many starts a property does not hold for. */
static unsigned count_bad_starts(bool (*holds)(cairn_run_facts, cairn_start_wish, cairn_start))
{
    unsigned count = 0;

    for (unsigned facts = 0; facts < 1U << (FACT_BITS - CHOICE_BITS); facts++) {
        const cairn_run_facts run = facts_of(facts);

        for (unsigned wishes = 0; wishes < 1U << START_WISH_BITS; wishes++) {
            const cairn_start_wish wish = start_wish_of(wishes);

            count += !holds(run, wish, cairn_start_decide(run, wish));
        }
    }
    return count;
}

typedef bool choice_property(cairn_run_facts, cairn_dir_wish, cairn_likeness compared, cairn_dir_choice);

static unsigned count_bad_choices(choice_property *holds)
{
    unsigned count = 0;

    for (unsigned facts = 0; facts < 1U << FACT_BITS; facts++) {
        const cairn_run_facts run = facts_of(facts);

        for (unsigned wishes = 0; wishes < 1U << DIR_WISH_BITS; wishes++) {
            const cairn_dir_wish wish = dir_wish_of(wishes);

            for (cairn_likeness compared = RUNS_SAME; compared <= RUNS_OTHER; compared++) {
                const cairn_likeness likeness = cairn_start_likeness(run, wish, compared);

                count += !holds(run, wish, compared, cairn_start_choose(run, wish, likeness));
            }
        }
    }
    return count;
}

/* A copy of another run's snapshot is no work of this one. */
static bool start_keeps_work(cairn_run_facts run, cairn_start_wish wish, cairn_start start)
{
    const bool is_copy = wish.has_origin && run.has_only_origin;
    const bool has_work = !run.is_finished && (run.may_have_local || (run.may_have_snapshot && !is_copy));

    return start.action != CAIRN_START_BEGIN || wish.start_over || !(has_work || (run.has_kept && !wish.extends));
}

/* The driver turns CAIRN_DIR_REPLACE into --start-over, so the supervisor would not notice. */
static bool choice_keeps_work(cairn_run_facts run, cairn_dir_wish wish, cairn_likeness compared,
                              cairn_dir_choice choice)
{
    const bool has_saved = run.may_have_snapshot || run.may_have_local || run.has_restart_files;
    const bool is_precious = run.has_kept || run.is_running || (has_saved && !run.is_finished && !run.is_over);
    const bool is_asked_for = wish.start_over && wish.means_this && !run.is_running;
    const bool is_taken_from_other = choice == CAIRN_DIR_TAKE && compared > RUNS_ALIKE && !is_asked_for;

    return !is_precious || (choice != CAIRN_DIR_REPLACE && !is_taken_from_other);
}

static void saved_work_is_never_discarded_unasked(void)
{
    CU_ASSERT_EQUAL(count_bad_starts(start_keeps_work), 0);
    CU_ASSERT_EQUAL(count_bad_choices(choice_keeps_work), 0);
}

static void snapshots_outlast_their_record(void)
{
    for (unsigned wishes = 0; wishes < 1U << START_WISH_BITS; wishes++) {
        const cairn_start_wish wish = start_wish_of(wishes);

        for (cairn_record_state state = CAIRN_RECORD_LOST; state <= CAIRN_RECORD_DAMAGED; state++) {
            const cairn_start start = cairn_start_decide((cairn_run_facts){.record = state}, wish);

            CU_ASSERT_EQUAL(start.action, wish.start_over && !wish.goes_back ? CAIRN_START_BEGIN : CAIRN_START_REFUSE);
        }
    }
}

static bool is_continued_by_own_command(cairn_run_facts run, cairn_start_wish wish, cairn_start start)
{
    const bool is_own = wish.has_same_arguments && wish.has_same_mode;

    if (start.action == CAIRN_START_RESUME) {
        return is_own && !run.is_finished && (!run.is_branch || run.may_have_snapshot || run.may_have_local);
    }
    return start.action != CAIRN_START_GO_BACK || is_own;
}

static void only_its_own_command_continues_a_run(void)
{
    CU_ASSERT_EQUAL(count_bad_starts(is_continued_by_own_command), 0);
}

static bool lets_sweep_run(cairn_run_facts run, cairn_dir_wish wish, cairn_likeness compared, cairn_dir_choice choice)
{
    (void)run;
    return compared != RUNS_OTHER || wish.is_given || wish.means_this ||
           (choice != CAIRN_DIR_REFUSE && choice != CAIRN_DIR_ASK);
}

static void another_command_is_not_refused(void)
{
    CU_ASSERT_EQUAL(count_bad_choices(lets_sweep_run), 0);
}

static bool follows_advice(cairn_run_facts run, cairn_start_wish wish, cairn_start start)
{
    const bool is_plain_resume = wish.has_same_arguments && wish.has_same_mode && !wish.start_over && !wish.goes_back &&
                                 !wish.has_origin && !wish.extends;

    if (!is_plain_resume || (run.has_kept && !run.has_journal)) { /* the latter is never gathered */
        return true;
    }
    if (cairn_run_why_futile(run) != NULL) {
        return run.is_finished || run.is_over || run.is_overdue || !cairn_run_has_snapshots(run);
    }
    return start.action == CAIRN_START_RESUME || (start.action == CAIRN_START_BEGIN && !cairn_run_has_snapshots(run));
}

static void advice_agrees_with_the_start(void)
{
    CU_ASSERT_EQUAL(count_bad_starts(follows_advice), 0);
}

UNIT_MAIN("start", {"saved_work_is_never_discarded_unasked", saved_work_is_never_discarded_unasked},
          {"snapshots_outlast_their_record", snapshots_outlast_their_record},
          {"only_its_own_command_continues_a_run", only_its_own_command_continues_a_run},
          {"another_command_is_not_refused", another_command_is_not_refused},
          {"advice_agrees_with_the_start", advice_agrees_with_the_start})
