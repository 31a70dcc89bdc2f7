/* Notes the user's files that the rank's program reads, and the names of all that it
 * writes (foundation/rundir/input_files/notes.h). Its agents report the first, and the journal the
 * second. A thread examines the files, so the program does not wait for that. */
#ifndef CAIRN_COMPANION_INPUTS_H
#define CAIRN_COMPANION_INPUTS_H

#include "transparent/image/tree.h"
#include "transparent/journal/journal.h"

typedef struct cairn_inputs cairn_inputs;

/* `dir` is the DIR of the whole run. Files in `tools` are no inputs. Without `notes_packages`,
 * installed packages outside the working directory are left to other ranks. */
cairn_status cairn_inputs_open(cairn_inputs **out, const char *dir, const char *tools, bool notes_packages,
                               cairn_error *error);

/* Follows a tree that was created with `notes_reads`, until the next cairn_inputs_unwatch. */
cairn_status cairn_inputs_watch(cairn_inputs *inputs, cairn_tree *tree, cairn_journal *journal, cairn_error *error);
/* Call it before the tree is freed. Does nothing if no tree is followed. */
void cairn_inputs_unwatch(cairn_inputs *inputs);

/* The rest is thread-safe. */
/* The program is about to create, change, move or remove what has this real path. */
void cairn_inputs_note_write(cairn_inputs *inputs, const char *path, bool exists);
/* That change is a write with O_APPEND. */
void cairn_inputs_note_append(cairn_inputs *inputs, const char *path);
/* These precede a change of a mode, and a write to a file with several links. */
void cairn_inputs_note_mode(cairn_inputs *inputs, const char *path);
void cairn_inputs_note_inode(cairn_inputs *inputs, uint64_t inode);
/* Fails if a stopped run beside this one has written the file, and still needs it. */
cairn_status cairn_inputs_check_write(cairn_inputs *inputs, const char *path, cairn_error *error);
/* Whether that has failed. */
bool cairn_inputs_have_conflict(const cairn_inputs *inputs);
/* The program is about to open this absolute path for reading. The journal of a script or a step
 * sees that also in a program without an agent. */
void cairn_inputs_note_read(cairn_inputs *inputs, const char *path);
/* Whether the real path is that of a small input that this rank has never written. Fortran
 * opens such a deck for writing too, and seldom closes it. The journal would then refuse a resume
 * even if the file was only saved again. */
bool cairn_inputs_is_deck(cairn_inputs *inputs, const char *path);
/* That was true of this file when the image was taken. */
void cairn_inputs_recall_deck(cairn_inputs *inputs, const char *path);
/* Makes the notes of all that the program has read and written so far durable. */
cairn_status cairn_inputs_sync(cairn_inputs *inputs, cairn_error *error);

/* For a restore: whether the file has the contents that the job has read, whatever its times are.
 * It is for the thread that calls cairn_inputs_watch. */
bool cairn_inputs_is_intact(cairn_inputs *inputs, const char *path);

#endif
