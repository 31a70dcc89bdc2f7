/* Rows of text one by one, the slow and obvious way: what the reader must give, whatever is
 * asked. */
#ifndef CAIRN_TESTS_SUPPORT_REFERENCE_ROWS_H
#define CAIRN_TESTS_SUPPORT_REFERENCE_ROWS_H

#include "extras/scan/aggregate/groups.h"

/* Of the header, at most. */
enum { REFERENCE_COLUMNS = 16 };

typedef struct reference {
    const cairn_query *query; /* one that does not select */
    uint32_t columns;
    char delimiter;
    uint32_t block; /* which the next rows are of */
    uint64_t row;   /* the next one's index in it */
} reference;

/* Takes `most` rows, or all there are. text has CAIRN_CSV_SLACK readable bytes behind its end.
 * Returns where the next row begins. */
const char *reference_take(reference *r, cairn_groups *groups, const char *text, const char *end, uint64_t most);

#endif
