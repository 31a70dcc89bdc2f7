/* A long job does not fill its log, nor Slurm's controller with questions: lines of progress become
 * rare. Method: two days of a job that is a little further each second, without waiting for them. */
#include "supervisor/run.h"
#include "support/unit.h"

#include <string.h>
#include <unistd.h>

enum { DAYS = 2, DAY = 86400, COUNT = 2 };

static unsigned told;

void cairn_run_slurm_tell(const char *text)
{
    CU_ASSERT(strchr(text, '%') != NULL);
    told++;
}

const char *cairn_run_stamp(char text[CAIRN_RUN_STAMP_BYTES], bool wanted)
{
    (void)wanted;
    text[0] = '\0';
    return text;
}

/* What is written to standard error meanwhile. */
static unsigned lines_of(cairn_run *run, uint64_t from, uint64_t to)
{
    FILE *kept = tmpfile();
    int before = dup(STDERR_FILENO);
    unsigned lines = 0;

    CU_ASSERT_FATAL(kept != NULL && before >= 0);
    (void)dup2(fileno(kept), STDERR_FILENO);
    for (uint64_t now = from; now < to; now++) {
        run->launch.beats[1].done = run->launch.beats[1].step = now;
        cairn_run_bar_draw(run, (double)now);
    }
    (void)fflush(stderr);
    (void)dup2(before, STDERR_FILENO);
    (void)close(before);
    rewind(kept);
    for (int c; (c = getc(kept)) != EOF;) {
        lines += c == '\n';
    }
    (void)fclose(kept);
    return lines;
}

static void progress_becomes_rare(void)
{
    static cairn_run run; /* large */
    cairn_heartbeat beats[COUNT] = {{.step = UINT64_MAX}, {.step = UINT64_MAX, .total = DAYS * DAY}};
    bool seen[COUNT] = {true, true};

    run.started = 1;
    run.options.nodes.count = 1;
    run.launch.count = COUNT;
    run.launch.beats = beats;
    run.launch.seen = seen;
    CU_ASSERT_EQUAL(lines_of(&run, 1, 10), 0);
    CU_ASSERT_EQUAL(lines_of(&run, 10, 60), 2);
    told = 0;
    unsigned lines = lines_of(&run, 60, DAYS * DAY);
    CU_ASSERT(lines > 2 * 24 && lines < DAYS * 60);       /* one in half an hour */
    CU_ASSERT(told > DAYS * 24 && told < DAYS * 24 * 13); /* one in five minutes */
}

/* The job has 1000 steps of a second each, and resumes at step 600 after it has reported `first`. */
static void check_resumed(cairn_heartbeat first)
{
    static cairn_run run; /* large */
    cairn_heartbeat beats[COUNT] = {{.step = UINT64_MAX}, first};
    bool seen[COUNT] = {true, true};

    memset(&run, 0, sizeof run);
    run.started = 599;
    run.launch.number = 1;
    run.launch.count = COUNT;
    run.launch.beats = beats;
    run.launch.seen = seen;
    cairn_run_bar_draw(&run, 599);
    beats[1].total = 1000;
    CU_ASSERT_EQUAL(lines_of(&run, 600, 630), 2);
    CU_ASSERT_STRING_EQUAL(run.bar.last, "62%, step 629, 6 min left");
    /* Recovery in place: back to step 500. */
    run.bar.drawn_at = run.started = 499;
    CU_ASSERT_EQUAL(lines_of(&run, 500, 540), 1);
    CU_ASSERT_STRING_EQUAL(run.bar.last, "53%, step 539, 8 min left");
}

static void time_left_after_a_restart(void)
{
    check_resumed((cairn_heartbeat){.step = 600});                       /* a safe point before the first cairn_progress */
    check_resumed((cairn_heartbeat){.step = UINT64_MAX, .total = 1000}); /* 0 %, before cairn_restore */
}

UNIT_MAIN("run_bar", {"progress becomes rare", progress_becomes_rare},
          {"time left after a restart", time_left_after_a_restart})
