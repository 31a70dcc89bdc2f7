/* The state of one rank's journal, and what the files of this directory offer each other. The rest
 * of Cairn uses journal.h.
 *
 * When the program is about to change a file, the filter stops its call. The journal's thread
 * (serve.c) makes a jn_request of that, calls.c decodes it, and changes.c or names.c describe it to
 * the recorder, whose entries say how to undo it. Only then is the call resumed. The entries
 * between two cuts form a *segment*, which is one file.
 *
 * A file calls only those above it:
 *
 *   moved.c     the working directory of a run that was moved
 *   inodes.c    finds the files that have other numbers than at a snapshot
 *   cost.c      reports the time and the space that the journal has cost
 *   space.c     gives segments up when the program needs their space
 *   full.c      halts the journal when a full disk has cost the program a write
 *   turns.c     lets the calls on a name take turns, and records their results
 *   running.c   the changes of contents that have been resumed, until they have returned
 *   mappers.c   shares the work on a mapped file among the ranks of a host
 *   grants.c    lets the agents make writes that pass the filter
 *   sync.c      makes the changed files durable, under whatever name
 *   restarts.c  keeps the answer to a cancelled call for its restart
 *   deleted.c   refuses a cut if a private copy cannot stand for a deleted file
 *   neighbours.c finds out what other jobs use
 *   hidden.c    knows the files that a rollback has left for them
 *   copies.c    digests the sources of copies
 *   repeats.c   answers the calls whose effect a rollback has left in place
 *   changes.c   turns a change of a file into entries
 *   names.c     does that for a change of a name
 *   attributes.c finds out which attribute a call changes
 *   mapped.c    saves the files that are mapped for writing at a cut
 *   lookups.c   keeps the program from finding a hidden file
 *   inputs.c    reports reads, and answers repeated ones with the copies of changed inputs
 *   ranges.c    decodes a call on the contents of a file
 *   operation.c decodes any other call on files
 *   paths.c     resolves its paths, and waits for their turn
 *   calls.c     sorts the system calls, and announces those that change no file
 *   serve.c     the thread that answers the calls
 *   sources.c   chooses and reads the files of the journal for an undo
 *   writers.c   ends the processes that may still write to them
 *   audit.c     checks them for `cairn verify`
 *   adopt.c     takes over the journal of a step that is revoked
 *   journal.c   opens, watches, cuts
 *
 * The list leaves out contacts.c, links.c, open_moves.c, lost_names.c, held.c, apart.c and print.c.
 * core/ decides, store/ has the files, intercept/ stops the calls, temporary/ copies what another
 * host would lack, claims/ shares files among a job script and its steps, and undo/ rolls back on
 * all ranks together. */
#ifndef CAIRN_JOURNAL_STATE_H
#define CAIRN_JOURNAL_STATE_H

#include "foundation/os/worker.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/journal_cost.h"
#include "transparent/journal/claims/sharing.h"
#include "transparent/journal/intercept/caller.h"
#include "transparent/journal/intercept/channel.h"
#include "transparent/journal/journal.h"
#include "transparent/journal/mappers.h"
#include "transparent/journal/operation.h"
#include "transparent/journal/space.h"
#include "transparent/journal/store/grants.h"
#include "transparent/journal/store/segment.h"
#include "transparent/journal/temporary/temporary.h"
#include "transparent/journal/turns.h"

#include <pthread.h>

/* A call that changes the contents of a file, and that may still be running. */
typedef struct jn_running {
    pid_t thread; /* 0: it runs in the background, at most until the next cut */
    int number;
    uint32_t file;
    bool is_counted; /* `before` has the thread's counters of writes before the call */
    jn_counters before;
    uint64_t bytes;
    int fd;            /* whose position a counted call moves, or -1 */
    uint64_t position; /* before the call */
    bool is_cancelled; /* it waits for its restart */
} jn_running;

