/* The supervisor's verdict on a launch of three ranks that has ended, for given evidence. */
#include "command/supervisor/monitor/failures.h"
#include "command/supervisor/monitor/judge.h"
#include "foundation/os/host.h"
#include "support/unit.h"

#include <string.h>
#include <sys/wait.h>

enum { COUNT = 3, NONE = -1 };

static cairn_run_options options;
static cairn_program program;
static cairn_shutdown ending;
static cairn_heartbeat heartbeats[COUNT];
static cairn_evidence evidence;

/* All ranks have joined, and are in this phase with this exit status. */
static void begin(cairn_phase phase, int exit_status, int launcher_status)
{
    static const cairn_launcher_traits traits = {.is_local = true, .reports_rank_ends = true};
    static const cairn_launch_plan plan = {.options = &options, .traits = &traits, .program = &program};

    options = (cairn_run_options){.ranks = COUNT, .launcher = &cairn_mpirun};
    program = (cairn_program){.name = "job", .kind = CAIRN_PROGRAM_NATIVE};
    ending = (cairn_shutdown){0};
    for (int i = 0; i < COUNT; i++) {
        heartbeats[i] = (cairn_heartbeat){.pid = 1, .rank = i, .phase = phase, .result = NONE, .exit = exit_status};
    }
    cairn_report_free(&evidence.report);
    evidence = (cairn_evidence){.plan = &plan,
                                .shutdown = &ending,
                                .ranks = {.count = COUNT, .joined = COUNT, .of = heartbeats},
                                .wait_status = W_EXITCODE(launcher_status, 0)};
    CU_ASSERT_FATAL(cairn_report_init(&evidence.report, COUNT, false));
}

static void report_signal(int32_t rank, int signal)
{
    evidence.report.failed_rank = rank;
    evidence.report.signal = signal;
}

static bool is_judged(cairn_outcome outcome, int exit_status, const char *text)
{
    const cairn_verdict verdict = cairn_judge(&evidence);

    return verdict.outcome == outcome && verdict.exit_status == exit_status && strstr(verdict.text, text) != NULL;
}

static void the_launcher_alone_cannot_declare_success(void)
{
    begin(CAIRN_PHASE_FINISHED, 0, 0);
    CU_ASSERT(is_judged(CAIRN_OUTCOME_DONE, 0, ""));
    heartbeats[1].exit = 3;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_FAILED, 3, "rank 1 ended with exit status 3"));
    heartbeats[1].exit = NONE;
    heartbeats[1].phase = CAIRN_PHASE_RUNNING;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_RESTART, 0, "rank 1 vanished"));
}

/* The summary shows that all have joined, but the file of a host is lost or cannot be read. */
static void a_failure_without_a_heartbeat_is_not_done(void)
{
    begin(CAIRN_PHASE_FINISHED, 0, 1);
    heartbeats[2] = CAIRN_NO_HEARTBEAT;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_RESTART, 0, "rank 2 vanished"));
}

static void the_most_telling_exit_status_counts(void)
{
    begin(CAIRN_PHASE_RUNNING, CAIRN_EXIT_AGAIN, 1);
    CU_ASSERT(is_judged(CAIRN_OUTCOME_RESTART, 0, "rank 0 gave up"));
    heartbeats[1].exit = CAIRN_EXIT_STOPPED;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_STOPPED, 0, ""));
    heartbeats[2].exit = 7;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_FAILED, 7, "rank 2 ended"));
}

static void a_killed_rank(void)
{
    begin(CAIRN_PHASE_RUNNING, NONE, 128 + SIGKILL);
    CU_ASSERT(is_judged(CAIRN_OUTCOME_RESTART, 0, "a rank was killed (signal 9)"));
    report_signal(2, SIGSEGV);
    CU_ASSERT(is_judged(CAIRN_OUTCOME_RESTART, 0, "rank 2 crashed"));
    evidence.report.host_lost = true;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_RESTART, 0, "was lost"));
}

/* The answer may be out, so the job is never run again, and is done only if all ranks have said
 * so. */
static void a_rank_is_killed_while_all_are_finishing(void)
{
    begin(CAIRN_PHASE_FINISHING, NONE, 128 + SIGKILL);
    report_signal(1, SIGKILL);
    heartbeats[0].result = heartbeats[2].result = 0;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_FAILED, 128 + SIGKILL, "before the job had reported"));
    heartbeats[1].result = 0;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_DONE, 0, "rank 1 was killed"));
}

static void the_launcher_hangs_after_a_late_kill(void)
{
    cairn_failure_watch watch = {0};

    begin(CAIRN_PHASE_FINISHING, NONE, 0);
    for (int i = 0; i < COUNT; i++) {
        heartbeats[i].result = 0;
        heartbeats[i].pid = INT32_MAX; /* there is no such process */
        heartbeats[i].place = cairn_place();
    }
    evidence.ranks.ended = 1;
    CU_ASSERT_EQUAL(cairn_failures_check(&watch, &evidence, NULL, 1.0).outcome, CAIRN_OUTCOME_NONE);
    CU_ASSERT_EQUAL(cairn_failures_check(&watch, &evidence, NULL, 100.0).outcome, CAIRN_OUTCOME_RESTART);
    report_signal(1, SIGKILL);
    CU_ASSERT_EQUAL(cairn_failures_check(&watch, &evidence, NULL, 100.0).outcome, CAIRN_OUTCOME_LINGERING);
    evidence.wait_status = W_EXITCODE(0, SIGKILL);
    CU_ASSERT(is_judged(CAIRN_OUTCOME_DONE, 0, "rank 1 was killed"));
}

static void a_failed_wrapper_while_failures_are_tolerated(void)
{
    begin(CAIRN_PHASE_FINISHED, 0, 0);
    options.survive = true;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_DONE, 0, ""));
    heartbeats[1].wrapper = 1;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_FAILED, CAIRN_EXIT_FAILURE, "did not report"));
    evidence.report.ends[1] = (cairn_rank_end){CAIRN_END_FAILURE, 4};
    CU_ASSERT(is_judged(CAIRN_OUTCOME_FAILED, 4, "job failed after rank 1"));
    evidence.report.ends[1].how = CAIRN_END_SUCCESS;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_DONE, 0, ""));
}

static void leaving_early_on_a_signal_is_not_done(void)
{
    begin(CAIRN_PHASE_FINISHED, 0, 0);
    ending = (cairn_shutdown){.phase = CAIRN_SHUTDOWN_SENT, .by_signal = true};
    heartbeats[0].early = CAIRN_EARLY_ON_SIGNAL;
    heartbeats[0].total = 10;
    heartbeats[0].done = 9;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_STOPPED, 0, "had not reported all its work done"));
    heartbeats[0].done = 10;
    CU_ASSERT(is_judged(CAIRN_OUTCOME_DONE, 0, ""));
}

UNIT_MAIN("run_judge", {"the launcher alone cannot declare success", the_launcher_alone_cannot_declare_success},
          {"a failure without a heartbeat is not done", a_failure_without_a_heartbeat_is_not_done},
          {"the most telling exit status counts", the_most_telling_exit_status_counts},
          {"a killed rank", a_killed_rank},
          {"a rank is killed while all are finishing", a_rank_is_killed_while_all_are_finishing},
          {"the launcher hangs after a late kill", the_launcher_hangs_after_a_late_kill},
          {"a failed wrapper while failures are tolerated", a_failed_wrapper_while_failures_are_tolerated},
          {"leaving early on a signal is not done", leaving_early_on_a_signal_is_not_done})
