/* Text into shards: once, to be scanned many times.
 *
 * All rows are read twice: first to find what each column holds, then to convert it, so that
 * nothing has to be guessed and nothing is lost. A column becomes
 *   i64   if it has no missing values and all are whole numbers as they are printed (no +, no zeros
 *         in front), below 10^18
 *   f64   if all are numbers without + and without zeros in front, none is -0, and the nearest
 *         doubles lose no digit of them; missing values become NaN. 1.50 reads as 1.5 from then on
 *   text  otherwise, of the width of its longest value. It is said which row is to blame
 *   long text, if that would take much more room than the texts themselves: each as long as it is
 *   (shard.h). A scan that asks for
 *         such a column is slower, so texts up to CAIRN_SHARD_WIDTH are never that, and longer ones
 *         only if it halves the room
 * Rows with fewer fields than the header miss values, as in a scan; one with more ends the import.
 *
 * Threads share both readings (rows.h). What they make, and which error is told, does not depend on
 * how many there are. Memory: a shard for each of them and one more, as far as these fit in 4 GiB;
 * two at least. */
#ifndef CAIRN_DATASET_IMPORT_IMPORT_H
#define CAIRN_DATASET_IMPORT_IMPORT_H

#include "extras/scan/plan/plan.h"
#include "extras/scan/table/catalogue.h"

#define CAIRN_IMPORT_ROWS  UINT64_C(1048576)   /* of a shard, if not told otherwise and */
#define CAIRN_IMPORT_BYTES UINT64_C(268435456) /* while its rows fit in as much memory */

/* What was found, to be told. */
typedef struct cairn_import_column {
    cairn_shard_type type;
    uint32_t width; /* of a long text: of the longest one */
    uint64_t missing;
    char why[200]; /* text: which value made it one; "" */
} cairn_import_column;

typedef struct cairn_import {
    uint64_t rows, few;     /* few: rows with fewer fields */
    uint64_t behind;        /* fields with text behind their closing quote */
    char first_behind[240]; /* where the first one is */
    cairn_import_column *columns;
    cairn_catalogue catalogue;
    uint64_t comments; /* rows that begin with # */
} cairn_import;

typedef struct cairn_import_options {
    uint64_t rows;  /* of a shard; 0: as above */
    uint32_t jobs;  /* threads; 0: as many as there are cores for this process */
    uint64_t bytes; /* of a shard in memory; 0: as above; other values are for tests */
} cairn_import_options;

/* Convert the text files of this plan into `folder`, which is made and has no table yet. Until all
 * is there its catalogue says that the table is not finished; what a killed import left is made
 * anew, and what was written before an error is removed. CAIRN_E_INVALID: what the files hold, or a
 * table is there; CAIRN_E_BUSY: another import is at work there; and the errors of rows.h and
 * shard.h. */
CAIRN_MUST_CHECK cairn_status cairn_import_run(cairn_import *import, const cairn_plan *plan, const char *folder,
                                               const cairn_import_options *options, cairn_error *error);
void cairn_import_free(cairn_import *import); /* safe on zeros */

#endif