/* A path of a node, which is a file, a directory or a link. */
typedef struct jn_named {
    char *path;
    uint64_t device, inode;
    bool may_be_gone; /* it needs no sync if it is not found (sync.c) */
    bool appends;     /* it is open with O_APPEND */
} jn_named;

typedef struct jn_named_list {
    jn_named *items;
    size_t count, capacity;
} jn_named_list;

/* A file that is mapped for writing at a cut. The device is that of /proc/PID/maps. */
typedef struct jn_mapped {
    char *path;
    int fd;
    uint64_t device, inode;
    uint64_t offset; /* the lowest; mremap may extend a mapping */
    pid_t process;
} jn_mapped;

/* A file without a name that is open or mapped at a cut. */
typedef struct jn_deleted {
    char *shown; /* its path in /proc */
    uint64_t inode;
    bool writes;
} jn_deleted;

typedef struct jn_naming {
    uint64_t stamp;
    char *name; /* NULL for a removal */
} jn_naming;

/* The newest entries about the names of each file, as they were read after the last cut. */
typedef struct jn_namings {
    /* By a file's inode and its directory's, which is 0 for a removal: the index in `items`, plus 1. */
    jn_table by_inode;
    jn_naming *items;
    uint32_t count, capacity;
    bool has_own, has_others; /* whose segments have been read */
} jn_namings;

/* An *arrival* is a call that may give a descriptor another file or other flags, such as `open` or
 * `dup2`, and that may still be running. */
typedef struct jn_arrival {
    pid_t thread;
    int number;
} jn_arrival;

/* The journal's own record of a grant, beside the one that it shares with the agents. */
typedef struct jn_grant {
    /* A grant is PENDING if it was closed during a write. */
    enum { JN_GRANT_FREE, JN_GRANT_OPEN, JN_GRANT_PENDING } use;
    uint32_t file;
    uint64_t seen_from, seen_runs; /* its newest write at the last look */
} jn_grant;

/* The grants of the present segment (grants.c). */
typedef struct jn_grants {
    jn_grant_table table; /* is created when an agent asks for it */
    jn_grant items[CAIRN_GRANTS];
    unsigned next; /* where the search for a free grant begins */
    jn_arrival *arrivals;
    size_t arrival_count, arrival_capacity;
    size_t arrivals_left; /* how many were still running at the last review */
    bool has_unlisted;    /* an arrival may be missing from the list */
    size_t stopped_reads; /* opens that the table could have let pass */
} jn_grants;

/* The calls that a signal has cancelled, and that the kernel will restart (restarts.c). */
typedef struct jn_restarts {
    struct jn_cancelled *items; /* a thread has at most one */
    size_t count, capacity;
    bool are_expected; /* a call has been cancelled before */
    uint64_t files;    /* those that the call which is being decoded refers to */
} jn_restarts;

/* What the rank knows of other jobs, and has told them (neighbours.c). */
typedef struct jn_neighbours {
    char dir[CAIRN_PATH_BYTES];   /* DIR of the whole run, or "" */
    char links[CAIRN_PATH_BYTES]; /* the directory that the tasks of its array share, or "" */
    jn_table announced, used;     /* digests of paths that this task, and other jobs, need */
    jn_table found;               /* the directories that a `mkdir` has found existing, by their digests */
    uint32_t removals;            /* of directories, which it has recorded for other jobs */
    bool has_listed;              /* `used` has been filled from /proc */
    int64_t submitted;            /* when the array was submitted, in seconds */
} jn_neighbours;

struct cairn_journal {
    cairn_journal_options options;
    char directory[CAIRN_PATH_BYTES], tools[CAIRN_PATH_BYTES], unclaimed[CAIRN_PATH_BYTES];
    jn_state streams[2]; /* this process's output, which does not roll back if it is a file */
    cairn_workdir workdir;
    cairn_debugging debugging;
    jn_state view;         /* the mount view of `workdir`; `mode` is 0 without one */
    bool is_copy;          /* the last undo was the first in a copy of the journal */
    bool has_undone;       /* in this process */
    jn_listing alias_logs; /* the logs since the restored snapshot that give nodes new inodes */

