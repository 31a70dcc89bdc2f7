/* Between the files of this directory. A file calls only those above it:
 *
 *   ending.c       ends the run with a message
 *   output.c       standard output
 *   worker.c       the threads that use the journal
 *   locks.c        the locks on descriptors that an undo reconnects
 *   descriptors.c  the files that the program has open
 *   newest.c       finds the newest snapshot before the program has named its state
 *   rollback.c     the steps of a launch, up to its first safe point
 *   files.c        joining, and what a snapshot saves */
#ifndef CAIRN_PROCESS_FILES_PARTS_H
#define CAIRN_PROCESS_FILES_PARTS_H

#include "protocols/snapshot/part/file_state.h"
#include "rank/snapshot/checkpoint_parts.h"
#include "transparent/journal/journal.h"

#define FILES_WITHOUT_JOURNAL "A new run with --no-undo-files rolls no file back" /* ends a refusal */

/* --- ending.c --- */
/* In any thread. `cairn run` prints the message, and does not relaunch. */
_Noreturn void files_end(const cairn_process *p, int exit_status, const char *format, ...) CAIRN_PRINTF(3, 4);
/* The same for an error of this rank. A lost peer leads to a relaunch. */
_Noreturn void files_fail(const cairn_process *p, const cairn_error *cause);
/* Records the ending, and returns. */
void files_declare_end(const cairn_process *p, int exit_status, const char *text);

/* --- output.c: failures end the run --- */
/* Redirects standard output: into the rank's file, or aside while a setup is repeated. */
void output_open(cairn_process *p, bool is_repeated);
/* Truncates the rank's file, and drops what was set aside. NULL keeps all of the file. */
void output_roll_back(const cairn_output_position *to);
/* Whether the program has printed since the last rollback. */
bool output_has_grown(void);
/* Directs standard output into the rank's file, after what was set aside if `keeps`. */
void output_resume(bool keeps);
/* Sends what the program prints from now on to standard error. */
void output_divert(void);
cairn_output_position output_cut(void);
/* These two are for other threads. The first tells `cairn run` of new output. */
void output_notify(void);
cairn_status output_sync(cairn_error *error);

/* --- worker.c --- */
/* Opens the journal and starts the threads. The journal lasts until the process ends. */
cairn_journal *worker_start(cairn_process *p);
/* Replaces each value by its maximum over all ranks. */
void worker_agree(uint64_t *values, size_t count);
/* Collective. Rolls the files back, and continues to record. `snapshot` is for messages. */
void worker_undo(cairn_journal_position position, uint64_t snapshot);
cairn_status worker_cut(uint64_t attempt, cairn_journal_position *position, cairn_error *error);
void worker_release(void);
/* Whether this rank has changed a file since the last undo. */
bool worker_has_changes(void);
bool worker_has_changed_files(void); /* ever in this run */
bool worker_rolls_back(int fd, char path[static CAIRN_PATH_BYTES]);
/* In any thread. */
cairn_status worker_sync(cairn_error *error);
/* Also what was written since the last cut. */
cairn_status worker_sync_all(cairn_error *error);
/* Reads a file of the program without releasing its locks. Returns the count, or 0 after an
 * error. */
size_t worker_read(const char *path, void *data, size_t bytes, uint64_t offset);

/* --- locks.c: failures end the run --- */
/* `path` must last until locks_take_again. */
void locks_note(const cairn_process *p, int fd, const char *path);
void locks_take_again(const cairn_process *p);

/* --- descriptors.c --- */
/* Ends the run if the program has opened a file for writing already. */
void descriptors_refuse_early(const cairn_process *p);
/* The program is at its first safe point. */
void descriptors_end_setup(const cairn_process *p);
/* Flushes the program's files, and adds their positions to `state`. Unless `p` is NULL, warns once
 * about a file that was opened after descriptors_end_setup. */
cairn_status descriptors_save(const cairn_process *p, cairn_file_state *state, cairn_error *error);
/* Flushes the program's files, and notes their paths for descriptors_restore. */
void descriptors_note(const cairn_process *p);
/* After an undo: connects them to the files that have these paths now, at the saved positions.
 * `warns`: about those that the snapshot does not have. */
void descriptors_restore(const cairn_process *p, const cairn_file_state *saved, bool warns);
/* After descriptors_note: the path of a file that is open both now and in `saved`, or NULL. */
const char *descriptors_find_common(const cairn_file_state *saved);
/* Ends the run if the program has overwritten a file that it had open in the snapshot, and had not
 * opened again by the last descriptors_restore. */
void descriptors_check_late(const cairn_process *p);
/* A new snapshot is committed. */
void descriptors_forget_late(void);

/* --- newest.c --- */
/* Whether the journal is that of the part's files: the part is of this run, or of one that it extends. */
bool files_are_ours(const cairn_process *p, const cairn_part *part);
/* In any thread: the journal's position in a snapshot in DIR. It is zero if the files are not ours. */
cairn_status files_read_position(const cairn_process *p, uint64_t snapshot, cairn_journal_position *position,
                                 cairn_error *error);
/* Rank 0: the position and the number of the newest snapshot that cairn_restore can choose. */
cairn_journal_position files_find_newest(cairn_process *p, const cairn_journal *journal, uint64_t *number);

/* --- rollback.c: see snapshot/storage/file_hooks.h --- */
void rollback_join(cairn_process *p, const cairn_journal *journal);
cairn_status rollback_load(cairn_process *p, cairn_part *part);
void rollback_restored(cairn_process *p, const cairn_restored *restored);
void rollback_arrive(cairn_process *p, uint64_t step);
/* The journal's cut that this launch has begun at. */
uint64_t rollback_cut(void);

#endif
