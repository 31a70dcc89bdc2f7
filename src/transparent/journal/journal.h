/* The file journal of one rank. A restored program must find its files as they were at its
 * snapshot, but copying them all would take too long. So a seccomp filter stops each system call
 * that would change a file, and the journal records how to undo the change before the kernel makes
 * it. If the program appends to a log of 100 bytes, for example, the journal records that size, and
 * a rollback truncates the log to it.
 *
 * A record is called an entry. A cut is the instant at which the rank is saved for a snapshot, and
 * a segment is the file with the rank's entries from one cut to the next. The journal's owner,
 * usually the companion, calls the functions cairn_journal_* in this order:
 *
 *   open     once
 *   undo     before each start or restore of the program; all ranks roll the files back together
 *   watch    starts the thread that records calls, and the new program then calls `attach`
 *   cut      for each snapshot: begins a segment, and keeps the program from changing files
 *   release  lets it change them again, once all ranks have been cut
 *   sync     makes what it wrote before the cut durable, so that the snapshot may be committed
 *   prune    removes the segments that no remaining snapshot needs
 *   unwatch  when the program is gone; another undo or `close` follows
 *
 * The code is divided as follows. To follow a call, begin at `answer` in serve.c. To follow a
 * rollback, begin in undo/run.c.
 *
 *   intercept/  stops the program's calls, and reads their arguments
 *   ./          decodes, records and resumes them; state.h lists these files
 *   core/       decides what to record and how to undo it, without any I/O of its own
 *   store/      writes and reads the journal's files; store/segment.h lists those
 *   undo/       carries out a rollback on all ranks
 *   temporary/  copies temporary files, which may be gone at a resume
 *   claims/     lets a job script and its steps share files, although each rolls back alone
 *
 * docs/internals/journal.md shows the entries of a small program, and how they are undone.
 *
 * The journal's own thread serves the program's system calls. Unless a comment says otherwise, the
 * functions here are for one other thread. */
#ifndef CAIRN_JOURNAL_JOURNAL_H
#define CAIRN_JOURNAL_JOURNAL_H

#include "foundation/base/limits.h"
#include "foundation/base/pack.h"
#include "foundation/base/string_list.h"
#include "transparent/image/renumbered.h"

#include <cairn/status.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

typedef struct cairn_journal cairn_journal;
struct sockaddr;

/* A point to which the files can roll back. It is stored in snapshots, and is the same on all
 * ranks. All zeros is the start of the run. */
typedef struct cairn_journal_position {
    uint64_t attempt;    /* the snapshot attempt that was cut here */
    uint64_t generation; /* the number of calls of cairn_journal_undo before it */
} cairn_journal_position;

/* What a call is about to do to a path. */
typedef enum cairn_change_kind {
    CAIRN_CHANGE_CREATES,   /* nothing is there yet */
    CAIRN_CHANGE_WRITES,    /* the file is written, or is replaced by another */
    CAIRN_CHANGE_APPENDS,   /* it is written with O_APPEND */
    CAIRN_CHANGE_REMOVES,   /* it is removed, or moved away */
    CAIRN_CHANGE_LINKS,     /* it gets a further name */
    CAIRN_CHANGE_RENAMES,   /* it is a regular file that gets another name; the changes of both names follow */
    CAIRN_CHANGE_PRUNES,    /* a directory is removed if it is empty */
    CAIRN_CHANGE_SETS_MODE, /* which may make it unreadable; or it sets the times */
    CAIRN_CHANGE_ALIASES,   /* the next change shows under other names too; `end` is the inode */
    CAIRN_CHANGE_MOVES_TREE /* a directory is moved from or to this path */
} cairn_change_kind;

/* What a call is about to do to the regular file of a standard stream. */
typedef struct cairn_stream_change {
    uint64_t device, inode, size;
    uint64_t offset, bytes; /* INT64_MAX bytes: all that follows */
    bool is_mapping;
} cairn_stream_change;

/* What the owner makes of a read. */
typedef enum cairn_read_answer {
    CAIRN_READ_GOES_ON,
    CAIRN_READ_IS_ENOUGH, /* it goes on, and until the next cut the opens of agents may pass the filter */
    CAIRN_READ_HALTS      /* the call gets no answer, and the owner must end the program */
} cairn_read_answer;

