/* A script that never ends would be requeued for ever, so all starts of a submission share a total
 * time. The user gives it, or it is SUBMISSION_TOTAL_LIMITS times the longest time limit. The state
 * has the seconds that earlier starts have used, and the rest gives this start's clock its
 * `total_end`. */
#include "command/cli/sbatch/job/start.h"

#include "command/cli/sbatch/contents.h"
#include "foundation/os/time.h"

#include <math.h>

static uint64_t whole_seconds(double seconds)
{
    return isfinite(seconds) && seconds > 0 ? (uint64_t)llrint(seconds) : 0;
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
    const double longest = fmax((double)j->state.longest, isfinite(clock->length) ? clock->length : 0);
    const double standard = SUBMISSION_TOTAL_LIMITS * fmax(longest, clock->length);

    clock->total_end = clock->began + submission_total_time(&j->submission, standard) - (double)j->state.used;
    j->state.longest = whole_seconds(longest);
}

/* A start that was killed has recorded nothing, so each one is counted by the next, from its
 * beginning to the supervisor's last heartbeat. The time reserved for its stop counts too. */
void job_count_time(job *j)
{
    batch_state *const state = &j->state;
    const bool is_first = state->starts == 0 || state->began == 0;
    const double ran = is_first ? 0 : contents_last_alive(j->dir) - (double)state->began;
    const double previous = ran > 0 ? ran + (double)state->lead : 0;

    state->used = whole_seconds(is_first ? 0 : (double)state->used + previous);
    state->longest = whole_seconds(is_first ? 0 : fmax((double)state->longest, ran));
    job_set_total_end(j);
    state->began = whole_seconds(cairn_clock_seconds(CLOCK_REALTIME) - (cairn_monotonic() - j->clock.began));
    state->lead = whole_seconds(job_clock_lead(&j->clock));
}

bool job_is_out_of_time(const job *j)
{
    return job_clock_is_last(&j->clock) && cairn_monotonic() >= job_clock_stop(&j->clock);
}
