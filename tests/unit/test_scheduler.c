/* A second batch system needs only a row and a driver. This program has an invented one: it defines
 * the two lists itself, so the linker leaves those of the build in the archive. */
#include "command/scheduler/driver.h"
#include "command/supervisor/launcher/allocation.h"
#include "command/supervisor/translation/present.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/steps/step.h"
#include "support/unit.h"

#include <math.h>

/* It is first in the list, and has no driver. */
static const cairn_scheduler other = {
    .name = "Other", .variables = {[SCHEDULER_JOB_ID] = "OTHER_JOB"}, .signs = {"OTHER_JOB"}, .of_job = {"OTHER_"}};

static const cairn_scheduler heron = {
    .name = "Heron",
    .key = "heron",
    .variables = {[SCHEDULER_JOB_ID] = "HERON_JOB",
                  [SCHEDULER_RESTARTS] = "HERON_RERUNS",
                  [SCHEDULER_ARRAY_ID] = "HERON_ARRAY",
                  [SCHEDULER_ARRAY_TASK] = "HERON_INDEX",
                  [SCHEDULER_END_TIME] = "HERON_DEADLINE",
                  [SCHEDULER_HOSTS] = "HERON_HOSTS"},
    .first_task = 1,
    .task_brackets = {"[", "]"},
    .signs = {"HERON_JOB"},
    .seen_by_mpi = {"HERON_HOSTS="},
    .of_job = {"HERON_"},
    .host_lists = {"HERON_HOSTS"},
    .run_once = {{.name = "hsub"}},
};

static cairn_scheduler_job queued;
static cairn_requeue_reply reply;
static bool responds;
static char requeued[CAIRN_JOB_ID_BYTES];

/* Its hosts have 1, 2, 3, ... slots. */
static cairn_status read_hosts(cairn_allocation *allocation, cairn_error *error)
{
    const cairn_status status = cairn_nodelist_parse(&allocation->nodes, getenv("HERON_HOSTS"), error);

    allocation->tasks = calloc(allocation->nodes.count + 1, sizeof *allocation->tasks);
    for (uint32_t i = 0; allocation->tasks != NULL && i < allocation->nodes.count; i++) {
        allocation->tasks[i] = i + 1;
    }
    return status;
}

static bool list_hosts(const char *id, cairn_nodelist *allocated, cairn_strings *failed)
{
    (void)id;
    cairn_strings_add(failed, "c out of order");
    return responds && cairn_nodelist_parse(allocated, "a,c,d", NULL) == CAIRN_OK;
}

static bool read_job(const char *id, cairn_scheduler_job *job)
{
    (void)id;
    if (responds) {
        *job = queued;
    }
    return responds;
}

static cairn_requeue_reply requeue(const char *id, bool holds)
{
    (void)holds;
    (void)snprintf(requeued, sizeof requeued, "%s", id);
    return reply;
}

static const cairn_scheduler_driver heron_driver = {
    .system = &heron,
    .for_launcher[SCHEDULER_HYDRA] = {"HYDRA_RMK=user", "HERON_BIND"},
    .read_hosts = read_hosts,
    .list_hosts = list_hosts,
    .read_job = read_job,
    .requeue = requeue,
};

const cairn_scheduler *const cairn_schedulers[] = {&other, &heron, NULL};
const cairn_scheduler_driver *const cairn_scheduler_drivers[] = {&heron_driver, NULL};

static void enter_job(void)
{
    CU_ASSERT_FATAL(clearenv() == 0 && setenv("HERON_JOB", "41.head", 1) == 0);
    CU_ASSERT_FATAL(setenv("HERON_HOSTS", "a,b,c,d", 1) == 0);
    queued = (cairn_scheduler_job){.state = "R", .has_processes = true};
    responds = true;
    requeued[0] = '\0';
}

