/* What only the files of rank/snapshot know. A file calls only those above it.
 *
 *   protect.c      what the job protects
 *   reshape.c      regions that change their shape, or come and go
 *   absence.c      warnings about a process that comes to no safe point
 *   gather.c       an entry of each rank, collected over the tree (gather.h)
 *   results.c      results of what was begun, for core.c
 *   copy/          arenas, and the copy of a state in one (copy/copy.h)
 *   cut.c          memory for what is recorded
 *   levels.c       where a snapshot is; committing those that are not in DIR
 *   notices.c      what ranks tell each other beside the snapshot protocol
 *   copy/supply.c  how much is copied, and for how long it is held
 *   captured/      state that is read from its owner, such as a process (captured.h)
 *   record.c       state and channels, copied into a cut
 *   final/tentative.c   a cut of the newest safe point, in case it is the last
 *   deadlocked.c   how this process stands in a deadlock, before `cairn run` ends the job
 *   storage/       writing, committing and flushing parts (storage/storage.h)
 *   stop.c         the messages that stop a job
 *   pace.c         what one costs, and the interval that follows
 *   schedule.c     when the next one is due
 *   core.c         steps the core, with all results, and carries out what it says
 *   copy/wait.c    waiting while the arrays themselves are written
 *   initiate.c     who asks for a snapshot
 *   requests/signals.c  ... from outside
 *   rehearsal.c    ... at given steps, for a rehearsal
 *   final/final.c  ... at the end of the job (final/tentative.h)
 *   safepoint.c    where the job lets it be recorded
 *   storage/       choosing a snapshot, and loading it
 *   checkpoint.c   begin, going back, end
 *
 * Only core.c and what is below it steps the core. What is above it puts a result into the
 * queue. */
#ifndef CAIRN_PROCESS_CHECKPOINT_PARTS_H
#define CAIRN_PROCESS_CHECKPOINT_PARTS_H

#include "foundation/os/notify.h"
#include "protocols/snapshot/interval.h"
#include "protocols/snapshot/store/store.h"
#include "rank/membership/membership.h"
#include "rank/snapshot/checkpoint.h"
#include "rank/snapshot/copy/copy.h"
#include "rank/snapshot/copy/idle.h"
#include "rank/snapshot/final/tentative.h"
#include "rank/snapshot/gather.h"
#include "rank/snapshot/storage/file_hooks.h"

/* How a region was protected when cairn_restore was called, as it will be in the next launch. */
typedef struct initial_region {
    uint64_t shape[CAIRN_DIMENSIONS_MAX];
    bool is_tracked, is_optional;
} initial_region;

struct cairn_stream;

struct cairn_region {
    struct cairn_region *next, *previous; /* in the order of protecting, or of dropping */
    struct cairn_region *next_in_bucket;
    initial_region initial;
    bool is_initial; /* it was protected when cairn_restore was called */
    bool is_optional, is_loaded;
    bool dropped;              /* an initial one that is remembered for its layout only */
    const cairn_state *stored; /* restore.c: its state in the cut that is being loaded */
    cairn_process *process;
    cairn_state state;
    void *data;
    cairn_save save;
    cairn_load load;
    void (*transfer)(void *, struct cairn_stream *); /* transfer.c: what save and load call */
    void *transfer_context;
    cairn_locate locate;
    void *context;
};

typedef struct state_name {
    char text[CAIRN_NAME_MAX + 1];
} state_name;

/* protect.c: regions by name, and what is known of them as a whole. */
typedef struct region_index {
    cairn_region **buckets;
    size_t bucket_count, entries; /* with the dropped ones */
    cairn_region *dropped;        /* initial regions that are no longer protected */
    size_t count, array_bytes;    /* of the protected ones */
    bool warned;                  /* that they differ from the initial ones */
    bool has_asked;               /* the program has asked for a stored layout */
    state_name *ignored;          /* cairn_ignore_stored */
    size_t ignored_count, ignored_capacity;
    cairn_prepare prepare; /* cairn_on_restore */
    void *prepare_context;
} region_index;

