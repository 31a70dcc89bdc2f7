#include "command/supervisor/monitor/progress.h"

#include "command/client/run_transfer.h"
#include "command/client/stop_loss.h"
#include "command/supervisor/display/bar.h"
#include "foundation/base/text.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/ending.h"
#include "protocols/snapshot/interval.h"

#include <math.h>

#define MEASURE_SECONDS     120.0 /* a job of weeks takes hours for half a percent */
#define FIRST_SECONDS       10.0
#define JOIN_SECONDS        3.0  /* for a script to start a job of Cairn's */
#define SETUP_SECONDS       10.0 /* for a job to call cairn_restore, or to take a snapshot that is due */
#define OBSTACLE_SECONDS    1.0
#define SHORTAGE_SECONDS    3600.0
#define PRINT_SECONDS_MAX   1800.0
#define PUBLISH_SECONDS_MAX 300.0

/* The speed counts from the first increase in a launch or after a rollback: what a program reports
 * first may date from before it restored its state. Returns the seconds left, or -1. */
static double estimate_time_left(cairn_progress_display *display, uint32_t launch, double fraction, double now)
{
    if (launch != display->launch || fraction < display->fraction) {
        display->base_time = 0;
    } else if (display->base_time <= 0 && display->has_fraction && fraction > display->fraction) {
        display->base_time = now;
        display->base_fraction = fraction;
    }
    display->launch = launch;
    display->fraction = fraction;
    display->has_fraction = fraction >= 0;

    const double gained = fraction - display->base_fraction;
    const double elapsed = now - display->base_time;
    const bool is_measured = (gained > 0.005 && elapsed > 1) || (gained > 0 && elapsed > MEASURE_SECONDS);
    return display->base_time > 0 && is_measured ? (1 - fraction) * elapsed / gained : -1;
}

/* The job is as far as its furthest rank. */
static void measure(cairn_progress_display *display, const cairn_ranks *ranks, double now)
{
    const beat_fraction most = ranks->summary.most;
    const uint64_t steps = ranks->summary.most_steps;
    const double fraction = most.total > 0 ? beat_fraction_value(most) : -1;

    display->latest = (cairn_run_event){
        .kind = RUN_EVENT_PROGRESS,
        .ranks = display->is_unmodified || beat_all_have_started(&ranks->published) ? ranks->count : 0,
        .done = most.done,
        .total = most.total,
        .steps = steps,
        .duration = ranks->published.history.period,
        .warning = display->warning[0] != '\0' ? display->warning : NULL,
        .snapshot = ranks->newest_snapshot,
        .left = most.total > 0 || steps > 0 ? fmax(estimate_time_left(display, ranks->launch, fraction, now), 0) : 0};
}

/* Writes ", 62%, step 629, snapshot 4, 6 min left" or a part of it. Returns false if no rank has
 * reported a fraction or a step. */
static bool describe(const cairn_run_event *progress, char *text, size_t capacity)
{
    const double left = progress->left;

    if (progress->total == 0 && progress->steps == 0) {
        return false;
    }
    if (progress->total > 0) {
        (void)cairn_text_append(text, capacity, ", %.0f%%",
                                floor(beat_fraction_value((beat_fraction){progress->done, progress->total}) * 100));
    }
    if (progress->steps > 0) {
        (void)cairn_text_append(text, capacity, ", step %llu", (unsigned long long)(progress->steps - 1));
    }
    if (progress->snapshot > 0) {
        (void)cairn_text_append(text, capacity, ", snapshot %llu", (unsigned long long)progress->snapshot);
    }
    if (left >= 7200) {
        (void)cairn_text_append(text, capacity, ", %.1f h left", left / 3600);
    } else if (left >= 120) {
        (void)cairn_text_append(text, capacity, ", %.0f min left", left / 60);
    } else if (left > 0) {
        (void)cairn_text_append(text, capacity, ", %.0f s left", left);
    }
    return true;
}

static bool is_due(cairn_backoff *backoff, double started, double now, double max_interval)
{
    if (backoff->last <= 0) {
        *backoff = (cairn_backoff){started, FIRST_SECONDS};
    }
    if (now - backoff->last < backoff->interval) {
        return false;
    }
    *backoff = (cairn_backoff){now, fmin(backoff->interval * 2, max_interval)};
    return true;
}

