#include "command/scheduler/job.h"

#include "command/scheduler/driver.h"
#include "command/scheduler/host_file.h"
#include "foundation/base/parse.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#define REQUEUE_TRIES    6
#define RETRY_SECONDS    5
#define AWAY_SECONDS_MAX (24 * 3600.0)

static const cairn_scheduler *chosen;
static bool is_requeued_at_exit;

void cairn_scheduler_choose(const cairn_scheduler *system)
{
    chosen = system;
}

static const cairn_scheduler_driver *driver(void)
{
    static const cairn_scheduler_driver none = {0};
    const cairn_scheduler_driver *const *at = cairn_scheduler_drivers;
    const cairn_scheduler *const current = chosen != NULL ? chosen : cairn_scheduler_current();
    const cairn_scheduler *const system = current->commands_of != NULL ? current->commands_of : current;

    while (*at != NULL && (*at)->system != system) {
        at++;
    }
    return *at != NULL ? *at : &none;
}

/* A job's id is not enough in an array: in Slurm the last task has the array's own id, which stands
 * for all tasks. */
cairn_scheduler_start cairn_scheduler_this_start(void)
{
    const char *const *const brackets = cairn_scheduler_current()->task_brackets;
    const char *const array = cairn_scheduler_getenv(SCHEDULER_ARRAY_ID);
    const char *const task = cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK);
    const char *const id = cairn_scheduler_getenv(SCHEDULER_JOB_ID);
    cairn_scheduler_start start = {.restarts = cairn_scheduler_number(SCHEDULER_RESTARTS)};

    if (array != NULL && task != NULL) {
        (void)snprintf(start.id, sizeof start.id, "%s%s%s%s", array, brackets[0], task, brackets[1]);
    } else if (id != NULL) {
        (void)snprintf(start.id, sizeof start.id, "%s", id);
    }
    return start;
}

bool cairn_scheduler_plain_id(const char *text, char id[CAIRN_JOB_ID_BYTES])
{
    uint64_t job;
    uint64_t task;

    if (!cairn_take_u64(&text, &job) || strchr("._[", *text) == NULL) {
        return false;
    }
    const char *at = text + (*text != '\0');

    if (cairn_take_u64(&at, &task) && *at == (*text == '[' ? ']' : '\0')) {
        (void)snprintf(id, CAIRN_JOB_ID_BYTES, "%" PRIu64 "_%" PRIu64, job, task);
    } else {
        (void)snprintf(id, CAIRN_JOB_ID_BYTES, "%" PRIu64, job);
    }
    return true;
}

const char *cairn_scheduler_own_id(const char *id, char own[CAIRN_JOB_ID_BYTES])
{
    const char *const *const brackets = (chosen != NULL ? chosen : cairn_scheduler_current())->task_brackets;
    const int length = (int)strspn(id, "0123456789");

    if (id[length] == '_' && brackets[0] != NULL) {
        (void)snprintf(own, CAIRN_JOB_ID_BYTES, "%.*s%s%s%s", length, id, brackets[0], id + length + 1, brackets[1]);
    } else {
        (void)snprintf(own, CAIRN_JOB_ID_BYTES, "%s", id);
    }
    return own;
}

/* ---------------------------------------------------------------- hosts and time */

cairn_status cairn_allocation_read(cairn_allocation *allocation, cairn_error *error)
{
    uint64_t total = 0;

    *allocation = (cairn_allocation){0};
    if (!cairn_scheduler_has_job()) {
        return CAIRN_OK;
    }
    const cairn_status status =
        (driver()->read_hosts != NULL ? driver()->read_hosts : cairn_host_file_read)(allocation, error);
    if (status != CAIRN_OK || allocation->nodes.count == 0) {
        return status;
    }
    for (uint32_t i = 0; i < allocation->nodes.count; i++) {
        allocation->tasks[i] = allocation->tasks[i] > 0 ? allocation->tasks[i] : 1;
        total += allocation->tasks[i];
    }
    const uint64_t requested = allocation->ranks > 0 ? allocation->ranks : cairn_scheduler_number(SCHEDULER_TASKS);
    allocation->ranks = (uint32_t)(requested > 0 && requested < UINT32_MAX ? requested : total);
    return CAIRN_OK;
}

void cairn_allocation_free(cairn_allocation *allocation)
{
    cairn_nodelist_free(&allocation->nodes);
    free(allocation->tasks);
    allocation->tasks = NULL;
}

/* The end that the system has last reported, by cairn_monotonic, or 0. */
static double reported_end;

bool cairn_allocation_end_was_reported(void)
{
    return reported_end != 0;
}