/* absence.c */
typedef struct absence {
    uint32_t abandoned;   /* attempts in a row that this process has abandoned for a held message */
    bool since_abandoned; /* it has come to no safe point since the last of them */
    double awaited_since; /* a snapshot has been waiting for this process; 0: none does */
    bool warned;
    uint64_t announced; /* the newest attempt for which this rank's neighbours in the tree got markers */
} absence;

/* stop.c */
typedef struct stopping {
    bool is_passed_on; /* the request, to this parent */
    uint32_t parent;
    uint32_t gone;   /* ranks that were lost when the order was last repeated */
    double end_time; /* of the allocation, in seconds since 1970; 0: unknown */
    bool is_by_job;  /* cairn_request_stop was called since the last safe point */
    bool is_in_file; /* the coordinator has read a stop in the supervisor's request */
    bool must_save;  /* that request forbids a stop without a last snapshot */
} stopping;

/* The snapshot protocol's messages of one attempt at this rank. */
typedef struct message_counts {
    uint32_t markers, others;
} message_counts;

typedef struct snapshot_traffic {
    uint64_t attempt;
    message_counts sent, received;
} snapshot_traffic;

/* copy/supply.c and copy/wait.c. Times are those of cairn_monotonic. */
typedef struct copying {
    bool is_off; /* CAIRN_NO_COPY */
    idle_arena idle;
    bool has_task; /* the writer prepares it */
    double prepare_at, prepare_until, refreshed_at;
    double announced; /* coordinator: the time of the snapshot that all were told to prepare for */
    double ended_at;  /* of the newest attempt */
    double seconds;   /* that the newest recording took */

    uint32_t losses;             /* of copies, on any rank, since one has last been committed */
    uint32_t uncopied_left;      /* snapshots that go without a copy for that reason */
    uint32_t refusals_for_space; /* attempts in a row that did not fit on the disk */

    uint64_t lending;        /* the newest attempt in which some rank is known to lend its state */
    uint64_t lending_told;   /* ... and of which this subtree has reported that */
    double lenders_ended_at; /* 0: there has been no such attempt */
    uint32_t doubts;         /* attempts that were abandoned since a wait might have been for a lender */

    uint64_t partial_count; /* coordinator: committed snapshots that were not wholly copied */
    gather_totals partial;  /* ... and the newest of them */
} copying;

/* notices.c: by rising severity. */
typedef enum refusal_kind {
    REFUSAL_NONE,
    REFUSAL_HELD,
    REFUSAL_TEMPORARY,
    REFUSAL_LOST_COPY,
    REFUSAL_LASTING
} refusal_kind;

typedef struct refusal {
    uint64_t attempt;
    refusal_kind kind;
    uint32_t rank;
    bool has_cause;
    char cause[256]; /* its beginning */
} refusal;

/* What the log says of a snapshot in DIR: the value of its key. */
typedef struct commit_value {
    cairn_part_seal seal;      /* of its commit record */
    uint64_t parts_digest;     /* 0: not known, since release 0.1 chose it */
    char run[CAIRN_RUN_BYTES]; /* "": the same */
} commit_value;

typedef struct chosen_snapshot {
    uint64_t number;
    commit_value value;
    bool foreign;  /* of another run */
    bool replaced; /* DIR has another record of this number */
    char *lost;    /* its record is missing, and why that cannot be written again; or NULL */
} chosen_snapshot;

/* A commit record on its way into DIR: for the writer. */
typedef struct commit_task {
    cairn_task base;     /* first */
    cairn_commit commit; /* its head */
    cairn_proposal proposal;
    bool flush; /* of a local snapshot that is sent on to DIR */
    size_t report_bytes;
    uint8_t reports[]; /* of all ranks (snapshot/store/report.h) */
} commit_task;

/* The payload of CONTROL_VOID: the snapshot that this view goes back to. */
typedef struct void_report {
    uint64_t view, snapshot;
} void_report;

