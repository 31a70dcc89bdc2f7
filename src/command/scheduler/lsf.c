/* Asks LSF by bjobs. */
#include "command/scheduler/call.h"
#include "command/scheduler/driver.h"
#include "foundation/base/parse.h"

#include <math.h>

extern const cairn_scheduler cairn_lsf;

/* "HOURS:MINUTES L" is the time until the run limit. Another letter marks an estimate, which ends
 * no job, and "-" means that there is neither. */
static bool read_seconds_left(const char *id, double *seconds)
{
    char *const output = cairn_scheduler_query(CAIRN_ARGV("bjobs", "-noheader", "-o", "time_left", id));
    const char *at = output;
    double minutes = 0;
    const bool has_time = cairn_scheduler_take_time(&at, &minutes);
    const bool has_responded = has_time || cairn_take_text(&at, "-");

    *seconds = has_time && cairn_take_text(&at, " L") ? 60 * minutes : HUGE_VAL;
    free(output);
    return has_responded;
}

const cairn_scheduler_driver cairn_lsf_driver = {
    .system = &cairn_lsf,
    .read_seconds_left = read_seconds_left,
};
