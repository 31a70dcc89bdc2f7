/* Where the parts of a job script have moved files to. A part that is restored alone looks there
 * for an open file that is no longer at its path. */
#ifndef CAIRN_JOURNAL_CLAIMS_MOVES_H
#define CAIRN_JOURNAL_CLAIMS_MOVES_H

#include "foundation/base/string_list.h"
#include "transparent/journal/journal.h"

/* Appends the noted directories. One whose path ends with a slash has received single files. Any
 * other was moved itself, with all below it. */
void cairn_journal_list_moves(const cairn_journal *journal, cairn_strings *directories);

/* Precedes a rename or a link. Returns 0 or an errno. */
int jn_note_move(const cairn_journal *journal, const char *from, const char *to, bool is_directory);
/* Forgets the directories that were last noted before this time. */
void jn_forget_moves(const char *claims, uint64_t before);

#endif