typedef struct levels {
    bool on; /* there are others than shared ones */
    double interval[CAIRN_LEVELS],
        next[CAIRN_LEVELS]; /* seconds; of shared ones: checkpoint.interval, .next_snapshot */
    cairn_level wanted;     /* coordinator: of the next attempt */
    uint64_t attempt;       /* the newest one of which the level is known */
    cairn_level of;         /* ... and it is that */
    /* The newest local one that was committed, as far as is known: its part here stays. */
    uint64_t local;
    void_report voided; /* the newest one that was heard of */
    uint64_t forwarded; /* the newest view whose report was passed on */
    bool has_warned;    /* that snapshots in memory go to DIR */
    uint64_t noted;     /* the number that was last given to DIR/last-number */
} levels;

/* pace.c. Times are those of cairn_monotonic. */
typedef struct pace {
    bool is_automatic;     /* the interval of snapshots in DIR follows their cost */
    double newest;         /* seconds that the last one took; 0: unknown */
    double measured;       /* the same, or those of the one before if that was faster */
    size_t measured_bytes; /* this rank's state at that time */
    uint32_t hosts;
    double sample_at, driven_at;
    double suspended; /* seconds, during the attempt that is under way */

    /* coordinator */
    cairn_interval_facts facts;
    cairn_interval_choice choice;
    double since, due; /* the interval that is running; since is 0 after a failed attempt */
} pace;

/* A local snapshot on its way to DIR. */
typedef struct flushing {
    double interval, next; /* seconds; interval < 0: none is */
    uint64_t number;       /* that is under way here; 0: none */
    atomic_bool unwanted;  /* it is relaxed, since it announces no data */
    cairn_writer copier;   /* started with the first one */
    uint64_t copied;       /* the newest one of which this rank has copied a file */
    gathering results;
    /* coordinator */
    commit_task *proposal; /* that is due when all parts are in DIR */
    bool proposed;
} flushing;

/* What has become of something that was begun for snapshot `number`. */
typedef enum result_kind {
    RESULT_PART,     /* this process's part is where it belongs     */
    RESULT_COMMIT,   /* the snapshot is committed                   */
    RESULT_NO_SPACE, /* the part or the record did not fit on the disk */
    RESULT_FLUSH,    /* a local one is committed in DIR, too        */
    RESULT_UNDECIDED /* nobody can say whether one was committed    */
} result_kind;

typedef struct core_result {
    result_kind kind;
    uint64_t number;
    bool done; /* false: it has failed */
} core_result;

typedef struct core_results {
    core_result *items;
    size_t taken, count, room;
} core_results;

/* deadlocked.c */
typedef struct deadlocked {
    uint64_t serial; /* of the wait that was answered last */
    cut *cut;        /* that is being filled */
} deadlocked;