    pthread_mutex_t syncing; /* for syncing, pruning and undoing; it is taken before `lock` */
    pthread_mutex_t lock;    /* for the rest */
    jn_disk disk;
    jn_space space;
    jn_recorder recorder;
    jn_writer *writer, *retired; /* the segments after and before the last cut */
    jn_named_list unsynced;      /* what was changed before the last cut */
    jn_named_list open_files;    /* for writing, at the last cut */
    jn_named_list read_files;    /* only for reading; those that a script or a step claims */
    jn_named_list directories;   /* open ones and working directories, as far as they are claimed */
    jn_named_list long_paths;    /* of files that /proc cannot name */
    jn_table writable;           /* inodes that are or were mapped for writing since the last cut */
    jn_table names_left;         /* by inode, of files that have lost one of several names */
    jn_table aliased;            /* inodes that have had several names in this launch */
    jn_table threads;            /* that have a JN_PROCESS entry in the segment */
    cairn_error cannot_record;   /* why calls may go unseen, for as long as the program runs */
    cairn_error halt;            /* why the journal has halted; constant from then on */
    atomic_bool is_halted;

    jn_named_list moved;       /* the newest names that this rank has given to nodes */
    jn_table moved_by_inode;   /* the index in `moved`, plus 1 */
    bool has_unlisted;         /* some change is missing in `unsynced` */
    bool has_new_calls;        /* since the last cairn_journal_sync_all */
    atomic_bool has_lost_data; /* `halt` says why; a later sync would not notice it */

    jn_mapped *mapped; /* at the last cut, until they are saved */
    size_t mapped_count, mapped_capacity;
    jn_mappers mappers;
    bool has_unsaved_mapping, has_warned_of_cost;
    jn_deleted *deleted; /* during a cut */
    size_t deleted_count, deleted_capacity;
    jn_namings namings;

    struct {
        struct jn_edited_listing *items; /* those that are edited, and have not reached their end */
        size_t count, capacity;
        bool has_enough; /* the owner needs no more in this segment */
    } listings;

    jn_ahead ahead;      /* what the last rollback has left in place, for this rank */
    bool is_forced;      /* that rollback had --force */
    bool gives_inputs;   /* repeated work gets the earlier bytes of some files */
    jn_table doubts;     /* the paths that this rank must not rely on (doubts.h) */
    uint64_t marked_log; /* 1 + the attempt after which the job has last written to its log by name */
    jn_neighbours neighbours;

    jn_temporary temporary;
    jn_scratch_items numbered; /* the paths whose inodes the next snapshot notes */
    jn_sharing *sharing;       /* of a script or a step, and else NULL */

    /* The thread serves calls; it is told to end; changes wait for the release of a cut. */
    bool is_watching, is_closing, is_holding;
    bool keeps_open_files; /* the release of the present cut links the open files */
    cairn_error overtaken; /* the result of cairn_journal_confirm */
    bool keeps_channel;    /* the channel stays open between watches, for --undo-files */
    cairn_worker worker;
    int wake; /* an eventfd */
    jn_channel channel;
    jn_caller_cache caller;
    pid_t waiting; /* the thread whose call is being recorded, if `counters` are its own, or 0 */
    jn_counters counters;
    jn_call *held; /* the calls that must wait */
    size_t held_count, held_capacity;
    jn_turns turns;
    jn_running *running;
    size_t running_count, running_capacity;
    jn_grants grants;
    jn_restarts restarts;
    cairn_journal_cost cost; /* since it was last reported */
    char *data;              /* JN_PAYLOAD_BYTES, for the digest of a write */
};

/* A call that is being decoded and recorded. It gets no further entries once it has failed or must
 * wait. A call that has waited is decoded again, with a new request. */
