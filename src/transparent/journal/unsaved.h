/* Work that could not be saved is never undone unasked.
 *
 * A rollback usually costs the work of one interval. But while a lasting obstacle, such as an open
 * GPU, keeps the job from being saved, it would take back all that the job has done since, with the
 * restart files that the program has written for itself. So the journal's owner marks that time, and
 * an undo across the mark is refused if it would remove or revert a finished file (undo/unsaved.c).
 *
 * A file is finished unless a rank has listed it as unfinished, and it has only grown. So a missing
 * list can cause a refusal, but no loss. A complete undo removes the mark and the lists. */
#ifndef CAIRN_JOURNAL_UNSAVED_H
#define CAIRN_JOURNAL_UNSAVED_H

#include "foundation/base/string_list.h"
#include "transparent/journal/journal.h"

/* For rank 0. The job cannot be saved since this snapshot, or with 0 since its start. The mark is
 * durable if the result is true. */
bool cairn_journal_mark_unsaved(const cairn_journal *journal, uint64_t snapshot);
void cairn_journal_unmark_unsaved(const cairn_journal *journal);

/* Replaces this rank's list of real paths. Returns false if the earlier list may have stayed. */
bool cairn_journal_list_unfinished(const cairn_journal *journal, const cairn_strings *paths);

#endif
