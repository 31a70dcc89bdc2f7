/* Printing the groups.
 *
 * Groups are sorted by their columns from left to right: by value where every key of that column is
 * a number, a time or missing, by bytes elsewhere (and between numbers of equal value), missing values
 * first; before that by what the query orders by, missing values last. Numbers print the same
 * wherever and in whatever order they were read: counts as integers; a sum, min or max of fixed
 * numbers exactly, without trailing zeros; means and what holds wide numbers as the shortest text
 * that reads back as the same double, the mean being the exact one rounded once (the table rounds
 * means, variances and deviations to 6 decimals). Without any number sum, mean, min, max and
 * quantiles are missing, with less than two a variance and a deviation: nothing in CSV, null in
 * JSON, - in the table. Min and max of a column of texts are printed as keys are, unless they are
 * missing. */
#ifndef CAIRN_DATASET_ANSWER_ANSWER_H
#define CAIRN_DATASET_ANSWER_ANSWER_H

#include "extras/scan/aggregate/spill.h"

#include <stdio.h>

typedef enum cairn_format {
    CAIRN_FORMAT_TABLE,
    CAIRN_FORMAT_CSV,
    CAIRN_FORMAT_JSON,
    CAIRN_FORMAT_HDF5,       /* cairn_answer_write only */
    CAIRN_FORMAT_SPREADSHEET /* CSV with an apostrophe before each text that looks like a formula */
} cairn_format;

typedef struct cairn_answer_rows cairn_answer_rows;

/* The rows in order. Without group columns there is one row, also when nothing was read. runs and
 * spill: groups that are on disk, or NULL; with some all goes there: groups is empty afterwards,
 * but for its counts, and runs are others. groups, query, columns, spill and error are to live as
 * long as the answer, which is to be freed. What fails, error says. CAIRN_E_NOMEM, and what reading
 * and writing runs gives. */
CAIRN_MUST_CHECK cairn_status cairn_answer_make(cairn_answer_rows **answer, cairn_groups *groups, cairn_runs *runs,
                                                cairn_spill *spill, const cairn_query *query,
                                                const cairn_columns *columns, cairn_error *error);
void cairn_answer_free(cairn_answer_rows *answer); /* safe on NULL */
/* When it is printed or written: [value_count] the min or max of a column of texts is a number,
 * somewhere. */
const bool *cairn_answer_has_numbers(const cairn_answer_rows *answer);
/* Of an answer that was printed as JSON: some text in it is not UTF-8, and so not as it was. */
bool cairn_answer_has_lost(const cairn_answer_rows *answer);
/* Of an answer that was printed as CSV: a spreadsheet would take some text for a formula. */
bool cairn_answer_has_formulas(const cairn_answer_rows *answer);
/* [group_count] the column is ordered by value: each of its keys is a number, a time or missing. */
const bool *cairn_answer_numeric(const cairn_answer_rows *answer);
/* [group_count] the answer is ordered by the column, and a key of it was seen to be a number. */
const bool *cairn_answer_some_numbers(const cairn_answer_rows *answer);

#define CAIRN_SPELLING_BYTES 64

typedef struct cairn_spellings {
    char first[CAIRN_SPELLING_BYTES], second[CAIRN_SPELLING_BYTES];
    bool differ_in_case; /* otherwise in Unicode form */
} cairn_spellings;

/* Whether two short keys of this group column, among the first rows, differ only in letter case or
 * in the Unicode form of Latin letters. */
bool cairn_answer_find_spellings(cairn_answer_rows *answer, uint32_t column, cairn_spellings *found);

/* ---------------------------------------------------------------- made by many
 *
 * Groups on disk are merged by the hashes of their keys, and sorted: by several processes, each a
 * range of the slices of all runs (run.h). Their rows are merged by who has the answer.
 *
 * Whether a column is ordered by value is known when all keys were seen, and nobody sees all. So
 * each process takes columns for numeric until it sees a text, and says so with its rows; those who
 * have ordered theirs otherwise than all together have to, which is rare, sort once more. */

/* What has become of one range. */
typedef struct cairn_sorted {
    cairn_runs runs; /* in the order of the answer */
    uint64_t groups;
    bool steady; /* all of `runs` are ordered by these: */
    /* columns with keys that are numbers only, as far as is known */
    bool numeric[CAIRN_GROUP_COLUMNS_MAX];
} cairn_sorted;

void cairn_sorted_drop(cairn_sorted *sorted); /* with the files */
/* Of files in `folder` the names are packed as in run.h. unpack: into zeros; CAIRN_E_CORRUPT,
 * CAIRN_E_NOMEM. */
void cairn_sorted_pack(const cairn_sorted *sorted, const char *folder, cairn_pack *pack);
CAIRN_MUST_CHECK cairn_status cairn_sorted_unpack(cairn_sorted *sorted, const char *folder, cairn_unpack *unpack);
/* The columns that are numeric in all ranges. */
void cairn_sorted_agree(const cairn_sorted *sorted, uint32_t count, bool numeric[CAIRN_GROUP_COLUMNS_MAX]);
/* Its order is that of these columns. */
bool cairn_sorted_fits(const cairn_sorted *sorted, const bool numeric[CAIRN_GROUP_COLUMNS_MAX]);

typedef struct cairn_sorter cairn_sorter;

/* Range `part` of `parts`. The list `runs` is the sorter's then, also on failure; the files stay.
 * numeric: what was agreed on, or NULL. query, spill and error are to live as long as it.
 * CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_sorter_begin(cairn_sorter **sorter, cairn_runs *runs, uint32_t part, uint32_t parts,
                                                 const bool *numeric, cairn_shape shape, cairn_spill *spill,
                                                 const cairn_query *query, cairn_error *error);
/* Some thousand groups more. *sorted: all is done, and it is the caller's; until then it stays as
 * it is. What reading and writing runs gives. */
CAIRN_MUST_CHECK cairn_status cairn_sorter_step(cairn_sorter *sorter, bool *done, cairn_sorted *sorted);
void cairn_sorter_free(cairn_sorter *sorter); /* safe on NULL */

/* Of all ranges, which agree. They are the answer's then, also on failure. As cairn_answer_make. */
CAIRN_MUST_CHECK cairn_status cairn_answer_of_sorted(cairn_answer_rows **answer, cairn_sorted *sorted, uint32_t count,
                                                     cairn_shape shape, cairn_spill *spill, const cairn_query *query,
                                                     const cairn_columns *columns, cairn_error *error);

/* ---------------------------------------------------------------- what becomes of it */

/* Write header and rows to out. Group keys are strings in JSON; bytes that are not UTF-8 become
 * U+FFFD there. In the table control bytes become '?'. CAIRN_E_IO with no error set: writing
 * failed, errno says why; else as above. */
CAIRN_MUST_CHECK cairn_status cairn_answer_print(cairn_answer_rows *answer, FILE *out, cairn_format format);

/* Write them as a shard (shard.h) to path: counts and columns of whole numbers as i64; other
 * numbers as f64, the nearest ones, NaN where there is none; all else as text, LONG by the rule
 * that imports have. Whole or not there. CAIRN_E_INVALID (a name that no dataset can have, texts of
 * one width of which CAIRN_SHARD_RUN do not fit in memory), CAIRN_E_FULL, CAIRN_E_ACCESS,
 * CAIRN_E_IO, CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_answer_write(cairn_answer_rows *answer, const char *path);

#endif