typedef struct jn_request {
    cairn_journal *journal;
    const jn_call *call;
    bool is_noted;         /* it may have entries, which must be committed before it runs */
    bool must_wait;        /* for its turn, for a snapshot, or for another part */
    bool has_turn;         /* so it concerns a name that rolls back */
    bool waits_for_turn;   /* that is why it must wait */
    bool is_unresolved;    /* one of its paths has led to no name */
    bool is_answered;      /* so the kernel does not make it */
    int failure;           /* an errno that keeps the call from being recorded */
    const char *undecoded; /* with `failure`: the kind of call, if that is the cause */
    jn_given_path read;    /* the file that it reads, unless the address is 0 */
    bool executes;         /* that file */
    char subject[256];     /* the end of the path that it is about */
} jn_request;

bool jn_add_named(jn_named_list *list, const char *path, const jn_state *state, bool may_be_gone);
void jn_free_named(jn_named_list *list);

/* moved.c */
cairn_status jn_workdir_open(cairn_journal *journal, cairn_error *error);
/* Kills this process if the mount view is gone, so that the old path leads elsewhere. */
void jn_check_view(const cairn_journal *journal);
/* After a failure: whether the run has lost DIR, so that nothing needs a record (rundir/lost.h). */
bool jn_has_lost_dir(const cairn_journal *journal);
/* Replaces the path by its cairn_journal_present_path. */
void jn_use_present_path(const cairn_journal *journal, char path[static CAIRN_PATH_BYTES]);
bool jn_is_in_workdir(const cairn_journal *journal, const char *path);
/* Fails if this is the copy of `cairn debug`, and a change of the path would show outside it. */
cairn_status jn_check_debugged_path(const cairn_journal *journal, const char *path, cairn_error *error);

/* inodes.c: snapshots note the numbers of these temporary files. Returns false without memory. */
bool jn_follow_inodes(cairn_journal *journal, const jn_scratch_items *set);
/* Finds what belongs in `alias_logs`, oldest first. Free the names. */
cairn_status jn_find_alias_logs(const char *directory, cairn_journal_position position, jn_listing *logs,
                                cairn_error *error);

/* cost.c: the caller holds `lock`. */
void jn_report_cost(cairn_journal *journal);

/* full.c: the caller holds `lock`. */
void jn_check_short_write(cairn_journal *journal, const jn_known *file);
/* Data of the program is lost, so no snapshot may commit and the run may not finish. */
void jn_halt_for_loss(cairn_journal *journal, const cairn_error *cause, const char *cure);

/* running.c */
bool jn_add_running(cairn_journal *journal, jn_running running);
bool jn_has_running_append(const cairn_journal *journal);
/* The thread makes a new call, so its last one has returned. */
void jn_thread_has_returned(cairn_journal *journal, pid_t thread);
/* Finishes the calls that are found to have returned, or all if the program is stopped or gone. */
void jn_finish_calls(cairn_journal *journal, bool all);
/* A signal has cancelled the thread's recorded call. It stays unfinished, whatever else the thread
 * does, until one of the next two functions. */
void jn_cancel_call(cairn_journal *journal, pid_t thread);
/* The call is about to be resumed after all. Returns false if its record no longer fits. */
bool jn_restart_call(cairn_journal *journal, pid_t thread);
void jn_drop_cancelled_call(cairn_journal *journal, pid_t thread);

/* grants.c: the caller holds `lock`. */
/* Returns false if the call is no request for the table. */
bool jn_answer_grants(cairn_journal *journal, const jn_call *call);
/* After a call has been recorded: answers it with a grant, if it asks for one and may have it. */
bool jn_open_grant(cairn_journal *journal, const jn_call *call);
/* Closes the grants of a file, as must be done before any other record of it. NULL stands for
 * all. */
