#include "command/cli/sbatch/control.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"

#include <ctype.h>
#include <fcntl.h>
#include <unistd.h>

#define TIMEOUT_SECONDS 30
#define REQUEUE_TRIES   6
#define RETRY_SECONDS   5

bool slurm_call(const char *const *argv, char **output)
{
    /* The user's defaults for squeue would hide jobs, and it abbreviates the tasks of an array. */
    const cairn_child command = {.argv = argv,
                                 .env = CAIRN_ARGV("SQUEUE_*", "SINFO_*", "SLURM_TIME_FORMAT", "SLURM_BITSTR_LEN=0")};
    char *text = NULL;
    int status = cairn_child_run(&command, true, TIMEOUT_SECONDS, &text, NULL);

    if (status == 128 + SIGTERM) { /* Slurm sends that to every process of a job that ends */
        free(text);
        status = cairn_child_run(&command, true, TIMEOUT_SECONDS, &text, NULL);
    }
    if (output != NULL) {
        *output = text;
    } else {
        free(text);
    }
    return status == 0;
}

/* Copies the value of the first word "NAME=VALUE", up to one of the characters in `end`. */
static const char *copy_field(const char *text, const char *name, const char *end, char *value, size_t capacity)
{
    value[0] = '\0';
    for (const char *at = text; (at = strstr(at, name)) != NULL; at++) {
        const char *rest = at + strlen(name);

        rest += strspn(rest, " ");
        if ((at == text || isspace((unsigned char)at[-1])) && cairn_take_text(&rest, "=")) {
            rest += rest[-2] == ' ' && *rest == ' '; /* as `scontrol show config` has it */
            (void)snprintf(value, capacity, "%.*s", cairn_starts_with(rest, "(null)") ? 0 : (int)strcspn(rest, end),
                           rest);
            break;
        }
    }
    return value;
}

#define FIELD(name, value) copy_field(text, name, " \n", value, sizeof(value))

bool slurm_setting(const char *name, char value[SLURM_NAME_BYTES])
{
    char *text = NULL;
    const bool has_answered = slurm_call(CAIRN_ARGV("scontrol", "show", "config"), &text);

    (void)copy_field(has_answered && text != NULL ? text : "", name, " \n", value, SLURM_NAME_BYTES);
    free(text);
    return value[0] != '\0';
}

/* The last task of an array has the array's own id as its SLURM_JOB_ID, which means all tasks. */
slurm_start slurm_this_start(void)
{
    const char *const array = getenv("SLURM_ARRAY_JOB_ID");
    const char *const task = getenv("SLURM_ARRAY_TASK_ID");
    const char *const id = getenv("SLURM_JOB_ID");
    slurm_start start = {.restarts = cairn_leading_u64(getenv("SLURM_RESTART_COUNT"), 0)};

    if (array != NULL && task != NULL) {
        (void)snprintf(start.id, sizeof start.id, "%s_%s", array, task);
    } else if (id != NULL) {
        (void)snprintf(start.id, sizeof start.id, "%s", id);
    }
    return start;
}

bool slurm_is_id(const char *text)
{
    const char *at = text;
    uint32_t number;

    return strlen(text) < SLURM_ID_BYTES && cairn_take_u32(&at, &number) &&
           (!cairn_take_text(&at, "_") || cairn_take_u32(&at, &number)) && *at == '\0';
}

void slurm_parse_job(const char *text, slurm_job *job)
{
    char word[SLURM_NAME_BYTES];
    char started[SLURM_NAME_BYTES];

    (void)FIELD("JobState", job->state);
    (void)FIELD("Partition", job->partition);
    (void)FIELD("Account", job->account);
    (void)FIELD("QOS", job->qos);
    (void)FIELD("NodeList", job->nodes);
    (void)FIELD("ExcNodeList", job->excluded);
    (void)copy_field(text, "WorkDir", "\n", job->workdir, sizeof job->workdir);
    job->restarts = cairn_leading_u64(FIELD("Restarts", word), 0);
    job->forbids_requeue = strcmp(FIELD("Requeue", word), "0") == 0;
    job->is_serial = strcmp(FIELD("ArrayTaskThrottle", word), "1") == 0;
    job->is_held = strcmp(FIELD("Priority", word), "0") == 0;
    /* While a job leaves its nodes, its state is COMPLETING whatever the cause. */
    const bool is_preempted =
        isdigit((unsigned char)FIELD("PreemptTime", word)[0]) && strcmp(word, FIELD("StartTime", started)) >= 0;

    job->is_interrupted = is_preempted || strcmp(FIELD("Reason", word), "TimeLimit") == 0 ||
                          strcmp(word, "NodeDown") == 0 || slurm_job_is(job, "TIMEOUT") ||
                          slurm_job_is(job, "PREEMPTED") || slurm_job_is(job, "NODE_FAIL");
}

bool slurm_read_job(const char *id, slurm_job *job)
{
    char *text = NULL;
    const bool has_succeeded = slurm_call(CAIRN_ARGV("scontrol", "show", "job", id), &text) && text != NULL;
    const bool has_answered = has_succeeded || (text != NULL && strstr(text, "Invalid job id") != NULL);

    slurm_parse_job(has_succeeded ? text : "", job);
    free(text);
    return has_answered;
}

bool slurm_job_is(const slurm_job *job, const char *state)
{
    return strcmp(job->state, state) == 0;
}

bool slurm_job_is_active(const slurm_job *job)
{
    for (const char *const *state = CAIRN_ARGV("", "COMPLETED", "FAILED", "CANCELLED", "TIMEOUT", "NODE_FAIL",
                                               "PREEMPTED", "OUT_OF_MEMORY", "BOOT_FAIL", "DEADLINE");
         *state != NULL; state++) {
        if (slurm_job_is(job, *state)) {
            return false;
        }
    }
    return true;
}

