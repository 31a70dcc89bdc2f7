#include "command/supervisor/launcher/slurm.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>

#define JOB_NAME_BYTES 64

/* ---------------------------------------------------------------- the allocation */

cairn_status cairn_allocation_read(cairn_allocation *allocation, cairn_error *error)
{
    const char *const nodes = getenv("SLURM_JOB_NODELIST");
    const char *const tasks = getenv("SLURM_TASKS_PER_NODE");
    cairn_error cause;
    uint64_t total = 0;

    *allocation = (cairn_allocation){0};
    if (getenv("SLURM_JOB_ID") == NULL || nodes == NULL) {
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
    for (uint32_t i = 0; i < allocation->nodes.count; i++) {
        allocation->tasks[i] = allocation->tasks[i] > 0 ? allocation->tasks[i] : 1;
        total += allocation->tasks[i];
    }
    const uint64_t requested = cairn_leading_u64(getenv("SLURM_NTASKS"), 0);
    allocation->ranks = (uint32_t)(requested > 0 && requested < UINT32_MAX ? requested : total);
    return CAIRN_OK;
}

void cairn_allocation_free(cairn_allocation *allocation)
{
    cairn_nodelist_free(&allocation->nodes);
    free(allocation->tasks);
    allocation->tasks = NULL;
}

cairn_status cairn_allocation_write_hostfile(const cairn_allocation *allocation, const char *path, cairn_error *error)
{
    FILE *const file = fopen(path, "we");

    if (file == NULL) {
        return cairn_fail_errno(error, errno, path, "cannot be written");
    }
    fprintf(file, "# the allocation of Slurm job %s\n", getenv("SLURM_JOB_ID"));
    for (uint32_t i = 0; i < allocation->nodes.count; i++) {
        fprintf(file, "%s slots=%u\n", allocation->nodes.names[i], allocation->tasks[i]);
    }
    return fclose(file) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "cannot be written");
}

bool cairn_allocation_parse_hostfile(cairn_allocation *allocation, const char *text, uint32_t slots)
{
    char line[1024];
    char name[CAIRN_HOSTFILE_NAME_BYTES];

    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n') {
        uint32_t own = slots;

        (void)snprintf(line, sizeof line, "%.*s", (int)strcspn(text, "\n"), text);
        if (!cairn_hostfile_parse_line(line, name, &own)) {
            continue;
        }
        if (!CAIRN_RESIZE(allocation->tasks, allocation->nodes.count + 1) ||
            !cairn_nodelist_add(&allocation->nodes, name)) {
            return false;
        }
        allocation->tasks[allocation->nodes.count - 1] = own;
    }
    return true;
}

bool cairn_slurm_was_requeued(void)
{
    return getenv("SLURM_JOB_ID") != NULL && cairn_leading_u64(getenv("SLURM_RESTART_COUNT"), 0) > 0;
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

/* ---------------------------------------------------------------- queries */

/* Writes the name of this job for Slurm's commands. SLURM_JOB_ID is not enough in an array: the
 * last task has the array's own id, which stands for all tasks. Returns false outside a job. */
static bool name_job(char name[JOB_NAME_BYTES])
{
    const char *const array = getenv("SLURM_ARRAY_JOB_ID");
    const char *const task = getenv("SLURM_ARRAY_TASK_ID");
    const char *const id = getenv("SLURM_JOB_ID");
    const int length = array != NULL && task != NULL ? snprintf(name, JOB_NAME_BYTES, "%s_%s", array, task)
                                                     : snprintf(name, JOB_NAME_BYTES, "%s", id != NULL ? id : "");

    return length > 0 && length < JOB_NAME_BYTES && name[strspn(name, "0123456789_")] == '\0';
}

/* Returns the output of a command that has succeeded, to be freed, or NULL. */
static char *query(const char *const *argv)
{
    char *output = NULL;

    if (cairn_child_run(&(cairn_child){.argv = argv}, false, CAIRN_SLURM_TIMEOUT, &output, NULL) != 0) {
        free(output);
        return NULL;
    }
    return output;
}

/* Sets is_listed[i] for each node i that is in `listed`. The two lists usually have the same order,
 * so each search continues where the previous one ended. */
static void mark_listed(const cairn_nodelist *nodes, const cairn_nodelist *listed, bool *is_listed)
{
    uint32_t at = 0;

    for (uint32_t i = 0; i < listed->count; i++) {
        for (uint32_t tried = 0; tried < nodes->count; tried++, at = (at + 1) % nodes->count) {
            if (strcmp(nodes->names[at], listed->names[i]) == 0) {
                is_listed[at] = true;
                break;
            }
        }
    }
}

/* With --no-kill Slurm removes a failed node from the allocation, and never gives it back. Returns
 * false if Slurm does not respond. */
static bool find_removed(const cairn_nodelist *nodes, cairn_hosts *hosts, cairn_console *console)
{
    char job[JOB_NAME_BYTES];
    bool *const is_listed = calloc(nodes->count, sizeof *is_listed);
    char *const output = is_listed != NULL && name_job(job)
                             ? query(CAIRN_ARGV("squeue", "--noheader", "--jobs", job, "--format=%N"))
                             : NULL;
    bool has_responded = false;

    /* A heterogeneous job has a line for each component. */
    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        cairn_nodelist listed;

        line[strcspn(line, " \r")] = '\0';
        if (cairn_nodelist_parse(&listed, line, NULL) == CAIRN_OK) {
            mark_listed(nodes, &listed, is_listed);
            cairn_nodelist_free(&listed);
            has_responded = true;
        }
    }
    for (uint32_t i = 0; has_responded && i < nodes->count; i++) {
        if (!is_listed[i] && !cairn_hosts_is_lost(hosts, nodes->names[i])) {
            cairn_console_print(console, CAIRN_NOTE, "host %s is not in the allocation any more", nodes->names[i]);
            cairn_hosts_mark_lost(hosts, nodes->names[i]);
        }
    }
    free(output);
    free(is_listed);
    return has_responded;
}