void jn_close_grants(cairn_journal *journal, const jn_known *file);
/* Closes the grants that were not used since it last looked. Returns whether any was used. */
bool jn_close_idle_grants(cairn_journal *journal);
/* The segment ends. The program is stopped or gone. */
void jn_end_grants(cairn_journal *journal);
void jn_add_arrival(cairn_journal *journal, const jn_call *call);
/* The thread makes a new call. */
void jn_end_arrival(cairn_journal *journal, pid_t thread);

/* sync.c: the caller holds `lock`. */
/* A node is about to get the name `to`. A directory takes along what is in it, unless `from` is
 * NULL. */
void jn_follow_name(cairn_journal *journal, const jn_state *state, const char *from, const char *to);
/* The recorder has just noted that the node loses a name. */
void jn_follow_removal(cairn_journal *journal, const jn_state *state);
/* Hands the recorder's nodes over to the next sync. */
void jn_list_unsynced(cairn_journal *journal);
void jn_forget_unsynced(cairn_journal *journal);
/* Describes a failed sync of a program's file. If data may be lost, it halts the journal. */
cairn_status jn_fail_sync(cairn_journal *journal, int failure, const char *path, cairn_error *error);

/* restarts.c: the caller holds `lock`. */
bool jn_is_same_call(const jn_call *a, const jn_call *b);
/* Precedes the decoding of a call. */
void jn_prepare_for_restart(cairn_journal *journal, const jn_call *call);
/* The call has been recorded, and no longer waits. */
void jn_await_restart(cairn_journal *journal, const jn_call *call);
/* Returns false if the call is no restart of such a one, and must be decoded. */
bool jn_resume_restart(cairn_journal *journal, const jn_call *call);
/* When the next review is due, by cairn_monotonic, or INFINITY. */
double jn_restarts_due(const cairn_journal *journal);
/* Gives up the calls whose restart has not come. */
void jn_review_restarts(cairn_journal *journal, bool is_call_waiting);
/* The program is stopped or gone. */
void jn_give_up_restarts(cairn_journal *journal);

/* neighbours.c */
void jn_neighbours_open(cairn_journal *journal);
void jn_neighbours_close(jn_neighbours *neighbours);
/* The program relies on a directory that another job may have made. */
void jn_announce_use(cairn_journal *journal, const jn_location *location);
/* It removes or renames what is at this location. */
void jn_end_use(cairn_journal *journal, const jn_location *location);
/* It cannot create a file at this path. If such a directory is gone, this makes it again and has the
 * call decoded anew, or else warns. */
void jn_review_lost_directory(jn_request *request, int directory, uint64_t address);
/* It opens an existing file for writing, with these flags. */
void jn_announce_open(cairn_journal *journal, const jn_location *location, uint64_t flags);
/* The check of an undo asks these three. jn_neighbours_forget then drops what they have read. */
bool jn_is_used_by_others(cairn_journal *journal, const char *path);
jn_interest jn_interest_of_others(cairn_journal *journal, const char *path);
bool jn_is_being_written(cairn_journal *journal, const char *path, const jn_state *seen);
void jn_neighbours_forget(jn_neighbours *neighbours);

/* The data of a write, in the caller. */
typedef struct jn_data {
    uint64_t address, count; /* of bytes, or of iovecs */
    bool is_vector, ignores_append;
} jn_data;

/* repeats.c */
/* Halts the journal with this message. The call waits for ever, as with a full journal. */
void jn_refuse(jn_request *request, const char *format, ...) CAIRN_PRINTF(2, 3);
/* Reads at most IOV_MAX iovecs of the caller. Returns 0 or an errno. */
int jn_peek_vectors(const jn_request *request, uint64_t address, struct iovec *parts, size_t count);
/* Takes this rank's part of what the log of an undo has as ahead. */
cairn_status jn_load_ahead(cairn_journal *journal, jn_name log, cairn_error *error);
/* At a cut: makes what is still ahead durable in the new segment. */
cairn_status jn_record_ahead(cairn_journal *journal, cairn_error *error);
/* A file is about to be opened for reading. If bytes of it are ahead, answers with a copy that
 * lacks them. */
