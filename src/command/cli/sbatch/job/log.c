#include "command/cli/sbatch/job/log.h"

#include "command/cli/sbatch/submission.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define TAIL_BYTES 512

/* A site's prolog may have written to a log that Slurm has just created. */
static bool is_new(int fd, const cairn_strings *submission)
{
    struct statx file;

    return fields_get(submission, "own-log") != NULL && statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &file) == 0 &&
           (file.stx_mask & STATX_BTIME) != 0 &&
           ((uint64_t)file.stx_btime.tv_sec * 1000000000) + file.stx_btime.tv_nsec > fields_number(submission, "time");
}

void job_log_truncate(const cairn_strings *submission)
{
    const char *const mode = fields_get(submission, "open-mode");
    char appends[SLURM_NAME_BYTES];
    struct stat file;

    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && file.st_size > 0 && !is_new(fd, submission) &&
            (mode != NULL ? strchr("tT", mode[0]) != NULL
                          : slurm_setting("JobFileAppend", appends) && strchr("0nN", appends[0]) != NULL)) {
            (void)!ftruncate(fd, 0);
        }
    }
}

/* "slurmstepd: error: *** JOB 12 ON moss CANCELLED AT 2024-05-17T09:30:00 DUE TO JOB REQUEUE ***"
 * may follow an incomplete line of the script. */
size_t job_log_find_notice(const char *text, const char *id)
{
    const size_t length = strlen(text);
    char middle[2 * SLURM_ID_BYTES];
    size_t line = length > 0 ? length - 1 : 0;

    while (line > 0 && text[line - 1] != '\n') {
        line--;
    }
    (void)snprintf(middle, sizeof middle, "error: *** JOB %s ON ", id);
    const char *const notice = strstr(text + line, middle);
    const char *const name = strstr(text + line, "slurmstepd");

    if (notice == NULL || strstr(notice, " ***\n") == NULL) {
        return length;
    }
    if (name != NULL && name < notice) {
        return (size_t)(name - text);
    }
    /* Newer releases begin with the time, in brackets. */
    const char *const bracket = memrchr(text + line, '[', (size_t)(notice - text) - line);
    return (size_t)((bracket != NULL ? bracket : notice) - text);
}

/* Other tasks of an array may be writing to a log that they share. */
void job_log_remove_notice(const cairn_strings *submission, const char *id)
{
    char path[CAIRN_PATH_BYTES];
    char tail[TAIL_BYTES + 1] = "";
    struct stat file;

    if (id == NULL || (getenv("SLURM_ARRAY_TASK_ID") != NULL && fields_get(submission, "own-log") == NULL) ||
        fstat(STDERR_FILENO, &file) != 0 || !S_ISREG(file.st_mode) || !cairn_proc_fd_path(STDERR_FILENO, path)) {
        return;
    }
    const size_t bytes = file.st_size < TAIL_BYTES ? (size_t)file.st_size : TAIL_BYTES;
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (cairn_pread_all(fd, tail, bytes, (uint64_t)file.st_size - bytes) == (ssize_t)bytes && strlen(tail) == bytes &&
        job_log_find_notice(tail, id) < bytes) {
        (void)!ftruncate(STDERR_FILENO, file.st_size - (off_t)(bytes - job_log_find_notice(tail, id)));
    }
    cairn_close(&fd);
}

void job_log_note_paths(cairn_strings *state)
{
    static const char *const names[] = {"input", "output", "error"};
    char path[CAIRN_PATH_BYTES];

    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (cairn_proc_fd_path(fd, path) && path[0] == '/') {
            fields_set(state, names[fd], "%s", path);
        }
    }
}
