/* Writes the manifest's rows of the files that the rank's program changes: a mark before the first
 * change, and what the file holds once a snapshot finds it closed. docs/internals/inputs.md has the
 * invariants M1 to M4. All functions are thread-safe. */
#ifndef CAIRN_COMPANION_OUTPUTS_H
#define CAIRN_COMPANION_OUTPUTS_H

#include "transparent/journal/journal.h"

typedef struct cairn_outputs cairn_outputs;

/* `dir` is the DIR of the whole run, and `step` is 0 outside a step. */
cairn_status cairn_outputs_open(cairn_outputs **out, const char *dir, uint32_t step, cairn_error *error);

/* Before each rollback to this attempt, and before the first start. */
void cairn_outputs_begin(cairn_outputs *outputs, uint64_t attempt);
/* Follows that on one rank, if the part has run before: marks all that the rollback may change. */
void cairn_outputs_inherit(cairn_outputs *outputs);
/* The same for a step that has no ranks yet. They inherit these marks in turn. */
void cairn_outputs_inherit_step(const char *dir, uint32_t step, uint64_t attempt);

/* The journal's `before_change`. */
void cairn_outputs_mark(cairn_outputs *outputs, const char *path, cairn_change_kind kind, uint64_t end);

/* Calls `each` for the files that were created since that time, at a path where the rank had written
 * an older one. Other ranks may have removed that. The caller has stopped the program. */
void cairn_outputs_each_remade(cairn_outputs *outputs, uint64_t since_ns,
                               void (*each)(void *context, const char *path, uint64_t born_ns), void *context);

/* The journal has been cut, and still holds the program's calls. */
void cairn_outputs_cut(cairn_outputs *outputs, cairn_journal *journal, uint64_t attempt);
/* The program of a step has ended for good, which closes all its files. */
void cairn_outputs_end(cairn_outputs *outputs);
/* Calls cairn_journal_sync, and then stores the rows of the files that were closed at the last cut. */
cairn_status cairn_outputs_sync(cairn_outputs *outputs, cairn_journal *journal, cairn_error *error);

#endif
