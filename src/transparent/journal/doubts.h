/* What a resume cannot put right makes the run inexact only when the job depends on it. */
#ifndef CAIRN_JOURNAL_DOUBTS_H
#define CAIRN_JOURNAL_DOUBTS_H

#include "foundation/base/pack.h"
#include "transparent/journal/operation.h"
#include "transparent/journal/state.h"

/* These viewers do not get the temporary files in `paths`, each of which ends with a NUL, or get
 * copies that will not follow their writers. A viewer is a logical host in a job script, and
 * otherwise a rank. */
void jn_doubt_paths(const cairn_journal *journal, const uint64_t *viewers, size_t count, const cairn_pack *paths);
/* After an undo: adds the paths that concern this rank to journal->doubts. */
void jn_load_doubts(cairn_journal *journal);
/* Precedes an operation, and records a finding if it depends on one of them. */
void jn_check_doubts(const jn_request *request, const jn_operation *operation);

/* Precedes a change of a file that does not roll back. The path may be NULL. */
void jn_mark_if_log(cairn_journal *journal, const char *path);
/* Precedes a change of a container's image that a restore does not repeat. */
void jn_mark_image(const cairn_journal *journal, const char *path);
/* Precedes an undo to the cut with this attempt, and records what those changes mean for it. */
void jn_review_marks(cairn_journal *journal, uint64_t cut, bool force);

#endif