typedef struct checkpoint {
    cl *core; /* NULL in a spare */
    core_results results;
    bool at_safepoint;
    bool can_snapshot;
    /* Whether the open attempt counts will be known after a restart only: no more snapshots. */
    bool undecided;
    cairn_region *regions; /* the first one's `previous` is the last */
    region_index index;
    struct captured *captured; /* NULL: no state is of that kind */
    const cairn_region *captured_region;
    const cairn_file_hooks *files; /* NULL without --undo-files */
    absence absence;
    cut *cut;  /* of the attempt that is under way */
    cut *kept; /* recover: of the newest committed snapshot */
    cut *free_cuts;
    cut *abandoned; /* the newest one that is of no use, while the writer still has it */
    copying copying;
    refusal refused;                   /* the worst one in this subtree, of the newest attempt that had any */
    atomic_uint_least64_t rests_until; /* parts are not written before that: cairn_now_us() */
    cairn_unfreed unfreed;             /* the part of attempt `voided`, until all go on */
    uint64_t voided;
    cairn_snapshot_stats stats;
    snapshot_traffic traffic[2];   /* by the attempt's parity, since two attempts may overlap */
    snapshot_traffic last_traffic; /* of the newest committed one */
    bool restored_once;
    uint64_t restored_step; /* of the state that was loaded last; 0: none was, or it has no step */

    chosen_snapshot *chosen; /* coordinator: the snapshots that the log has chosen, as of the launch */
    size_t chosen_count;
    uint64_t before;        /* the largest number that the log had at the launch */
    uint64_t newest_shared; /* in DIR, and committed or loaded by this launch; 0: none */
    gathering parts;        /* the entries of the attempt that is under way */
    uint32_t keep;          /* committed snapshots */
    uint32_t prunes;        /* posted to the writer, and not done */
    bool disk_was_full;     /* in this launch */

    struct storage *storage;
    levels level;
    flushing flush;
    deadlocked deadlocked;
    char local[3072]; /* "": there are no local snapshots */

    double interval; /* seconds; < 0: off. If it is automatic: the shortest */
    pace pace;
    double next_snapshot, attempt_began;
    double recorded_at;       /* cairn_monotonic() of the newest recording           */
    double not_before;        /* after a failed write: no snapshot by itself before */
    uint32_t failures;        /* attempts in a row that could not be written   */
    uint32_t retries;         /* attempts in a row that a rank has refused for the moment */
    const char *postponed;    /* why a due snapshot waits, as the debug log has it; or NULL */
    bool retry_due;           /* ... and the last one is to be repeated, on level.wanted */
    char why_unsaved[160];    /* a rank has refused the last snapshot; "": none has */
    bool is_set_up;           /* the first step is over, in which a program may still read its tables */
    bool stop_requested;      /* SIGUSR2 */
    double stop_requested_at; /* what is recorded later is the last snapshot */
    double stop_heard_at;     /* this process learned that a last snapshot is under way; 0: it has not */
    bool stop_begun;
    stopping stopping;
    struct plan *plan;           /* NULL: this is no rehearsal */
    struct tentative *tentative; /* NULL without CAIRN_FINAL_SNAPSHOT */
    double term_grace;           /* seconds from SIGTERM to the end */
    double term_ticked_at;
    double term_at;      /* SIGTERM came; 0: it did not     */
    bool restore_missed; /* said that without cairn_restore there are no snapshots */
} checkpoint;

/* --- protect.c --- */
cairn_region *cairn_region_find(const cairn_process *p, const char *name); /* NULL: not protected */
/* A stored state can be loaded into one that is protected like this, on as many processes. */
bool cairn_same_layout(const cairn_state *a, const cairn_state *b);
bool cairn_same_type(const cairn_state *a, const cairn_state *b);                  /* kind, type and rank */
cairn_region *cairn_region_find_dropped(const cairn_process *p, const char *name); /* an initial one */
/* Checks and sets the shape and address of an array; of a slab also the first two.
 * CAIRN_E_INVALID. */
cairn_status cairn_region_place(cairn_region *r, const uint64_t *global_shape, const uint64_t *offset,
                                const uint64_t *shape, void *data);
bool cairn_is_layer_state(const cairn_process *p, const char *name); /* it is CAIRN_LAYER_STATE */
void cairn_regions_free(cairn_process *p);

/* --- reshape.c --- */
cairn_layout cairn_layout_of(const cairn_state *s, uint32_t old_count);
/* Such as "slab f64[4, 8] at [4, 0] of [8, 8]". Returns `text`. */
#define CAIRN_LAYOUT_TEXT_BYTES 200
const char *cairn_layout_text(char text[CAIRN_LAYOUT_TEXT_BYTES], const cairn_state *s);
/* Brings a tracked region up to date, after its owner has resized it to `wanted` (NULL: as it
 * is). */
cairn_status cairn_region_locate(cairn_region *r, const cairn_layout *wanted);
bool cairn_state_is_ignored(const cairn_process *p, const char *name);
/* Warns, once, if the next launch will not be able to load what is protected now. */
void cairn_regions_check(cairn_process *p, uint64_t attempt);

/* --- absence.c --- */
/* This process has abandoned the attempt, since it waits for a held message. */
void cairn_absence_abandoned(cairn_process *p, uint64_t attempt);
void cairn_absence_drive(cairn_process *p, double now);

/* --- results.c --- */
void cairn_result_put(cairn_process *p, result_kind kind, uint64_t number, bool done);
/* This rank's part is durable. `checksum` is its share of the cut's, whose sum must be 0. */
void cairn_result_part(cairn_process *p, const cut *c, const void *entry, size_t bytes, uint64_t checksum);
/* The oldest one; false: there is none. */
bool cairn_result_take(cairn_process *p, core_result *out);

