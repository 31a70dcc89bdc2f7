/* A script's `sbatch --wait` may be interrupted by the end of the script's own job, and must not
 * submit its job again after the resume. So the step records the id that sbatch prints. A later
 * start of the step polls Slurm until that job has ended, and exits as sbatch would have.
 *
 * slurmctld soon forgets a job that has ended, and then the accounting is asked. On a cluster
 * without accounting, a small helper job waits for the end and records the status. */
#include "command/cli/sbatch/script/wait.h"

#include "command/cli/sbatch/control.h"
#include "command/cli/sbatch/fields.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/command.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/inexact.h"

#include <math.h>
#include <unistd.h>

#define POLL_SECONDS_MAX 32.0 /* as in sbatch */
#define ACCOUNTING_TRIES 20

/* What Slurm says about a job, or about all tasks of an array. */
typedef struct outcome {
    bool is_known, is_active, is_array;
    int status; /* the highest */
} outcome;

bool script_wait_record(const char *step, const char *output)
{
    char id[CAIRN_JOB_ID_BYTES];
    char cluster[CAIRN_JOB_WORD_BYTES];
    const batch_awaited awaited = {.job = id, .cluster = cluster};

    if (!slurm_parse_submitted(output, id, cluster) || output[strlen(output) - 1] != '\n') {
        return false;
    }
    /* The line with the id is not printed again. */
    return cairn_sync_descriptor(STDOUT_FILENO) == 0 && FIELDS_WRITE(step, &awaited, NULL) == CAIRN_OK;
}

/* ---------------------------------------------------------------- asking Slurm */

/* `code` is "STATUS:SIGNAL". sbatch exits with 1 for a job that a signal has ended. */
static void add_task(outcome *o, const cairn_scheduler_job *job, const char *code)
{
    uint32_t status = 0;
    uint32_t signal = 0;
    const bool is_exit =
        cairn_take_u32(&code, &status) && cairn_take_text(&code, ":") && cairn_take_u32(&code, &signal) && signal == 0;
    const int own = is_exit ? (int)(status & UINT8_MAX) : CAIRN_EXIT_FAILURE;

    o->is_known = true;
    if (slurm_job_is_active(job)) {
        o->is_active = true;
    } else if (own > o->status) {
        o->status = own;
    }
}

/* While slurmctld does not respond, the job counts as active. */
static outcome ask_controller(const char *id)
{
    cairn_scheduler_job job;
    char *text = NULL;
    const bool has_replied = slurm_call(CAIRN_ARGV("scontrol", "--oneliner", "show", "job", id), &text);
    outcome o = {.is_active = !has_replied && (text == NULL || strstr(text, "Invalid job id") == NULL)};

    for (char *rest = has_replied ? text : NULL, *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *const code = strstr(line, " ExitCode=");

        if (cairn_starts_with(line, "JobId=") && code != NULL) {
            slurm_parse_job(line, &job);
            add_task(&o, &job, code + strlen(" ExitCode="));
            o.is_array = o.is_array || strstr(line, " ArrayJobId=") != NULL;
        }
    }
    free(text);
    return o;
}

static outcome ask_accounting(const char *id)
{
    cairn_scheduler_job job = {0};
    char *text = NULL;
    const bool has_replied = slurm_call(
        CAIRN_ARGV("sacct", "--noheader", "--allocations", "--parsable2", "--format=State,ExitCode", "--jobs", id),
        &text);
    outcome o = {0};

    for (char *rest = has_replied ? text : NULL, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (strchr(line, '|') != NULL) {
            (void)snprintf(job.state, sizeof job.state, "%.*s", (int)strcspn(line, " |"), line);
            add_task(&o, &job, strchr(line, '|') + 1);
        }
    }
    free(text);
    return o;
}

static bool has_accounting(void)
{
    char type[CAIRN_JOB_WORD_BYTES];

    return slurm_setting("AccountingStorageType", type) && strstr(type, "slurmdbd") != NULL;
}

/* ---------------------------------------------------------------- after a resume */

/* slurmctld forgets a job, and each task of an array, a few minutes after its end. Returns false if
 * the accounting has yet to tell. */
