/* Storing this rank's part of a snapshot, and loading it. A file calls only those above it.
 *
 *   storage.c    the options, and where this rank's newest parts are
 *   local.c      parts in a directory of this host
 *   writing.c    what each way of writing a part begins and ends with
 *   space.c      lets the ranks write only a snapshot that fits
 *   host_file.c  the ranks of a host write one file together
 *   part.c       sends a complete cut on its way, and removes abandoned parts
 *   commit.c     commits snapshots in DIR
 *   prune.c      removes old ones
 *   flush.c      copies local snapshots to DIR
 *   reconcile.c  a new launch makes the commit records agree with the log
 *   open.c       finds and checks the parts that this rank needs
 *   layouts.c    their states, as the program may ask for them
 *   regions.c    makes the protected regions match these
 *   restore.c    loads them into memory and channels
 *   resume.c     the same by all ranks of a new launch
 *   choose.c     chooses the snapshot that a new launch resumes from */
#ifndef CAIRN_PROCESS_SNAPSHOT_STORAGE_H
#define CAIRN_PROCESS_SNAPSHOT_STORAGE_H

#include "foundation/os/host/reserve.h"
#include "protocols/snapshot/part/part_file.h"
#include "rank/snapshot/checkpoint_parts.h"

/* A part in a file. */
typedef struct stored_part {
    uint64_t number; /* of its snapshot; 0: there is none */
    uint32_t process;
    char run[CAIRN_RUN_BYTES];
    cairn_level level;
    cairn_location location;
    uint32_t generation; /* parts that it is based on, since the last one that was loaded */
} stored_part;

typedef struct snapshot_summary {
    uint64_t number, step, latest_lamport;
    uint32_t count;
    bool has_messages; /* in flight, as far as the record and the opened parts tell */
    char run[CAIRN_RUN_BYTES], committed[32];
} snapshot_summary;

typedef struct needed_part {
    uint32_t process;
    cairn_location location;
    cairn_part *part; /* NULL: it was checked and closed. The first one stays open */
    bool is_skimmed;  /* it is needed for its list of states only, so its bytes are not verified */
} needed_part;

/* A snapshot's parts, as far as this rank needs them: its own, or on another number of ranks that of
 * rank 0, those that it inherits, and those that have some of its slabs. */
typedef struct opened {
    snapshot_summary summary;
    needed_part *parts; /* by ascending process */
    size_t part_count, part_capacity;
    cairn_part *reopened;
    bool is_local;
    bool is_rollback;    /* in place */
    bool is_read;        /* all states are loaded, and none is captured */
    bool is_redivided;   /* some protected state has CAIRN_REDIVIDE */
    bool is_provisional; /* every part was verified by some rank, but the slabs may still change */
    bool has_failed;     /* for lack of memory, `parts` is incomplete */
} opened;

typedef struct stored_layouts {
    cairn_layout *items; /* by name; NULL: they are not known */
    size_t count;
} stored_layouts;

/* space.c */
typedef struct space_check {
    double setting; /* of the reserve */
    bool is_off;    /* every snapshot is tried */
    uint64_t attempt;
    bool is_admitted;
    bool is_short;         /* this attempt compresses all that it can */
    bool was_full;         /* a write of this rank has found no space, so all later ones do */
    cairn_reserve reserve; /* for the next write of this attempt */
    gathering needs;
    /* The coordinator's. */
    cairn_disk_space dir;       /* as it was last read */
    uint64_t refused;           /* the newest snapshot that was known not to fit */
    double pause, paused_until; /* after a write has met a limit that cannot be read */
    uint64_t paused_after;      /* the newest snapshot in DIR at that time */
} space_check;

/* Which parts are incremental. */
typedef enum incremental_mode { INCREMENTAL_NEVER, INCREMENTAL_WHERE_IT_PAYS, INCREMENTAL_ALWAYS } incremental_mode;

