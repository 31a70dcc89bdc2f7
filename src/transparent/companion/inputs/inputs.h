/* Notes the user's files that the rank's program reads, and the names of all that it
 * writes (foundation/rundir/input_files/notes.h). The journal and the agents report these. It
 * keeps copies of small inputs, and has them given to work that is repeated. */
#ifndef CAIRN_COMPANION_INPUTS_H
#define CAIRN_COMPANION_INPUTS_H

#include "foundation/rundir/input_files/repeats.h"
#include "transparent/image/tree.h"
#include "transparent/journal/journal.h"

typedef struct cairn_inputs cairn_inputs;

typedef struct cairn_inputs_options {
    const char *dir;   /* of the whole run */
    const char *tools; /* the files there are no inputs */
    uint64_t step;     /* 0 outside a step */
    uint32_t rank;
    bool notes_packages; /* otherwise those outside the working directory are left to other ranks */
} cairn_inputs_options;

cairn_status cairn_inputs_open(cairn_inputs **out, const cairn_inputs_options *options, cairn_error *error);

/* Before each start or restore. `is_repeated`: the part has run before, and rolls back to `attempt`.
 * Rank 0 then fails with CAIRN_E_MISMATCH if the work would read a file that has changed, and of
 * which there is no copy. */
cairn_status cairn_inputs_begin(cairn_inputs *inputs, uint64_t attempt, bool is_repeated, bool is_forced,
                                cairn_error *error);
/* After the files have rolled back, and before cairn_journal_watch. CAIRN_E_CORRUPT: a file that the
 * repeated work renames has changed. */
cairn_status cairn_inputs_load_pending(cairn_inputs *inputs, cairn_journal *journal, cairn_error *error);
/* The program is stopped for this attempt. It is for the thread that calls cairn_inputs_watch. */
void cairn_inputs_cut(cairn_inputs *inputs, uint64_t attempt);

/* Follows a tree that was created with `notes_reads`, until the next cairn_inputs_unwatch. */
cairn_status cairn_inputs_watch(cairn_inputs *inputs, cairn_tree *tree, cairn_journal *journal, cairn_error *error);
/* Call it before the tree is freed. Does nothing if no tree is followed. */
void cairn_inputs_unwatch(cairn_inputs *inputs);

/* The rest is thread-safe. */
/* The program is about to create, change, move or remove what has this real path. */
void cairn_inputs_note_write(cairn_inputs *inputs, const char *path, cairn_change_kind kind);
/* It is about to give the file a further name, which counts as a read. */
void cairn_inputs_note_link(cairn_inputs *inputs, const char *path);
/* It is about to rename a regular file, which counts as a read too. */
void cairn_inputs_note_rename(cairn_inputs *inputs, const char *path);
/* It is about to watch what has this real path with inotify. Does nothing for NULL. */
void cairn_inputs_note_watch(cairn_inputs *inputs, const char *path, uint32_t mask);
/* A capture or a restore has found this input open. The second function follows a capture that has
 * succeeded, whose inputs then replace those of the last one. */
void cairn_inputs_note_open(cairn_inputs *inputs, const char *path);
void cairn_inputs_adopt_open(cairn_inputs *inputs);
/* A change is a write with O_APPEND. */
void cairn_inputs_note_append(cairn_inputs *inputs, const char *path);
/* These precede a change of a mode, and a write to a file with several links. */
void cairn_inputs_note_mode(cairn_inputs *inputs, const char *path);
void cairn_inputs_note_inode(cairn_inputs *inputs, uint64_t inode);
/* Fails if a stopped run beside this one has written the file, and still needs it. */
cairn_status cairn_inputs_check_write(cairn_inputs *inputs, const char *path, cairn_error *error);
/* Whether that has failed. */
bool cairn_inputs_have_conflict(const cairn_inputs *inputs);
/* These three are the journal's before_read, find_kept and before_listing. */
cairn_read_answer cairn_inputs_note_read(cairn_inputs *inputs, const char *path, bool executes);
cairn_kept_answer cairn_inputs_find_kept(cairn_inputs *inputs, const char *path, const char *real, bool opens,
                                         char copy[static CAIRN_PATH_BYTES]);
bool cairn_inputs_note_listing(cairn_inputs *inputs, const char *directory, cairn_listing_edit *edit);
/* Whether the real path is that of a small input that this rank has never written. Fortran
 * opens such a deck for writing too, and seldom closes it. The journal would then refuse a resume
 * even if the file was only saved again. */
bool cairn_inputs_is_deck(cairn_inputs *inputs, const char *path);
/* Fails if repeated work has met a file that has changed since the rollback. The caller must end the
 * program. CAIRN_E_ROLLBACK: the file has a copy, which the program gets after a relaunch. */
cairn_status cairn_inputs_check(const cairn_inputs *inputs, cairn_error *error);
/* The same after a look at the files that the program has yet to read again. It may have missed one
 * that is gone, without trying to open it. A temporary one counts only once the program `has_ended`. */
cairn_status cairn_inputs_review_pending(cairn_inputs *inputs, bool has_ended, cairn_error *error);
/* Makes the notes of all that the program has read and written so far durable, and then checks. */
cairn_status cairn_inputs_sync(cairn_inputs *inputs, cairn_error *error);

/* For a restore: whether the file has the contents that the job has read, whatever its times are.
 * It is for the thread that calls cairn_inputs_watch. */
bool cairn_inputs_is_intact(cairn_inputs *inputs, const char *path);
/* Likewise: whether a file that has kept this size and time is another than the job has read. */
bool cairn_inputs_is_replaced(cairn_inputs *inputs, const char *path, uint64_t size, uint64_t modified_ns);
/* Likewise: finds the copy of an input that had this size and time. */
bool cairn_inputs_find_version(cairn_inputs *inputs, const char *path, uint64_t size, uint64_t modified_ns,
                               char copy[static CAIRN_PATH_BYTES]);
/* Likewise: the file was a deck when the image was taken. Returns whether no rank has written it. */
bool cairn_inputs_recall_deck(cairn_inputs *inputs, const char *path);

#endif
