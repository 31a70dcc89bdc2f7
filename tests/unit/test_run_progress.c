/* The supervisor's progress display, on a simulated clock. */
#include "command/supervisor/monitor/progress.h"
#include "foundation/os/time.h"
#include "support/unit.h"

#include <string.h>

enum { DAYS = 2, DAY = 86400, COUNT = 2 };

static unsigned published;

static pid_t publish(const char *text)
{
    CU_ASSERT(strchr(text, '%') != NULL);
    published++;
    return 0;
}

static void show(cairn_progress_display *display, cairn_ranks *ranks, double now)
{
    ranks->summary = (beat_summary){0};
    for (uint32_t i = 0; i < COUNT; i++) {
        const beat_summary one = beat_summary_of(&ranks->of[i], 0, false);

        beat_summary_merge(&ranks->summary, &one);
    }
    cairn_progress_display_update(display, ranks, now);
}

/* Advances rank 1 by one step a second, and returns the number of lines printed. */
static unsigned lines_between(cairn_progress_display *display, cairn_ranks *ranks, uint64_t from, uint64_t to)
{
    FILE *const printed = tmpfile();
    unsigned lines = 0;

    CU_ASSERT_PTR_NOT_NULL_FATAL(printed);
    display->console->err = fileno(printed);
    for (uint64_t now = from; now < to; now++) {
        ranks->of[1].done = ranks->of[1].step = now;
        show(display, ranks, (double)now);
    }
    rewind(printed);
    for (int c; (c = getc(printed)) != EOF;) {
        lines += c == '\n';
    }
    (void)fclose(printed);
    return lines;
}

/* A long job floods neither its log nor Slurm's controller. */
static void progress_becomes_rare(void)
{
    cairn_heartbeat heartbeats[COUNT] = {CAIRN_NO_HEARTBEAT, {.step = UINT64_MAX, .total = DAYS * DAY}};
    cairn_ranks ranks = {.count = COUNT, .of = heartbeats};
    cairn_progress_display display = {.console = &(cairn_console){0}, .publish = publish, .started = 1};

    CU_ASSERT_EQUAL(lines_between(&display, &ranks, 1, 10), 0);
    CU_ASSERT_EQUAL(lines_between(&display, &ranks, 10, 60), 2);
    published = 0;
    const unsigned lines = lines_between(&display, &ranks, 60, DAYS * DAY);
    CU_ASSERT(lines > 2 * 24 && lines < DAYS * 60);                 /* one in half an hour */
    CU_ASSERT(published > DAYS * 24 && published < DAYS * 24 * 13); /* one in five minutes */
}

/* The job has 1000 steps of a second each, and resumes at step 600 after it has reported
 * `first`. */
static void check_resumed(cairn_heartbeat first)
{
    cairn_heartbeat heartbeats[COUNT] = {CAIRN_NO_HEARTBEAT, first};
    cairn_ranks ranks = {.launch = 1, .count = COUNT, .of = heartbeats};
    cairn_progress_display display = {.console = &(cairn_console){.err = -1}, .started = 599};

    show(&display, &ranks, 599);
    heartbeats[1].total = 1000;
    CU_ASSERT_EQUAL(lines_between(&display, &ranks, 600, 630), 2);
    CU_ASSERT_STRING_EQUAL(display.last_line, "62%, step 629, 6 min left");
    /* Recovery in place: back to step 500. */
    display.printed.last = display.started = 499;
    CU_ASSERT_EQUAL(lines_between(&display, &ranks, 500, 540), 1);
    CU_ASSERT_STRING_EQUAL(display.last_line, "53%, step 539, 8 min left");
}

static void time_left_after_a_restart(void)
{
    check_resumed((cairn_heartbeat){.step = 600});                       /* a safe point before any cairn_progress */
    check_resumed((cairn_heartbeat){.step = UINT64_MAX, .total = 1000}); /* 0 %, before cairn_restore */
}

static bool warns(const cairn_evidence *evidence, const char *text)
{
    cairn_progress_display display = {.console = &(cairn_console){0}};

    cairn_progress_assess(&display, evidence, false);
    return text != NULL ? strstr(display.warning, text) != NULL : display.warning[0] == '\0';
}

static void warns_when_nothing_is_saved(void)
{
    cairn_run_options options = {.interval = "30"};
    cairn_program program = {.kind = CAIRN_PROGRAM_UNMODIFIED};
    const cairn_launch_plan plan = {.options = &options, .program = &program};
    const cairn_shutdown shutdown = {0};
    cairn_evidence e = {.plan = &plan, .shutdown = &shutdown, .started = cairn_monotonic() + DAY};
    launch_history *const history = &e.ranks.published.history;

    CU_ASSERT(warns(&e, "no program that uses Cairn"));
    program.kind = CAIRN_PROGRAM_UNKNOWN;
    CU_ASSERT(warns(&e, NULL));
    e.started -= 2 * DAY;
    CU_ASSERT(warns(&e, "no program that uses Cairn"));
    e.ranks.joined = e.ranks.published.count = e.ranks.published.report.all.ranks = COUNT;
    CU_ASSERT(warns(&e, "cairn_restore"));
    *history = (launch_history){.first.at = 1, .now = 20, .period = 30};
    CU_ASSERT(warns(&e, NULL));
    history->now = 60;
    CU_ASSERT(warns(&e, "safe point"));
    e.ranks.summary.fewest_steps = 1;
    CU_ASSERT(warns(&e, NULL));
    options.interval = "off";
    CU_ASSERT(warns(&e, "--interval off"));
    e.ranks.newest_snapshot = 1;
    CU_ASSERT(warns(&e, NULL));
}

UNIT_MAIN("run_progress", {"progress becomes rare", progress_becomes_rare},
          {"time left after a restart", time_left_after_a_restart},
          {"warns when nothing is saved", warns_when_nothing_is_saved})
