/* The real table of batch systems, and Slurm's driver with scripts in the place of its commands. */
#include "command/scheduler/slurm.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "support/unit.h"

#include <math.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIRECTORY "/tmp/cairn-scheduler-XXXXXX"

static char directory[] = DIRECTORY;

static void mock(const char *name, const char *body)
{
    FILE *const file = fopen(name, "we");

    CU_ASSERT_FATAL(file != NULL);
    fprintf(file, "#!/bin/sh\necho \"%s $*\" >>calls\n%s\n", name, body);
    CU_ASSERT_FATAL(fclose(file) == 0 && chmod(name, S_IRWXU) == 0);
}

/* The task has the id of its whole array. No real command of Slurm is in PATH. */
static void enter_job(void)
{
    static const char *const variables[][2] = {{"SLURM_JOB_ID", "7"},
                                               {"SLURM_ARRAY_JOB_ID", "7"},
                                               {"SLURM_ARRAY_TASK_ID", "2"},
                                               {"SLURM_RESTART_COUNT", "1"},
                                               {"SLURM_JOB_NODELIST", "n[1-3]"}};

    CU_ASSERT_FATAL(mkdtemp(memcpy(directory, DIRECTORY, sizeof directory)) != NULL && chdir(directory) == 0);
    CU_ASSERT_FATAL(clearenv() == 0 && setenv("PATH", directory, 1) == 0);
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) {
        (void)setenv(variables[i][0], variables[i][1], 1);
    }
}

static void leave_job(const char *expected_calls)
{
    char calls[1000];

    (void)cairn_file_read_start("calls", calls, sizeof calls);
    CU_ASSERT_STRING_EQUAL(calls, expected_calls);
    CU_ASSERT_TRUE(chdir("/") == 0 && cairn_remove_tree(directory, NULL) == CAIRN_OK);
}

static void the_rows_are_complete(void)
{
    const uint32_t shielded = 1U << SIGTERM | 1U << SIGUSR1 | 1U << SIGUSR2;

    for (const cairn_scheduler *const *at = cairn_schedulers; *at != NULL; at++) {
        const cairn_scheduler *const row = *at;
        const char *const *const lists[] = {row->signs,      row->seen_by_mpi,       row->of_job,
                                            row->ids,        row->host_lists,        row->host_counts,
                                            row->slot_lists, row->temporary_parents, row->notices,
                                            row->job_files,  row->refused_launchers, row->gpus};

        CU_ASSERT_TRUE(row->name != NULL && (row->warning_signals & ~shielded) == 0);
        CU_ASSERT_TRUE(row->variables[SCHEDULER_JOB_ID] == NULL || (row->key != NULL && row->signs[0] != NULL));
        CU_ASSERT_TRUE(row->variables[SCHEDULER_ARRAY_ID] == NULL || row->task_brackets[1] != NULL);
        CU_ASSERT_PTR_NULL(row->run_once[CAIRN_SCHEDULER_LIST - 1].name);
        for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
            CU_ASSERT_PTR_NULL(lists[i][CAIRN_SCHEDULER_LIST - 1]);
        }
    }
}

static void the_users_defaults_hide_nothing(void)
{
    cairn_nodelist allocated;
    cairn_strings failed;

    enter_job();
    (void)setenv("SQUEUE_PARTITION", "other", 1);
    (void)setenv("SINFO_PARTITION", "other", 1);
    mock("squeue", "[ -z \"$SQUEUE_PARTITION\" ] || exit 0; echo 'squeue: error: a warning' >&2\n"
                   "case $* in *%N) echo n1; echo n3 ;; *%L) echo 1:05 ;; *) echo 'RUNNING   1' ;; esac");
    mock("sinfo", "[ -n \"$SINFO_PARTITION\" ] || printf 'n1 allocated\\nn3 allocated*\\n'");
    CU_ASSERT_TRUE(cairn_scheduler_list_hosts(&allocated, &failed));
    CU_ASSERT_TRUE(allocated.count == 2 && strcmp(allocated.names[1], "n3") == 0);
    CU_ASSERT_TRUE(failed.count == 1 && strcmp(failed.items[0], "n3 allocated*") == 0);
    CU_ASSERT_EQUAL(lround(cairn_allocation_seconds_left()), 65);
    CU_ASSERT_TRUE(cairn_scheduler_job_runs());
    cairn_nodelist_free(&allocated);
    cairn_strings_free(&failed);
    leave_job("squeue --noheader --jobs 7_2 --format=%N\nsinfo --noheader --Node --format=%N %T --nodes n[1-3]\n"
              "squeue --noheader --jobs 7_2 --format=%L\nsqueue --noheader --jobs 7_2 --Format=State,RestartCnt\n");
}

static void a_silent_slurm_loses_no_host(void)
{
    cairn_nodelist allocated;
    cairn_strings failed;
    cairn_scheduler_job job;

    enter_job();
    const cairn_scheduler_start start = cairn_scheduler_this_start();

    mock("squeue", "exit 1");
    mock("scontrol", "exit 1");
    CU_ASSERT_FALSE(cairn_scheduler_list_hosts(&allocated, &failed));
    CU_ASSERT_EQUAL(cairn_scheduler_fate_of(&start, &job), FATE_SILENT);
    leave_job("squeue --noheader --jobs 7_2 --format=%N\nscontrol show job 7_2\n");
}

static void the_task_is_requeued_unless_slurm_refuses(void)
{
    enter_job();
    const cairn_scheduler_start start = cairn_scheduler_this_start();

    mock("scontrol", "case $1 in show) echo JobState=SUSPENDED Restarts=1 ;;\n"
                     "requeuehold) echo Access/permission denied >&2; exit 1 ;; esac");
    CU_ASSERT_EQUAL(cairn_scheduler_requeue(&start, true), FATE_RUNNING);
    CU_ASSERT_EQUAL(cairn_scheduler_requeue(&start, false), FATE_REQUEUED);
    leave_job("scontrol show job 7_2\nscontrol requeuehold 7_2\nscontrol show job 7_2\nscontrol requeue 7_2\n");
}

static void a_task_asks_by_its_own_id(void)
{
    cairn_scheduler_job job;

    enter_job();
    (void)setenv("SLURM_JOB_ID", "9", 1);
    (void)setenv("TZ", "EST5", 1);
    mock("scontrol", "[ $TZ = UTC0 ] && echo JobState=RUNNING EndTime=1970-01-02T00:00:05");
    CU_ASSERT_TRUE(cairn_scheduler_read_job("7_2", &job) && cairn_scheduler_read_job("7_3", &job));
    CU_ASSERT_EQUAL(lround(job.end_time), 86405);
    leave_job("scontrol show job 9\nscontrol show job 7_3\n");
}

UNIT_MAIN("scheduler_slurm", {"the rows are complete", the_rows_are_complete},
          {"the user's defaults hide nothing", the_users_defaults_hide_nothing},
          {"a task asks by its own id", a_task_asks_by_its_own_id},
          {"a silent Slurm loses no host", a_silent_slurm_loses_no_host},
          {"the task is requeued unless Slurm refuses", the_task_is_requeued_unless_slurm_refuses})
