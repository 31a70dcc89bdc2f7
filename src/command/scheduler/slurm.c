#include "command/scheduler/slurm.h"

#include "command/scheduler/call.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <time.h>

/* ---------------------------------------------------------------- commands */

/* The user's defaults for squeue would hide jobs, and it abbreviates the tasks of an array. Local
 * times are ambiguous when the clocks change. */
static const char *const without_defaults[] = {"SQUEUE_*",           "SINFO_*", "SLURM_TIME_FORMAT",
                                               "SLURM_BITSTR_LEN=0", "TZ=UTC0", NULL};

/* Asked about "ARRAY_TASK", slurmctld packs the records of all tasks. So a task asks about itself
 * by its own id, unless that is the id of the array. */
static const char *cheapest_id(const char *id)
{
    const char *const own = getenv("SLURM_JOB_ID");
    const char *const array = getenv("SLURM_ARRAY_JOB_ID");
    const char *const task = getenv("SLURM_ARRAY_TASK_ID");
    const char *at = id;

    if (own == NULL || array == NULL || task == NULL || strcmp(own, array) == 0 || !slurm_is_id(own)) {
        return id;
    }
    return cairn_take_text(&at, array) && cairn_take_text(&at, "_") && strcmp(at, task) == 0 ? own : id;
}

bool slurm_call(const char *const *argv, char **output)
{
    const cairn_scheduler_call call = {
        .child = {.argv = argv, .env = without_defaults}, .timeout = SLURM_CALL_SECONDS, .with_stderr = true};
    char *text = NULL;
    int status = cairn_scheduler_run(&call, &text, NULL);

    if (status == 128 + SIGTERM) { /* Slurm sends that to every process of a job that ends */
        free(text);
        status = cairn_scheduler_run(&call, &text, NULL);
    }
    if (output != NULL) {
        *output = text;
    } else {
        free(text);
    }
    return status == 0;
}

/* Asks about job `id` for a supervisor, which cannot wait long. Returns the output of a command that
 * has succeeded, to be freed, or NULL. */
static char *query(const char *id, const char *const *argv)
{
    const cairn_scheduler_call call = {.child = {.argv = argv, .env = without_defaults},
                                       .timeout = CAIRN_SCHEDULER_QUERY_SECONDS};
    char *output = NULL;

    if (!slurm_is_id(id) || cairn_scheduler_run(&call, &output, NULL) != 0) {
        free(output);
        return NULL;
    }
    return output;
}

/* ---------------------------------------------------------------- parsing */

/* Copies the next word and moves *at past it. Returns false if there is none or it is too long. */
static bool take_word(const char **at, char *word, size_t capacity)
{
    *at += strspn(*at, " \t");
    const size_t length = strcspn(*at, " \t\r\n");

    if (length == 0 || length >= capacity) {
        return false;
    }
    memcpy(word, *at, length);
    word[length] = '\0';
    *at += length;
    return true;
}

/* A state with "*" means that the node does not respond. A "draining" node keeps its jobs, and an
 * "unknown" one has not been contacted since slurmctld started. */
bool cairn_slurm_parse_failed_node(const char *line, char name[CAIRN_HOST_NAME_BYTES],
                                   char state[CAIRN_NODE_STATE_BYTES])
{
    return take_word(&line, name, CAIRN_HOST_NAME_BYTES) && take_word(&line, state, CAIRN_NODE_STATE_BYTES) &&
           line[strspn(line, " \t\r\n")] == '\0' &&
           (strchr(state, '*') != NULL || cairn_starts_with(state, "down") || cairn_starts_with(state, "fail"));
}

bool cairn_slurm_parse_time_left(const char *text, double *seconds)
{
    uint64_t number = 0;
    double sum = 0;

    if (cairn_starts_with(text, "UNLIMITED")) {
        *seconds = HUGE_VAL;
        return true;
    }
    for (bool has_colon = false; cairn_take_u64(&text, &number); text++) {
        sum += (double)number;
        if (*text != '-' && *text != ':') {
            *seconds = sum;
            return has_colon && (*text == '\0' || isspace((unsigned char)*text));
        }
        has_colon = *text == ':';
        sum *= has_colon ? 60 : 24;
    }
    return false;
}

