/* The steps that precede the record of a change, for changes.c and names.c. They come in this
 * order:
 *
 *   1. jn_claims           In a job script or a step, the part locks the path against the others.
 *   2. jn_may_note         No snapshot holds the call back, and the recorder is up to date.
 *   3. jn_may_change       Nothing forbids the change.
 *   4. jn_announce_change  The owner of the journal hears of it.
 *
 * A step that returns false has set `must_wait` or `failure` in the request. A path is NULL if its
 * file has lost its name. */
#ifndef CAIRN_JOURNAL_CHANGES_H
#define CAIRN_JOURNAL_CHANGES_H

#include "foundation/rundir/originals.h"
#include "transparent/journal/state.h"

bool jn_claims(jn_request *request, const char *path, jn_claim_mode mode);
bool jn_may_note(jn_request *request, const char *path);
bool jn_may_change(jn_request *request, const char *path, cairn_path_change change);
/* Step 3 for a rename. */
bool jn_may_rename(jn_request *request, const jn_location *from, const jn_location *to);
/* `end` is where an append will end. With CAIRN_CHANGE_ALIASES it is the inode. */
void jn_announce_change(const jn_request *request, const char *path, cairn_change_kind kind, uint64_t end);

/* As jn_rolls_back, but false for a location without a path. */
bool jn_name_rolls_back(const jn_request *request, const jn_location *location);

#endif
