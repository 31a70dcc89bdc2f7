/* Finds the numbers in a program's text that say when, how fast or as which process it ran.
 * All of these are called timings. */
#ifndef CAIRN_CLI_REHEARSE_UNMODIFIED_TIMINGS_H
#define CAIRN_CLI_REHEARSE_UNMODIFIED_TIMINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* When the runs took place, in seconds since 1970. */
typedef struct time_span {
    uint64_t from, to;
} time_span;

typedef enum timing_evidence {
    NO_TIMING,
    POSSIBLE_TIMING, /* as in "time 3", which may be a simulated time */
    CERTAIN_TIMING   /* as in "elapsed 3 s" */
} timing_evidence;

/* A number of a line, with its unit if that is a timing's. */
typedef struct text_field {
    uint64_t sum;
    uint16_t at, bytes; /* in the line; the place of one that is further right is not kept */
    timing_evidence evidence;
    bool is_precise; /* it has so many digits that two timings hardly agree in them */
} text_field;

typedef struct field_list {
    text_field *items;
    size_t count, capacity;
} field_list;

#define HEADING_BYTES 256

/* What the earlier lines of a text mean for the next. Only `span` is set at first. */
typedef struct timing_reader {
    time_span span;
    size_t columns;                      /* of the last heading, in which each word counts as one */
    uint64_t timing_columns;             /* a bit for each */
    bool is_under_timing[HEADING_BYTES]; /* for each place, whether its part of that heading names a timing */
    bool is_title;                       /* the heading is one phrase that ends with a colon */
    size_t indent;                       /* of the heading */
    bool is_in_timings;                  /* a heading of this paragraph has announced them */
} timing_reader;

/* Appends the line's numbers, and sets a checksum of all else but its spaces. Lines of one shape
 * have as many numbers. Returns false without memory. */
bool timings_read_line(timing_reader *reader, const char *line, uint64_t *shape, field_list *fields);

#endif
