/* The state of one undo, and the functions that the files of this directory share.
 *
 * An undo returns the program's files to their state at a snapshot. The pure core (core/plan.h)
 * works out how, as a *plan*. This directory drives it: it reads the journal's files (the
 * *sources*), answers the core's questions about the host, keeps the ranks in step, and writes the
 * messages. Every plan is checked before any is applied, so a refusal leaves all files untouched.
 *
 * Begin with run.c, and then read check.c and apply.c. A file calls only those above it:
 *
 *   coherence.c  describes the restored files, and compares what a host sees with that
 *   report.c     words the refusals and warnings
 *   decisions.c  writes to the debug log what becomes of each file
 *   target.c     stores the snapshot to which a step is expected to roll back
 *   inherited.c  recognises the disks that have had another host name
 *   finished.c   skips the entries that a host has already undone
 *   hosts.c      lets the ranks agree, and stops the writers of earlier launches
 *   copied.c     recognises a copy of the run, and what it shares with the original
 *   lingering.c  keeps or removes the files that earlier undos have left for their readers
 *   deleted.c    creates anew the open files that are gone
 *   unsaved.c    refuses to take back what the job has finished while it could not be saved
 *   absent.c     takes away what the run has left on a host, when it returns there
 *   ceded.c      leaves the files that need no rollback although something else has changed them
 *   check.c      reads the journal, and makes a plan
 *   unclaimed.c  saves what may not be the job's
 *   apply.c      changes the files
 *   alone.c      opens a journal for an undo without its ranks
 *   steps.c      rolls the unfinished steps back on a host, before its temporary files are restored
 *   scratch.c    checks the temporary files, and restores those of a job script
 *   dry_run.c    makes only the checks, for `cairn verify`
 *   run.c        leads the undo on all ranks */
#ifndef CAIRN_JOURNAL_UNDO_UNDO_H
#define CAIRN_JOURNAL_UNDO_UNDO_H

#include "transparent/journal/state.h"
#include "transparent/journal/undo/dry_run.h"
#include "transparent/journal/undo/target.h"

/* The files that an undo rolls back. A host's *own disks* are its local ones, except that of DIR.
 * Only steps.c uses the last two scopes. */
typedef enum jn_undo_scope {
    JN_UNDO_ALL,
    JN_UNDO_LOCAL,  /* those on this host's own disks, and on that of DIR if it is local */
    JN_UNDO_PRIVATE /* those on this host's own disks */
} jn_undo_scope;

/* A *rebuild* gives a host of a job script its temporary files back after a resume (steps.c). This
 * is its state from its check until it is applied. */
typedef struct jn_rebuild {
    cairn_journal *journal;     /* NULL if the host needs no rebuild */
    struct jn_step_undo *steps; /* the undos of the unfinished steps, as a linked list */
    jn_list_name *targets;      /* the snapshot of each; jn_scratch.target_count counts them */
    size_t target_capacity;
} jn_rebuild;

typedef struct jn_undo {
    cairn_journal *journal;
    uint32_t rank, ranks;

    /* These arrays have one element for each rank. */
    uint64_t *hosts;    /* the digest of its host's name */
    uint64_t *boots;    /* cairn_place_host, which changes when the host is rebooted */
    uint64_t *mounts;   /* the id of the mount through which it reaches the journal */
    uint64_t *memories; /* jn_grants_domain, which is equal for ranks with the same /dev/shm */

    jn_undo_scope scope;
    bool force;         /* the user has given --force */
    bool is_dry;        /* only the check runs, on this host, and it writes nothing */
    bool is_fenced;     /* this rank has made the fence, and so must end the earlier writers */
    bool is_discarded;  /* `force` has passed over a damaged journal */
    bool is_copy;       /* the journal was copied, so its inode numbers mean nothing (copied.c) */
    bool must_identify; /* the file `identity` is missing or out of date */

    /* What the check has found in the sources. */
    bool needs_others; /* some files are for another process to undo */
    bool has_remote;   /* some files are on a network file system */
    jn_table mapped;   /* by node: 1 + the source of a lost host that may still have it mapped */
    jn_sources sources;
    size_t source;              /* the one that is being read */
    uint64_t bytes, bytes_read; /* of the sources, to report the progress */
    jn_table grown;             /* by path: the files that check.c can do without (list_grown) */
    jn_phase grown_in;          /* the phase of the plan in which that table was made */
    jn_table ceded;             /* by path: the names that stay as they are (ceded.c) */

    /* The files that linger (lingering.c). */
    jn_ahead lingering; /* those that earlier undos have left */
    /* This undo goes further back than one that has left such a file. */
    bool goes_further_back;
    uint64_t lingering_bytes, lingering_files; /* the totals of those that this undo leaves */

    jn_plan plan;
    jn_writer *log;          /* in which this undo announces its own steps */
    uint64_t *scratch_words; /* what the ranks exchange in scratch.c */
    jn_rebuild rebuild;      /* of the script's host */
    cairn_status status;     /* of this rank; jn_agree tells it to the others */
    cairn_error *error;
} jn_undo;