typedef struct storage {
    space_check space;
    incremental_mode incremental;
    bool has_host_files;
    bool trusts_attributes;                    /* DIR is on no file system in user space */
    bool has_warned;                           /* that unchanged blocks were written again */
    stored_part written;                       /* the newest one, which may not be committed yet */
    stored_part committed[CAIRN_LEVEL_MEMORY]; /* by level: the newest one that was committed or loaded */
    struct host_group *group;                  /* host_file.c */
    struct candidates *candidates;             /* choose.c; NULL: no choice was made */
    cairn_error choice;                        /* its status */
    opened chosen;                             /* its snapshot, until that is loaded; no parts: none */
    stored_layouts layouts;
    bool is_rolling_back;  /* regions.c */
    atomic_int local_lock; /* local.c; -1: none */
} storage;

/* --- storage.c --- */
/* This rank's own part was loaded. */
void cairn_storage_restored(cairn_process *p, const opened *o);
/* The reserve before a snapshot's size is known. The last one before a stop has none. */
cairn_reserve cairn_storage_reserve(const cairn_process *p);
/* In a recovery, and at the end. */
void cairn_storage_forget_attempt(cairn_process *p);
/* The directory of a snapshot on a level that has files. Returns `path`. */
const char *cairn_storage_directory(const cairn_process *p, cairn_level level, uint64_t number,
                                    char path[CAIRN_PATH_BYTES]);

/* Around the reading of a part, which may take minutes. The gate is open meanwhile, so that the
 * rank reports its progress, and in a rollback is not taken for lost. So the reader has an error of
 * its own, which the second function passes on. In a rollback the runtime's fatal status comes
 * first: there may be another view. */
void cairn_reading_begin(cairn_process *p);
cairn_status cairn_reading_end(cairn_process *p, const opened *o, cairn_status status, const cairn_error *error);
/* restore.c: a restore is over, and its progress is not reported any more. */
void cairn_reading_done(const cairn_process *p);

/* --- local.c --- */
/* Opens and checks this rank's part of the snapshot of that value, as the first of `o`.
 * CAIRN_E_NOT_FOUND, CAIRN_E_CORRUPT, CAIRN_E_MISMATCH (another number of processes), and the
 * errors of opening a part. */
cairn_status cairn_local_open(cairn_process *p, const char *value, opened *o);

/* --- writing.c --- */
/* This rank's part on its way into a file. The writer's thread reads it, and the cut, meanwhile. */
typedef struct part_writing {
    cut *cut;
    stored_part part;
    uint64_t kept_local[2]; /* local snapshots whose parts stay */
    char path[CAIRN_PATH_BYTES], base[CAIRN_PATH_BYTES];
    cairn_in_flight *messages;
    cairn_part_contents contents;
    cairn_part_outcome outcome;
    cairn_error damage; /* that was found in the base */
    cairn_reserve reserve;
} part_writing;

/* `host` as in cairn_location. The cut counts as being written until cairn_writing_end. */
void cairn_writing_begin(cairn_process *p, part_writing *w, cut *c, uint32_t host);
/* In the writer's thread, once for a cut: makes the files durable that its part refers to, and removes
 * outdated local parts. On the level of memory nothing else is to do. */
cairn_status cairn_writing_sync(cairn_process *p, const part_writing *w, cairn_error *error);
/* Whether the part has format 3. */
bool cairn_writing_is_indexed(const cairn_process *p, const part_writing *w);
/* cairn_end_if_superseded with one call as a rule, for the steps that create no file of a snapshot. */
void cairn_writing_check_launch(cairn_process *p);
/* In the writer's thread: completes `contents`. The caller has checked the launch. */
cairn_status cairn_writing_prepare(cairn_process *p, part_writing *w, cairn_error *error);
/* False once the attempt has ended. */
bool cairn_writing_is_wanted(const cairn_process *p, const part_writing *w);
/* Reports the result to the snapshot protocol if that still wants it, and gives the cut back. With
 * CAIRN_OK, `outcome` describes this rank's durable part. */
void cairn_writing_end(cairn_process *p, part_writing *w, cairn_status status, const cairn_error *error);

