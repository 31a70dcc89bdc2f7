/* The periods that --pause-clock leaves out of a program's time of day (docs/internals/time.md).
 *
 * Each gap lasts one second for the program, so that the files which were changed in it keep their
 * order. The layout is part of the control block (transparent/image/control.h). */
#ifndef CAIRN_BASE_CLOCK_GAPS_H
#define CAIRN_BASE_CLOCK_GAPS_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#define CAIRN_CLOCK_GAPS            256
#define CAIRN_CLOCK_GAPS_TEXT_BYTES (CAIRN_CLOCK_GAPS * sizeof "4294967295-4294967295:")

typedef struct cairn_clock_gap {
    uint32_t from, to; /* the host's seconds since 1970 */
} cairn_clock_gap;

/* All zeros: the program has the host's time. */
typedef struct cairn_clock_gaps {
    int64_t lag; /* the seconds by which the program's time is behind after the last gap */
    uint32_t count;
    cairn_clock_gap items[CAIRN_CLOCK_GAPS]; /* in order; none is empty, and none overlaps another */
} cairn_clock_gaps;

/* Adds a last gap, in place of those that begin no earlier. */
void cairn_clock_gaps_add(cairn_clock_gaps *gaps, cairn_clock_gap gap);

/* The text is "FROM-TO:FROM-TO", or "" without gaps. */
const char *cairn_clock_gaps_format(char text[static CAIRN_CLOCK_GAPS_TEXT_BYTES], const cairn_clock_gaps *gaps);
bool cairn_clock_gaps_parse(const char *text, cairn_clock_gaps *gaps);

/* These two are inline for the agent, which links no library. They take valid times. */
static inline struct timespec cairn_time_to_program(const cairn_clock_gaps *gaps, struct timespec time)
{
    int64_t lag = 0;

    for (const cairn_clock_gap *gap = gaps->items; gap < gaps->items + gaps->count && time.tv_sec >= gap->from; gap++) {
        const int64_t length = gap->to - gap->from;

        if (time.tv_sec < gap->to) {
            return (struct timespec){gap->from - lag,
                                     (((time.tv_sec - gap->from) * 1000000000) + time.tv_nsec) / length};
        }
        lag += length - 1;
    }
    return (struct timespec){time.tv_sec - lag, time.tv_nsec};
}

static inline struct timespec cairn_time_to_host(const cairn_clock_gaps *gaps, struct timespec time)
{
    if (time.tv_sec > INT64_MAX - gaps->lag) {
        return time;
    }
    for (const cairn_clock_gap *gap = gaps->items; gap < gaps->items + gaps->count && time.tv_sec >= gap->from; gap++) {
        const int64_t length = gap->to - gap->from;

        if (time.tv_sec == gap->from) {
            return (struct timespec){gap->from + (time.tv_nsec * length / 1000000000),
                                     time.tv_nsec * length % 1000000000};
        }
        time.tv_sec += length - 1;
    }
    return time;
}

#endif
