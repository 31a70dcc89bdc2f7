/* Compares what three runs have left in one file.
 *
 * A difference is forgiven only if it is a timing (timings.h), or the order of lines where that is
 * free. A possible timing is forgiven only if the undisturbed runs differ in that very field. Any
 * other difference is blamed on the resume if the undisturbed runs agree, and otherwise cannot be
 * judged. */
#ifndef CAIRN_CLI_REHEARSE_UNMODIFIED_CONTENTS_H
#define CAIRN_CLI_REHEARSE_UNMODIFIED_CONTENTS_H

#include "command/cli/rehearse/unmodified/timings.h"

#include <cairn/status.h>
#include <regex.h>

#define EXAMPLES_MAX  5
#define EXAMPLE_BYTES 120

/* The runs, in their order. The killed one is in the middle, so it has any date on which the other
 * two agree. */
typedef enum version { VERSION_FIRST, VERSION_KILLED, VERSION_SECOND, VERSIONS } version;
extern const char *const version_names[VERSIONS];

/* From the best to the worst. */
typedef enum outcome {
    OUTCOME_EQUAL,
    OUTCOME_EQUIVALENT,
    OUTCOME_SKIPPED,
    OUTCOME_UNJUDGED,
    OUTCOME_DIFFERS,
    OUTCOMES
} outcome;

/* A line that differs, in each version. */
typedef struct example {
    uint64_t line[VERSIONS]; /* from 1; 0: that version has no such line */
    char text[VERSIONS][EXAMPLE_BYTES];
    char marks[EXAMPLE_BYTES]; /* a ^ under each byte of the killed run's text that was left out */
} example;

typedef struct comparison {
    outcome outcome;
    char detail[160];
    uint64_t bytes;    /* how much of the killed run's version was compared */
    uint64_t left_out; /* the number of timings in it; 0 if the bytes are equal */
    example *examples; /* the caller frees them */
    size_t example_count;
} comparison;

typedef struct comparison_rules {
    time_span span;
    const regex_t *ignored_lines; /* or NULL */
    bool has_free_order;          /* several processes may have written the lines */
    bool is_partial;              /* the runs were ended, each at another point */
} comparison_rules;

cairn_status versions_compare(const char *const paths[VERSIONS], const comparison_rules *rules, comparison *found,
                              cairn_error *error);

#endif
