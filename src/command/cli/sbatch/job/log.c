/* The user is to see one log, as if the job had run without interruption. So Cairn has the batch
 * system open the log for appending in every start, and does here what plain sbatch would have
 * done: it empties the log once, at the first start. Later starts return to the first one's file if
 * the name has changed. PBS instead spools each job's log, and replaces the user's file by it at
 * the job's end. */
#include "command/cli/sbatch/job/log.h"

#include "command/cli/sbatch/submission.h"
#include "command/supervisor/output/neighbours.h"
#include "command/supervisor/output/notices.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_BYTES         65536
#define MESSAGES_BYTES_MAX ((size_t)1 << 20)

static bool asks_to_append(const batch_submission *submission)
{

    return submission->open_mode != NULL && strchr("aA", submission->open_mode[0]) != NULL;
}

static bool has_own_log(const batch_submission *submission)
{
    return submission->has_own_log || (getenv("SLURM_ARRAY_TASK_ID") == NULL && !asks_to_append(submission));
}

void job_log_declare(const batch_submission *submission)
{
    const bool is_own = has_own_log(submission);

    cairn_config_set(CONFIG_OWN_LOG, is_own ? "1" : NULL);
    if (is_own) {
        cairn_neighbours_declare_own_log();
    }
}

/* ---------------------------------------------------------------- the first start */

/* What was written since the submission is another job's, or that of a site's prolog. */
static bool is_stale(int fd, const batch_submission *submission)
{
    struct statx file;

    return statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &file) == 0 &&
           S_ISREG(file.stx_mode) && file.stx_size > 0 &&
           ((uint64_t)file.stx_mtime.tv_sec * 1000000000) + file.stx_mtime.tv_nsec < submission->time_ns;
}

/* A file server's clock may lag. But a task records its logs before it prints, so one other task
 * of the array tells whether this log is common to them. */
static bool is_used_by_task(int fd, const batch_submission *submission, const char *dir)
{
    char parent[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    batch_state state = {0};
    bool is_used = false;

    if (getenv("SLURM_ARRAY_TASK_ID") == NULL) {
        return false;
    }
    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, dir));
    CAIRN_DIR_EACH(entry, parent) {
        if (FIELDS_READ(cairn_path_join(path, parent, entry.name), &state, NULL) == CAIRN_OK &&
            fields_equal(state.token, submission->token)) {
            is_used =
                cairn_proc_fd_path(fd, path) && (fields_equal(state.output, path) || fields_equal(state.error, path));
            break;
        }
    }
    FIELDS_FREE(&state);
    return is_used;
}

static bool truncates(const batch_submission *submission)
{
    char appends[CAIRN_JOB_WORD_BYTES];

    return submission->open_mode != NULL ? !asks_to_append(submission)
                                         : slurm_setting("JobFileAppend", appends) && strchr("0nN", appends[0]) != NULL;
}

void job_log_truncate(const batch_submission *submission, const char *dir)
{
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        if (is_stale(fd, submission) && truncates(submission) && cairn_append_lock(fd, CAIRN_APPEND_LOCK_SECONDS)) {
            (void)(is_used_by_task(fd, submission, dir) || !is_stale(fd, submission) || ftruncate(fd, 0) == 0);
            cairn_append_unlock(fd);
        }
    }
}

/* ---------------------------------------------------------------- later starts */

/* Only a name with the job's id shows that no other job has opened the new file. */
void job_log_continue(const batch_submission *submission, const batch_state *state)
{
    char path[CAIRN_PATH_BYTES];

    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        const char *const first = fd == STDOUT_FILENO ? state->output : state->error;

        if (first == NULL || !cairn_output_fd_is_file(fd) || !cairn_proc_fd_path(fd, path) ||
            strcmp(path, first) == 0) {
            continue;
        }
        int log = open(first, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0666);

        if (log >= 0 && !cairn_output_fds_are_one(fd, log)) {
            const bool is_unused = submission->has_own_log && cairn_output_fd_size(fd) == 0;

            if (dup2(log, fd) == fd && is_unused) {
                (void)unlink(path);
            }
        }
        cairn_close(&log);
    }
}

void job_log_begin_again(const batch_submission *submission)
{
    const bool empties = has_own_log(submission) && truncates(submission);

    for (int fd = STDOUT_FILENO; empties && fd <= STDERR_FILENO; fd++) {
        (void)!ftruncate(fd, 0); /* it may be no regular file */
    }
}

void job_log_remove_notice(const char *id)
{
    cairn_notices_remove(STDERR_FILENO, id, false, 0);
}

void job_log_note_paths(batch_state *state)
{
    const char **const paths[] = {&state->input, &state->output, &state->error};
    char path[CAIRN_PATH_BYTES];

    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        const bool is_found = submitter()->find_log != NULL ? fd != STDIN_FILENO && submitter()->find_log(fd, path)
                                                            : cairn_proc_fd_path(fd, path) && path[0] == '/';
        if (is_found) {
            *paths[fd] = fields_keep(&state->common, "%s", path);
        }
    }
}

/* ---------------------------------------------------------------- a spooled log */

static void prepend(int fd, int earlier)
{
    int own = cairn_output_fd_reopen(fd);
    char *messages = NULL;
    size_t bytes = 0;
    char buffer[COPY_BYTES];

    if (own >= 0 && cairn_file_read_fd(own, "the log", MESSAGES_BYTES_MAX, &messages, &bytes, NULL) == CAIRN_OK &&
        ftruncate(fd, 0) == 0 && lseek(fd, 0, SEEK_SET) == 0) {
        for (ssize_t count; (count = cairn_read_all(earlier, buffer, sizeof buffer)) > 0;) {
            (void)cairn_write_all(fd, buffer, (size_t)count);
        }
        (void)cairn_write_all(fd, messages, bytes);
    }
    free(messages);
    cairn_close(&own);
}

void job_log_keep_earlier(void)
{
    const int last = cairn_output_fds_are_one(STDOUT_FILENO, STDERR_FILENO) ? STDOUT_FILENO : STDERR_FILENO;
    char path[CAIRN_PATH_BYTES];

    for (int fd = STDOUT_FILENO; fd <= last && submitter()->find_log != NULL; fd++) {
        const char *const local = submitter()->find_log(fd, path) ? strchr(path, '/') : NULL;
        int earlier = local != NULL ? open(local, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;

        if (cairn_output_fd_is_file(earlier) && !cairn_output_fds_are_one(fd, earlier)) {
            prepend(fd, earlier);
        }
        cairn_close(&earlier);
    }
}
