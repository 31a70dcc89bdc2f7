/* Hides from the program the files that a rollback has left for other jobs (core/common.c). For the
 * program such a name does not exist, until it makes the file again or another job does. */
#ifndef CAIRN_JOURNAL_HIDDEN_H
#define CAIRN_JOURNAL_HIDDEN_H

#include "transparent/journal/state.h"

/* Stops hiding the files that have changed. The first call must precede the programs of all ranks. */
void jn_review_hidden(cairn_journal *journal);
/* Whether the filter must stop lookups. */
bool jn_has_hidden(cairn_journal *journal);
/* These return the hidden file at a path, which may be NULL, or one below a directory; else NULL. */
jn_ahead_node *jn_find_hidden(cairn_journal *journal, const char *path);
jn_ahead_node *jn_find_hidden_below(cairn_journal *journal, const char *directory);
/* Stops hiding a file that nobody has made again, with a warning. */
void jn_give_up_hidden(const cairn_journal *journal, jn_ahead_node *node);
/* Removes a lingering file without an entry, unless it has changed. Returns 0 or an errno. */
int jn_remove_lingering(cairn_journal *journal, jn_ahead_node *node);
/* The same for all below a directory, with a note. Those that cannot be removed stay hidden. */
void jn_end_lingering(cairn_journal *journal, const char *directory);

/* lookups.c: precedes the recording of an operation. Returns true if that is not needed, because
 * the call is answered, must wait, or cannot be recorded. */
bool jn_hide_files(jn_request *request, const jn_operation *operation);

#endif
