/* A process tree that can be saved as an image, and restored from one. It needs no privilege and
 * knows nothing of MPI.
 *
 * The tree is a program and all its descendants, so a wrapper script is saved with what it runs.
 * The caller, its owner, stays outside. When the owner dies, the whole tree is killed.
 *
 * One thread at a time may use a tree. */
#ifndef CAIRN_IMAGE_TREE_H
#define CAIRN_IMAGE_TREE_H

#include "foundation/base/byte_source.h"
#include "foundation/base/clock_gaps.h"
#include "foundation/os/signal_state.h"
#include "transparent/image/renumbered.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

typedef struct cairn_tree cairn_tree;

/* A file, pipe or terminal that the owner provides, and whose contents are the owner's to save. An
 * image has only the id of a descriptor or a shared mapping that refers to it. A restore connects
 * these to the descriptor that has this id then. Ids 0, 1 and 2 are the standard streams. */
typedef struct cairn_tree_external {
    uint64_t id;
    int fd;
} cairn_tree_external;

/* An id with this bit is that of a further descriptor, whose number is in the lower 32 bits. With the
 * second bit its locks are not the tree's, and are not saved. */
#define CAIRN_FURTHER_EXTERNAL (UINT64_C(1) << 32)
#define CAIRN_LOCKED_EXTERNAL  (UINT64_C(1) << 33)

typedef struct cairn_tree_externals {
    const cairn_tree_external *items;
    size_t count;
} cairn_tree_externals;

/* Shared mappings of a memfd with this name are not saved, and are restored as private zeros. */
#define CAIRN_TREE_DISPOSABLE "cairn-disposable"

typedef struct cairn_tree_options {
    const char *tools;       /* the directory of the agent, the loader and the keeper */
    const char *files;       /* a directory for copies of mapped files, which all hosts can reach */
    const char *run_journal; /* by which a restore recognises disks (rundir/disks.h); may be NULL */
    /* A file that lists the tree's System V objects, so that the tree which replaces it can remove
     * those that it has left. May be NULL. */
    const char *system_v;
    /* The directory of a journal (journal/store/segment.h). The program does not count the hard
     * links by which that keeps removed files. May be NULL. */
    const char *journal;
    cairn_tree_externals externals;
    cairn_signal_state signals; /* of a new program, which also ignores those that the owner does */
    /* Runs in the tree's first process before it executes anything, and must be async-signal-safe.
     * Returns 0 or an errno. May be NULL. */
    int (*before_exec)(void *context);
    void *context;
    /* The processes drop SIGTERM, SIGUSR1 and SIGUSR2 unless the tree or its owner has sent them. A
     * batch system sends these to every process of a job, and the owner is to answer them. */
    bool has_signal_filter;
    /* The real path of DIR if the program is a job script, whose launchers become steps. With NULL
     * they are refused, and `is_step` chooses the message. */
    const char *script_dir;
    bool is_step;
    bool is_held; /* The program is a rank of a step that has begun within `cairn hold`. */
    /* If the program is a launcher that runs natively: cairn_journal_gap_path. Otherwise NULL. */
    const char *native_gap;
    const char *detour; /* for the stand-ins: the value of CONFIG_DETOUR, or NULL */
    /* New programs of the script that have no launcher keep their own MPI. */
    bool commands_keep_mpi;
    /* For standard output and standard error: cairn_output_gate.progress_path, or NULL. */
    const char *output_progress[2];
    /* Pairs of variables, "NAME=VALUE", that end with NULL; or NULL. A new program that has the
     * first of a pair gets the second instead, or loses the variable if that is only "NAME". */
    const char *const *renewals;
    /* These periods are left out of the time of day, and of the times of files. */
    cairn_clock_gaps clock_gaps;
    /* The agents report the files that they read. They wait if the owner leaves cairn_tree_reads full. */
    bool notes_reads;
    /* Commands in containers become part of the tree (container/service.h). It needs `warn`, which
     * another thread may then call. */
    bool starts_containers;
    /* The tree ends only with its last process, and can be saved until then. */
    bool outlives_program;

    /* These are for a restore. */
    const int *gone_status; /* the program's wait status if it was gone at the capture, or NULL */
    bool translates_ids;    /* it gets no PID namespace, even if the host allows one */
    bool is_forced;         /* the user accepts what the program may notice of translated ids */
    /* From 0 to 1: where new ids begin in that namespace. Trees of one host should differ in it,
     * because programs name their temporary files by their ids. */
    double id_position;
    bool ignores_cpu_features;
    cairn_renumbering renumbered; /* the processes go on seeing the old numbers of these */
    /* Precedes a refusal that is due to this host's processor or kernel. May be NULL. */
    void (*note_unfit)(void *context, const char *cause);
    /* Reports what the restored program may notice, in one line. May be NULL. */
    void (*warn)(void *context, const char *text);
} cairn_tree_options;