static bool complete(const char *step, const char *id, bool may_retry, outcome *o)
{
    batch_awaited awaited = {0};

    if (o->is_known && !o->is_array) {
        return true;
    }
    if (has_accounting()) {
        const outcome booked = ask_accounting(id);

        if (booked.is_known && !booked.is_active) {
            *o = booked;
            return true;
        }
        return !may_retry;
    }
    (void)FIELDS_READ(step, &awaited, NULL);
    if (awaited.status.is_set) {
        o->is_known = true;
        o->is_array = awaited.is_array;
        o->status = (int)fmax(o->status, (double)awaited.status.value);
    }
    FIELDS_FREE(&awaited);
    return true;
}

static int conclude(const char *step, const char *id, outcome o)
{
    if (!o.is_known) {
        cairn_inexact_record(&(cairn_inexact){.dir = step},
                             "job %s has ended while the run was stopped, and Slurm has forgotten its exit status. The "
                             "sbatch that waits for it fails in the script",
                             id);
        (void)dprintf(STDERR_FILENO, "sbatch: error: the exit status of job %s is unknown\n", id);
        return CAIRN_EXIT_FAILURE;
    }
    if (o.is_array && o.status == CAIRN_EXIT_OK) {
        cairn_inexact_record(
            &(cairn_inexact){.dir = step},
            "without accounting, Slurm may have forgotten tasks of array %s that ended while the run was "
            "stopped. The status of the sbatch that waits for it covers only the others",
            id);
    }
    return o.status;
}

static cairn_status await_job(const char *step, const char *id, int *result)
{
    int highest = 0;
    int tries = 0;

    for (uint32_t polls = 0;; polls++) {
        outcome o = ask_controller(id);

        highest = o.status = o.status > highest ? o.status : highest;
        if (!o.is_active && complete(step, id, ++tries < ACCOUNTING_TRIES, &o)) {
            *result = conclude(step, id, o);
            return CAIRN_OK;
        }
        const cairn_status status = cairn_step_pause(step, fmin(1 + polls, POLL_SECONDS_MAX), result);

        if (status != CAIRN_E_AGAIN) {
            return status;
        }
    }
}

cairn_status script_wait_continue(const char *step, int *result, cairn_error *error)
{
    batch_awaited awaited = {0};
    cairn_status status = FIELDS_READ(step, &awaited, error);

    if (awaited.cluster != NULL && awaited.cluster[0] != '\0') {
        (void)setenv("SLURM_CLUSTERS", awaited.cluster, 1);
    }
    status = status == CAIRN_OK ? await_job(step, awaited.job, result) : status;
    FIELDS_FREE(&awaited);
    return status;
}

/* ---------------------------------------------------------------- without accounting */

void script_wait_leave(const char *step)
{
    char name[2 * CAIRN_JOB_ID_BYTES];
    char option[2 * CAIRN_JOB_ID_BYTES];
    char helper[CAIRN_JOB_ID_BYTES];
    char path[CAIRN_PATH_BYTES];
    batch_awaited awaited = {0};
    cairn_scheduler_job job;

    (void)FIELDS_READ(step, &awaited, NULL);
    if (awaited.job != NULL && !awaited.has_helper && !has_accounting() &&
        cairn_scheduler_read_job(awaited.job, &job) && realpath(step, path) != NULL) {
        (void)snprintf(name, sizeof name, "cairn-wait-%s", awaited.job);
        (void)snprintf(option, sizeof option, "--dependency=afterany:%s", awaited.job);
        awaited.has_helper = true;
        if (FIELDS_WRITE(step, &awaited, NULL) == CAIRN_OK) {
            (void)slurm_submit_helper(&job, name, option, CAIRN_ARGV("note-end", path, awaited.job), helper);
        }
    }
    FIELDS_FREE(&awaited);
}

/* A new run may have the step's directory by now. */
int script_wait_note_end(const char *step, const char *id)
{
    const outcome o = ask_controller(id);
    batch_awaited awaited = {0};
    cairn_status status = CAIRN_OK;

    (void)FIELDS_READ(step, &awaited, NULL);
    if (o.is_known && fields_equal(awaited.job, id)) {
        awaited.status = (optional_number){true, (uint64_t)o.status};
        awaited.is_array |= o.is_array;
        status = FIELDS_WRITE(step, &awaited, NULL);
    }
    FIELDS_FREE(&awaited);
    return cairn_exit_code(status);
}