static bool is_interval_off(const cairn_run_options *options)
{
    const char *const text = options->interval != NULL ? options->interval : cairn_config_text(CONFIG_INTERVAL);
    cairn_intervals intervals;

    return text != NULL && cairn_intervals_parse(text, &intervals) && intervals.shared < 0 && !intervals.shared_auto &&
           intervals.local < 0 && intervals.memory < 0;
}

/* Returns why no snapshot is even attempted, or NULL. */
static const char *find_idleness(const cairn_evidence *evidence, double now)
{
    const cairn_run_options *const options = evidence->plan->options;
    const cairn_program_kind kind = evidence->plan->program->kind;
    const cairn_ranks *const ranks = &evidence->ranks;
    const launch_history *const history = &ranks->published.history;
    const double age = now - evidence->started;

    if (options->own_restart) {
        return NULL;
    }
    if (kind == CAIRN_PROGRAM_UNMODIFIED || (kind == CAIRN_PROGRAM_UNKNOWN && ranks->joined == 0)) {
        /* With --resume-with the program has restart files of its own. */
        return options->resume_arguments != NULL || (kind == CAIRN_PROGRAM_UNKNOWN && age < JOIN_SECONDS)
                   ? NULL
                   : "no program that uses Cairn is running, so no snapshots are taken; use --transparent";
    }
    if (history->first.at <= 0) {
        return ranks->newest_snapshot == 0 && !options->kind.saves_processes && age > SETUP_SECONDS &&
                       beat_all_have_started(&ranks->published)
                   ? "the program has not protected its state and called cairn_restore, so no snapshots are taken"
                   : NULL;
    }
    if (ranks->newest_snapshot == 0 && is_interval_off(options)) {
        return CAIRN_WARNING_NO_SNAPSHOT;
    }
    return !options->kind.saves_processes && history->commits.count == 0 && ranks->summary.fewest_steps == 0 &&
                   history->period > 0 && history->now - history->first.at > history->period + SETUP_SECONDS
               ? "a snapshot is overdue, and not every rank has passed a safe point"
               : NULL;
}

/* After the launch, an obstacle matters only as the reason why its last snapshot has failed. */
static void read_obstacle(cairn_progress_display *display, const cairn_launch_plan *plan, bool has_ended,
                          bool has_missed)
{
    if (has_ended && !has_missed) {
        display->obstacle[0] = '\0';
    } else if (plan->options->kind.saves_processes &&
               (has_ended || cairn_news_is_due(&display->for_obstacle, OBSTACLE_SECONDS))) {
        cairn_obstacle_read(plan->options->dir, plan->number, display->obstacle, sizeof display->obstacle);
    }
}

/* The warning disappears when space returns, so the record of events gets it too. */
static void note_shortage(cairn_progress_display *display, const cairn_ranks *ranks, bool has_ended, double now)
{
    const beat_shortage *const shortage = &ranks->published.shortage;

    if (shortage->number == ranks->published.history.misses.number) {
        (void)cairn_text_append(display->warning, sizeof display->warning, " (the last one %s: free some space)",
                                shortage->text);
    }
    if (!has_ended && (display->shortage_at <= 0 || now - display->shortage_at >= SHORTAGE_SECONDS)) {
        display->shortage_at = now;
        measure(display, ranks, now);
        cairn_event_log_add(&display->console->record, &display->latest);
    }
}

