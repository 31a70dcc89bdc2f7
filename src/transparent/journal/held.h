/* Tells which files the journal answers for: those that the program holds open or mapped for
 * writing, and temporary ones. The manifest of closed outputs (docs/internals/inputs.md) does not
 * compare these. */
#ifndef CAIRN_JOURNAL_HELD_H
#define CAIRN_JOURNAL_HELD_H

#include "transparent/journal/journal.h"

/* After cairn_journal_cut: calls `each` for every file that is open or mapped for writing. `each`
 * must not call the journal. */
void cairn_journal_each_held(cairn_journal *journal, void (*each)(void *context, const char *path, bool appends),
                             void *context);
/* Whether snapshots have a copy of what the job writes at this real path. Thread-safe. */
bool cairn_journal_is_temporary(cairn_journal *journal, const char *path);

#endif
