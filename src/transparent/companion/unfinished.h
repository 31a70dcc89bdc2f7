/* Tells the journal which files the program has not finished, while it cannot be saved. A rollback
 * may take these back unasked (journal/unsaved.h), so a program that has only a log begins again. */
#ifndef CAIRN_COMPANION_UNFINISHED_H
#define CAIRN_COMPANION_UNFINISHED_H

#include "foundation/base/string_list.h"
#include "transparent/companion/companion.h"

/* Starts as all zeros, with each start or restore of the program. The paths are sorted. */
typedef struct unfinished {
    cairn_strings listed; /* in the journal */
    cairn_strings seen;   /* by the last sample */
    double next_at;
    uint64_t committed, failed; /* the numbers of such attempts, at the last commit */
} unfinished;

/* Call it a few times a second. A snapshot that has failed is an obstacle of every rank. */
void unfinished_review(unfinished *files, const companion *c, bool has_obstacle);
/* Before a program that cannot be saved is ended by a stop: lists what it has open at this moment. */
void unfinished_settle(unfinished *files, companion *c);
void unfinished_free(unfinished *files);

#endif