/* What the owner has kept of a file that repeated work uses. */
typedef enum cairn_kept_answer {
    CAIRN_KEPT_NONE,  /* the call is about the file as it is */
    CAIRN_KEPT_NEXT,  /* a copy, which the next open gets */
    CAIRN_KEPT_LAST,  /* a copy, which the last open has got */
    CAIRN_KEPT_ABSENT /* an open is not to find the file */
} cairn_kept_answer;

/* How the listing that repeated work gets differs from the directory. */
typedef struct cairn_listing_edit {
    cairn_strings omitted; /* in the order of strcmp */
    cairn_strings added;
} cairn_listing_edit;

/* How the owner sets the journal up, and the callbacks by which it learns what the program does to
 * files. The journal copies the four paths at the top. A real path has no symbolic links. */
typedef struct cairn_journal_options {
    const char *directory; /* of this run's journal; all hosts can reach it */
    const char *tools;     /* the directory of cairn-tracer */
    const char *unclaimed; /* where an undo saves what may be foreign; NULL: `directory` */
    const char *run_dir;   /* DIR, which says whether the run was moved; may be NULL */
    uint32_t rank, ranks;
    /* The DIR of a job script, or of the step with this number, which share their files
     * (claims/sharing.h). NULL for any other run. It is used only by cairn_journal_open. */
    const char *part_dir;
    uint32_t step;
    /* The rank's Lamport clock, which its messages carry too. The journal raises it to the time of
     * day in nanoseconds, so all 64 bits count. */
    _Atomic uint64_t *clock;
    /* Replaces each value by its maximum over all ranks. Only cairn_journal_undo calls it. */
    cairn_status (*maximum)(void *context, uint64_t *values, size_t count, cairn_error *error);
    /* Shows the user a warning, which is one line. Any thread may call it. */
    void (*warn)(void *context, const char *text);
    /* Is told how far an undo has come, as a share of the journal's bytes. A total of 0 ends the
     * undo. It may be NULL. */
    void (*progress)(uint64_t attempt, uint64_t done, uint64_t total);
    /* Names further paths that do not roll back. It may be NULL, and any thread may call it. */
    bool (*is_exempt)(void *context, const char *path);
    /* The first says whether this is the regular file of a standard stream, which the owner saves
     * itself. The second is told of each change to such a file that the agent does not make by
     * itself (image/output_gate.h). Both may be NULL. */
    bool (*is_stream)(void *context, uint64_t device, uint64_t inode);
    void (*before_stream_change)(void *context, const cairn_stream_change *change);
    /* Precedes an open by a script or a step, and may delay it. The path may be relative. It may be
     * NULL, and must not call the journal. */
    void (*before_open)(void *context, const char *path);
    /* Files whose opens before_open must see. An open for reading of a file with another base name
     * may go unseen. Each is NULL, or a path that stays valid. */
    const char *watched[2];
    /* Precedes an open for reading, or an execve, once. The path is absolute. It may be NULL. */
    cairn_read_answer (*before_read)(void *context, const char *path, bool executes);
    /* After cairn_journal_give_inputs: precedes an open or a lookup of an absolute path, which leads
     * to `real`. An open that gets a copy has no before_read. */
    cairn_kept_answer (*find_kept)(void *context, const char *path, const char *real, bool opens,
                                   char copy[static CAIRN_PATH_BYTES]);
    /* Precedes a listing of the directory with this real path, and may fill `edit`. Returns false if
     * it need not see any more until the next cut. It may be NULL. None of these three may call the
     * journal. */
    bool (*before_listing)(void *context, const char *directory, cairn_listing_edit *edit);
    /* Decides on any change of this real path but an append. A failure ends the program before the
     * change. It may be NULL, and must not call the journal. */
    cairn_status (*check_change)(void *context, const char *path, cairn_error *error);
    /* Precedes a call that changes what has this real path; of a series of writes, at least the
     * first after each cut. An append ends at `end`, or later if others append too. It may be NULL,
     * and must not call the journal. */
    void (*before_change)(void *context, const char *path, cairn_change_kind kind, uint64_t end);
    /* Precedes a rename, with its real paths. It may be NULL, and must not call the journal. */
    void (*before_rename)(void *context, const char *from, const char *to);
    /* In a job script: precedes the rollback of a step's outputs by this rank. It may be NULL. */
    void (*before_step_undo)(void *context, uint32_t step, uint64_t attempt);
    /* Precedes inotify_add_watch with the real path, and inotify_rm_watch with NULL. It may be
     * NULL. */
    void (*before_watch)(void *context, const char *path, uint32_t mask);
    /* In a job script and its steps: precedes a kill that no agent has seen, and returns the
     * kernel's id of the target. It may be NULL. */
    pid_t (*before_kill)(pid_t sender, pid_t target, int signal);
    /* In a job script: precedes the execution of a file, which the thread names by this path. It
     * may be NULL, and must not call the journal. */
    void (*before_exec)(void *context, pid_t thread, const char *path);
    /* Precedes a connect of a TCP or Unix socket. `server` is NULL if the thread's memory cannot be read,
     * and `is_contact` says that it belongs to another part of the job script. A failure ends the
     * program before the call. It may be NULL, and must not call the journal. */
    cairn_status (*before_connect)(void *context, pid_t thread, const struct sockaddr *server, bool is_contact,
                                   cairn_error *error);
    /* The same for an accept on the TCP socket with this inode. An agent also makes that call on
     * each socket that it has accepted, before the program gets it. */
    cairn_status (*before_accept)(void *context, pid_t thread, uint64_t inode, cairn_error *error);
    /* Whether the owner itself notices if something else changes this file, which is open for
     * writing but has only been read. The journal then writes no guard, the entry by which an undo
     * would notice that. It may be NULL, and must not call the journal. */
    bool (*is_input)(void *context, const char *path);
    /* Whether a cut is to pass over the descriptor with this link in /proc. It may be NULL, and
     * must not call the journal. */
    bool (*is_untouched)(void *context, const char *link);
    /* Whether this path has an empty file, to which the owner gives the snapshot's contents after
     * the undo. It may be NULL. */
    bool (*will_refill)(void *context, const char *path);
    /* Whether a process of this host belongs to any rank. NULL: all are taken to. */
    bool (*is_of_job)(void *context, pid_t process);
    void *context;
    /* The journal records its own process, as for --undo-files. A thread of that process calls
     * cairn_journal_attach, once. Its calls wait from each undo to the next cairn_journal_watch. No
     * recorded thread may call the other functions. */
    bool watches_itself;
    /* An undo does not remove a new file that somebody has read. It hides the file from the
     * program, and lets it linger until the run ends. This needs cairn_journal_can_hide, and a call
     * of cairn_journal_end_leftovers. */
    bool lets_files_linger;
    /* Each cut copies the rank's temporary files (temporary/temporary.h), up to so many bytes. */
    bool saves_temporary;
    uint64_t temporary_bytes;
    /* Whether a cut is for the last snapshot before a stop, which may use the disk space that Cairn
     * otherwise leaves free. It may be NULL. */
    bool (*is_stopping)(void *context);
} cairn_journal_options;

