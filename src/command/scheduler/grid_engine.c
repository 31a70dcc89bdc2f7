/* Asks Grid Engine by qstat. */
#include "command/scheduler/grid_engine.h"

#include "command/scheduler/call.h"
#include "command/scheduler/driver.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONFIG_BYTES_MAX ((size_t)16 << 20)

/* A job's PATH need not have Grid Engine's commands. */
static const char *find_command(char path[CAIRN_PATH_BYTES], const char *name)
{
    const char *const directory = getenv("SGE_BINARY_PATH");

    return directory != NULL && access(cairn_path_join(path, directory, name), X_OK) == 0 ? path : name;
}

const char *grid_engine_setting(const char *name, char value[CAIRN_PATH_BYTES])
{
    const char *const spool = getenv("SGE_JOB_SPOOL_DIR");
    char *text = NULL;

    (void)(spool != NULL &&
           cairn_file_read(cairn_path_join(value, spool, "config"), CONFIG_BYTES_MAX, &text, NULL, NULL));
    value[0] = '\0';
    for (char *rest = text; rest != NULL;) {
        const char *line = strsep(&rest, "\n");

        if (cairn_take_text(&line, name) && cairn_take_text(&line, "=")) {
            (void)snprintf(value, CAIRN_PATH_BYTES, "%s", line);
        }
    }
    free(text);
    return value;
}

/* ---------------------------------------------------------------- the time */

/* The lowest s_rt or h_rt in a text. "infinity" is not read as a time. */
static double lowest_limit(const char *text)
{
    double lowest = HUGE_VAL;

    for (; *text != '\0'; text++) {
        const char *at = text + 1;
        double seconds;

        if (strchr(" ,:", *text) != NULL && (cairn_take_text(&at, "h_rt=") || cairn_take_text(&at, "s_rt=")) &&
            cairn_scheduler_take_time(&at, &seconds)) {
            lowest = fmin(lowest, seconds);
        }
    }
    return lowest;
}

/* `qstat -j` has the line "hard resource_list: h_rt=3600,...", in some versions with "hard_". */
static bool read_requested_limit(const char *qstat, double *limit)
{
    char *const output = cairn_scheduler_query(CAIRN_ARGV(qstat, "-j", cairn_scheduler_getenv(SCHEDULER_JOB_ID)));
    const bool has_responded = output != NULL;

    *limit = HUGE_VAL;
    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *at = line;

        if (cairn_take_text(&at, "hard resource_list") || cairn_take_text(&at, "hard_resource_list")) {
            *limit = fmin(*limit, lowest_limit(at));
        }
    }
    free(output);
    return has_responded;
}

static bool read_queue_limit(const char *qstat, double *limit)
{
    const char *const queue = getenv("QUEUE");
    char host[CAIRN_HOST_NAME_BYTES];
    char instance[2 * CAIRN_JOB_WORD_BYTES];

    (void)snprintf(instance, sizeof instance, "%s@%s", queue != NULL ? queue : "*", cairn_host_name(host));
    char *const output = cairn_scheduler_query(CAIRN_ARGV(qstat, "-F", "h_rt,s_rt", "-q", instance));
    const bool has_responded = output != NULL;

    *limit = has_responded ? lowest_limit(output) : HUGE_VAL;
    free(output);
    return has_responded;
}

/* Both the job and its queue may have limits. sge_execd writes the file `config` at the job's
 * start. */
static bool read_seconds_left(const char *id, double *seconds)
{
    const char *const spool = getenv("SGE_JOB_SPOOL_DIR");
    char path[CAIRN_PATH_BYTES];
    struct stat config;
    double requested;
    double of_queue;

    (void)id;
    if (spool == NULL || stat(cairn_path_join(path, spool, "config"), &config) != 0) {
        return false;
    }
    const char *const qstat = find_command(path, "qstat");

    if (!read_requested_limit(qstat, &requested)) {
        return false;
    }
    if (!read_queue_limit(qstat, &of_queue) && isinf(requested)) {
        return false;
    }
    *seconds = (double)config.st_mtime + fmin(requested, of_queue) - cairn_clock_seconds(CLOCK_REALTIME);
    return true;
}

/* ---------------------------------------------------------------- the job's fate */

/* The options override those of the user's .sge_qstat. */
static char *read_queue(void)
{
    char path[CAIRN_PATH_BYTES];
    char user[CAIRN_USER_NAME_BYTES];
    char *output = NULL;

    if (cairn_scheduler_request(
            CAIRN_ARGV(find_command(path, "qstat"), "-u", cairn_user_name(user, getuid()), "-s", "prs"), &output) !=
        0) {
        free(output);
        return NULL;
    }
    return output;
}

typedef struct queue_row {
    uint64_t job;
    const char *state;
    const char *tasks; /* the last word, which in an array is like "3" or "5,7-19:2" */
} queue_row;

