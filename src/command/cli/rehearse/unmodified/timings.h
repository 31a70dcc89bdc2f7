/* Finds the numbers in a program's text that say when, how fast or as which process it ran. */
#ifndef CAIRN_CLI_REHEARSE_UNMODIFIED_TIMINGS_H
#define CAIRN_CLI_REHEARSE_UNMODIFIED_TIMINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* When the runs took place, in seconds since 1970. */
typedef struct time_span {
    uint64_t from, to;
} time_span;

/* Checksums of a line, each without more of its numbers than the one before. */
typedef struct line_sums {
    uint64_t whole;
    uint64_t firm;  /* without certain timings, as in "elapsed 3 s" */
    uint64_t loose; /* without possible ones too, as in "time 3", which may be a simulated time */
    uint64_t shape; /* without any number */
} line_sums;

/* What the earlier lines of a text mean for the next. Only `span` is set at first. */
typedef struct timing_reader {
    time_span span;
    size_t columns;          /* of the last heading */
    uint64_t timing_columns; /* a bit for each */
    bool is_in_timings;      /* a heading of this paragraph has announced them */
} timing_reader;

line_sums timings_read_line(timing_reader *reader, const char *line);

#endif
