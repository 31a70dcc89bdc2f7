/* A start of a batch job takes no byte of another job from a log that they share. */
#include "command/cli/sbatch/fields.h"
#include "command/cli/sbatch/job/log.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>

#define NOTICE  "slurmstepd: error: *** JOB 7 ON moss CANCELLED AT 2024-05-17T09:30:00 DUE TO JOB REQUEUE ***\n"
#define HOUR_NS UINT64_C(3600000000000)

static char directory[PATH_ROOM];
static char log_path[CAIRN_PATH_BYTES];
static int errors = -1; /* the test's own standard error */

/* The log becomes standard error. */
static void begin(const char *text)
{
    sample_memory_directory(directory);
    int fd = open(cairn_path_join(log_path, directory, "all.log"), O_WRONLY | O_CREAT | O_APPEND, 0600);

    errors = dup(STDERR_FILENO);
    CU_ASSERT_FATAL(cairn_write_all(fd, text, strlen(text)) && dup2(fd, STDERR_FILENO) >= 0);
    CU_ASSERT_EQUAL(setenv("SLURM_ARRAY_TASK_ID", "2", 1), 0);
    cairn_close(&fd);
}

static void end(void)
{
    CU_ASSERT(dup2(errors, STDERR_FILENO) >= 0 && cairn_remove_tree(directory, NULL) == CAIRN_OK);
    cairn_close(&errors);
}

static bool log_has(const char *expected)
{
    char text[200];

    return cairn_file_read_start(log_path, text, sizeof text) >= 0 && strcmp(text, expected) == 0;
}

/* Standard output may be a file of whoever runs the test. */
static void start_task(uint64_t submitted)
{
    char dir[CAIRN_PATH_BYTES];
    batch_submission submission = {0};
    int output = dup(STDOUT_FILENO);

    submission.open_mode = "truncate";
    submission.token = "t";
    submission.time_ns = submitted;
    CU_ASSERT(dup2(STDERR_FILENO, STDOUT_FILENO) >= 0);
    job_log_truncate(&submission, cairn_path_join(dir, directory, "2"));
    CU_ASSERT(dup2(output, STDOUT_FILENO) >= 0);
    cairn_close(&output);
    FIELDS_FREE(&submission);
}

static void only_what_precedes_the_submission_is_removed(void)
{
    char dir[CAIRN_PATH_BYTES];
    batch_state state = {0};

    begin("old\n");
    start_task(cairn_wall_ns() + HOUR_NS);
    CU_ASSERT(log_has("") && cairn_write_all(STDERR_FILENO, "task 1\n", 7));
    start_task(cairn_wall_ns() - HOUR_NS);
    CU_ASSERT(log_has("task 1\n"));

    /* The file server's clock lags. */
    state.token = "t";
    job_log_note_paths(&state);
    CU_ASSERT_EQUAL(FIELDS_WRITE(cairn_path_join(dir, directory, "1"), &state, NULL), CAIRN_OK);
    start_task(cairn_wall_ns() + HOUR_NS);
    CU_ASSERT(log_has("task 1\n"));
    FIELDS_FREE(&state);
    end();
}

static void a_notice_stays_while_another_task_may_append(void)
{
    begin("line\n" NOTICE);
    int other = open(log_path, O_WRONLY | O_APPEND);

    job_log_remove_notice("7");
    CU_ASSERT(log_has("line\n" NOTICE));
    cairn_close(&other);
    job_log_remove_notice("7");
    CU_ASSERT(log_has("line\n"));
    end();
}

UNIT_MAIN("sbatch_log", {"the first start", only_what_precedes_the_submission_is_removed},
          {"Slurm's notice", a_notice_stays_while_another_task_may_append})