/* The columns are the id, priority, name, user and state, and then others. */
static bool parse_row(char *line, queue_row *row)
{
    char *rest = NULL;
    size_t column = 0;

    *row = (queue_row){0};
    if (!cairn_parse_u64(strtok_r(line, " ", &rest), 0, UINT64_MAX, &row->job)) {
        return false;
    }
    for (const char *word; (word = strtok_r(NULL, " ", &rest)) != NULL;) {
        row->state = ++column == 4 ? word : row->state;
        row->tasks = word;
    }
    return row->state != NULL;
}

static bool has_task(const char *ranges, uint64_t task)
{
    uint64_t first;

    while (cairn_take_u64(&ranges, &first)) {
        uint64_t last = first;
        uint64_t step = 1;

        (void)(cairn_take_text(&ranges, "-") && cairn_take_u64(&ranges, &last));
        (void)(cairn_take_text(&ranges, ":") && cairn_take_u64(&ranges, &step));
        if (task >= first && task <= last && step > 0 && (task - first) % step == 0) {
            return true;
        }
        (void)cairn_take_text(&ranges, ",");
    }
    return false;
}

/* A job in the state E waits for its user. */
char *grid_engine_list_jobs(void)
{
    char *const queue = read_queue();
    cairn_pack ids = {0};
    queue_row row;

    if (queue == NULL) {
        return NULL;
    }
    for (char *rest = queue; rest != NULL;) {
        if (parse_row(strsep(&rest, "\n"), &row) && strchr(row.state, 'E') == NULL) {
            cairn_pack_printf(&ids, "%" PRIu64 "\n", row.job);
        }
    }
    free(queue);
    return cairn_pack_string(&ids);
}

static bool read_state(const char *id, char state[CAIRN_JOB_WORD_BYTES])
{
    char *const queue = read_queue();
    const bool has_responded = queue != NULL;
    const char *const task = strchr(id, '_');
    queue_row row;

    for (char *rest = queue; rest != NULL && state[0] == '\0';) {
        if (parse_row(strsep(&rest, "\n"), &row) && row.job == cairn_leading_u64(id, 0) &&
            (task == NULL || has_task(row.tasks, cairn_leading_u64(task + 1, 0)))) {
            (void)snprintf(state, CAIRN_JOB_WORD_BYTES, "%s", row.state);
        }
    }
    free(queue);
    return has_responded;
}

static bool is_overdue(void)
{
    double seconds = 0;

    return read_seconds_left("", &seconds) && seconds < 1;
}

/* Many sites allow no qstat on their compute nodes. A job that cannot ask counts as running: at
 * worst it asks in vain to be requeued, since Grid Engine ignores that after qdel. */
static bool read_job(const char *id, cairn_scheduler_job *job)
{
    char plain[CAIRN_JOB_ID_BYTES] = "";
    char own[CAIRN_JOB_ID_BYTES];

    (void)cairn_scheduler_plain_id(id, plain);
    const bool is_own = cairn_scheduler_plain_id(cairn_scheduler_this_start().id, own) && strcmp(own, plain) == 0;

    if (!read_state(plain, job->state)) {
        if (!is_own) {
            return false;
        }
        (void)snprintf(job->state, sizeof job->state, "%s", cairn_scheduler_was_requeued() ? "Rr" : "r");
    }
    const bool is_deleted = strchr(job->state, 'd') != NULL;

    job->is_active = job->state[0] != '\0';
    job->is_waiting = strchr(job->state, 'q') != NULL;
    job->restarts = is_deleted ? cairn_scheduler_number(SCHEDULER_RESTARTS) : strchr(job->state, 'R') != NULL;
    job->has_processes = job->is_active && !job->is_waiting && !is_deleted;
    job->is_interrupted = job->has_processes && is_own && is_overdue();
    job->has_processes = job->has_processes && !job->is_interrupted;
    return true;
}

/* The exit status has no effect after h_rt, or with FORBID_RESCHEDULE. qmod needs a job with -r y,
 * and the next start may begin before this one has ended. */
static cairn_requeue_reply requeue(const char *id, bool holds)
{
    char path[CAIRN_PATH_BYTES];
    char own[CAIRN_JOB_ID_BYTES];
    char *output = NULL;

    (void)holds;
    if (strcmp(grid_engine_setting("forbid_reschedule", path), "1") != 0 && !is_overdue()) {
        return REQUEUE_AT_EXIT;
    }
    const int status = cairn_scheduler_request(
        CAIRN_ARGV(find_command(path, "qmod"), "-rj", cairn_scheduler_own_id(id, own)), &output);
    const bool is_done = status == 0 && strstr(output, "Pushed rescheduling") != NULL;

    free(output);
    return is_done ? REQUEUE_DONE : REQUEUE_REFUSED;
}

const cairn_scheduler_driver cairn_grid_engine_driver = {
    .system = &cairn_grid_engine,
    .read_seconds_left = read_seconds_left,
    .read_job = read_job,
    .requeue_status = GRID_ENGINE_REQUEUE_STATUS,
    .requeue = requeue,
};