/* --- cut.c --- */
cut *cairn_cut_new(cairn_process *p, size_t state_count); /* NULL: no memory */
/* Nobody needs it any more: its memory serves the next one. */
void cairn_cut_recycle(cairn_process *p, cut *c);
/* The level for a cut that was lost with this status. The death of a program while it is saved is a
 * failure like any other, and no reason to warn. */
cairn_notify_level cairn_cut_failure_level(cairn_status status);
/* The one that is under way: it is of no use, or it is committed and to be gone back to. */
void cairn_cut_forget(cairn_process *p);
void cairn_cut_keep_current(cairn_process *p);
void cairn_cuts_free(cairn_process *p);

/* Another message; false: no memory. */
bool cairn_cut_take(cut *c, node *n);
/* As in snapshot/store/cut.h. */
uint64_t cairn_cut_checksum(const cut *c);

/* --- notices.c --- */
/* They travel as cl_messages whose kinds the core does not have. */
typedef enum notice_kind {
    NOTICE_PREPARE = 64, /* from the coordinator: a snapshot is due soon */
    NOTICE_REFUSED,      /* up the tree, with the rank and its cause. reason: refusal_kind */
    NOTICE_PRUNED,       /* from the coordinator: no snapshot before `attempt` is left */
    NOTICE_LENDS,        /* up the tree: a rank has not copied all of its state */
    NOTICE_LENDERS,      /* the same, from the coordinator */
    NOTICE_COPY_LOST     /* from the coordinator: the next attempts are to go without a copy */
} notice_kind;

/* From the coordinator to all ranks. */
void cairn_notice_send(cairn_process *p, notice_kind kind, uint64_t attempt);
/* NOTICE_REFUSED, with the cause that the owner of captured state gives. */
void cairn_notice_refuse(cairn_process *p, uint64_t attempt, refusal_kind reason);
void cairn_notice_lend(cairn_process *p, uint64_t attempt);
void cairn_notice_take(cairn_process *p, const cairn_frame *frame);
/* Seconds before a snapshot at which it is announced. */
double cairn_notice_lead(const cairn_process *p);

/* --- copy/supply.c --- */
/* Reads CAIRN_NO_COPY. */
cairn_status cairn_supply_start(cairn_process *p, cairn_error *error);
/* Gives the cut an arena for a copy of `whole` bytes, of which `least` cannot be lent. Returns how
 * many it can hold. It may be repeated. */
size_t cairn_supply_provide(cairn_process *p, cut *c, size_t least, size_t whole);
/* Copies what fits of the cut's states, which are as cairn_copy_order describes them. */
cairn_status cairn_supply_copy(cairn_process *p, cut *c, uint64_t late_bytes, cairn_error *error);
void cairn_supply_ended(cairn_process *p, uint64_t attempt, bool is_committed, bool lacks_space);
/* `due`: when the next snapshot begins, if this is the coordinator and one will; otherwise 0. */
void cairn_supply_drive(cairn_process *p, double now, double due);

/* --- record.c --- */
void cairn_record_head(cairn_process *p, cut *c, uint64_t attempt, uint64_t step);
/* What `save` says now, in memory of its own. The status is that of `save`. */
cairn_status cairn_region_save(const cairn_region *r, cairn_state *s);
/* Tells the library that notes the files of named state, if it is loaded, after which cut the rank is. */
void cairn_tell_opens(cairn_process *p, uint64_t attempt);
/* Tells it of a cut, or with 0 that the setup is over. */
void cairn_tell_outputs(uint64_t attempt);
/* The state of this process and of its in-channels, into a new cut. */
void cairn_record(cairn_process *p, uint64_t attempt, uint64_t step);
/* A copy of the state alone, of no attempt. NULL: no memory. */
cut *cairn_record_aside(cairn_process *p, uint64_t step);

/* --- core.c --- */
void cairn_core_event(cairn_process *p, cl_event_kind kind, uint64_t step_or_attempt);
/* Attempts up to this number were made. */
void cairn_checkpoint_skip(cairn_process *p, uint64_t number);