void cairn_progress_assess(cairn_progress_display *display, const cairn_evidence *evidence, bool has_ended)
{
    const cairn_ranks *const ranks = &evidence->ranks;
    const launch_history *const history = &ranks->published.history;
    const beat_misses *const misses = &history->misses;
    /* The root may have ended before it could publish its last commit. */
    const bool is_outdated =
        has_ended && ranks->newest_snapshot > history->commits.number && ranks->newest_snapshot > misses->number;
    const cairn_program *const program = evidence->plan->program;
    const double now = cairn_monotonic();
    const char *const idleness = has_ended ? NULL : find_idleness(evidence, now);
    const bool may_not_fit = evidence->plan->options->kind.is_step && display->forecast.has_warned_of_space &&
                             ranks->newest_snapshot == 0 && !has_ended;
    char *const text = display->warning;

    if (!has_ended) {
        cairn_snapshot_display_announce(&display->snapshots, evidence->plan->options, display->console);
        cairn_forecast_review(&display->forecast, evidence, display->console);
    }
    read_obstacle(display, evidence->plan, has_ended, misses->count > 0 && !is_outdated);
    (void)snprintf(text, sizeof display->warning, "%s", idleness != NULL ? idleness : "");
    if (program->static_cure != NULL && !has_ended) {
        (void)snprintf(text, sizeof display->warning, "the program is linked statically, and cannot be saved: %s",
                       program->static_cure);
    }
    if (program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        return;
    }
    if (evidence->plan->options->survive && ranks->summary.lost > 0 && history->first.at > 0) {
        (void)snprintf(text, sizeof display->warning, CAIRN_WARNING_LOST_RANK);
    } else if (cairn_ranks_lack_consensus(ranks)) {
        (void)snprintf(text, sizeof display->warning, CAIRN_WARNING_NO_DISKS);
    } else if (display->obstacle[0] != '\0') {
        (void)snprintf(text, sizeof display->warning, "%s", display->obstacle);
    } else if (misses->count > 0 && !is_outdated) {
        (void)snprintf(text, sizeof display->warning, "%llu snapshot%s in a row failed%s",
                       (unsigned long long)misses->count, cairn_plural(misses->count),
                       misses->is_full ? CAIRN_WARNING_FULL : " (see log/mpirun.log in DIR)");
        if (misses->is_full) {
            note_shortage(display, ranks, has_ended, now);
        }
    } else if (may_not_fit) {
        (void)snprintf(text, sizeof display->warning, CAIRN_WARNING_MAY_NOT_FIT);
    }
}

void cairn_progress_record(cairn_progress_display *display, const cairn_ranks *ranks, double now)
{
    cairn_bar_show(display->console, 0, "");
    measure(display, ranks, now);
    if (display->latest.total > 0 || display->latest.steps > 0 || display->latest.warning != NULL ||
        display->shortage_at > 0) {
        display->latest.ranks = 0;
        cairn_event_log_add(&display->console->record, &display->latest);
    }
}

/* The steps of a script show their transfers, but not their progress. */
static void show_bar(const cairn_progress_display *display, const char *progress)
{
    const cairn_run_transfer *const transfer = &display->latest.transfer;
    char text[CAIRN_TRANSFER_TEXT_BYTES];

    if (transfer->kind != RUN_TRANSFER_NONE) {
        cairn_bar_show(display->console, (double)transfer->done / (double)transfer->total,
                       cairn_run_transfer_text(text, transfer));
    } else {
        cairn_bar_show(display->console, display->fraction, display->console->diversion.step > 0 ? "" : progress);
    }
}

void cairn_progress_display_update(cairn_progress_display *display, const cairn_ranks *ranks, double now)
{
    char items[sizeof display->last_line] = "";

    measure(display, ranks, now);
    cairn_snapshot_display_measure(&display->snapshots, &ranks->summary.transfer, &ranks->published.history, now,
                                   &display->latest);
    cairn_event_log_pulse(&display->console->record, &display->latest);
    if (display->is_quiet) {
        return;
    }
    const char *const text = describe(&display->latest, items, sizeof items) ? items + strlen(", ") : "";

    show_bar(display, text);
    if (text[0] == '\0' || cairn_console_is_mid_line(display->console)) {
        return;
    }
    if (display->publish != NULL && is_due(&display->published, display->started, now, PUBLISH_SECONDS_MAX)) {
        (void)display->publish(text);
    }
    if (!display->console->is_terminal && strcmp(text, display->last_line) != 0 &&
        is_due(&display->printed, display->started, now, PRINT_SECONDS_MAX)) {
        (void)snprintf(display->last_line, sizeof display->last_line, "%s", text);
        cairn_console_print_unlogged(display->console, "%s", text);
    }
}