/* Starts a program with exactly this environment, plus the agent in LD_PRELOAD. Of the externals it
 * inherits the standard streams, which may be CAIRN_CHILD_CLOSED, and the further descriptors. */
cairn_status cairn_tree_start(cairn_tree **out, const cairn_tree_options *options, const char *const *argv,
                              const char *const *environment, cairn_error *error);

/* Restores the image in the first `bytes` of a source, which is not needed afterwards. It reads the
 * bulk piece by piece, and never calls `release`. The tree is stopped until cairn_tree_resume.
 * CAIRN_E_MISMATCH: this host cannot run it, and the error says what it lacks. CAIRN_E_CORRUPT,
 * CAIRN_E_VERSION, and the source's errors: the image cannot be read. */
cairn_status cairn_tree_restore(cairn_tree **out, const cairn_tree_options *options, const cairn_byte_source *image,
                                uint64_t bytes, cairn_error *error);

/* Makes the checks of cairn_tree_restore that start no process and open none of the program's
 * files. It reads no bulk. */
cairn_status cairn_tree_check(const cairn_tree_options *options, const cairn_byte_source *image, uint64_t bytes,
                              cairn_error *error);

/* Whether both refuse the image for its architecture or page size. It reads only the header. */
bool cairn_tree_is_foreign(const cairn_byte_source *image, uint64_t bytes);

/* Stops all threads of all processes, at whatever instruction they are. After an error they run. A
 * tree that this call has stopped stays so; one that was restored and not resumed runs for a
 * moment. CAIRN_E_AGAIN: it is not possible now, and the error says why. CAIRN_E_STATE: the program
 * has something that cannot be saved, which the error names. CAIRN_E_PEER: the program has
 * ended. */
cairn_status cairn_tree_stop(cairn_tree *tree, cairn_error *error);

typedef struct cairn_tree_attempt {
    uint64_t newest; /* committed snapshot; 0: none */
    bool is_last;    /* the job is to stop */
} cairn_tree_attempt;

/* Follows the stop for a snapshot, and returns its status. If `cairn hold` has made that fail with
 * CAIRN_E_BUSY, or the job is to stop, new holds wait (hold_gate.h). If the held command itself
 * waits for this attempt, no later one can succeed, so the status becomes CAIRN_E_STATE. */
cairn_status cairn_tree_note_attempt(cairn_tree *tree, cairn_tree_attempt attempt, cairn_status status,
                                     cairn_error *error);

/* The image of a stopped tree. Only its metadata is in memory. Any thread may read or free it, also
 * while the tree is resumed or freed, and afterwards. */
typedef struct cairn_tree_image cairn_tree_image;

/* Describes a stopped tree. If `out` is NULL it only looks for obstacles. The errors are those of
 * cairn_tree_stop and CAIRN_E_NOMEM; the tree stays stopped. */
cairn_status cairn_tree_capture(cairn_tree *tree, cairn_tree_externals externals, cairn_tree_image **out,
                                cairn_error *error);
uint64_t cairn_tree_image_bytes(const cairn_tree_image *image);
/* Its view always fills the buffer, and there is no release. A view of the bulk has the errors of
 * cairn_tree_capture. It is CAIRN_E_PEER once the tree has been resumed, freed or captured again;
 * those calls wait for a view that has begun. The kernel may change a few bytes of a stopped
 * thread, so two views of a range can differ, and either is valid. */
cairn_byte_source cairn_tree_image_source(cairn_tree_image *image);
/* Accepts NULL. */
void cairn_tree_image_free(cairn_tree_image *image);

void cairn_tree_resume(cairn_tree *tree);

/* Whether a process held a lock on a named file at the newest capture. */
bool cairn_tree_holds_locks(const cairn_tree *tree);

/* Makes durable, in the directory `files`, the mapped files of the newest capture. Its image is
 * complete only then. It may run in another thread, also while the tree is freed. */