/* ---------------------------------------------------------------- opening */

cairn_status cairn_journal_open(cairn_journal **out, const cairn_journal_options *options, cairn_error *error);
/* Accepts NULL. */
void cairn_journal_close(cairn_journal *journal);

/* Announces that the program has read a file. If another task of the same job array has made the
 * file, that task's rollback then leaves it in place. Any thread but the journal's may call
 * this. */
void cairn_journal_announce_read(cairn_journal *journal, const char *path);

/* ---------------------------------------------------------------- rolling back */

/* Rolls the job's files back to a position. It is collective, and comes before every start or
 * restore of the program, the first one too, when this rank's earlier program is gone. Rank 0
 * undoes shared files, and one rank of each host those on the host's own disks. If it is
 * interrupted, the next call completes it. Programs of ranks that were taken for dead can change no
 * file afterwards.
 *
 * A failure of `maximum` is returned as it is. Otherwise all ranks return the same status, and the
 * error has a text only on the ranks that found the cause. CAIRN_E_MISMATCH: something other than
 * the job has changed a file, or the journal does not reach back to the position. No file was
 * touched, and the error says what the user can do. CAIRN_E_BUSY: the temporary files cannot be
 * restored with the ranks on these hosts. */
cairn_status cairn_journal_undo(cairn_journal *journal, cairn_journal_position position, cairn_error *error);

