/* Goal: what limits a run follows from the waits in its trace.
 * Method: runs of three processes, drawn and reckoned by hand; a digit is 1 ms, `.` a wait. */
#include "extras/viewers/analysis/limits.h"
#include "support/unit.h"

#include <math.h>
#include <string.h>

#define NEAR(value, expected) CU_ASSERT_TRUE(fabs((value) - (expected)) <= 1e-9)

enum { PROCESSES = 3, MS = 1000000, BEGAN = 5 * MS, EVENTS_MAX = 16 };

typedef struct drawn {
    cairn_trace_event events[PROCESSES][EVENTS_MAX];
    cairn_trace_line lines[PROCESSES];
} drawn;

static void put(drawn *d, uint32_t process, cairn_trace_kind kind, uint64_t at, uint64_t number)
{
    cairn_trace_line *line = &d->lines[process];

    d->events[process][line->event_count++] =
        (cairn_trace_event){.kind = (uint8_t)kind, .time = BEGAN + at * MS, .number = (uint32_t)number, .lamport = 1};
}

/* "##..##": works 2 ms, waits 2 ms, works 2 ms. */
static cairn_limits limits_of(const char *const rows[PROCESSES])
{
    drawn d = {0};
    cairn_past h;
    cairn_limits limits;

    for (uint32_t i = 0; i < PROCESSES; i++) {
        size_t length = strlen(rows[i]);

        d.lines[i] = (cairn_trace_line){.process = i, .count = PROCESSES, .events = d.events[i]};
        put(&d, i, TRACE_JOIN, 0, 0);
        for (size_t at = 0; at < length; at++) {
            size_t waits = strspn(rows[i] + at, ".");

            if (waits > 0) {
                at += waits;
                put(&d, i, TRACE_WAIT, at, waits * 1000);
            }
        }
        put(&d, i, TRACE_LOCAL, length, 0);
    }
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, d.lines, PROCESSES));
    CU_ASSERT_TRUE_FATAL(cairn_past_limits(&h, &limits));
    cairn_past_free(&h);
    CU_ASSERT_EQUAL(limits.processes, PROCESSES);
    return limits;
}

static void nobody_waits(void)
{
    cairn_limits found = limits_of((const char *const[]){"######", "######", "######"});

    NEAR(found.seconds, 0.006);
    NEAR(found.busy, 0.006);
    NEAR(found.busiest, 0.006);
    NEAR(found.alone, 0);
}

static void one_works_alone(void)
{
    cairn_limits found = limits_of((const char *const[]){"######", "..##..", "..##.."});

    NEAR(found.busy, 0.010 / 3);
    NEAR(found.busiest, 0.006);
    NEAR(found.alone, 0.004);
}

static void work_is_unequal(void)
{
    cairn_limits found = limits_of((const char *const[]){"######", "#####.", "##...."});

    NEAR(found.busy, 0.013 / 3);
    NEAR(found.alone, 0.001);
    found = limits_of((const char *const[]){"..#.##", "......", "##.#.."});
    NEAR(found.alone, 0.006); /* one after the other */
}

/* A wait within a longer one, and one from before the trace, count once and from its beginning. */
static void waits_within_waits(void)
{
    drawn d = {0};
    cairn_past h;
    cairn_limits limits;

    d.lines[0] = (cairn_trace_line){.count = 1, .events = d.events[0]};
    put(&d, 0, TRACE_JOIN, 0, 0);
    put(&d, 0, TRACE_WAIT, 1, 4000);
    put(&d, 0, TRACE_WAIT, 4, 1000);
    put(&d, 0, TRACE_WAIT, 6, 4000);
    put(&d, 0, TRACE_LOCAL, 10, 0);
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, d.lines, 1));
    CU_ASSERT_TRUE(cairn_past_limits(&h, &limits));
    NEAR(limits.seconds, 0.010);
    NEAR(limits.busy, 0.005);
    NEAR(limits.alone, 0);
    cairn_past_free(&h);
}

UNIT_MAIN("trace_limits", {"nobody waits", nobody_waits}, {"one works alone", one_works_alone},
          {"work is unequal", work_is_unequal}, {"waits within waits", waits_within_waits})