typedef struct cairn_tree_files cairn_tree_files;
cairn_tree_files *cairn_tree_take_files(cairn_tree *tree);
cairn_status cairn_tree_files_keep(cairn_tree_files *files, cairn_error *error);
void cairn_tree_files_free(cairn_tree_files *files);

/* Sends a signal to all processes, past the signal filter. Deaths by it are not reported. */
void cairn_tree_signal_all(cairn_tree *tree, int signal);

/* Becomes readable when the program has ended, and for cairn_tree_take_death. Call both then. */
int cairn_tree_descriptor(const cairn_tree *tree);
/* If the tree has ended, sets the program's status as waitpid does. */
bool cairn_tree_has_ended(cairn_tree *tree, int *wait_status);
/* The same if the program has ended in a tree that may outlive it. */
bool cairn_tree_is_program_gone(const cairn_tree *tree, int *wait_status);
/* Signals the program, as one of its own processes would. */
void cairn_tree_signal(cairn_tree *tree, int signal);
/* The same with a value, from any thread. With `to_others`, the other processes of the program's
 * group get the signal instead, and deaths by it are not reported. */
void cairn_tree_pass_signal(const cairn_tree *tree, int signal, int value, bool to_others);
/* Whether a process of the tree has sent this signal to the program, or to its group. */
bool cairn_tree_has_sent(const cairn_tree *tree, int signal);
/* Whether the kernel has killed a process for its `ulimit -t`. That signal counts as sent. */
bool cairn_tree_has_met_time_limit(const cairn_tree *tree);
/* Whether a library of Cairn's in the program has called cairn_agent_note_failure. */
bool cairn_tree_has_library_failed(const cairn_tree *tree);
/* It is valid as long as the tree (output_gate.h). */
struct cairn_output_gate *cairn_tree_output_gate(const cairn_tree *tree, unsigned index);
/* The text that one has given to cairn_agent_note_refusal, or NULL. */
const char *cairn_tree_refusal(const cairn_tree *tree);
/* The exit status that goes with that text. */
int cairn_tree_refusal_status(const cairn_tree *tree);
/* Whether the program is refused because it has called a launcher, as only a job script may. */
bool cairn_tree_has_wrong_form(const cairn_tree *tree);
/* Whether cairn_agent_need_own_mpi has preceded it. */
bool cairn_tree_needs_own_mpi(const cairn_tree *tree);
/* Whether a program without a launcher has loaded Cairn's MPI since the last call. */
bool cairn_tree_take_lone_front(cairn_tree *tree);
/* See image/reads.h. Any thread may use it until the tree is freed. */
struct cairn_reads *cairn_tree_reads(cairn_tree *tree);
/* See image/connects.h. */
const struct cairn_connects *cairn_tree_connects(const cairn_tree *tree);
/* See image/pause.h. */
struct cairn_pauses *cairn_tree_pauses(cairn_tree *tree);
/* The program's present process id, or 0 if it is gone. */
pid_t cairn_tree_pid(const cairn_tree *tree);
/* The program's ancestor, which ends only when the tree is empty, unless it is killed. */
pid_t cairn_tree_keeper(const cairn_tree *tree);
/* The present id of the process to which getpid returns `known`, before and after any restore. 0 if
 * that process has ended or is not in the tree. */
pid_t cairn_tree_find(const cairn_tree *tree, pid_t known);

typedef struct cairn_tree_death {
    pid_t pid; /* as getpid returned it there */
    int signal;
    bool is_by_cut; /* the signal of a stop has met it in a raw execve */
} cairn_tree_death;

/* Returns the next descendant of the program that has crashed, or was killed by a signal that the
 * tree has neither sent nor asked for. It is known here before its parent can act on it. No stop
 * succeeds until it is taken. */
bool cairn_tree_take_death(cairn_tree *tree, cairn_tree_death *death);
/* Treats the death that was last taken as the program's own business, so that the process's parent
 * learns of it. Returns false if the tree has the agents of a release that cannot do that. */
bool cairn_tree_accept_death(cairn_tree *tree);
/* Whether a process has been killed from outside. That is known here before any other process of
 * the tree can notice it. A crash does not count. Thread-safe. */
bool cairn_tree_is_broken(const cairn_tree *tree);

/* Kills all processes of the tree, and returns when they are gone. Accepts NULL. */
void cairn_tree_free(cairn_tree *tree);

#endif