/* After cairn_journal_undo: whether the journal vouches that this host has the file as it was at
 * the position. That holds for temporary files, and for those that some rank has mapped for
 * writing. */
bool cairn_journal_restores(cairn_journal *journal, const char *path);

/* A path of an earlier launch as the program sees it now. It differs if the run was moved, and is
 * reached through a link. Returns `path` or `buffer`. Thread-safe. */
const char *cairn_journal_present_path(const cairn_journal *journal, const char *path,
                                       char buffer[static CAIRN_PATH_BYTES]);

typedef enum cairn_part_change { CAIRN_PART_UNCHANGED, CAIRN_PART_APPENDED, CAIRN_PART_CHANGED } cairn_part_change;

/* After cairn_journal_undo, of a file that was open at the position: what another part of the job
 * script may have done to it since, or to a directory above it. */
cairn_part_change cairn_journal_changed_by_part(cairn_journal *journal, const char *path);
/* After cairn_journal_undo: whether that was the first in a copy of the run, with new inodes. */
bool cairn_journal_is_copy(const cairn_journal *journal);

/* After cairn_journal_cut: appends the inode numbers that the next function needs from the
 * snapshot. Returns false without memory. */
bool cairn_journal_save_inodes(cairn_journal *journal, cairn_pack *pack);
/* After cairn_journal_undo: lists the files and devices that have other numbers than at its
 * position. The caller frees the items. It warns if some may be missing. */
cairn_renumbering cairn_journal_find_renumbered(cairn_journal *journal, cairn_unpack saved);

/* After cairn_journal_undo in a job script or a step: whether another part was the last to change
 * this temporary file, and has removed it or has done so before the run was resumed. */
bool cairn_journal_has_scratch_of_part(cairn_journal *journal, const char *path);
/* After cairn_journal_unwatch, when a step ends for good: saves the temporary files that the rank
 * has changed since its last cut. It does nothing in other runs. */
cairn_status cairn_journal_save_last(cairn_journal *journal, cairn_error *error);

/* ---------------------------------------------------------------- recording */

/* Before cairn_journal_watch: whether the program is to get the owner's copies of changed inputs. All
 * its opens and lookups are stopped then. This needs cairn_journal_can_hide. */
void cairn_journal_give_inputs(cairn_journal *journal, bool gives);
/* After cairn_journal_undo: prepares to record a new process and its descendants. That process must
 * call cairn_journal_attach with the journal before it executes anything, while it still has this
 * process's descriptors. The call is async-signal-safe, and returns 0 or an errno. */
cairn_status cairn_journal_watch(cairn_journal *journal, cairn_error *error);
int cairn_journal_attach(void *journal);
/* Fails once the journal could not be written, as on a full disk. The program's call then waits for
 * ever, and the caller must end the program. The same holds after a failed sync. Snapshots stay
 * usable. The function never waits. */
cairn_status cairn_journal_check(const cairn_journal *journal, cairn_error *error);
/* The recorded processes are gone. Ends the thread, if the journal watches, and the segment. */
void cairn_journal_unwatch(cairn_journal *journal);

/* The program has ended for good. Of what a rollback has left for others and the program has not
 * made again, this removes the lingering files, and reports the rest. That makes the run inexact
 * if the end `is_final`, and is no failure that a resume may get past. Thread-safe. */
void cairn_journal_end_leftovers(cairn_journal *journal, bool is_final);
/* Whether this host lets the journal keep a file out of the program's directory listings. */
bool cairn_journal_can_hide(void);
/* Whether the program cannot see the file at this path. Any thread but the journal's may ask. */
bool cairn_journal_is_hidden(cairn_journal *journal, const char *path);

