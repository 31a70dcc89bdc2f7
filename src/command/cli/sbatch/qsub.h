/* Reads the options and the directives of a qsub into a request, by a table of its options. */
#ifndef CAIRN_CLI_SBATCH_QSUB_H
#define CAIRN_CLI_SBATCH_QSUB_H

#include "command/cli/sbatch/fields.h"
#include "command/cli/sbatch/request.h"

#define QSUB_PREFIX_VARIABLE "PBS_DPREFIX" /* in POSIX, the default of -C */

typedef enum qsub_use {
    QSUB_EACH_JOB, /* it reaches qsub as it was given */
    QSUB_FIRST_JOB,
    QSUB_WITHHELD, /* Cairn does what it asks for */
    QSUB_REFUSED
} qsub_use;

typedef enum qsub_value {
    QSUB_NO_VALUE,
    QSUB_VALUE,
    QSUB_YES_OR_NO,
    QSUB_RESOURCES, /* a list, in which `part` matches only the name of a resource that is wanted */
    QSUB_TWO_VALUES,
    QSUB_LIST_ENTRY /* three values: a list such as l_hard, a name in it, and its value */
} qsub_value;

/* All rows that match an option are noted, and the first one decides on its use. */
typedef struct qsub_option {
    const char *word;
    qsub_value value;
    qsub_use use;
    /* Its name in `seen`, which is that of sbatch's option with the same meaning if there is one;
     * or why it is refused; or NULL. */
    const char *meaning;
    const char *part; /* the row matches only a value that has this text, and notes what follows it */
} qsub_option;

typedef struct qsub_syntax {
    const char *directive;
    const qsub_option *options; /* ends with a row of zeros */
    const char *flags, *others; /* the options without a row, with a space before and after each */
    /* POSIX has options of one letter, which may be joined; directives only before the first
     * command; and no arguments for a script. Its -W takes a list of attributes. */
    bool is_posix;
} qsub_syntax;

/* Reads options up to the first other word, and returns its index. */
size_t qsub_read_words(batch_request *request, const qsub_syntax *syntax, const char *const *words);
/* Reads the directives, which begin with `prefix` unless that is NULL, and the lines #CAIRN.
 * `passed` gets the lines for qsub, which have only the options for each job. */
void qsub_read_script(batch_request *request, const qsub_syntax *syntax, const char *prefix, const char *script);
/* Adds an option for each job to a submission, unless `seen` has `meaning`. */
void qsub_add_default(batch_submission *submission, const cairn_strings *seen, const char *meaning, const char *word,
                      const char *value);
/* The number of tasks in "FIRST[-LAST[:STEP]]". */
uint64_t qsub_count_tasks(const char *range);

#endif