static void the_job_is_recognised(void)
{
    uint64_t task = 0;

    CU_ASSERT_FATAL(clearenv() == 0 && setenv("SLURM_JOB_ID", "7", 1) == 0);
    CU_ASSERT_FALSE(cairn_in_batch_job() || cairn_scheduler_has_job());
    enter_job();
    CU_ASSERT_TRUE(cairn_in_batch_job() && cairn_scheduler_current() == &heron && !cairn_scheduler_was_requeued());
    CU_ASSERT_STRING_EQUAL(cairn_scheduler_this_start().id, "41.head");
    CU_ASSERT_EQUAL(cairn_scheduler_number(SCHEDULER_JOB_ID), 41);
    CU_ASSERT_PTR_NULL(cairn_scheduler_getenv(SCHEDULER_CLUSTER));

    (void)setenv("HERON_INDEX", "0", 1);
    CU_ASSERT_FALSE(cairn_scheduler_array_task(&task));
    (void)setenv("HERON_INDEX", "3", 1);
    (void)setenv("HERON_ARRAY", "40", 1);
    (void)setenv("HERON_RERUNS", "2", 1);
    CU_ASSERT_TRUE(cairn_scheduler_array_task(&task) && task == 3 && cairn_scheduler_was_requeued());
    CU_ASSERT_STRING_EQUAL(cairn_scheduler_this_start().id, "40[3]");
    CU_ASSERT_EQUAL(cairn_scheduler_this_start().restarts, 2);
}

static void scripts_are_understood(void)
{
    enter_job();
    CU_ASSERT_TRUE(cairn_step_request_is_command(&(cairn_step_request){.launcher = (char[]){"/bin/hsub"}}));
    CU_ASSERT_FALSE(cairn_step_request_is_command(&(cairn_step_request){.launcher = (char[]){"/bin/sbatch"}}));
    CU_ASSERT_TRUE(cairn_scheduler_is_seen_by_mpi("HERON_HOSTS=a") && !cairn_scheduler_is_seen_by_mpi("HERON_JOB=1"));
    CU_ASSERT_TRUE(cairn_scheduler_is_of_job("HERON_JOB=1") && !cairn_scheduler_is_of_job("OTHER_JOB=1"));
}

static void hosts_and_time_are_known(void)
{
    cairn_allocation allocation;
    cairn_hosts hosts = {.hostfile = ""};
    cairn_console console = {.out = -1, .err = -1};
    cairn_strings changes = {0};

    enter_job();
    CU_ASSERT_FATAL(cairn_allocation_read(&allocation, NULL) == CAIRN_OK);
    CU_ASSERT_TRUE(allocation.nodes.count == 4 && allocation.ranks == 10);
    responds = false;
    CU_ASSERT_FALSE(cairn_allocation_find_lost(&allocation, &hosts, &console));
    responds = true;
    CU_ASSERT_TRUE(cairn_allocation_find_lost(&allocation, &hosts, &console));
    CU_ASSERT_TRUE(hosts.lost.count == 2 && cairn_hosts_is_lost(&hosts, "b") && cairn_hosts_is_lost(&hosts, "c"));
    CU_ASSERT_FALSE(cairn_allocation_find_lost(&allocation, &hosts, &console));

    CU_ASSERT_TRUE(isinf(cairn_allocation_seconds_left()));
    (void)setenv("HERON_DEADLINE", "1000", 1);
    CU_ASSERT_EQUAL(lround(cairn_config_end_time()), 1000);
    CU_ASSERT_TRUE(cairn_allocation_seconds_left() < 0);

    cairn_strings_add(&changes, "HYDRA_RMK=heron");
    cairn_scheduler_prepare_launcher(SCHEDULER_OPEN_MPI, &changes);
    cairn_scheduler_prepare_launcher(SCHEDULER_HYDRA, &changes);
    CU_ASSERT_TRUE(changes.count == 2 && strcmp(changes.items[0], "HYDRA_RMK=user") == 0);
    cairn_strings_free(&changes);
    cairn_nodelist_free(&hosts.lost);
    cairn_allocation_free(&allocation);
}