/* --- copy/wait.c --- */
/* Before the program continues from a safe point: waits until its arrays are not lent any more.
 * That also holds after an error. Returns a fatal status or CAIRN_E_STOPPED. */
cairn_status cairn_await_returned(cairn_process *p);
/* Whether some rank is known to wait like that during the attempt that is under way. */
bool cairn_lenders_exist(const cairn_process *p);

/* --- storage/ --- */
/* Reads CAIRN_FILES, CAIRN_INCREMENTAL and CAIRN_DISK_RESERVE. */
cairn_status cairn_storage_start(cairn_process *p, cairn_error *error);
void cairn_storage_committed(cairn_process *p, uint64_t number);
/* The user wants a snapshot, and may have freed space: ends the pause after a hidden limit. */
void cairn_storage_try_again(cairn_process *p);

/* --- part.c --- */
/* A cut of which all messages are here goes to where it belongs. */
void cairn_part_drive(cairn_process *p);
/* The part of this process goes from DIR, behind what this writer has to do. */
void cairn_part_remove(cairn_writer *w, uint64_t attempt);
/* ... and its room is free, also if it was to be kept for a while. */
void cairn_part_free(cairn_process *p);

/* --- commit.c and prune.c --- */
/* Coordinator: all parts of this attempt are in DIR. */
void cairn_commit_begin(cairn_process *p, uint64_t attempt, uint64_t step);
/* What does it, by the reports that are there; NULL: no memory. Free it (NULL-safe) or post it to
 * the writer. */
commit_task *cairn_commit_task(cairn_process *p, uint64_t attempt, uint64_t step);
void cairn_commit_prune(cairn_process *p); /* committed snapshots but for the newest */
/* A snapshot did not fit into DIR: remove the oldest one, if another remains. */
void cairn_commit_free_space(cairn_process *p, uint64_t failed);
/* The number follows. */
#define CAIRN_SNAPSHOT_KEYS "cairn/snapshot/"
bool cairn_commit_read_value(const cairn_kv *kv, commit_value *value);
/* Have this record chosen, unless one of this number was; with `replace`, even then. The answer says
 * whether it was. */
cairn_status cairn_commit_propose(cairn_process *p, uint64_t number, const commit_value *value, bool replace,
                                  cairn_asked asked, void *context);

/* --- reconcile.c --- */
/* Process 0, before a snapshot is chosen to restart from: records and log are made to say the
 * same. `first`, the snapshot that the run has gone back to or began with, counts in any case. */
cairn_status cairn_commit_reconcile(cairn_process *p, uint64_t first, cairn_error *error);
/* What the log says of this number (known after reconcile); NULL: nothing. */
const chosen_snapshot *cairn_commit_chosen(const cairn_process *p, uint64_t number);
void cairn_commit_forget_chosen(cairn_process *p);

/* --- signals.c --- */
cairn_status cairn_signals_start(cairn_process *p, cairn_error *error);

/* --- rehearsal.c --- */
cairn_status cairn_rehearsal_start(cairn_process *p, cairn_error *error);
/* The job comes to a safe point. Returns whether a snapshot is to be recorded there. */
bool cairn_rehearsal_step(cairn_process *p, uint64_t step);
/* It has arrived at such a one: returns when this rank has recorded, or cannot. */
cairn_status cairn_rehearsal_await(cairn_process *p);
/* cairn_serve is about to run a handler. Returns whether a snapshot is to begin first. */
bool cairn_rehearsal_event(cairn_process *p);
void cairn_rehearsal_free(cairn_process *p);

/* --- stop.c --- */
cairn_status cairn_stop_start(cairn_process *p, cairn_error *error);
void cairn_stop_drive(cairn_process *p);
/* The coordinator stops the job. */
void cairn_stop_all(cairn_process *p);

/* --- pace.c --- */
cairn_status cairn_pace_start(cairn_process *p, cairn_error *error);
/* The job computes, after its start or after a recovery. */
void cairn_pace_begin(cairn_process *p);
void cairn_pace_drive(cairn_process *p, double now);
/* Returns the seconds that the snapshot has taken. */
double cairn_pace_committed(cairn_process *p, const cut *c);
/* These begin an automatic interval, and return when it ends. The second is for an attempt that
 * was not committed: the wait is in proportion to the seconds that it `took`. */
