/* A process loses its POSIX locks on a file when it closes any descriptor of that file. The journal
 * opens and closes the program's files, so in the program's own process it needs threads with
 * another table of descriptors. Locks belong to the table. */
#ifndef CAIRN_JOURNAL_APART_H
#define CAIRN_JOURNAL_APART_H

#include "transparent/journal/journal.h"

/* Call this before the first undo, if the option `watches_itself` is set. The calling thread, and
 * those that it starts, get a table that has only the standard streams and the journal's
 * descriptors. Only these threads may then undo, watch, cut, release or sync. CAIRN_E_STATE: the
 * host forbids that; the journal works all the same, but releases the program's locks. */
cairn_status cairn_journal_set_apart(cairn_journal *journal, cairn_error *error);

#endif