slurm_fate slurm_fate_of(const slurm_start *start, slurm_job *job)
{
    if (!slurm_read_job(start->id, job)) {
        return SLURM_SILENT;
    }
    if (job->state[0] != '\0' && job->restarts != start->restarts) {
        return SLURM_REQUEUED;
    }
    if (slurm_job_is(job, "RUNNING") || slurm_job_is(job, "SUSPENDED") || slurm_job_is(job, "STOPPED")) {
        return SLURM_RUNNING;
    }
    return job->is_interrupted ? SLURM_INTERRUPTED : SLURM_CANCELLED;
}

/* Each try asks first, so that a start on a node that was cut off does not requeue a later one. */
slurm_fate slurm_requeue(const slurm_start *start, bool holds)
{
    slurm_job job;

    for (int tries = 1;; tries++) {
        const slurm_fate fate = slurm_fate_of(start, &job);
        char *answer = NULL;

        if (fate == SLURM_REQUEUED || fate == SLURM_CANCELLED || job.forbids_requeue) {
            return fate;
        }
        const bool is_requeued =
            fate != SLURM_SILENT &&
            slurm_call(CAIRN_ARGV("scontrol", holds ? "requeuehold" : "requeue", start->id), &answer);
        const bool is_refused =
            answer != NULL && (strstr(answer, "disabled") != NULL || strstr(answer, "denied") != NULL);

        free(answer);
        if (is_requeued || is_refused || tries == REQUEUE_TRIES) {
            return is_requeued ? SLURM_REQUEUED : fate;
        }
        cairn_sleep(RETRY_SECONDS);
    }
}

void slurm_leave_job(cairn_strings *environment)
{
    cairn_strings_add(environment, "SLURM_*");
    cairn_strings_add(environment, "SBATCH_*");
    for (const char *const *name = CAIRN_ARGV("SLURM_CONF", "SLURM_CONF_SERVER", "SLURM_JWT"); *name != NULL; name++) {
        if (getenv(*name) != NULL) {
            cairn_strings_add(environment, "%s=%s", *name, getenv(*name));
        }
    }
}

/* A site's wrapper of sbatch may print other lines. */
bool slurm_parse_submitted(const char *output, char id[SLURM_ID_BYTES], char cluster[SLURM_NAME_BYTES])
{
    bool is_found = false;

    for (const char *at = output; *at != '\0'; at += strcspn(at, "\n"), at += *at == '\n') {
        uint32_t number;

        (void)cairn_take_text(&at, "Submitted batch job ");
        if (cairn_take_u32(&at, &number) &&
            (cairn_take_text(&at, ";") || cairn_take_text(&at, " on cluster ") || strchr("\n", *at) != NULL)) {
            (void)snprintf(id, SLURM_ID_BYTES, "%u", number);
            (void)snprintf(cluster, SLURM_NAME_BYTES, "%.*s", (int)strcspn(at, "\n"), at);
            is_found = true;
        }
    }
    return is_found;
}

bool slurm_submit_helper(const slurm_job *like, const char *name, const char *option, const char *const *arguments,
                         char id[SLURM_ID_BYTES])
{
    char cairn[CAIRN_PATH_BYTES] = "cairn";
    char cluster[SLURM_NAME_BYTES];
    cairn_strings words = {0};
    cairn_strings environment = {0};
    cairn_pack command = {0};
    char *output = NULL;

    for (const char *const *word = CAIRN_ARGV("sbatch", "--parsable", "--nodes=1", "--ntasks=1", "--time=30",
                                              "--output=/dev/null", option, "--job-name", name);
         *word != NULL; word++) {
        cairn_strings_add(&words, "%s", *word);
    }
    const char *const shared[][2] = {{"partition", like->partition}, {"account", like->account}, {"qos", like->qos}};
    for (size_t i = 0; i < sizeof shared / sizeof *shared; i++) {
        if (shared[i][1][0] != '\0') {
            cairn_strings_add(&words, "--%s=%s", shared[i][0], shared[i][1]);
        }
    }
    (void)cairn_proc_program(0, cairn);
    cairn_pack_printf(&command, "--wrap=exec ");
    cairn_shell_join(&command, CAIRN_ARGV(cairn, "slurm-job"));
    cairn_pack_printf(&command, " ");
    cairn_shell_join(&command, arguments);
    cairn_strings_take(&words, &command);
    slurm_leave_job(&environment);
    const cairn_child sbatch = {.argv = (const char *const *)words.items,
                                .env = (const char *const *)environment.items};
    const bool is_submitted = !words.has_failed &&
                              cairn_child_run(&sbatch, false, TIMEOUT_SECONDS, &output, NULL) == 0 && output != NULL &&
                              slurm_parse_submitted(output, id, cluster);

    free(output);
    cairn_strings_free(&words);
    cairn_strings_free(&environment);
    return is_submitted;
}

void slurm_log(const char *path, const char *id, const char *format, ...)
{
    char stamp[CAIRN_TIMESTAMP_BYTES];
    cairn_pack line = {0};
    va_list arguments;
    int fd = path != NULL ? open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE) : -1;

    cairn_pack_printf(&line, "%s cairn: job %s: ", cairn_timestamp(stamp, time(NULL)), id[0] != '\0' ? id : "?");
    va_start(arguments, format);
    cairn_pack_vprintf(&line, format, arguments);
    va_end(arguments);
    cairn_pack_u8(&line, '\n');
    if (cairn_pack_ok(&line)) {
        (void)cairn_write_all(path != NULL ? fd : STDERR_FILENO, line.data, line.bytes);
    }
    cairn_close(&fd);
    free(line.data);
}
