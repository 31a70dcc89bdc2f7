/* The policy for restarts, on made-up failures. Sample snapshot N is of step 10 N. */
#include "command/supervisor/restart/policy.h"
#include "protocols/snapshot/store/aside.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <signal.h>

static char dir[PATH_ROOM];
static cairn_run_options options;
static cairn_console console = {.out = -1, .err = -1};
static cairn_run_record record;
static cairn_run run;
static cairn_restarts restarts;

static void begin(uint32_t allowed)
{
    sample_folder(dir);
    options = (cairn_run_options){.dir = dir, .restarts = allowed};
    record = (cairn_run_record){.run = SAMPLE_RUN};
    run = (cairn_run){.options = &options, .console = &console, .record = &record};
    restarts = cairn_restarts_begin(&run);
}

static void commit(uint64_t number)
{
    sample_snapshot(dir, SAMPLE_RUN, number, 1);
    run.newest_snapshot = number;
}

/* `steps` 0: the job reports none. Returns whether it is launched again. */
static bool fail(int signal, uint64_t steps)
{
    const cairn_evidence evidence = {.report = {.signal = signal}, .ranks = {.summary = {.most_steps = steps}}};

    return cairn_restarts_note(&restarts, &run, &evidence, &CAIRN_VERDICT(RESTART));
}

/* A local snapshot has only a number. */
static unsigned launches_with_local_snapshots(uint64_t steps, uint64_t more_steps)
{
    unsigned launches = 0;

    begin(2);
    options.local = "/local";
    do {
        run.newest_snapshot = ++launches;
    } while (launches < 100 && fail(SIGKILL, steps + (launches * more_steps)));
    sample_remove(dir);
    return launches;
}

static void snapshots_alone_are_no_progress(void)
{
    CU_ASSERT_EQUAL(launches_with_local_snapshots(7, 1), 100);
    CU_ASSERT_EQUAL(launches_with_local_snapshots(7, 0), 3);
    CU_ASSERT_EQUAL(launches_with_local_snapshots(0, 0), 22);
}

static void steps_alone_are_no_progress(void)
{
    begin(1);
    CU_ASSERT(fail(SIGKILL, 5));
    CU_ASSERT_FALSE(fail(SIGKILL, 50));
    sample_remove(dir);
}

static void other_failures_do_not_go_back(void)
{
    const int signals[] = {SIGSEGV, SIGFPE, SIGKILL, SIGKILL, SIGFPE};

    begin(10);
    commit(1);
    commit(2);
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
        CU_ASSERT(fail(signals[i], 25) && run.newest_snapshot == 2);
    }
    sample_remove(dir);
}

static void one_trial_for_each_place(void)
{
    begin(10);
    commit(1);
    commit(2);
    CU_ASSERT(fail(SIGSEGV, 45) && fail(SIGSEGV, 45) && run.newest_snapshot == 1);
    commit(3); /* further than 2, but not past the crash */
    commit(4);
    for (int i = 0; i < 4; i++) {
        CU_ASSERT(fail(SIGSEGV, 45) && run.newest_snapshot == 4);
    }
    commit(5);
    CU_ASSERT(fail(SIGSEGV, 55) && run.newest_snapshot == 5);
    CU_ASSERT(fail(SIGSEGV, 55) && run.newest_snapshot == 4);
    sample_remove(dir);
}

static void giving_up_returns_to_the_newer_one(void)
{
    begin(2);
    commit(1);
    commit(2);
    CU_ASSERT(fail(SIGSEGV, 25) && fail(SIGSEGV, 25) && run.newest_snapshot == 1);
    CU_ASSERT_FALSE(fail(SIGKILL, 15));
    CU_ASSERT_EQUAL(cairn_store_check(dir, 2, SAMPLE_RUN, CAIRN_DEPTH_SEALS, NULL), CAIRN_OK);
    sample_remove(dir);
}

static void no_return_to_a_pruned_snapshot(void)
{
    uint64_t *removed = NULL;
    size_t count = 0;

    begin(10);
    commit(1);
    commit(9);
    CU_ASSERT(fail(SIGSEGV, 95) && fail(SIGSEGV, 95) && run.newest_snapshot == 1);
    CU_ASSERT(cairn_store_prune_aside(dir, 1, &removed, &count, NULL) == CAIRN_OK && count == 1);
    CU_ASSERT(fail(SIGSEGV, 95) && run.newest_snapshot == 1 && record.back.to == 1);
    free(removed);
    sample_remove(dir);
}

static void no_trial_from_the_start_of_an_extension(void)
{
    begin(10);
    commit(1);
    commit(9);
    record.previous = 1; /* it is never pruned */
    CU_ASSERT(fail(SIGSEGV, 95) && fail(SIGSEGV, 95) && run.newest_snapshot == 9);
    sample_remove(dir);
}

static void no_trial_that_costs_much(void)
{
    begin(10);
    commit(1);
    commit(9);
    CU_ASSERT_EQUAL(cairn_store_keep(dir, 1, NULL), CAIRN_OK); /* it may be weeks old */
    CU_ASSERT(fail(SIGSEGV, 95) && fail(SIGSEGV, 95) && run.newest_snapshot == 9);
    commit(10);
    record.transparent = 1; /* the files could not return */
    CU_ASSERT(fail(SIGSEGV, 105) && fail(SIGSEGV, 105) && run.newest_snapshot == 10);
    sample_remove(dir);
}

UNIT_MAIN("run_restarts", {"snapshots_alone_are_no_progress", snapshots_alone_are_no_progress},
          {"steps_alone_are_no_progress", steps_alone_are_no_progress},
          {"other_failures_do_not_go_back", other_failures_do_not_go_back},
          {"one_trial_for_each_place", one_trial_for_each_place},
          {"giving_up_returns_to_the_newer_one", giving_up_returns_to_the_newer_one},
          {"no_return_to_a_pruned_snapshot", no_return_to_a_pruned_snapshot},
          {"no_trial_from_the_start_of_an_extension", no_trial_from_the_start_of_an_extension},
          {"no_trial_that_costs_much", no_trial_that_costs_much})
