/* RUNDIR_ARRAY_TASK is one line: "cairn-task 1 N". It has the task's number and not the array's id,
 * so that a task which is submitted again resumes its run, as any repeated command does. */
#include "command/cli/run/task.h"

#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/invocation.h"
#include "foundation/rundir/run_record.h"
#include "foundation/scheduler/scheduler.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LINE_BYTES 64

static const char *line_of(char line[LINE_BYTES], uint64_t task)
{
    (void)snprintf(line, LINE_BYTES, "cairn-task 1 %" PRIu64 "\n", task);
    return line;
}

static bool is_marked_for(const char *dir, uint64_t task)
{
    char path[CAIRN_PATH_BYTES];
    char own[LINE_BYTES];
    char found[LINE_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_ARRAY_TASK, NULL);
    return cairn_file_read_start(path, found, sizeof found) > 0 && strcmp(found, line_of(own, task)) == 0;
}

/* Returns whether DIR is this task's. Only one task creates the file, and it is another's to all
 * the rest, also while it is still empty. */
static bool claim(const char *dir, uint64_t task)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];

    if (cairn_rundir_check_owner(dir, NULL) != CAIRN_OK || cairn_rundir_check_unused(dir, NULL) != CAIRN_OK ||
        cairn_rundir_make(dir, NULL) != CAIRN_OK) {
        return false;
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_ARRAY_TASK, NULL);
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);
    if (fd < 0) {
        return is_marked_for(dir, task);
    }
    (void)line_of(line, task);
    const bool is_written = cairn_write_all(fd, line, strlen(line)) && cairn_sync_descriptor(fd) == 0;

    return close(fd) == 0 && is_written;
}

static bool is_in_submit_directory(void)
{
    const char *const submitted = cairn_scheduler_getenv(SCHEDULER_SUBMIT_DIR);
    struct stat there;
    struct stat here;

    return submitted != NULL && stat(submitted, &there) == 0 && stat(".", &here) == 0 && there.st_dev == here.st_dev &&
           there.st_ino == here.st_ino;
}

/* A run without the file was started by hand, or by an earlier release. In a task's own directory
 * it is that task's. Where all tasks start, only the job that has run it can tell. */
static bool may_be_of_other(const char *dir)
{
    const char *const job = cairn_scheduler_getenv(SCHEDULER_JOB_ID);
    cairn_run_record *record = NULL;
    cairn_invocation last = {0};
    const bool may_be = is_in_submit_directory() && !cairn_rundir_has(dir, RUNDIR_ARRAY_TASK) &&
                        cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && !record->finished &&
                        (cairn_invocation_read(dir, &last, NULL) != CAIRN_OK || last.slurm_job == NULL || job == NULL ||
                         strcmp(last.slurm_job, job) != 0);

    cairn_invocation_free(&last);
    cairn_run_record_free(record);
    return may_be;
}

bool run_choose_task_dir(char dir[CAIRN_PATH_BYTES])
{
    char own[CAIRN_PATH_BYTES];
    uint64_t task = 0;

    if (!cairn_scheduler_array_task(&task)) {
        return false;
    }
    (void)cairn_path_format(own, NULL, "%s-task-%" PRIu64, dir, task);
    if (access(own, F_OK) != 0 && !may_be_of_other(dir) && claim(dir, task)) {
        return false;
    }
    (void)claim(own, task); /* the supervisor reports what is wrong with it */
    memcpy(dir, own, sizeof own);
    return true;
}

bool run_find_task_dir(char dir[CAIRN_PATH_BYTES], const char *usual)
{
    uint64_t task = 0;
    const bool is_task = cairn_scheduler_array_task(&task);

    (void)cairn_path_format(dir, NULL, "%s-task-%" PRIu64, usual, task);
    if (is_task && access(dir, F_OK) == 0) {
        return true;
    }
    (void)cairn_path_format(dir, NULL, "%s", usual);
    return !is_task || (!run_is_of_other_task(dir) && !may_be_of_other(dir));
}

bool run_is_of_other_task(const char *dir)
{
    uint64_t task = 0;

    return cairn_scheduler_array_task(&task) && cairn_rundir_has(dir, RUNDIR_ARRAY_TASK) && !is_marked_for(dir, task);
}
