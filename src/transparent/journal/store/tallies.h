/* The table of tallies (image/tallies.h) as a file of the journal. It exists only while its segment
 * is written, or after that was ended by a kill. It then completes the segment's entries. */
#ifndef CAIRN_JOURNAL_STORE_TALLIES_H
#define CAIRN_JOURNAL_STORE_TALLIES_H

#include "transparent/image/tallies.h"
#include "transparent/journal/store/segment.h"

/* Returns `path`. */
const char *jn_tallies_path(char path[static CAIRN_PATH_BYTES], const char *directory, jn_name segment);
/* What the tally had counted when it was in this state. */
jn_run jn_run_of(const cairn_tally *tally, uint64_t state);
/* jn_read_entries, with the writes that the table has counted. */
cairn_status jn_read_tallied(const char *directory, jn_name name, const jn_header *header, bool may_be_torn,
                             jn_each each, void *context, cairn_error *error);

#endif
