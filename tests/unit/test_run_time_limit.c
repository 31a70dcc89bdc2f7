/* When the supervisor warns of the grace period, and when it stops a job before its time limit. */
#include "command/scheduler/slurm.h"
#include "command/supervisor/monitor/time_limit.h"
#include "command/supervisor/restart/experience.h"
#include "support/unit.h"

#include <math.h>

static cairn_time_limit limit;
static cairn_time_limit_facts facts;
static double end;
static unsigned queries;

static double seconds_left(void)
{
    queries++;
    return end - facts.now;
}

static void begin(double allocation_end, double snapshot_seconds)
{
    limit = (cairn_time_limit){.read_seconds_left = seconds_left};
    facts = (cairn_time_limit_facts){
        .grace = 90, .snapshot_seconds = snapshot_seconds, .is_estimated = snapshot_seconds <= 0, .is_periodic = true};
    end = allocation_end;
    queries = 0;
}

/* Whether the next action is this one, at that second. WAIT: there is none until then. */
static bool acts(cairn_time_limit_action wanted, double at)
{
    cairn_time_limit_action action = CAIRN_TIME_LIMIT_WAIT;

    while (action == CAIRN_TIME_LIMIT_WAIT && facts.now < at) {
        facts.now++;
        action = cairn_time_limit_check(&limit, &facts);
    }
    return action == wanted && facts.now >= at;
}

static long grace(void)
{
    return lround(cairn_time_limit_grace(&limit, &facts));
}

static void fast_snapshots_wait_for_the_signal(void)
{
    begin(3600, 15);
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WAIT, 4000) && queries == 0 && grace() == 90);
    begin(3600, 500);
    facts.grace = 0;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WAIT, 4000) && grace() == 0);
}

static void an_interactive_job_gets_no_signal(void)
{
    begin(60, 2);
    facts.is_interactive = true;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_STOP, 48) && queries == 2);
    begin(3600, 20);
    facts.is_interactive = true;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_STOP, 3500));
    begin(60, 2);
    facts.is_interactive = facts.is_step = true;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WAIT, 100) && queries == 0);
}

static void slow_snapshots_begin_early(void)
{
    begin(3600, 200);
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WARN, 1) && grace() == 630);
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_STOP, 2960) && grace() == 630 && queries < 10);
    facts.now = 3400;
    CU_ASSERT_EQUAL(grace(), 190);
    begin(3600, 20); /* it fits into the grace period, but the job may have no --signal */
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_STOP, 3500));
}

static void the_limit_may_change(void)
{
    begin(3600, 20);
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WAIT, 3499));
    end = 7200;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WAIT, 4000));
    end = 5000;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_STOP, 4900));
}

static void a_short_allocation_makes_progress(void)
{
    begin(601, 250);
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WARN, 1) && acts(CAIRN_TIME_LIMIT_STOP, 171) && grace() == 420);
}

static void without_a_limit_it_only_warns(void)
{
    begin(HUGE_VAL, 50);
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WARN, 1) && acts(CAIRN_TIME_LIMIT_WAIT, 5000) && grace() == 90);
    facts.snapshot_seconds = 101;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WARN, 5001));
}

static void an_unknown_speed_is_measured_once(void)
{
    begin(3601, 0);
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_MEASURE, 1801) && acts(CAIRN_TIME_LIMIT_WAIT, 4000) && queries == 1);
    begin(3601, 0);
    facts.is_periodic = false;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WAIT, 4000));
}

static void the_default_grace_follows_the_cost(void)
{
    begin(HUGE_VAL, 0.2);
    facts.is_default = true;
    facts.grace = 30;
    CU_ASSERT_EQUAL(grace(), 30);
    facts.snapshot_seconds = 200;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WAIT, 5000) && grace() == 630);
    facts.is_estimated = true;
    CU_ASSERT_EQUAL(grace(), 1830);
    facts.is_default = false;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_WAIT, 6000) && grace() == 30);
}

static void an_estimate_stops_the_job_in_time(void)
{
    begin(3601, 200);
    facts.is_default = facts.is_estimated = true;
    CU_ASSERT(acts(CAIRN_TIME_LIMIT_MEASURE, 1801) && acts(CAIRN_TIME_LIMIT_STOP, 2961) && grace() == 630);
}

