/* Asks OpenPBS, PBS Professional or Torque by qstat. */
#include "command/scheduler/call.h"
#include "command/scheduler/driver.h"
#include "foundation/base/parse.h"
#include "foundation/os/time.h"

#include <math.h>
#include <time.h>

extern const cairn_scheduler cairn_pbs;

/* The value in the line "    NAME = VALUE" of `qstat -f`, with the lines after it; or NULL. */
static const char *find_attribute(const char *text, const char *name)
{
    for (const char *line = strchr(text, '\n'); line != NULL; line = strchr(line + 1, '\n')) {
        const char *at = line + 1;

        if (cairn_take_text(&at, "    ") && cairn_take_text(&at, name) && cairn_take_text(&at, " = ")) {
            return at;
        }
    }
    return NULL;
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

const cairn_scheduler_driver cairn_pbs_driver = {
    .system = &cairn_pbs,
    .read_seconds_left = read_seconds_left,
};
