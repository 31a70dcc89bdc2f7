/* Which input files of a run differ from its notes (notes.h). Nothing here writes. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_CHANGES_H
#define CAIRN_RUNDIR_INPUT_FILES_CHANGES_H

#include "foundation/rundir/input_files/notes.h"

typedef struct cairn_input_change {
    const char *name;
    const char *what; /* follows the name in a sentence, as "has changed" or "is gone" */
    bool is_standard_input;
    bool may_be_own; /* the job may have changed it, so it is no reason to refuse a resume */
    bool has_grown;  /* it still begins with what was noted, as if other jobs append to it */
} cairn_input_change;

typedef struct cairn_input_changes {
    cairn_input_change *items; /* sorted by name */
    size_t count, capacity;
    cairn_input_list notes; /* has the names */
} cairn_input_changes;

/* Compares the input files of the run in `dir` with those in `workdir`. It does not matter whether
 * the run has a snapshot, and the job may be running. After an error, such as CAIRN_E_CORRUPT for
 * damaged notes, the result has what could be found; `cairn run` then refuses as for a change, and
 * `cairn resume` warns. Free the result in any case. */
cairn_status cairn_inputs_compare(const char *dir, const char *workdir, cairn_input_changes *changes,
                                  cairn_error *error);
void cairn_input_changes_free(cairn_input_changes *changes);

/* Whether the note is of a file that the job has read and changed, and has never appended to. */
bool cairn_input_is_rewritten(const cairn_input_list *notes, const cairn_input_note *note);

/* Whether the notes prove that the file at `path` has the contents that the job has read under
 * `name`. */
bool cairn_input_is_intact(const cairn_input_list *notes, const char *name, const char *path);

#endif
