#include "command/supervisor/stdin/edited.h"

#include "foundation/os/host/filesystem.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/launcher_numbers.h"
#include "foundation/os/time.h"
#include "foundation/rundir/invocation.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/stdin/check.h"
#include "foundation/rundir/stdin/copy.h"
#include "foundation/scheduler/scheduler.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* By how much the time of a file may lag behind this host's clock. */
#define LOCAL_SLACK_SECONDS  1
#define SERVER_SLACK_SECONDS 60

/* The time of day at which the oldest ancestor that has the job's id has begun, or 0. */
static double start_of_job(void)
{
    const char *const name = cairn_scheduler_variable_name(SCHEDULER_JOB_ID);
    const char *const id = cairn_scheduler_getenv(SCHEDULER_JOB_ID);
    pid_t oldest = getpid();
    cairn_proc_stat state;

    if (id == NULL || cairn_launcher_numbers_read().count > 0) { /* the script is no ancestor of a rank */
        return 0;
    }
    for (pid_t pid = getppid(); pid > 0; pid = cairn_proc_parent(pid)) {
        if (cairn_proc_has_env(pid, name, id)) {
            oldest = pid;
        }
    }
    if (cairn_proc_read_stat(oldest, oldest, &state) != CAIRN_OK) {
        return 0;
    }
    const double booted = cairn_clock_seconds(CLOCK_REALTIME) - cairn_clock_seconds(CLOCK_BOOTTIME);

    return booted + ((double)state.started / (double)sysconf(_SC_CLK_TCK));
}

static bool is_file_of_run(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    cairn_invocation last = {0};
    const bool is_same = cairn_invocation_read(dir, &last, NULL) == CAIRN_OK && last.input != NULL &&
                         cairn_proc_fd_path(STDIN_FILENO, path) && strcmp(path, last.input) == 0 &&
                         (uint64_t)lseek(STDIN_FILENO, 0, SEEK_CUR) == last.input_offset;

    cairn_invocation_free(&last);
    return is_same;
}

/* Without the state at its start, the companion of a script would give it the present file. */
static bool would_get_copy(const char *dir, const cairn_run_record *record)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(path, dir, record->run, RUNDIR_GIVEN, NULL);
    (void)cairn_rundir_child(path, path, RUNDIR_GIVEN_START, 0, NULL);
    return (!record->script || access(path, F_OK) == 0) && cairn_input_check_run(dir, record, NULL) == CAIRN_OK;
}

bool cairn_input_precedes_requeue(const char *dir, const cairn_run_record *record)
{
    const bool has_kept_file = record->transparent > 0 && record->launches > 0 && !record->finished &&
                               record->input[0] != '\0' && strcmp(record->input, CAIRN_INPUT_IS_COPIED) != 0;
    struct stat file;

    if (!has_kept_file || !cairn_scheduler_was_requeued() || fstat(STDIN_FILENO, &file) != 0 || !is_file_of_run(dir)) {
        return false;
    }
    const bool is_local = cairn_fs_kind_of(cairn_fs_type(STDIN_FILENO)) == CAIRN_FS_LOCAL;
    const double changed = (double)file.st_ctim.tv_sec + ((double)file.st_ctim.tv_nsec / 1e9);

    return changed + (is_local ? LOCAL_SLACK_SECONDS : SERVER_SLACK_SECONDS) < start_of_job() &&
           would_get_copy(dir, record);
}
