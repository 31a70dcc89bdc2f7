/* What the rows of a manifest say about one name. The ranks append a row when the job reads,
 * changes or closes a file (notes.h), and a resume asks here which files it has to compare.
 *
 * A *writer* is one rank between two rollbacks. It writes a *mark* before it first changes a file,
 * and a row with the file's size and digest when it has finished. Until then the mark is *open*. A
 * rollback *retires* the earlier writers, and takes their open marks over.
 * docs/internals/inputs.md has the rules. Nothing here looks at the disk. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_MANIFEST_H
#define CAIRN_RUNDIR_INPUT_FILES_MANIFEST_H

#include "foundation/rundir/input_files/notes.h"

typedef struct cairn_manifest_rows {
    const cairn_input_note *begin, *end;
} cairn_manifest_rows;

cairn_manifest_rows cairn_manifest_find(const cairn_input_list *list, const char *name);
/* Moves on to the rows of the next name. Begin with all zeros. */
bool cairn_manifest_next(const cairn_input_list *list, cairn_manifest_rows *rows);
bool cairn_manifest_has(const cairn_input_list *list, const char *name, cairn_input_kind kind);
/* The same for the name or any directory above it. */
bool cairn_manifest_covers(const cairn_input_list *list, const char *name, cairn_input_kind kind);

/* Whether the job has changed the file, or has made or moved a directory above it. */
bool cairn_manifest_is_written(const cairn_input_list *list, const char *name);
bool cairn_manifest_is_retired(const cairn_input_list *list, uint64_t writer);
/* The time at which a rollback has taken this read back, or 0. */
uint64_t cairn_manifest_taken_back_at(const cairn_input_list *list, const cairn_input_note *read);
/* Whether the row is a mark, and its writer may have changed the file without a further row. */
bool cairn_manifest_is_open_mark(const cairn_input_list *list, const cairn_input_note *row);
/* Whether its writer has no later row of that name and kind. */
bool cairn_manifest_is_last(const cairn_input_list *list, const cairn_input_note *row);
/* Whether the row may have been written after the other, as the clocks of hosts differ. */
bool cairn_manifest_may_follow(const cairn_input_note *row, const cairn_input_note *other);
/* Whether the row is of a read, and says after which cut that was made (repeats.h). */
bool cairn_manifest_is_dated_read(const cairn_input_note *row);
/* Whether the row describes a file, a link or a directory. An empty file has a digest too. */
bool cairn_manifest_has_facts(const cairn_input_note *row);

typedef enum cairn_output_state {
    CAIRN_OUTPUT_NONE,   /* the job has left nothing there that can be compared */
    CAIRN_OUTPUT_MARKED, /* it may have changed the file since, so that is the journal's to check */
    CAIRN_OUTPUT_CLOSED
} cairn_output_state;

/* Sets `facts` for a closed output. */
cairn_output_state cairn_manifest_output(const cairn_input_list *list, cairn_manifest_rows rows,
                                         cairn_file_facts *facts);
/* Whether the job may have changed the file since this read. It has not if it has closed the file with
 * the contents that were read. */
bool cairn_manifest_may_have_rewritten(const cairn_input_list *list, const cairn_input_note *read);
/* Whether a rollback to this attempt must leave the file of a RENAMED row as the row has it. It need not
 * if any rank or step may have changed the file between that snapshot and the rename. */
bool cairn_manifest_was_so_at(const cairn_input_list *list, const cairn_input_note *rename, uint64_t attempt);

#endif
