#include "rank/membership/launch_history.h"

#include "foundation/os/time.h"

#include <math.h>
#include <stdio.h>

/* Like the heartbeat, it belongs to the one process that a program carries. */
static struct {
    launch_history history;
    beat_shortage shortage;
    double failed_at;
    double longest_pause;
    double blocked_total; /* at the last commit */
} state;

launch_history cairn_launch_history_now(void)
{
    launch_history history = state.history;

    history.now = cairn_monotonic();
    return history;
}

void cairn_launch_history_began(beat_start start)
{
    start.at = cairn_monotonic();
    start.failed_at = state.failed_at > 0 ? state.failed_at : start.at;
    state.failed_at = 0;
    state.longest_pause = 0;
    state.history.latest = start;
    if (state.history.first.at <= 0) {
        state.history.first = start;
    }
}

void cairn_launch_history_failed(double at)
{
    state.failed_at = state.failed_at > 0 ? state.failed_at : at;
}

void cairn_launch_history_survived(uint32_t process)
{
    state.history.survived++;
    state.history.last_survived = process;
}

void cairn_launch_history_paused(double seconds)
{
    state.longest_pause = fmax(state.longest_pause, seconds);
}

/* This rank's own pause includes the wait for a common step, and attempts that were abandoned. */
void cairn_launch_history_committed(beat_commits one, double blocked_total)
{
    const beat_commits before = state.history.commits;

    one.count = before.count + 1;
    one.duration += before.duration;
    one.pause = before.pause + fmax(state.longest_pause, blocked_total - state.blocked_total);
    one.at = cairn_monotonic();
    state.history.commits = one;
    state.blocked_total = blocked_total;
    state.longest_pause = 0;
    cairn_launch_history_saved((uint32_t)one.level);
}

void cairn_launch_history_missed(uint64_t number, uint32_t level, bool is_full)
{
    const beat_misses before = state.history.misses;

    state.history.misses = (beat_misses){.count = before.count + 1,
                                         .number = number,
                                         .level = before.count > 0 && before.level < level ? before.level : level,
                                         .is_full = is_full};
}

void cairn_launch_history_saved(uint32_t level)
{
    if (level <= state.history.misses.level) {
        state.history.misses = (beat_misses){0};
    }
}

void cairn_launch_history_short(uint64_t number, const char *text)
{
    state.shortage = (beat_shortage){.number = number};
    (void)snprintf(state.shortage.text, sizeof state.shortage.text, "%s", text);
}

beat_shortage cairn_launch_history_shortage(void)
{
    return state.shortage;
}

void cairn_launch_history_scheduled(double period)
{
    if (period >= 0) {
        state.history.period = fmax(period, 1e-3);
    }
}

void cairn_launch_history_planned(beat_schedule schedule)
{
    state.history.schedule = schedule;
}

void cairn_launch_history_wrote(uint64_t bytes)
{
    state.history.written_bytes += bytes;
}

void cairn_launch_history_stopped(uint64_t snapshot)
{
    state.history.stop_snapshot = snapshot;
}
