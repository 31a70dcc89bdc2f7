#include "supervisor/monitor/progress.h"

#include "base/text.h"

#include <math.h>
#include <sys/ioctl.h>

#define BAR_WIDTH           24
#define FIRST_SECONDS       10.0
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
    return display->base_time > 0 && gained > 0.005 && elapsed > 1 ? (1 - fraction) * elapsed / gained : -1;
}

/* The job is as far as its furthest rank. Writes ", 62%, step 629, snapshot 4, 6 min left" or a
 * part of it. Returns false if no rank has reported a fraction or a step. */
static bool describe(cairn_progress_display *display, const cairn_ranks *ranks, double now, char *text, size_t capacity)
{
    double fraction = -1;
    uint64_t steps = 0; /* step + 1, which wraps to 0 before the first safe point */

    for (uint32_t i = 0; i < ranks->count; i++) {
        const cairn_heartbeat *const rank = &ranks->of[i];

        fraction = rank->total > 0 ? fmax(fraction, fmin((double)rank->done / (double)rank->total, 1)) : fraction;
        steps = rank->step + 1 > steps ? rank->step + 1 : steps;
    }
    if (fraction < 0 && steps == 0) {
        return false;
    }
    const double left = estimate_time_left(display, ranks->launch, fraction, now);
    if (fraction >= 0) {
        (void)cairn_text_append(text, capacity, ", %.0f%%", floor(fraction * 100));
    }
    if (steps > 0) {
        (void)cairn_text_append(text, capacity, ", step %llu", (unsigned long long)(steps - 1));
    }
    if (ranks->newest_snapshot > 0) {
        (void)cairn_text_append(text, capacity, ", snapshot %llu", (unsigned long long)ranks->newest_snapshot);
    }
    if (left >= 7200) {
        (void)cairn_text_append(text, capacity, ", %.1f h left", left / 3600);
    } else if (left >= 120) {
        (void)cairn_text_append(text, capacity, ", %.0f min left", left / 60);
    } else if (left >= 0) {
        (void)cairn_text_append(text, capacity, ", %.0f s left", left);
    }
    return true;
}

/* The bar must fit the terminal: a line that wraps cannot be erased. */
static void show_bar(const cairn_progress_display *display, const char *text)
{
    const int filled = (int)(fmax(display->fraction, 0) * BAR_WIDTH);
    char line[sizeof display->last_line + BAR_WIDTH + 3];
    char bar[BAR_WIDTH + 1] = "";
    struct winsize size;
    const int columns = ioctl(display->console->err, TIOCGWINSZ, &size) == 0 && size.ws_col > 1 ? size.ws_col : 80;

    memset(bar, '.', BAR_WIDTH);
    memset(bar, '#', (size_t)filled);
    if (snprintf(line, sizeof line, "[%s] %s", bar, text) >= columns) {
        (void)snprintf(line, sizeof line, "%.*s", columns - 1, text);
    }
    cairn_console_show_bar(display->console, line);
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

void cairn_progress_display_update(cairn_progress_display *display, const cairn_ranks *ranks, double now)
{
    char items[sizeof display->last_line] = "";
    const char *const text = items + strlen(", ");

    if (display->console->out_mid_line || display->console->err_mid_line ||
        !describe(display, ranks, now, items, sizeof items)) {
        return;
    }
    if (display->publish != NULL && is_due(&display->published, display->started, now, PUBLISH_SECONDS_MAX)) {
        display->publish(text);
    }
    if (display->is_terminal) {
        show_bar(display, text);
    } else if (strcmp(text, display->last_line) != 0 &&
               is_due(&display->printed, display->started, now, PRINT_SECONDS_MAX)) {
        (void)snprintf(display->last_line, sizeof display->last_line, "%s", text);
        cairn_console_print_unlogged(display->console, text);
    }
}