/* A node that does not respond stays in the allocation until SlurmdTimeout, which is long. */
static void find_unresponsive(cairn_hosts *hosts, cairn_console *console)
{
    char *const output =
        query(CAIRN_ARGV("sinfo", "--noheader", "--Node", "--format=%N %T", "--nodes", getenv("SLURM_JOB_NODELIST")));
    char name[CAIRN_HOST_NAME_BYTES];
    char state[CAIRN_NODE_STATE_BYTES];

    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (cairn_slurm_parse_failed_node(line, name, state) && !cairn_hosts_is_lost(hosts, name)) {
            cairn_console_print(console, CAIRN_NOTE, "Slurm reports host %s as %s", name, state);
            cairn_hosts_mark_lost(hosts, name);
        }
    }
    free(output);
}

bool cairn_allocation_find_lost(const cairn_allocation *allocation, cairn_hosts *hosts, cairn_console *console)
{
    const uint32_t known = hosts->lost.count;

    if (allocation->nodes.count > 0 && find_removed(&allocation->nodes, hosts, console)) {
        find_unresponsive(hosts, console);
    }
    return hosts->lost.count > known;
}

double cairn_allocation_seconds_left(void)
{
    char job[JOB_NAME_BYTES];
    char *const output = name_job(job) ? query(CAIRN_ARGV("squeue", "--noheader", "--jobs", job, "--format=%L")) : NULL;
    double left = 0;
    const bool has_responded = output != NULL && cairn_slurm_parse_time_left(output, &left);

    free(output);
    if (has_responded) {
        return left;
    }
    const double end = cairn_config_end_time();
    return end > 0 ? end - cairn_clock_seconds(CLOCK_REALTIME) : HUGE_VAL;
}

bool cairn_slurm_job_runs(void)
{
    char job[JOB_NAME_BYTES];
    char *const output =
        name_job(job) ? query(CAIRN_ARGV("squeue", "--noheader", "--jobs", job, "--Format=State,RestartCnt")) : NULL;
    const char *at = output;
    const bool runs = cairn_take_text(&at, "RUNNING") &&
                      cairn_leading_u64(at, UINT64_MAX) == cairn_leading_u64(getenv("SLURM_RESTART_COUNT"), 0);

    free(output);
    return runs;
}

void cairn_slurm_set_comment(const char *text)
{
    static const char script[] = "old=$(timeout $1 squeue --noheader --jobs=\"$2\" --format=%k) || exit; "
                                 "case $old in '' | '(null)' | 'cairn: '*) "
                                 "exec timeout $1 scontrol update JobId=\"$2\" Comment=\"cairn: $3\" ;; esac";
    char job[JOB_NAME_BYTES];
    char timeout[16];
    pid_t pid;

    (void)snprintf(timeout, sizeof timeout, "%d", CAIRN_SLURM_TIMEOUT);
    if (name_job(job)) {
        const cairn_child shell = {.argv = CAIRN_ARGV("sh", "-c", script, "sh", timeout, job, text),
                                   .fds = {{0, CAIRN_CHILD_NULL}, {1, CAIRN_CHILD_NULL}, {2, CAIRN_CHILD_NULL}}};

        (void)cairn_child_start(&shell, &pid, NULL);
    }
}
