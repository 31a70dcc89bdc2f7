/* The calls of scontrol in which a script names its own job. After `scontrol requeue` the script
 * expects to begin again, whereas Cairn would continue it from a snapshot, so the request is
 * recorded in DIR. `scontrol write batch_script` would yield the wrapper, so the user's script is
 * written instead. All other calls go to the real scontrol. */
#include "command/cli/sbatch/script/parts.h"

#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/steps/requeued.h"

#include <errno.h>
#include <fcntl.h>
#include <strings.h>
#include <unistd.h>

/* Whom a list of jobs names. */
typedef struct targets {
    bool has_own;   /* this job */
    bool has_array; /* its array, or some tasks of that */
    bool has_other; /* another job, or an option that only scontrol understands */
} targets;

static bool abbreviates(const char *word, const char *name, size_t shortest)
{
    return word != NULL && strlen(word) >= shortest && strncasecmp(word, name, strlen(word)) == 0;
}

/* Returns the words from the subcommand on. */
static char *const *skip_options(const script_call *call, bool *names_cluster)
{
    char *const *word = call->request->arguments.items + 1;

    for (; *word != NULL && (*word)[0] == '-'; word++) {
        const bool has_next = strcmp(*word, "-M") == 0 || abbreviates(*word, "--clusters", 4);

        *names_cluster = *names_cluster || strchr(*word, 'M') != NULL || strncmp(*word, "--cl", 4) == 0;
        word += has_next && word[1] != NULL;
    }
    return word;
}

static bool is_id(const char *id, const char *word, size_t length)
{
    return id != NULL && strlen(id) == length && strncmp(id, word, length) == 0;
}

/* The last task of an array has the array's id, by which Slurm requeues all tasks. */
static void add_targets(const script_call *call, const char *list, targets *found)
{
    const char *const array = getenv("SLURM_ARRAY_JOB_ID");
    const char *const equals = strchr(list, '=');

    list = equals != NULL && strncasecmp(list, "job", 3) == 0 ? equals + 1 : list;
    for (; *list != '\0'; list += strcspn(list, ", "), list += *list != '\0') {
        const size_t length = strcspn(list, ", ");
        const size_t stem = strcspn(list, ", _");

        if (is_id(array, list, stem) && (stem == length || list[stem + 1] == '[')) {
            found->has_array = true;
        } else if (is_id(call->start.id, list, length) || is_id(getenv("SLURM_JOB_ID"), list, length)) {
            found->has_own = true;
        } else {
            found->has_other = true;
        }
    }
}

/* ---------------------------------------------------------------- requeue */

/* Slurm's SIGTERM follows a requeue at once, and would stop the script before it has seen the
 * command end. So a job of `cairn sbatch` requeues itself, after the script (job/again.c). */
static bool is_left_to_job(const script_call *call, targets named)
{
    cairn_scheduler_job job;

    if (named.has_array || named.has_other || call->state.pid == 0) {
        return false;
    }
    (void)cairn_scheduler_read_job(call->start.id, &job);
    return !job.forbids_requeue;
}

/* The request is recorded first, so that no crash lets the script continue after its requeue. */
static cairn_status requeue(const script_call *call, targets named, bool holds, int *result, cairn_error *error)
{
    const bool is_left = is_left_to_job(call, named);
    cairn_scheduler_job job;
    cairn_requeued before;
    cairn_status status = cairn_requeued_read(call->dir, &before, error);
    const cairn_requeued now = {.is_pending = true, .holds = holds, .count = before.count + !before.is_pending};

    status = status == CAIRN_OK ? cairn_requeued_write(call->dir, now, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    if (is_left) {
        (void)kill((pid_t)call->state.pid, SUBMISSION_WAKE_SIGNAL);
        *result = CAIRN_EXIT_OK;
        return CAIRN_OK;
    }
    status = cairn_step_execute(call->step, call->request, NULL, result, error);
    if (status != CAIRN_OK) {
        return status;
    }
    const cairn_scheduler_fate fate = cairn_scheduler_fate_of(&call->start, &job);
    const bool has_failed = fate == FATE_SILENT ? *result != CAIRN_EXIT_OK : fate != FATE_REQUEUED;

    return has_failed ? cairn_requeued_write(call->dir, before, error) : CAIRN_OK;
}

/* ---------------------------------------------------------------- write batch_script */

/* Slurm has only the wrapper. `file` may be NULL, and "-" is standard output. */
static cairn_status write_script(const script_call *call, const char *id, const char *file, int *result,
                                 cairn_error *error)
{
    const cairn_status status = cairn_step_request_adopt(call->request, error);
    char path[CAIRN_PATH_BYTES];

    if (status != CAIRN_OK) {
        return status;
    }
    (void)(file != NULL ? cairn_path_format(path, NULL, "%s", file) : cairn_path_format(path, NULL, "slurm-%s.sh", id));
    const bool is_output = strcmp(path, "-") == 0;
    int fd = is_output ? dup(STDOUT_FILENO) : open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    bool is_written = fd >= 0 && (!is_output || ftruncate(fd, 0) == 0); /* after a crash it is written again */

    FIELDS_EACH(line, call->submission.script) {
        is_written = is_written && dprintf(fd, "%s\n", line) >= 0;
    }
    const int failure = is_written ? cairn_sync_descriptor(fd) : errno;

    cairn_close(&fd);
    if (failure != 0) {
        (void)dprintf(STDERR_FILENO, "scontrol: error: %s: %s\n", path, strerror(failure));
    } else if (!is_output) {
        (void)dprintf(STDOUT_FILENO, "batch script for job %s written to %s\n", id, path);
    }
    *result = failure != 0 ? CAIRN_EXIT_FAILURE : CAIRN_EXIT_OK;
    return CAIRN_OK;
}

cairn_status script_scontrol(const script_call *call, int *result, cairn_error *error)
{
    targets named = {0};
    char *const *const words = skip_options(call, &named.has_other);
    const bool holds = abbreviates(words[0], "requeuehold", strlen("requeuehold"));

    if (holds || abbreviates(words[0], "requeue", 3)) {
        for (char *const *word = words + 1; *word != NULL; word++) {
            add_targets(call, *word, &named);
        }
        if (named.has_own || named.has_array) {
            return requeue(call, named, holds, result, error);
        }
    } else if (abbreviates(words[0], "write", 1) && abbreviates(words[1], "batch_script", 1) && words[2] != NULL) {
        add_targets(call, words[2], &named);
        if (!named.has_other && call->has_submission) {
            return write_script(call, words[2], words[3], result, error);
        }
    }
    return cairn_step_execute(call->step, call->request, NULL, result, error);
}