/* Whether a call has been recorded since the last cut or undo. */
bool cairn_journal_has_changes(cairn_journal *journal);
/* Whether the file of a descriptor of this process would roll back, and then its path. */
bool cairn_journal_rolls_back(cairn_journal *journal, int fd, char path[static CAIRN_PATH_BYTES]);
/* Returns the position, or the older one that the files have been rolled back to since its cut. */
cairn_journal_position cairn_journal_reachable(const cairn_journal *journal, cairn_journal_position position);

/* ---------------------------------------------------------------- snapshots */

/* Follows each successful stop of the program (cairn_tree_stop), whether or not a cut comes next.
 * It ends the grants under which threads were writing. Thread-safe. */
void cairn_journal_note_stop(cairn_journal *journal);
/* Begins the segment of a new attempt, while the program is stopped for a snapshot. From now until
 * cairn_journal_release, its calls that change a file wait. CAIRN_E_STATE: its changes cannot be
 * undone, and the error says why. */
cairn_status cairn_journal_cut(cairn_journal *journal, uint64_t attempt, cairn_journal_position *position,
                               cairn_error *error);
/* Lets the program change files again. It does nothing without a cut before it. Thread-safe. */
void cairn_journal_release(cairn_journal *journal);
/* After the release: checks that the snapshot can be restored. CAIRN_E_AGAIN: a file that was open
 * for writing at the last cut had left its path by the release. Another rank may have done that
 * before its own cut, so no restore could open it. Thread-safe. */
cairn_status cairn_journal_confirm(cairn_journal *journal, cairn_error *error);

/* Whether the program has a file mapped shared and writable at the last cut. It must then stay
 * stopped until all ranks have been cut, and until cairn_journal_save_mapped. */
bool cairn_journal_has_mapped(cairn_journal *journal);
/* Saves what stores to those files could change. If it returns false, the program must not resume,
 * and cairn_journal_check fails. */
bool cairn_journal_save_mapped(cairn_journal *journal);

/* Makes durable all that the program has written before the newest cut, or before
 * cairn_journal_unwatch. The kernel reports lost data only once. So after such an error every sync,
 * cut and cairn_journal_check fails, until the files are rolled back. These three are
 * thread-safe. */
cairn_status cairn_journal_sync(cairn_journal *journal, cairn_error *error);
/* Whether a sync has failed, or a write of the program for lack of space in DIR. */
bool cairn_journal_has_lost_data(const cairn_journal *journal);
/* Also syncs what was written since the newest cut, for a program that is about to end. */
cairn_status cairn_journal_sync_all(cairn_journal *journal, cairn_error *error);
/* No snapshot before this one will be restored, so older entries are removed. Only rank 0 acts, for
 * all ranks. Thread-safe. */
void cairn_journal_prune(cairn_journal *journal, uint64_t oldest_snapshot);

/* ---------------------------------------------------------------- for the supervisor and others */

/* A step is *revoked* if its script rolls back, and will start it again. This moves the journal of
 * such a step into that of its script, whose next undo to a snapshot before `attempt` rolls back
 * the step's files too. Neither of them runs, and the script has not been launched since the step
 * began. If the step has an `obstacle` to that, or its journal shows one, the undo is refused with
 * its text. An interrupted call can be repeated. */
typedef struct cairn_adoption {
    const char *script_journal, *step_journal;
    uint32_t step;
    uint64_t attempt;
    const char *obstacle; /* or NULL */
} cairn_adoption;

cairn_status cairn_journal_adopt(const cairn_adoption *adoption, cairn_error *error);

/* After an undo. Whoever is about to change files without a record creates this file, with the
 * reason as its text. The next undo is then refused, unless it is forced. Returns `path`. */
const char *cairn_journal_gap_path(const cairn_journal *journal, char path[static CAIRN_PATH_BYTES]);

/* Reads the entries and removed files that an undo to this position needs, of all ranks. It changes
 * nothing, and the job may be running. CAIRN_E_CORRUPT, CAIRN_E_VERSION: they cannot be read.
 * CAIRN_E_MISMATCH: the journal does not reach back to the position. */
cairn_status cairn_journal_verify(const char *directory, cairn_journal_position position, cairn_error *error);

/* After an undo: the directory of the whole run's journal, which for a step is its script's. */
const char *cairn_journal_of_run(const cairn_journal *journal);

#endif
