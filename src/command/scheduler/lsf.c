/* Asks LSF by bjobs. */
#include "command/scheduler/call.h"
#include "command/scheduler/driver.h"
#include "command/scheduler/host_file.h"
#include "foundation/base/parse.h"

#include <math.h>

#define MINUTE 60

extern const cairn_scheduler cairn_lsf;

/* Under IBM's Cluster System Management, a job's script runs on a launch node that many jobs share.
 * That node comes first, with one slot, and is not for ranks. */
static cairn_status read_hosts(cairn_allocation *allocation, cairn_error *error)
{
    const cairn_status status = cairn_host_file_read(allocation, error);
    cairn_nodelist *const nodes = &allocation->nodes;

    if (status != CAIRN_OK || getenv("CSM_ALLOCATION_ID") == NULL || nodes->count < 2 || allocation->tasks[0] != 1) {
        return status;
    }
    nodes->count--;
    for (uint32_t i = 0; i < nodes->count; i++) {
        memcpy(nodes->names[i], nodes->names[i + 1], sizeof *nodes->names);
        allocation->tasks[i] = allocation->tasks[i + 1];
        allocation->ranks += allocation->tasks[i];
    }
    return CAIRN_OK;
}

/* Reads a time whose last number counts `unit` seconds. With LSB_HMS_TIME_FORMAT, every field has
 * the form "HOURS:MINUTES:SECONDS" instead. */
static bool take_time(const char **at, double unit, double *seconds)
{
    (void)cairn_take_spaces(at);
    const char *const start = *at;

    if (!cairn_scheduler_take_time(at, seconds)) {
        return false;
    }
    const size_t length = (size_t)(*at - start);

    if (memchr(start, ':', length) == memrchr(start, ':', length)) {
        *seconds *= unit;
    }
    return true;
}

/* The text is like "1440.0/host 16038 second(s)", with the limit in minutes. */
static bool parse_limit(const char *at, double *seconds)
{
    double limit = 0;
    double used = 0;

    if (!take_time(&at, MINUTE, &limit)) {
        *seconds = HUGE_VAL;
        return *at == '-';
    }
    at += strcspn(at, " ");
    if (!take_time(&at, 1, &used)) {
        return false;
    }
    *seconds = limit > 0 ? limit - used : HUGE_VAL;
    return true;
}

static bool read_limit(const char *id, double *seconds)
{
    char *const output = cairn_scheduler_query(CAIRN_ARGV("bjobs", "-noheader", "-o", "runtimelimit run_time", id));
    const bool has_responded = output != NULL && parse_limit(output, seconds);

    free(output);
    return has_responded;
}

/* "HOURS:MINUTES L" is the time until the run limit, and so is that with X, after an estimate has
 * passed. E marks the time until the estimate, which ends no job but hides a later limit. "-" means
 * that there is no limit. */
static bool read_seconds_left(const char *id, double *seconds)
{
    char *const output = cairn_scheduler_query(CAIRN_ARGV("bjobs", "-noheader", "-o", "time_left", id));
    const char *at = output != NULL ? output : "";
    const bool has_time = take_time(&at, MINUTE, seconds);
    const char mark = at[strspn(at, " ")];

    free(output);
    if (!has_time) {
        *seconds = HUGE_VAL;
        return mark == '-';
    }
    return mark == 'L' || mark == 'X' || read_limit(id, seconds);
}

const cairn_scheduler_driver cairn_lsf_driver = {
    .system = &cairn_lsf,
    .read_hosts = read_hosts,
    .read_seconds_left = read_seconds_left,
};
