/* A rollback leaves a new file in place if other jobs need it (core/common.c). A program that saw
 * the file might skip the work that made it, whose other results were rolled back. So the file is
 * *hidden*: for the program its name does not exist, until it makes the file again or another job
 * does. A hidden file *lingers* if its readers are unknown, and is then removed when the run ends.
 *
 * hidden.c knows which files are still hidden, and lookups.c keeps the program from finding them.
 * docs/internals/common-files.md has the rules. */
#ifndef CAIRN_JOURNAL_HIDDEN_H
#define CAIRN_JOURNAL_HIDDEN_H

#include "transparent/journal/state.h"

/* Stops hiding the files that have changed. The first call must precede the programs of all
 * ranks. */
void jn_review_hidden(cairn_journal *journal);
/* Whether the filter must stop lookups. */
bool jn_has_hidden(cairn_journal *journal);
/* These return the hidden file at a path, or any one below a directory, or NULL. `path` may be
 * NULL. */
jn_ahead_node *jn_find_hidden(cairn_journal *journal, const char *path);
jn_ahead_node *jn_find_hidden_below(cairn_journal *journal, const char *directory);
/* Stops hiding a file that nobody has made again, with a warning. */
void jn_give_up_hidden(const cairn_journal *journal, jn_ahead_node *node);
/* Removes a lingering file without an entry, unless it has changed. Returns 0 or an errno. */
int jn_remove_lingering(cairn_journal *journal, jn_ahead_node *node);
/* Removes all lingering files below a directory, and tells the user. Those that cannot be removed
 * stay hidden. */
void jn_end_lingering(cairn_journal *journal, const char *directory);

/* lookups.c: precedes the recording of an operation. Returns true if that is not needed, because
 * the call is answered, must wait, or cannot be recorded. */
bool jn_hide_files(jn_request *request, const jn_operation *operation);

#endif