/* --- space.c --- */
/* Whether this complete cut may be written now. The first call begins to find that out; without
 * memory it leaves the cut dead. */
bool cairn_space_admits(cairn_process *p, const cut *c);
/* Coordinator: whether this local snapshot, whose parts are written, fits into DIR. Prints why not. */
bool cairn_space_admits_flush(cairn_process *p, uint64_t attempt);
/* Coordinator: this snapshot has found DIR full, and nothing could be removed. */
void cairn_space_not_freed(cairn_process *p, uint64_t failed);

/* --- host_file.c --- */
/* Begins to write the cut. False: no memory. */
bool cairn_host_file_begin(cairn_process *p, cut *c);
/* Ends the writing of a cut that was abandoned while it waited for other ranks. */
void cairn_host_file_drive(cairn_process *p);
/* Whether this rank led its host's newest file. */
bool cairn_host_file_leads(const cairn_process *p);
void cairn_host_file_free(cairn_process *p);

/* --- commit.c --- */
/* Removes the key of a snapshot that is gone from the consensus log. */
void cairn_commit_forget(cairn_process *p, uint64_t number);

/* --- open.c --- */
/* These three fill in an empty `o`, which is to be closed also after an error. This one is
 * collective, and returns the status of the communication; *own is that of this rank's files. If
 * the record cannot be read, only the coordinator has an error. Without `is_final` the result may
 * be provisional. */
cairn_status cairn_snapshot_open_together(cairn_process *p, uint64_t number, bool is_final, opened *o,
                                          cairn_status *own);
/* Of a snapshot in DIR of as many processes. */
cairn_status cairn_snapshot_open_own(cairn_process *p, uint64_t number, opened *o);
cairn_status cairn_snapshot_open_local(cairn_process *p, const char *value, opened *o);
/* The part of o->parts[index], valid until the next call. */
cairn_status cairn_snapshot_part(cairn_process *p, opened *o, size_t index, cairn_part **part);
void cairn_snapshot_close(opened *o);
/* On another number of ranks each old process has one heir, which checks its list of states and
 * loads those with CAIRN_REDIVIDE. */
bool cairn_snapshot_inherits(const cairn_process *p, const opened *o, uint32_t process);

/* --- layouts.c --- */
cairn_status cairn_layouts_note(cairn_process *p, const cairn_state *states, size_t count, uint32_t old_count);

/* --- regions.c: these return CAIRN_E_MISMATCH, or in a rollback CAIRN_E_PEER to relaunch --- */
/* Begins the loading of these states, and calls the function of cairn_on_restore. */
cairn_status cairn_fit_prepare(cairn_process *p, const cairn_state *states, size_t count, uint32_t old_count,
                               bool is_rollback);
/* On another number of ranks: the owners of tracked slabs choose them. */
cairn_status cairn_fit_slabs(cairn_process *p, const cairn_part *first);
/* A stored state must be protected or ignored. */
cairn_status cairn_fit_claim(cairn_process *p, const cairn_state *s);
/* Resizes a tracked region. With CAIRN_OK it has the layout of `s`, or is optional and `s` is
 * NULL. */
cairn_status cairn_fit_region(cairn_process *p, cairn_region *r, const cairn_state *s, uint32_t old_count);
/* Names both layouts. */
cairn_status cairn_misfit(cairn_process *p, const cairn_region *r, const cairn_state *s, const char *why);

/* --- restore.c --- */
/* After cairn_fit_prepare. */
cairn_status cairn_snapshot_apply(cairn_process *p, opened *o, cairn_restored *out);

/* --- resume.c --- */
/* Collective. If one rank fails, all do. */
cairn_status cairn_snapshot_load_together(cairn_process *p, opened *o, cairn_restored *out);

/* --- choose.c --- */
void cairn_restore_forget_choice(cairn_process *p);
/* Rank 0, before snapshots are listed: completes what a kill has interrupted. It may be repeated. */
cairn_status cairn_storage_settle(cairn_process *p, cairn_run_back *back);

#endif
