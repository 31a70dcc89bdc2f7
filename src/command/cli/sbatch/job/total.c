/* The total time of a submission, which its starts use up one after another. */
#include "command/cli/sbatch/job/start.h"

#include "command/cli/sbatch/contents.h"
#include "foundation/os/time.h"

#include <math.h>

static double seconds_of(const cairn_strings *fields, const char *name)
{
    return (double)fields_number(fields, name);
}

void job_start_clock(job *j)
{
    const double began = cairn_monotonic();
    const double left = cairn_allocation_seconds_left();

    j->clock = (job_clock){.began = began,
                           .end = cairn_monotonic() + left,
                           .length = fmax(left, 0),
                           .total_end = HUGE_VAL,
                           .lead = submission_lead(&j->submission)};
}

void job_set_total_end(job *j)
{
    job_clock *const clock = &j->clock;
    const double longest = fmax(seconds_of(&j->state, "longest"), isfinite(clock->length) ? clock->length : 0);
    const double standard = SUBMISSION_TOTAL_LIMITS * fmax(longest, clock->length);

    clock->total_end = clock->began + submission_total_time(&j->submission, standard) - seconds_of(&j->state, "used");
    fields_set(&j->state, "longest", "%.0f", longest);
}

/* A start that was killed has recorded nothing, so each one is counted by the next, from its
 * beginning to the supervisor's last heartbeat. The time reserved for its stop counts too. */
void job_count_time(job *j)
{
    cairn_strings *const state = &j->state;
    const bool is_first = fields_number(state, "starts") == 0 || fields_get(state, "began") == NULL;
    const double ran = is_first ? 0 : contents_last_alive(j->dir) - seconds_of(state, "began");
    const double previous = ran > 0 ? ran + seconds_of(state, "lead") : 0;

    fields_set(state, "used", "%.0f", is_first ? 0 : seconds_of(state, "used") + previous);
    fields_set(state, "longest", "%.0f", is_first ? 0 : fmax(seconds_of(state, "longest"), ran));
    job_set_total_end(j);
    fields_set(state, "began", "%.0f", cairn_clock_seconds(CLOCK_REALTIME) - (cairn_monotonic() - j->clock.began));
    fields_set(state, "lead", "%.0f", job_clock_lead(&j->clock));
}

bool job_is_out_of_time(const job *j)
{
    return job_clock_is_last(&j->clock) && cairn_monotonic() >= job_clock_stop(&j->clock);
}