double cairn_pace_next(cairn_process *p, double now);
double cairn_pace_retry(cairn_process *p, double now, double took);

/* --- schedule.c --- */
cairn_status cairn_schedule_start(cairn_process *p, cairn_error *error);
/* Seconds between two snapshots, from begin to begin; < 0: none by themselves. */
double cairn_snapshot_period(const cairn_process *p);
void cairn_snapshot_ended(cairn_process *p, bool committed, bool failed, uint64_t attempt);
/* Snapshots are taken from now on. */
void cairn_schedule_begin(cairn_process *p);

/* --- initiate.c --- */
void cairn_snapshot_begin(cairn_process *p, const char *why); /* an attempt; `why` is for the debug log */
/* Requests a snapshot in DIR, unless one was recorded a moment ago. */
void cairn_snapshot_requested(cairn_process *p, const char *why);

/* --- levels.c --- */
/* The log's value for the newest local snapshot, which the caller frees; NULL: there is none. */
char *cairn_local_value(cairn_process *p);
/* Attempts begin, or begin again after a recovery. */
void cairn_levels_begin(cairn_process *p, double now);
/* An attempt has ended: when the next ones that are not in DIR are due. Is one? Then it is
 * wanted. */
void cairn_levels_ended(cairn_process *p, uint64_t attempt);
bool cairn_levels_due(cairn_process *p, double now);
/* Coordinator: has the writer enter this number into DIR/last-number, once. */
void cairn_levels_note_number(cairn_process *p, uint64_t number);
/* The coordinator records: on which level. */
void cairn_levels_decide(cairn_process *p, uint64_t attempt);
/* Coordinator: an attempt that some rank has not wholly copied cannot stay in memory. */
void cairn_levels_heed_lenders(cairn_process *p);
/* The other ranks learn the level with COMPLETE. */
void cairn_levels_told(cairn_process *p, uint64_t attempt, uint32_t level);
/* Coordinator: a rank has requested this attempt. Returns the first from it on that can be in DIR. */
uint64_t cairn_levels_requested(cairn_process *p, uint64_t attempt);
cairn_level cairn_level_of(const cairn_process *p, uint64_t attempt);
/* Coordinator: all parts of an attempt that is not in DIR are where they belong. */
void cairn_levels_commit(cairn_process *p, uint64_t attempt, uint64_t step);
/* A new launch: what the keys of earlier ones say is void; they go. The newest that this run
 * had. */
uint64_t cairn_levels_forget(cairn_process *p, const cairn_response *response);

/* --- local.c --- */
/* Claims the run's directory on this host (store/local_root.h). That is repeated before each use,
 * since the directory may have been removed. Any thread may call it. */
cairn_status cairn_local_claim(const cairn_process *p, bool creates, cairn_error *error);
/* At the end. The parts stay only if the run was stopped. */
void cairn_local_leave(const cairn_process *p);
/* Remove this process's local parts of snapshots below a number but those of these two (0: none).
 * Where others begin with the next one their folder must stay. */
void cairn_local_sweep(const cairn_process *p, uint64_t below, uint64_t but, uint64_t and_but);

/* --- flush.c --- */
/* The intervals are known; attempts begin, or begin again after a recovery, which ends what was
 * under way. */
void cairn_flush_begin(cairn_process *p, double now);
/* Coordinator: the reports are those of this local attempt, which is to be committed; and then it
 * is. */
void cairn_flush_prepare(cairn_process *p, uint64_t attempt, uint64_t step);
void cairn_flush_committed(cairn_process *p, uint64_t attempt);
void cairn_flush_drive(cairn_process *p); /* results of the copier */
/* It is committed in DIR; or it is not, and removed, unless nobody can say. */
void cairn_flush_ended(cairn_process *p, uint64_t number, bool committed);
void cairn_flush_undecided(cairn_process *p);
/* The job is done: true as long as something has to be waited for. */
bool cairn_flush_leave(cairn_process *p);

#endif