/* "pmix" and "pmix_v4" count as words of their own, but not inside the path in an error message. */
bool cairn_slurm_lists_plugin(const char *text, const char *plugin)
{
    for (const char *at = text; (at = strstr(at, plugin)) != NULL; at++) {
        const unsigned char before = at == text ? ' ' : (unsigned char)at[-1];
        const unsigned char after = (unsigned char)at[strlen(plugin)];

        if ((isspace(before) || before == ',') && (isspace(after) || after == ',' || after == '_' || after == '\0')) {
            return true;
        }
    }
    return false;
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

bool slurm_setting(const char *name, char value[CAIRN_JOB_WORD_BYTES])
{
    char *text = NULL;
    const bool has_answered = slurm_call(CAIRN_ARGV("scontrol", "show", "config"), &text);

    (void)copy_field(has_answered && text != NULL ? text : "", name, " \n", value, CAIRN_JOB_WORD_BYTES);
    free(text);
    return value[0] != '\0';
}

/* salloc runs its command on the login node, or in a job step of its own. */
bool slurm_is_interactive(void)
{
    return cairn_scheduler_current() == &cairn_slurm && getenv("SLURM_JOB_NODELIST") != NULL &&
           cairn_scheduler_has_job() && (getenv("SLURMD_NODENAME") == NULL || getenv("SLURM_STEP_ID") != NULL);
}

bool slurm_is_id(const char *text)
{
    const char *at = text;
    uint32_t number;

    return strlen(text) < CAIRN_JOB_ID_BYTES && cairn_take_u32(&at, &number) &&
           (!cairn_take_text(&at, "_") || cairn_take_u32(&at, &number)) && *at == '\0';
}

void slurm_parse_job(const char *text, cairn_scheduler_job *job)
{
    char word[CAIRN_JOB_WORD_BYTES];
    char started[CAIRN_JOB_WORD_BYTES];
    struct tm end = {0};

    (void)FIELD("JobState", job->state);
    (void)FIELD("Partition", job->partition);
    (void)FIELD("Account", job->account);
    (void)FIELD("QOS", job->qos);
    (void)FIELD("NodeList", job->nodes);
    (void)FIELD("ExcNodeList", job->excluded);
    (void)copy_field(text, "WorkDir", "\n", job->workdir, sizeof job->workdir);
    job->restarts = cairn_leading_u64(FIELD("Restarts", word), 0);
    job->end_time = strptime(FIELD("EndTime", word), "%Y-%m-%dT%T", &end) != NULL ? (double)timegm(&end) : 0;
    job->has_processes = slurm_job_is(job, "RUNNING") || slurm_job_is(job, "SUSPENDED") || slurm_job_is(job, "STOPPED");
    job->is_active = slurm_job_is_active(job);
    job->forbids_requeue = strcmp(FIELD("Requeue", word), "0") == 0;
    job->is_held = strcmp(FIELD("Priority", word), "0") == 0;
    /* While a job leaves its nodes, its state is COMPLETING whatever the cause. */
    const bool is_preempted =
        isdigit((unsigned char)FIELD("PreemptTime", word)[0]) && strcmp(word, FIELD("StartTime", started)) >= 0;

    job->is_interrupted = is_preempted || strcmp(FIELD("Reason", word), "TimeLimit") == 0 ||
                          strcmp(word, "NodeDown") == 0 || slurm_job_is(job, "TIMEOUT") ||
                          slurm_job_is(job, "PREEMPTED") || slurm_job_is(job, "NODE_FAIL");
}

bool slurm_job_is(const cairn_scheduler_job *job, const char *state)
{
    return strcmp(job->state, state) == 0;
}

bool slurm_job_is_active(const cairn_scheduler_job *job)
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

/* ---------------------------------------------------------------- the driver */

static cairn_status read_hosts(cairn_allocation *allocation, cairn_error *error)
{
    const char *const nodes = getenv("SLURM_JOB_NODELIST");
    const char *const tasks = getenv("SLURM_TASKS_PER_NODE");
    cairn_error cause;

    if (nodes == NULL) {
        return CAIRN_OK;
    }
    if (cairn_nodelist_parse(&allocation->nodes, nodes, &cause) != CAIRN_OK) {
        return cairn_fail(error, cause.status, "SLURM_JOB_NODELIST: %s", cause.text);
    }
    allocation->tasks = calloc(allocation->nodes.count, sizeof *allocation->tasks);
    if (allocation->tasks == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the list of hosts");
    }
    if (tasks != NULL && cairn_tasks_parse(allocation->tasks, allocation->nodes.count, tasks, &cause) != CAIRN_OK) {
        return cairn_fail(error, cause.status, "SLURM_TASKS_PER_NODE: %s", cause.text);
    }
    return CAIRN_OK;
}

/* With --no-kill Slurm removes a failed node from the allocation, and never gives it back. */
static bool list_allocated(const char *id, cairn_nodelist *allocated)
{
    char *const output = query(id, CAIRN_ARGV("squeue", "--noheader", "--jobs", cheapest_id(id), "--format=%N"));
    bool is_complete = true;

    /* A heterogeneous job has a line for each component. */
    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        cairn_nodelist listed;

        line[strcspn(line, " \r")] = '\0';
        (void)cairn_nodelist_parse(&listed, line, NULL);
        for (uint32_t i = 0; is_complete && i < listed.count; i++) {
            is_complete = cairn_nodelist_add(allocated, listed.names[i]);
        }
        cairn_nodelist_free(&listed);
    }
    free(output);
    return is_complete && allocated->count > 0;
}

