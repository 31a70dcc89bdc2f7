/* Progress: a bar that is redrawn on a terminal; in a log a line after 10 s, and each next one
 * after twice the time, so that a long job does not fill it; in a Slurm job the comment that squeue
 * shows. It is drawn only while the job is not in the middle of a line of its own, and taken away
 * before anything else is written. */
#include "supervisor/run.h"

#include <math.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define BAR_WIDTH     24
#define FIRST_SECONDS 10.0
#define LOG_SECONDS   1800.0 /* between two lines, at most */
#define TELL_SECONDS  300.0  /* the same for Slurm, whose controller has many jobs to look after */

static void time_left(char *text, size_t bytes, double seconds)
{
    if (seconds < 120) {
        (void)snprintf(text, bytes, ", %.0f s left", seconds);
    } else if (seconds < 7200) {
        (void)snprintf(text, bytes, ", %.0f min left", seconds / 60);
    } else {
        (void)snprintf(text, bytes, ", %.1f h left", seconds / 3600);
    }
}

/* The speed counts from the first increase of the fraction in this launch, or after a rollback. What
 * a program reports first may be from before it has restored its state. */
static void estimate(cairn_run_bar *bar, uint32_t launch, double now, double fraction, char *text, size_t bytes)
{
    if (bar->launch != launch + 1 || fraction < bar->fraction) {
        bar->launch = launch + 1;
        bar->first_time = 0;
    } else if (bar->first_time <= 0 && bar->fraction >= 0 && fraction > bar->fraction) {
        bar->first_time = now;
        bar->first_fraction = fraction;
    }
    bar->fraction = fraction;

    const double gained = fraction - bar->first_fraction, passed = now - bar->first_time;
    if (bar->first_time > 0 && gained > 0.005 && passed > 1) {
        time_left(text, bytes, (1 - fraction) * passed / gained);
    }
}

/* The job is as far as the process that reports most. false: nobody says anything yet. */
static bool describe(cairn_run *run, double now, double *fraction, char *text, size_t bytes)
{
    const cairn_run_launch *launch = &run->launch;
    char step_text[40] = "", snapshot_text[40] = "", left[40] = "";
    uint64_t step = UINT64_MAX;

    *fraction = -1;
    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];
        if (launch->seen[i] && beat->total > 0) {
            *fraction = fmax(*fraction, (double)beat->done / (double)beat->total);
        }
        if (launch->seen[i] && beat->step != UINT64_MAX && (step == UINT64_MAX || beat->step > step)) {
            step = beat->step;
        }
    }
    if (*fraction < 0 && step == UINT64_MAX) {
        return false;
    }
    *fraction = fmin(*fraction, 1);
    if (step != UINT64_MAX) {
        (void)snprintf(step_text, sizeof step_text, ", step %llu", (unsigned long long)step);
    }
    if (run->newest > 0) {
        (void)snprintf(snapshot_text, sizeof snapshot_text, ", snapshot %llu", (unsigned long long)run->newest);
    }
    estimate(&run->bar, launch->number, now, *fraction, left, sizeof left);
    if (*fraction >= 0) {
        (void)snprintf(text, bytes, "%.0f%%%s%s%s", floor(*fraction * 100), step_text, snapshot_text, left);
    } else {
        (void)snprintf(text, bytes, "%s%s", step_text + 2, snapshot_text);
    }
    return true;
}

/* A line that is longer than the terminal is wide goes on in the next one, and cannot be taken away again. */
static int width_of_terminal(void)
{
    struct winsize size;

    return ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 1 ? size.ws_col - 1 : 79;
}

/* Whether it is time again; the pause until the next time doubles. */
static bool is_due(double now, double began, double *last, double *pause, double most)
{
    if (*last <= 0) {
        *last = began;
        *pause = FIRST_SECONDS;
    }
    if (now - *last < *pause) {
        return false;
    }
    *last = now;
    *pause = fmin(*pause * 2, most);
    return true;
}

void cairn_run_bar_draw(cairn_run *run, double now)
{
    char text[160], filled[BAR_WIDTH + 1], stamp[CAIRN_RUN_STAMP_BYTES];
    cairn_run_bar *bar = &run->bar;
    double fraction;

    if (bar->quiet || run->launch.filter.middle || run->launch.output_middle ||
        !describe(run, now, &fraction, text, sizeof text)) {
        return;
    }
    if (run->options.nodes.count > 0 && is_due(now, run->started, &bar->told_at, &bar->told_pause, TELL_SECONDS)) {
        cairn_run_slurm_tell(text);
    }
    if (bar->terminal) {
        int full = (int)(fmax(fraction, 0) * BAR_WIDTH);
        for (int i = 0; i < BAR_WIDTH; i++) {
            filled[i] = i < full ? '#' : '.';
        }
        filled[BAR_WIDTH] = '\0';
        int room = width_of_terminal();
        if ((int)strlen(text) + BAR_WIDTH + 3 <= room) {
            fprintf(stderr, "\r[%s] %s\033[K", filled, text);
        } else {
            fprintf(stderr, "\r%.*s\033[K", room, text);
        }
        fflush(stderr);
        bar->drawn = true;
        return;
    }
    if (strcmp(text, bar->last) != 0 && is_due(now, run->started, &bar->drawn_at, &bar->pause, LOG_SECONDS)) {
        (void)snprintf(bar->last, sizeof bar->last, "%s", text);
        fprintf(stderr, "%scairn: run: %s\n", cairn_run_stamp(stamp, run->log.stamps), text);
    }
}