bool cairn_allocation_ask_seconds_left(double *seconds)
{
    const cairn_scheduler_start start = cairn_scheduler_this_start();

    if (start.id[0] == '\0' || driver()->read_seconds_left == NULL || !driver()->read_seconds_left(start.id, seconds)) {
        return false;
    }
    reported_end = cairn_monotonic() + *seconds;
    return true;
}

double cairn_allocation_seconds_left(void)
{
    double left = 0;

    if (cairn_allocation_ask_seconds_left(&left)) {
        return left;
    }
    const double end = cairn_config_end_time();

    if (end > 0) {
        return end - cairn_clock_seconds(CLOCK_REALTIME);
    }
    return cairn_allocation_end_was_reported() ? reported_end - cairn_monotonic() : HUGE_VAL;
}

bool cairn_scheduler_list_hosts(cairn_nodelist *allocated, cairn_strings *failed)
{
    const cairn_scheduler_start start = cairn_scheduler_this_start();

    *allocated = (cairn_nodelist){0};
    *failed = (cairn_strings){0};
    return start.id[0] != '\0' && driver()->list_hosts != NULL && driver()->list_hosts(start.id, allocated, failed);
}

void cairn_scheduler_prepare_launcher(cairn_scheduler_launcher launcher, cairn_strings *environment)
{
    for (const char *const *change = driver()->for_launcher[launcher]; *change != NULL; change++) {
        cairn_strings_remove(environment, *change);
        cairn_strings_add(environment, "%s", *change);
    }
}

/* ---------------------------------------------------------------- the job's fate */

bool cairn_scheduler_read_job(const char *id, cairn_scheduler_job *job)
{
    *job = (cairn_scheduler_job){0};
    if (driver()->read_job == NULL || !driver()->read_job(id, job)) {
        return false;
    }
    CAIRN_DEBUG(DEBUG_BATCH, "job %s is %s after %" PRIu64 " restarts%s%s", id,
                job->state[0] != '\0' ? job->state : "unknown", job->restarts,
                job->is_interrupted ? ", was interrupted" : "", job->forbids_requeue ? ", cannot be requeued" : "");
    return true;
}

cairn_scheduler_fate cairn_scheduler_fate_of(const cairn_scheduler_start *start, cairn_scheduler_job *job)
{
    if (!cairn_scheduler_read_job(start->id, job)) {
        return FATE_SILENT;
    }
    if (job->is_waiting || (job->state[0] != '\0' && job->restarts != start->restarts)) {
        return FATE_REQUEUED;
    }
    if (job->has_processes) {
        return FATE_RUNNING;
    }
    return job->is_interrupted ? FATE_INTERRUPTED : FATE_CANCELLED;
}

/* Each try asks first, so that a start on a node that was cut off does not requeue a later one. */
cairn_scheduler_fate cairn_scheduler_requeue(const cairn_scheduler_start *start, bool holds)
{
    cairn_scheduler_job job;

    for (int tries = 1;; tries++) {
        const cairn_scheduler_fate fate = cairn_scheduler_fate_of(start, &job);

        if (fate == FATE_REQUEUED || fate == FATE_CANCELLED || job.forbids_requeue || driver()->requeue == NULL) {
            return fate;
        }
        const cairn_requeue_reply reply = fate != FATE_SILENT ? driver()->requeue(start->id, holds) : REQUEUE_FAILED;

        if (reply != REQUEUE_FAILED || tries == REQUEUE_TRIES) {
            is_requeued_at_exit = reply == REQUEUE_AT_EXIT;
            return reply == REQUEUE_DONE || is_requeued_at_exit ? FATE_REQUEUED : fate;
        }
        cairn_sleep(RETRY_SECONDS);
    }
}

int cairn_scheduler_exit_status(int status)
{
    return is_requeued_at_exit ? driver()->requeue_status : status;
}

bool cairn_scheduler_pause(double silent_since)
{
    if (driver()->read_job == NULL || cairn_monotonic() - silent_since > AWAY_SECONDS_MAX) {
        return false;
    }
    cairn_sleep(RETRY_SECONDS);
    return true;
}

bool cairn_scheduler_job_runs(void)
{
    const cairn_scheduler_start start = cairn_scheduler_this_start();
    cairn_scheduler_job job;

    if (start.id[0] == '\0') {
        return false;
    }
    if (driver()->is_running != NULL) {
        return driver()->is_running(&start);
    }
    return driver()->read_job == NULL || cairn_scheduler_fate_of(&start, &job) == FATE_RUNNING;
}

pid_t cairn_scheduler_set_comment(const char *text)
{
    const cairn_scheduler_start start = cairn_scheduler_this_start();
    const cairn_scheduler_driver *const own = driver();

    if (start.id[0] == '\0' || own->set_comment == NULL) {
        return 0;
    }
    CAIRN_DEBUG(DEBUG_BATCH, "setting the comment of job %s: %s", start.id, text);
    return own->set_comment(start.id, text);
}
