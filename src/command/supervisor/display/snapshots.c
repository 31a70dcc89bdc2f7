#include "command/supervisor/display/snapshots.h"

#include "foundation/base/duration.h"
#include "foundation/os/time.h"

#include <math.h>

#define PROTECTED      "this run is protected: its state is saved "
#define SHOWN_AFTER_MS 1000
#define STALE_SECONDS  5.0 /* the root is silent */

static cairn_run_transfer measure_transfer(cairn_snapshot_display *display, const beat_transfer *transfer, double now)
{
    static const cairn_run_transfer_kind kinds[] = {[BEAT_SAVING] = RUN_TRANSFER_SAVING,
                                                    [BEAT_CHECKING] = RUN_TRANSFER_CHECKING,
                                                    [BEAT_RESTORING] = RUN_TRANSFER_RESTORING,
                                                    [BEAT_ROLLBACK] = RUN_TRANSFER_ROLLBACK};
    const double done = (double)transfer->done;

    if (transfer->age_ms != display->age_ms) {
        display->age_ms = transfer->age_ms;
        display->changed_at = now;
    }
    if (transfer->kind > BEAT_ROLLBACK || transfer->total == 0 || transfer->age_ms < SHOWN_AFTER_MS ||
        now - display->changed_at > STALE_SECONDS) {
        return (cairn_run_transfer){0};
    }
    return (cairn_run_transfer){
        .kind = kinds[transfer->kind],
        .snapshot = transfer->snapshot,
        .done = transfer->done,
        .total = transfer->total,
        .left = done > 0 ? (double)transfer->moving_ms / 1000 * fmax((double)transfer->total - done, 0) / done : 0};
}

/* Returns NULL if the ranks give no reason. */
static const char *explain(char *text, size_t capacity, const launch_history *history)
{
    const beat_schedule *const schedule = &history->schedule;
    const char *const a_cost = schedule->is_estimated != 0 ? "an estimated cost" : "a cost";
    char period[CAIRN_DURATION_BYTES];
    char cost[CAIRN_DURATION_BYTES];
    char mtbf[CAIRN_DURATION_BYTES];

    (void)cairn_format_duration(period, history->period);
    (void)cairn_format_duration(cost, schedule->cost);
    switch (schedule->reason) {
    case BEAT_REASON_OFF:
        return "with --interval off, one is taken only on request";
    case BEAT_REASON_GIVEN:
        return "as --interval says";
    case BEAT_REASON_OPTIMUM:
        (void)snprintf(text, capacity, "every %s, the optimum for %s of %s and a failure every %s", period, a_cost,
                       cost, cairn_format_duration(mtbf, schedule->mtbf));
        return text;
    case BEAT_REASON_SHORTEST:
        (void)snprintf(text, capacity, "every %s, the shortest interval, at %s of only %s", period, a_cost, cost);
        return text;
    case BEAT_REASON_SHARE:
        (void)snprintf(text, capacity, "every %s, so that %s of %s is a small share of the time", period, a_cost, cost);
        return text;
    case BEAT_REASON_RISK:
        (void)snprintf(text, capacity, "every %s, so that at most an hour of work is at risk, at %s of %s", period,
                       a_cost, cost);
        return text;
    case BEAT_REASON_RETRY:
        return "the last attempt has failed";
    case BEAT_REASON_REST:
        return "the job computes for as long as the last one has held it up";
    default:
        return NULL;
    }
}

void cairn_snapshot_display_measure(cairn_snapshot_display *display, const beat_transfer *transfer,
                                    const launch_history *history, double now, cairn_run_event *progress)
{
    if (islessgreater(history->now, display->published_at)) {
        display->published_at = history->now;
        display->clock_offset = ((double)cairn_wall_ms() / 1000) - history->now;
    }
    progress->transfer = measure_transfer(display, transfer, now);
    progress->next = history->schedule.due_at > 0 ? history->schedule.due_at + display->clock_offset : 0;
    progress->cost = history->schedule.cost;
    progress->text = explain(display->why, sizeof display->why, history);
}

static bool is_of_this_supervisor(const cairn_run_events *events, const cairn_run_event *event)
{
    const cairn_run_event *const start = cairn_run_events_last(events, RUN_EVENT_START);

    return start != NULL && event > start;
}

/* The log of a script gets its diverted notes when the run fails, so it is not given this one. */
void cairn_snapshot_display_announce(cairn_snapshot_display *display, const cairn_run_options *options,
                                     cairn_console *console)
{
    const cairn_run_events *const events = &console->record.events;

    if (display->has_announced || options->quiet || console->diversion.is_on) {
        return;
    }
    while (display->searched < events->count && events->of[display->searched].kind != RUN_EVENT_SNAPSHOT) {
        display->searched++;
    }
    if (display->searched >= events->count || cairn_console_is_mid_line(console)) {
        return;
    }
    const cairn_run_event *const first = &events->of[display->searched];
    const cairn_run_event *const stop = cairn_run_events_last(events, RUN_EVENT_STOP);
    const cairn_run_event *const went_on = cairn_run_events_last(events, RUN_EVENT_WENT_ON);
    const bool is_stopping = stop != NULL && is_of_this_supervisor(events, stop) && (went_on == NULL || went_on < stop);

    display->has_announced = true;
    /* A stop reports its snapshot itself. */
    if (!is_of_this_supervisor(events, first) || is_stopping) {
        return;
    }
    if (first->level == RUN_LEVEL_SHARED) {
        cairn_console_print(console, CAIRN_NOTE, PROTECTED "in %s", options->dir);
    } else {
        cairn_console_print(console, CAIRN_NOTE, PROTECTED "%s",
                            first->level == RUN_LEVEL_LOCAL ? "on the hosts' disks" : "in the ranks' memory");
    }
}
