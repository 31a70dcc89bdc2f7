/* Asks OpenPBS, PBS Professional or Torque by qstat. */
#include "command/scheduler/pbs.h"

#include "command/scheduler/call.h"
#include "command/scheduler/driver.h"
#include "foundation/base/parse.h"
#include "foundation/os/time.h"

#include <math.h>
#include <stdio.h>
#include <time.h>

/* Exit statuses of qstat. The second is for a job in the history. */
#define UNKNOWN_JOB  153
#define FINISHED_JOB 35

/* The value in the line "    NAME = VALUE" of `qstat -f`, with the lines after it; or NULL. An
 * empty line ends a job. */
static const char *find_attribute(const char *text, const char *name)
{
    for (const char *line = strchr(text, '\n'); line != NULL && line[1] != '\n'; line = strchr(line + 1, '\n')) {
        const char *at = line + 1;

        if (cairn_take_text(&at, "    ") && cairn_take_text(&at, name) && cairn_take_text(&at, " = ")) {
            return at;
        }
    }
    return NULL;
}

/* A long value continues after a line break and a tab. */
bool pbs_attribute(const char *text, const char *name, char value[CAIRN_PATH_BYTES])
{
    const char *at = text != NULL ? find_attribute(text, name) : NULL;
    size_t length = 0;

    while (at != NULL && *at != '\0' && length < CAIRN_PATH_BYTES && (cairn_take_text(&at, "\n\t") || *at != '\n')) {
        value[length++] = *at++;
    }
    length = length < CAIRN_PATH_BYTES ? length : 0;
    value[length] = '\0';
    return length > 0;
}

char *pbs_describe(const char *const *ids)
{
    cairn_strings argv = {0};
    char own[CAIRN_JOB_ID_BYTES];
    char *output = NULL;

    cairn_strings_add(&argv, "qstat");
    cairn_strings_add(&argv, "-f");
    for (; *ids != NULL; ids++) {
        cairn_strings_add(&argv, "%s", strlen(*ids) < sizeof own ? cairn_scheduler_own_id(*ids, own) : *ids);
    }
    const int status = argv.has_failed ? -1 : cairn_scheduler_request((const char *const *)argv.items, &output);

    cairn_strings_free(&argv);
    if (status != 0 && status != UNKNOWN_JOB && status != FINISHED_JOB) {
        free(output);
        return NULL;
    }
    return output;
}

/* Torque tells the time that is left. PBS's resources_used.walltime is minutes behind. */
static bool parse_seconds_left(const char *text, double *seconds)
{
    const char *left = find_attribute(text, "Walltime.Remaining");
    const char *limit = find_attribute(text, "Resource_List.walltime");
    const char *const began = find_attribute(text, "stime");
    struct tm date = {0};

    if (limit == NULL) {
        *seconds = HUGE_VAL;
        return find_attribute(text, "job_state") != NULL;
    }
    if (cairn_take_real(&left, seconds)) {
        return true;
    }
    if (began == NULL || strptime(began, "%a %b %d %T %Y", &date) == NULL ||
        !cairn_scheduler_take_time(&limit, seconds)) {
        return false;
    }
    *seconds += (double)timegm(&date) - cairn_clock_seconds(CLOCK_REALTIME);
    return true;
}

static bool read_seconds_left(const char *id, double *seconds)
{
    char *const output = cairn_scheduler_query(CAIRN_ARGV("qstat", "-f", id));
    const bool has_responded = output != NULL && parse_seconds_left(output, seconds);

    free(output);
    return has_responded;
}

/* A job has the state R until its processes have ended. Only its comment shows a qdel, and only the
 * time shows that it has reached its limit. */
static bool read_job(const char *id, cairn_scheduler_job *job)
{
    char *const text = pbs_describe(CAIRN_ARGV(id));
    char value[CAIRN_PATH_BYTES];
    double seconds = 0;

    if (text == NULL) {
        return false;
    }
    if (pbs_attribute(text, "job_state", value)) {
        const char state = job->state[0] = value[0];
        const bool is_deleted = pbs_attribute(text, "comment", value) && strstr(value, " and terminated") != NULL;

        job->is_active = strchr("CFX", state) == NULL;
        job->is_waiting = strchr("HQTW", state) != NULL;
        job->is_interrupted = !is_deleted && !job->is_waiting && parse_seconds_left(text, &seconds) && seconds < 1;
        job->has_processes = strchr("RSU", state) != NULL && !is_deleted && !job->is_interrupted;
    }
    free(text);
    return true;
}

/* Only operators may use qrerun. */
const cairn_scheduler_driver cairn_pbs_driver = {
    .system = &cairn_pbs,
    .read_seconds_left = read_seconds_left,
    .read_job = read_job,
};