void jn_hide_ahead(jn_request *request, const jn_given_path *given, uint64_t flags);
/* Each of these deals with a call that may repeat what is ahead. It returns true if the call is not
 * to be recorded, because it is answered or must wait. */
bool jn_repeat_append(jn_request *request, jn_target *target, const char *path, const jn_data *data, size_t length);
bool jn_repeat_mkdir(jn_request *request, const jn_location *location);
bool jn_refuse_truncation(jn_request *request, const jn_location *location);

/* contacts.c: these do nothing outside a job script's run. */
/* A FIFO or a socket is about to be made at this location. */
void jn_before_new_end(jn_request *request, const jn_location *location);
/* What is at this location is about to be opened. */
void jn_before_fifo(jn_request *request, const jn_location *location);
/* At a cut, the part becomes an owner of a FIFO that it has open. The journal does not see what a
 * script without steps opens for reading. */
void jn_note_open_fifo(cairn_journal *journal, const jn_location *location);
void jn_before_second_name(jn_request *request, const jn_location *from, const jn_location *to);
void jn_before_bind(jn_request *request, int fd, uint64_t pointer, uint32_t bytes);
void jn_before_listen(jn_request *request, int fd, int backlog);
void jn_before_accept(jn_request *request, int fd);
void jn_before_connect(jn_request *request, int fd, uint64_t pointer, uint32_t bytes);

/* changes.c */
bool jn_rolls_back(const cairn_journal *journal, const jn_location *location);
/* Asks cairn_journal_options.is_stream. */
bool jn_is_owners_stream(const cairn_journal *journal, const jn_state *state);
/* Finds the file of a descriptor of the program, by its link in /proc. Returns 0 or an errno. */
int jn_find_open_file(cairn_journal *journal, const char *link, jn_location *location);
/* Records a change of an open file. With JN_POSITION the offset is the descriptor's. `data` is that
 * of a write, and gives the length; it is NULL for any other call. */
void jn_change_descriptor(jn_request *request, int fd, jn_entry change, const jn_data *data);
/* Records the change of a file that the call names by a path. */
void jn_change_location(jn_request *request, const jn_location *location, jn_entry change);
/* Returns whether `failure` is 0. Otherwise it becomes the request's failure, unless the program's
 * call will fail for the same reason, and so needs no record. */
bool jn_succeeds(jn_request *request, int failure);
/* The call cannot be recorded. `kind` completes "the program may change a file by". */
void jn_leave_undecoded(jn_request *request, const char *kind);
/* Reads and resolves a path of the caller. Free the location whatever the result is. */
bool jn_find_location(jn_request *request, const jn_given_path *given, jn_location *location);
/* Precedes the functions of names.c. Returns false if the call must wait for its turn, or will
 * fail. */
bool jn_is_in_turn(jn_request *request, const jn_intent *intent);
/* The file is about to be read or executed. */
void jn_read_path(jn_request *request, const jn_given_path *given);

/* names.c: each records the call that it is named after. `flags` are those of that call. */
void jn_open_location(jn_request *request, const jn_location *location, uint64_t flags);
void jn_create_location(jn_request *request, const jn_location *location, jn_creation creation);
void jn_mkdir_location(jn_request *request, const jn_location *location);
void jn_remove_location(jn_request *request, const jn_location *location);
void jn_rename_location(jn_request *request, const jn_location *from, const jn_location *to, uint64_t flags);
void jn_link_location(jn_request *request, const jn_location *from, const jn_location *to);
/* The call changes the attribute with this name (os/host/attributes.h), or with NULL the mode. */
void jn_mark_location(jn_request *request, const jn_location *location, const char *attribute);

/* attributes.c: for the operations from JN_OP_SET_TIME on. */
void jn_change_attribute(jn_request *request, const jn_location *location, const jn_operation *operation);

