#include "command/supervisor/steps/join.h"

#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/standin.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/task.h"
#include "foundation/rundir/steps/ties.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LOOK_SECONDS 0.1

static cairn_status read_task(const char *step, uint32_t rank, cairn_step_task *task, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, step, RUNDIR_TASK_TABLE, NULL);
    return cairn_task_read(path, rank, task, NULL, error);
}

static const char *hindrance_of(const cairn_step_task *task)
{
    const char *const host = cairn_task_get(task, TASK_HOST);
    char here[CAIRN_HOST_NAME_BYTES];

    if (host == NULL || strcmp(host, cairn_host_name(here)) != 0) {
        return "it has ranks on another host";
    }
    if (cairn_task_getenv(task, "SLURM_STEP_GPUS") != NULL) { /* their numbers hold only within its job step */
        return "it has GPUs";
    }
    return cairn_task_get(task, TASK_TIME_LIMIT) != NULL ? "it has a time limit" : NULL;
}

const char *cairn_join_find_hindrance(const cairn_run_options *options)
{
    const char *found = options->container != NULL ? "the run has --container" : NULL;

    for (unsigned i = 0; i < CAIRN_OUTPUT_STREAMS; i++) {
        if (options->streams.label[i] != NULL || options->streams.file[i] != NULL) {
            return "its launcher labels its output, or writes it to files";
        }
    }
    for (uint32_t rank = 0; found == NULL && rank < options->ranks; rank++) {
        cairn_step_task task = {0};

        (void)read_task(options->dir, rank, &task, NULL);
        found = hindrance_of(&task);
        cairn_strings_free(&task);
    }
    return found;
}

/* Without the file the step is tied instead, so a failure does no harm. */
void cairn_join_offer(const char *step, bool is_possible)
{
    char path[CAIRN_PATH_BYTES];

    (void)unlink(cairn_step_path(path, step, RUNDIR_STEP_JOINING));
    (void)cairn_step_path(path, step, RUNDIR_STEP_MAY_JOIN);
    if (!is_possible) {
        (void)unlink(path);
        return;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);

    cairn_close(&fd);
}

cairn_join_wish cairn_join_take_wish(const char *step)
{
    char path[CAIRN_PATH_BYTES];

    if (unlink(cairn_step_path(path, step, RUNDIR_STEP_JOINING)) != 0) {
        return CAIRN_JOIN_UNASKED;
    }
    return cairn_rundir_has(step, RUNDIR_IS_SCRIPT) && cairn_tie_read(step) == 0 ? CAIRN_JOIN_READY : CAIRN_JOIN_MISSED;
}

static void add_streams(cairn_step_task *task, uint32_t rank, const cairn_run_options *options,
                        const cairn_job_output *output)
{
    const cairn_stream_options *const streams = &options->streams;

    if (streams->input == CAIRN_INPUT_ALL || (streams->input == CAIRN_INPUT_ONE && streams->input_rank == rank)) {
        cairn_task_add(task, TASK_READS_INPUT, "1");
    }
    for (unsigned i = 0; output != NULL && i < CAIRN_OUTPUT_STREAMS; i++) {
        const cairn_output_position shown = cairn_output_shown_of(output, i, rank);

        cairn_task_add(task, i == 0 ? TASK_SHOWN_OUTPUT : TASK_SHOWN_ERRORS,
                       "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64, shown.bytes, shown.lines, shown.column,
                       shown.hash);
    }
}

cairn_status cairn_join(const cairn_run_options *options, const cairn_job_output *output, cairn_error *error)
{
    cairn_step_task *const tasks = calloc(options->ranks, sizeof *tasks);
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    if (tasks == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the tasks of the step");
    }
    for (uint32_t rank = 0; status == CAIRN_OK && rank < options->ranks; rank++) {
        status = read_task(options->dir, rank, &tasks[rank], error);
        add_streams(&tasks[rank], rank, options, output);
    }
    if (status == CAIRN_OK) {
        status =
            cairn_tasks_write(cairn_step_path(path, options->dir, RUNDIR_STEP_JOINED), tasks, options->ranks, error);
    }
    for (uint32_t rank = 0; rank < options->ranks; rank++) {
        cairn_strings_free(&tasks[rank]);
    }
    free(tasks);
    return status;
}

void cairn_join_hold(const cairn_run_options *options)
{
    const struct timespec pause = cairn_timespec(LOOK_SECONDS);
    cairn_pid_handle standin = {0};
    sigset_t stops;

    cairn_standin_tell(options->step, CAIRN_NEWS_OF_STEP);
    (void)sigemptyset(&stops);
    (void)sigaddset(&stops, SIGUSR2);
    (void)sigaddset(&stops, SIGTERM);
    (void)sigaddset(&stops, CAIRN_STEP_FORCE);
    while (cairn_standin_exists(options->step, getppid(), &standin) && sigtimedwait(&stops, NULL, &pause) < 0) {
    }
}