static void a_launch_learns_from_the_earlier_ones(void)
{
    cairn_run_event of[] = {{.kind = RUN_EVENT_COMPUTING, .time = 1000},
                            {.kind = RUN_EVENT_SNAPSHOT, .count = 2, .duration = 14},
                            {.kind = RUN_EVENT_SNAPSHOT, .count = 1, .duration = 600}, /* a stall */
                            {.kind = RUN_EVENT_SNAPSHOT, .count = 1, .duration = 1, .level = RUN_LEVEL_LOCAL},
                            {.kind = RUN_EVENT_SNAPSHOT, .count = 1}, /* it was not published */
                            {.kind = RUN_EVENT_FAILURE, .time = 1500},
                            {.kind = RUN_EVENT_COMPUTING, .time = 1600},
                            {.kind = RUN_EVENT_FAILURE, .time = 1605}, /* too early to count */
                            {.kind = RUN_EVENT_END, .time = 1700},
                            {.kind = RUN_EVENT_COMPUTING, .time = 9000},
                            {.kind = RUN_EVENT_END, .time = 9100}};
    const cairn_interval_facts past = cairn_experience_of(&(cairn_run_events){.of = of, .count = 11});

    CU_ASSERT(lround(past.cost) == 7 && lround(past.seconds) == 605 && lround(past.failures) == 1);
}

static void only_recent_snapshots_in_dir_count(void)
{
    cairn_run_event of[] = {{.kind = RUN_EVENT_SNAPSHOT, .count = 1, .duration = 500},
                            {.kind = RUN_EVENT_SNAPSHOT, .count = 31, .duration = 31 * 7},
                            {.kind = RUN_EVENT_SNAPSHOT, .count = 1, .duration = 60, .level = RUN_LEVEL_LOCAL},
                            {.kind = RUN_EVENT_PROGRESS, .duration = 600},
                            {.kind = RUN_EVENT_SNAPSHOT, .count = 1, .duration = 2}};

    CU_ASSERT_EQUAL(lround(cairn_snapshot_seconds(&(cairn_run_events){.of = of, .count = 5})), 7);
    CU_ASSERT_EQUAL(lround(cairn_snapshot_seconds(&(cairn_run_events){.of = of, .count = 4})), 500);
}

static void slurms_times(void)
{
    double seconds = 0;

    CU_ASSERT(cairn_slurm_parse_time_left("9:05\n", &seconds) && lround(seconds) == 545);
    CU_ASSERT(cairn_slurm_parse_time_left("2-01:00:07\n", &seconds) && lround(seconds) == 176407);
    CU_ASSERT(cairn_slurm_parse_time_left("UNLIMITED\n", &seconds) && isinf(seconds));
    CU_ASSERT_FALSE(cairn_slurm_parse_time_left("INVALID\n", &seconds) || cairn_slurm_parse_time_left("", &seconds) ||
                    cairn_slurm_parse_time_left("7", &seconds) || cairn_slurm_parse_time_left("1:", &seconds));
}

UNIT_MAIN("run_time_limit", {"fast_snapshots_wait_for_the_signal", fast_snapshots_wait_for_the_signal},
          {"an_interactive_job_gets_no_signal", an_interactive_job_gets_no_signal},
          {"slow_snapshots_begin_early", slow_snapshots_begin_early}, {"the_limit_may_change", the_limit_may_change},
          {"a_short_allocation_makes_progress", a_short_allocation_makes_progress},
          {"without_a_limit_it_only_warns", without_a_limit_it_only_warns},
          {"an_unknown_speed_is_measured_once", an_unknown_speed_is_measured_once},
          {"the_default_grace_follows_the_cost", the_default_grace_follows_the_cost},
          {"an_estimate_stops_the_job_in_time", an_estimate_stops_the_job_in_time},
          {"a_launch_learns_from_the_earlier_ones", a_launch_learns_from_the_earlier_ones},
          {"only_recent_snapshots_in_dir_count", only_recent_snapshots_in_dir_count}, {"slurms_times", slurms_times})