static void a_step_gets_the_hosts_that_are_left(void)
{
    cairn_present present;
    cairn_strings of_script = {0};
    cairn_strings result = {0};

    enter_job();
    cairn_strings_add(&of_script, "A=1");
    CU_ASSERT_FATAL(cairn_present_open(&present, "/nonexistent", NULL, &of_script, NULL) == CAIRN_OK);
    CU_ASSERT_TRUE(cairn_present_find_lost(&present, "/nonexistent", true) && present.slots == 5);
    cairn_present_environment(&present, &of_script, &result);
    CU_ASSERT_FATAL(result.count == 3 && cairn_strings_find(&result, "HERON_HOSTS") != NULL);
    CU_ASSERT_STRING_EQUAL(cairn_strings_find(&result, "HERON_HOSTS"), "HERON_HOSTS=a,d");
    cairn_strings_free(&result);
    cairn_strings_free(&of_script);
    cairn_present_free(&present);
}

static void only_a_living_start_is_requeued(void)
{
    static const struct {
        cairn_scheduler_job job;
        cairn_requeue_reply reply;
        cairn_scheduler_fate before, after;
        bool is_asked;
    } cases[] = {
        {{.state = "R", .has_processes = true}, REQUEUE_DONE, FATE_RUNNING, FATE_REQUEUED, true},
        {{.state = "R", .has_processes = true}, REQUEUE_REFUSED, FATE_RUNNING, FATE_RUNNING, true},
        {{.state = "R", .has_processes = true, .forbids_requeue = true}, 0, FATE_RUNNING, FATE_RUNNING, false},
        {{.state = "R", .has_processes = true, .restarts = 1}, 0, FATE_REQUEUED, FATE_REQUEUED, false},
        {{.state = "E", .is_interrupted = true}, REQUEUE_DONE, FATE_INTERRUPTED, FATE_REQUEUED, true},
        {{.state = "E"}, 0, FATE_CANCELLED, FATE_CANCELLED, false},
    };
    cairn_scheduler_job job;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        enter_job();
        const cairn_scheduler_start start = cairn_scheduler_this_start();

        queued = cases[i].job;
        reply = cases[i].reply;
        CU_ASSERT_EQUAL(cairn_scheduler_fate_of(&start, &job), cases[i].before);
        CU_ASSERT_EQUAL(cairn_scheduler_job_runs(), cases[i].before == FATE_RUNNING);
        CU_ASSERT_EQUAL(cairn_scheduler_requeue(&start, false), cases[i].after);
        CU_ASSERT_STRING_EQUAL(requeued, cases[i].is_asked ? "41.head" : "");
    }
}

static void a_system_without_a_driver_is_silent(void)
{
    cairn_allocation allocation;

    enter_job();
    (void)setenv("OTHER_JOB", "5", 1);
    const cairn_scheduler_start start = cairn_scheduler_this_start();

    CU_ASSERT_STRING_EQUAL(start.id, "5");
    CU_ASSERT_TRUE(cairn_allocation_read(&allocation, NULL) == CAIRN_OK && allocation.nodes.count == 1);
    cairn_allocation_free(&allocation);
    CU_ASSERT_EQUAL(cairn_scheduler_requeue(&start, false), FATE_SILENT);
    CU_ASSERT_TRUE(cairn_scheduler_job_runs());
    CU_ASSERT_FALSE(cairn_scheduler_pause(0));
    CU_ASSERT_EQUAL(cairn_scheduler_set_comment("nobody reads this"), 0);
}

UNIT_MAIN("scheduler", {"the job is recognised", the_job_is_recognised},
          {"scripts are understood", scripts_are_understood}, {"hosts and time are known", hosts_and_time_are_known},
          {"a step gets the hosts that are left", a_step_gets_the_hosts_that_are_left},
          {"only a living start is requeued", only_a_living_start_is_requeued},
          {"a system without a driver is silent", a_system_without_a_driver_is_silent})