/* report.c */
#define JN_EVIDENCE_BYTES 200
/* These two return `text`. An item is cited by its source and its log offset, as in
 * "segment-1-2-0:640". */
const char *jn_cite(const jn_undo *u, uint32_t item, char text[static JN_EVIDENCE_BYTES]);
const char *jn_evidence_text(const jn_undo *u, const jn_evidence *evidence, char text[static JN_EVIDENCE_BYTES]);
/* Turns the plan's fault into the error. */
cairn_status jn_explain(const jn_undo *u);
/* Returns CAIRN_OK if `failure` is 0. Otherwise it is the errno of a write to the journal. */
cairn_status jn_log_failure(const jn_undo *u, int failure);
void jn_warn(const jn_undo *u, const char *what, const char *consequence);
/* Refuses the undo, and names the cure. With `force` it warns of the consequence instead, and
 * returns CAIRN_OK. */
cairn_status jn_object(const jn_undo *u, const char *what, const char *cure, const char *consequence);
/* Tells the user of whole files that are rolled back, and that may have readers. */
void jn_report_taken_back(const jn_undo *u);
/* Warns of shared files in which lines may be doubled or missing. It follows jn_plan_apply. */
void jn_warn_of_doubts(const jn_undo *u);
/* Warns of all that a checked plan passes over. */
void jn_warn_of_plan(const jn_undo *u);
/* Says that the nodes with `is_unclaimed` are kept in `top`. */
void jn_warn_of_unclaimed(const jn_undo *u, const char *top);

/* lingering.c */
/* The first precedes jn_plan_check, and the second jn_plan_apply. */
cairn_status jn_find_lingering(jn_undo *u);
cairn_status jn_settle_lingering(jn_undo *u);
/* Returns whether the disk can spare the space for one more lingering file, and then adds the file
 * to the totals. `context` is the undo. */
bool jn_admit_lingering(void *context, const char *path, uint64_t bytes);

/* decisions.c */
/* The first precedes jn_plan_apply, and the second follows it. */
void jn_debug_plan(const jn_undo *u);
void jn_debug_kept(const jn_undo *u);
/* Follows a check that has failed. */
void jn_debug_refused(const jn_undo *u);

/* target.c */
bool jn_read_target(const char *directory, cairn_journal_target *target);
void jn_remove_target(const char *directory);
/* Supplies the generation if it is 0. If the files have been rolled back to an older snapshot since
 * this one, the result has that snapshot's attempt. */
cairn_journal_position jn_complete_position(const char *directory, cairn_journal_position position);

/* inherited.c */
/* In a plan that has just been loaded, takes over the entries of absent hosts whose disks are
 * here. */
cairn_status jn_inherit_disks(jn_undo *u);
/* Refuses a checked plan that leaves a file to an absent host, although it may be here. */
cairn_status jn_check_doubtful_disks(const jn_undo *u);

/* finished.c */
/* Whether this JN_ROOT entry is that of a local disk which holds DIR. */
bool jn_is_disk_of_dir(const jn_entry *root);
/* After jn_apply_undo: records that the scope is finished, which must not be JN_UNDO_ALL. */
cairn_status jn_finish_scope(const jn_undo *u);
/* Takes the items of finished scopes out of a plan that has just been loaded. */
cairn_status jn_drop_finished(jn_undo *u);

/* hosts.c */
/* A host's *leader* is its lowest rank. Returns `ranks` if no rank runs on that host. */
uint32_t jn_leader_of(const jn_undo *u, uint64_t host);
/* The lowest rank that is not on the host of rank 0, or `ranks`. */
uint32_t jn_second_leader(const jn_undo *u);
/* All ranks call this together. It replaces each value by its maximum over the ranks. values[0] is
 * overwritten with u->status, so all ranks return the same failure if any of them has one. */
cairn_status jn_agree(jn_undo *u, uint64_t *values, size_t count);
/* Begins a new generation, which tells the ranks of all earlier launches to stop writing.
 * CAIRN_E_STOPPED: the scope is JN_UNDO_PRIVATE, and the step was launched without this host. */