/* links.c */
/* Precedes a change of a file with several names, and a new link. Returns 0 or an errno. */
int jn_find_links(cairn_journal *journal, const char *path, const jn_state *state);

/* lost_names.c */
void jn_forget_namings(jn_namings *namings);

/* deleted.c */
/* A file is about to gain or lose a name. A mapping does not show how many it has. */
void jn_count_names(cairn_journal *journal, const jn_state *state, bool gains);
/* At a cut, for each descriptor by its link in /proc, and for each mapping of a removed name. */
cairn_status jn_inspect_deleted(cairn_journal *journal, const char *link, bool writes, cairn_error *error);
cairn_status jn_add_deleted_mapping(cairn_journal *journal, const char *shown, uint64_t inode, bool writes,
                                    cairn_error *error);
/* Refuses those of them that a rank on another host has too. */
cairn_status jn_check_deleted(const cairn_journal *journal, uint64_t attempt, cairn_error *error);
void jn_forget_deleted(cairn_journal *journal);

/* mapped.c */
/* At a cut: adds the files of a process to journal->mapped. */
cairn_status jn_inspect_mappings(cairn_journal *journal, pid_t process, cairn_error *error);
/* Refuses those of them that a process outside the job may write to. */
cairn_status jn_check_mapped(const cairn_journal *journal, cairn_error *error);
void jn_forget_mapped(cairn_journal *journal);
/* The program is gone, so the times of the files that it had mapped show foreign changes again. */
void jn_guard_unmapped(cairn_journal *journal);

/* inputs.c */
/* Precedes the recording of an operation. Returns true if the call is answered. */
bool jn_give_input(jn_request *request, const jn_operation *operation);
/* The call is about to be made. Tells the owner of request->read, and returns whether it may be. */
bool jn_announce_read(jn_request *request);
void jn_forget_listings(cairn_journal *journal);

/* calls.c */
void jn_decode(jn_request *request);

/* serve.c */
void *jn_serve(void *journal);

/* sources.c: the files that an undo to `position` reads, and where each of them is. */
typedef struct jn_origin {
    char *directory; /* NULL: the journal's own */
    jn_name name;
} jn_origin;

typedef struct jn_sources {
    const char *directory;
    cairn_journal_position position;
    uint64_t generation; /* only files of earlier ones count */
    jn_source *items;
    jn_header *headers;
    jn_use *uses;
    jn_origin *origins;
    size_t count, capacity;
    uint32_t last_rank; /* of those that the ranks of revoked steps get; 0: there are none */
} jn_sources;

/* Marks all sources as distant, which means that they may have lost what was not synced.
 * CAIRN_E_MISMATCH: the journal does not reach back to the position. */
cairn_status jn_find_sources(jn_sources *sources, cairn_error *error);
cairn_status jn_read_pruned(const char *directory, uint64_t *oldest, cairn_error *error);
/* As cairn_journal_reachable. */
cairn_journal_position jn_reachable(const char *directory, cairn_journal_position position);
const char *jn_source_directory(const jn_sources *sources, size_t index);
cairn_status jn_read_source(const jn_sources *sources, size_t index, jn_each each, void *context, cairn_error *error);
void jn_free_sources(jn_sources *sources);
/* Removes the segments, or the logs, of these attempts in generations before `generation`. */
void jn_remove_sources(const char *directory, bool logs, uint64_t generation, jn_range attempts);

/* Lets the journal reach back to this attempt, and no further. Returns false with errno set. */
bool jn_set_pruning(const char *directory, uint64_t attempt);

/* writers.c. `boot` is the cairn_place_host of this host. */
cairn_status jn_stop_writers(const jn_sources *sources, uint64_t boot, cairn_error *error);

/* journal.c: begins a segment. Returns false if there is no memory. */
bool jn_begin_segment(cairn_journal *journal, uint64_t generation, uint64_t attempt);

#endif