/* A node that does not respond stays in the allocation until SlurmdTimeout, which is long. */
static bool list_hosts(const char *id, cairn_nodelist *allocated, cairn_strings *failed)
{
    const char *const nodes = getenv("SLURM_JOB_NODELIST");
    char name[CAIRN_HOST_NAME_BYTES];
    char state[CAIRN_NODE_STATE_BYTES];

    if (!list_allocated(id, allocated)) {
        return false;
    }
    char *const output = query(id, CAIRN_ARGV("sinfo", "--noheader", "--Node", "--format=%N %T", "--nodes", nodes));
    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (cairn_slurm_parse_failed_node(line, name, state)) {
            cairn_strings_add(failed, "%s %s", name, state);
        }
    }
    free(output);
    return true;
}

static bool read_seconds_left(const char *id, double *seconds)
{
    char *const output = query(id, CAIRN_ARGV("squeue", "--noheader", "--jobs", cheapest_id(id), "--format=%L"));
    const bool has_responded = output != NULL && cairn_slurm_parse_time_left(output, seconds);

    free(output);
    return has_responded;
}

static bool read_job(const char *id, cairn_scheduler_job *job)
{
    char *text = NULL;
    const bool has_succeeded =
        slurm_call(CAIRN_ARGV("scontrol", "show", "job", cheapest_id(id)), &text) && text != NULL && text[0] != '\0';
    const bool has_answered = has_succeeded || (text != NULL && strstr(text, "Invalid job id") != NULL);

    slurm_parse_job(has_succeeded ? text : "", job);
    free(text);
    return has_answered;
}

static bool is_running(const cairn_scheduler_start *start)
{
    char *const output = query(
        start->id, CAIRN_ARGV("squeue", "--noheader", "--jobs", cheapest_id(start->id), "--Format=State,RestartCnt"));
    const char *at = output;
    const bool runs = cairn_take_text(&at, "RUNNING") && cairn_leading_u64(at, UINT64_MAX) == start->restarts;

    free(output);
    return runs;
}

static cairn_requeue_reply requeue(const char *id, bool holds)
{
    char *answer = NULL;
    const bool is_done = slurm_call(CAIRN_ARGV("scontrol", holds ? "requeuehold" : "requeue", id), &answer);
    const bool is_refused = answer != NULL && (strstr(answer, "disabled") != NULL || strstr(answer, "denied") != NULL);

    free(answer);
    if (is_done) {
        return REQUEUE_DONE;
    }
    return is_refused ? REQUEUE_REFUSED : REQUEUE_FAILED;
}

static pid_t set_comment(const char *id, const char *text)
{
    static const char script[] = "old=$(timeout -k $1 $1 squeue --noheader --jobs=\"$2\" --format=%k) || exit; "
                                 "case $old in '' | '(null)' | 'cairn: '*) "
                                 "exec timeout -k $1 $1 scontrol update JobId=\"$2\" Comment=\"cairn: $3\" ;; esac";
    char timeout[16];
    pid_t pid = 0;

    (void)snprintf(timeout, sizeof timeout, "%d", CAIRN_SCHEDULER_QUERY_SECONDS);
    if (slurm_is_id(id)) {
        const cairn_child shell = {.argv = CAIRN_ARGV("sh", "-c", script, "sh", timeout, cheapest_id(id), text),
                                   .env = without_defaults,
                                   .fds = {{0, CAIRN_CHILD_NULL}, {1, CAIRN_CHILD_NULL}, {2, CAIRN_CHILD_NULL}}};

        (void)cairn_child_start(&shell, &pid, NULL);
    }
    return pid;
}

/* mpirun and Hydra start their daemons by srun. */
const cairn_scheduler_driver cairn_slurm_driver = {
    .system = &cairn_slurm,
    /* Every srun would inherit sbatch --export=NONE, and not find the daemons. */
    .for_launcher[SCHEDULER_ANY_LAUNCHER] = {"SLURM_EXPORT_ENV=ALL"},
    /* Otherwise Slurm ends all daemons when one host is lost, and mpirun cannot tell which. */
    .for_launcher[SCHEDULER_OPEN_MPI] = {"SLURM_NO_KILL=set"},
    /* Hydra has one proxy on each host, whose cores the ranks inherit. Without SLURM_NO_KILL a lost
     * host ends the whole step, as it should. */
    .for_launcher[SCHEDULER_HYDRA] = {"SLURM_NTASKS_PER_NODE", "SLURM_DISTRIBUTION", "SLURM_NO_KILL",
                                      "SLURM_CPU_BIND=none"},
    .read_hosts = read_hosts,
    .list_hosts = list_hosts,
    .read_seconds_left = read_seconds_left,
    .read_job = read_job,
    .is_running = is_running,
    .requeue = requeue,
    .set_comment = set_comment,
};