cairn_status jn_fence(jn_undo *u, uint64_t *generation);
/* Fills the journal's `alias_logs` with the logs of the undos that have given files new inodes. All
 * logs must be closed. Only rank 0 lists the directory. */
cairn_status jn_share_alias_logs(jn_undo *u);
/* Returns when every host sees what rank 0 has restored. The undo is marked as finished only then,
 * so that the next one begins anew if a host sees something else. */
cairn_status jn_await_hosts(jn_undo *u, bool is_leader);

/* copied.c */
/* Rank 0 calls these two. The first sets `is_copy` and `must_identify`, before the plan is made.
 * The second follows the check, and refuses files that another copy of the run uses too. */
cairn_status jn_check_identity(jn_undo *u);
cairn_status jn_check_copy(const jn_undo *u);
/* In the copy of a run that `cairn debug` makes, refuses to undo or restore anything outside it. */
cairn_status jn_check_debugged(const jn_undo *u);
/* If u->must_identify is set, this precedes the first change of a file. */
cairn_status jn_write_identity(jn_undo *u);
/* Takes jn_write_identity back, so that the next undo finds a copy again. `oldest` is the attempt
 * to which the journal reached back before. */
cairn_status jn_remain_copy(const jn_undo *u, uint64_t oldest);

/* deleted.c */
/* Whether an empty lock file is gone, and its directory is not. */
bool jn_is_renewable_lock(const jn_plan *plan, const jn_node *node);
/* These two follow jn_plan_apply. The second is only for an undo with `force`. */
cairn_status jn_renew_locks(jn_undo *u);
cairn_status jn_make_deleted(jn_undo *u);

/* unsaved.c */
/* Follows a jn_plan_check that has succeeded. */
cairn_status jn_check_unsaved(const jn_undo *u);
/* Each rank calls this when an undo is complete. */
void jn_forget_unsaved(const cairn_journal *journal);

/* absent.c: the first precedes jn_plan_apply, and the second follows the whole undo on each
 * leader. */
cairn_status jn_list_left_files(const jn_undo *u);
cairn_status jn_clear_left_files(jn_undo *u);

/* ceded.c */
/* Follows a check that has failed. Returns whether it has ceded further names. */
bool jn_cede_names(jn_undo *u);
bool jn_is_ceded(const jn_undo *u, const char *path);

/* check.c: touches none of the program's files. */
cairn_status jn_check_undo(jn_undo *u);
void jn_free_undo(jn_undo *u);

/* unclaimed.c: precedes the first change of a file. */
cairn_status jn_save_unclaimed(jn_undo *u);

/* apply.c: changes the files, and guards the open ones through the journal's recorder. */
cairn_status jn_apply_undo(jn_undo *u);

/* alone.c */
/* An undo, with all that a rank would otherwise provide for it. */
typedef struct jn_alone {
    jn_undo undo;
    cairn_journal journal;
    jn_sharing sharing;
    uint64_t boot, mount;
    _Atomic uint64_t clock;
    char data[JN_PAYLOAD_BYTES];
} jn_alone;

/* Prepares a dry run. `alone` must be zeros, and is to be closed after a failure too. */
cairn_status jn_open_alone(jn_alone *alone, const cairn_dry_run *run, cairn_error *error);
void jn_close_alone(jn_alone *alone);

/* steps.c. These do nothing if the host has been rebuilt in this session. */
/* Checks a rebuild, and changes no file. `plan` is the caller's own undo, which it must apply
 * before it calls jn_apply_rebuild. */
cairn_status jn_check_rebuild(jn_rebuild *rebuild, cairn_journal *journal, const jn_plan *plan, bool force,
                              cairn_error *error);
cairn_status jn_apply_rebuild(jn_rebuild *rebuild, bool force, cairn_error *error);
void jn_free_rebuild(jn_rebuild *rebuild);
/* Checks and applies a rebuild on another host than the script's. `own` is the snapshot that the
 * calling step has chosen, or NULL. */
cairn_status jn_rebuild_host(cairn_journal *journal, const cairn_journal_position *own, bool force, cairn_error *error);
/* For rank 0 of a step, once its hosts are rebuilt: no other host rolls it back from now on. */
void jn_take_over_undo(const cairn_journal *step);

/* scratch.c */
/* In a job script or a step, all ranks call these two together, before and after the undo
 * itself. */
cairn_status jn_scratch_before(jn_undo *u);
cairn_status jn_scratch_after(jn_undo *u);
/* For the lowest rank of a host, in any run: checks the temporary files that the plan leaves to
 * their copies. It follows jn_check_undo, if the rank takes part in that, and changes no file. */
cairn_status jn_check_copies(jn_undo *u);

#endif
