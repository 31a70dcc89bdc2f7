/* RUNDIR_KEPT_INPUTS: copies of the small inputs of a run, which repeated work gets if a file has
 * changed since it was read (repeats.h). Each function takes the row of a counted read. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_KEPT_H
#define CAIRN_RUNDIR_INPUT_FILES_KEPT_H

#include "foundation/rundir/input_files/notes.h"

/* A program waits while a file of up to this size is digested and copied. */
#define CAIRN_KEPT_SMALL_BYTES (UINT64_C(1) << 20)

/* Copies the file at `path`, unless it has a copy already, is too large for the budget or the disk,
 * is machine code, or no longer has the row's contents. `is_own`: the job has written it. Thread-safe. */
void cairn_kept_add(const cairn_input_notes *notes, const cairn_input_note *row, const char *path, bool is_own);
/* The same for a listing, whose copy is `data`. */
void cairn_kept_add_listing(const cairn_input_notes *notes, const cairn_input_note *row, const char *data);
/* Where the copy would be. Returns `copy`. */
const char *cairn_kept_path(const cairn_input_notes *notes, const cairn_input_note *row,
                            char copy[static CAIRN_PATH_BYTES]);
/* Whether the copy is there and intact. It then has the row's mode and modification time. */
bool cairn_kept_verify(const cairn_input_notes *notes, const cairn_input_note *row);
/* Whether executing the file at `path` starts the interpreter that the copy names. That interpreter
 * opens the script itself, and so can be given the copy. */
bool cairn_kept_starts_alike(const cairn_input_notes *notes, const cairn_input_note *row, const char *path);
/* Whether the real path is that of a copy. */
bool cairn_kept_is_copy(const cairn_input_notes *notes, const char *path);

#endif
