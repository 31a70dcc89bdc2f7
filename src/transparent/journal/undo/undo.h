/* One undo, for the files of this directory. A file calls only those above it:
 *
 *   coherence.c  describes restored files, and compares a host's view with that
 *   report.c     words the refusals and warnings
 *   decisions.c  writes to the debug log what becomes of each file
 *   target.c     the snapshot to which a step is expected to roll back
 *   inherited.c  the disks that have had another host name
 *   finished.c   the entries that a host has already undone
 *   hosts.c      agreements of the ranks
 *   copied.c     tells a copy of the journal, and what it shares with the original
 *   lingering.c  the files that earlier undos have left for their readers
 *   deleted.c    makes anew the open files that are gone
 *   check.c      reads the journal, and makes a plan
 *   unclaimed.c  saves what may not be the job's
 *   apply.c      changes the files
 *   alone.c      opens a journal for an undo without its ranks
 *   steps.c      rolls the unfinished steps back on a host, before its copies are restored
 *   scratch.c    checks the temporary files, and restores those of a job script
 *   dry_run.c    makes only the checks, for `cairn verify`
 *   run.c        the order of the steps on all ranks */
#ifndef CAIRN_JOURNAL_UNDO_UNDO_H
#define CAIRN_JOURNAL_UNDO_UNDO_H

#include "transparent/journal/state.h"
#include "transparent/journal/undo/dry_run.h"
#include "transparent/journal/undo/target.h"

/* The files that an undo rolls back. */
typedef enum jn_undo_scope {
    JN_UNDO_ALL,
    JN_UNDO_LOCAL,  /* those on this host's own disks, and on that of DIR if it is local */
    JN_UNDO_PRIVATE /* those on this host's own disks */
} jn_undo_scope;

/* The rebuild of a host, from its check until it is applied. */
typedef struct jn_rebuild {
    cairn_journal *journal; /* NULL: the host needs none */
    struct jn_step_undo *steps;
    jn_list_name *targets;
    size_t target_capacity;
} jn_rebuild;

typedef struct jn_undo {
    cairn_journal *journal;
    uint32_t rank, ranks;
    uint64_t *hosts, *boots, *mounts; /* of each rank; the mounts are those of the journal */
    uint64_t *memories;               /* the same: jn_grants_domain */
    jn_undo_scope scope;
    bool force;
    bool is_dry;                 /* only the check runs, on this host, and it writes nothing */
    bool is_fenced;              /* by this rank, which then ends the earlier writers and outwaits caches */
    bool is_discarded;           /* `force` has passed over a damaged journal */
    bool is_copy, must_identify; /* copied.c */
    bool needs_others;
    bool has_remote; /* files on a network file system */
    jn_table mapped; /* files that a program on an absent host may still have mapped */
    jn_sources sources;
    size_t source;              /* that is being read */
    uint64_t bytes, bytes_read; /* of the sources */
    jn_table grown;             /* by path: the files that the job has only appended to */
    jn_phase grown_in;
    jn_ahead lingering;                        /* from the check until the plan is applied */
    bool goes_further_back;                    /* than an undo that has left one of them */
    uint64_t lingering_bytes, lingering_files; /* that this undo leaves */
    jn_plan plan;
    jn_writer *log;
    uint64_t *scratch_words;
    jn_rebuild rebuild;  /* of a script's host */
    cairn_status status; /* of this rank */
    cairn_error *error;
} jn_undo;

/* report.c */
#define JN_EVIDENCE_BYTES 200
/* These return `text`. An item is cited by its file and its place there, as "segment-1-2-0:640". */
const char *jn_cite(const jn_undo *u, uint32_t item, char text[static JN_EVIDENCE_BYTES]);
const char *jn_evidence_text(const jn_undo *u, const jn_evidence *evidence, char text[static JN_EVIDENCE_BYTES]);
/* Turns the plan's fault into the error. */
cairn_status jn_explain(const jn_undo *u);
/* `failure` is 0, or the errno of a write to the journal. */
cairn_status jn_log_failure(const jn_undo *u, int failure);
void jn_warn(const jn_undo *u, const char *what, const char *consequence);
/* Refuses, or with `force` warns. */
cairn_status jn_object(const jn_undo *u, const char *what, const char *cure, const char *consequence);
void jn_report_taken_back(const jn_undo *u);
/* After jn_plan_apply. */
void jn_warn_of_doubts(const jn_undo *u);
/* Warns of all that a checked plan passes over. */
void jn_warn_of_plan(const jn_undo *u);
/* Says that the nodes with `is_unclaimed` are kept in `top`. */
void jn_warn_of_unclaimed(const jn_undo *u, const char *top);

/* lingering.c */
/* These precede jn_plan_check and jn_plan_apply. */
cairn_status jn_find_lingering(jn_undo *u);
cairn_status jn_settle_lingering(jn_undo *u);
/* Counts the file, if its disk has plenty of space. `context` is the undo. */
bool jn_admit_lingering(void *context, const char *path, uint64_t bytes);

/* decisions.c */
/* These precede and follow jn_plan_apply. */
void jn_debug_plan(const jn_undo *u);
void jn_debug_kept(const jn_undo *u);
/* Follows a check that has failed. */
void jn_debug_refused(const jn_undo *u);

/* target.c */
bool jn_read_target(const char *directory, cairn_journal_target *target);
void jn_remove_target(const char *directory);
/* Supplies an unknown generation, and goes back as far as earlier undos have. */
cairn_journal_position jn_complete_position(const char *directory, cairn_journal_position position);

/* inherited.c */
/* Makes such disks this host's own in a plan that has just been loaded. */
cairn_status jn_inherit_disks(jn_undo *u);
/* Refuses a checked plan that leaves a file to an absent host, although it may be here. */
cairn_status jn_check_doubtful_disks(const jn_undo *u);

/* finished.c */
bool jn_is_disk_of_dir(const jn_entry *root);
/* After jn_apply_undo: records that the scope is finished, which must not be JN_UNDO_ALL. */
cairn_status jn_finish_scope(const jn_undo *u);
/* Takes the items of finished scopes out of a plan that has just been loaded. */
cairn_status jn_drop_finished(jn_undo *u);

/* hosts.c */
/* The lowest rank on a host, or `ranks`. */
uint32_t jn_leader_of(const jn_undo *u, uint64_t host);
/* The lowest rank that is not on the host of rank 0, or `ranks`. */
uint32_t jn_second_leader(const jn_undo *u);
/* Returns the status on which all ranks agree. values[0] is for it. */
cairn_status jn_agree(jn_undo *u, uint64_t *values, size_t count);
/* Begins a new generation, which tells the ranks of all earlier launches to stop writing.
 * CAIRN_E_STOPPED: the scope is JN_UNDO_PRIVATE, and the step was launched without this host. */
cairn_status jn_fence(jn_undo *u, uint64_t *generation);
/* Fills the journal's `alias_logs`, once all logs are closed. Only rank 0 lists the directory. */
cairn_status jn_share_alias_logs(jn_undo *u);
/* Returns when every host sees what rank 0 has restored. The undo is marked as finished only then,
 * so that the next one begins anew if a host sees something else. */
cairn_status jn_compare_views(jn_undo *u, bool is_leader);

/* copied.c: for rank 0. The first precedes the plan, and the second follows its check. */
cairn_status jn_check_identity(jn_undo *u);
cairn_status jn_check_copy(const jn_undo *u);
/* The copy of `cairn debug` may undo and restore nothing outside itself. */
cairn_status jn_check_debugged(const jn_undo *u);
/* If u->must_identify: precedes the first change of a file. */
cairn_status jn_write_identity(jn_undo *u);
/* Takes that back in a copy, by an identity of no directory. The journal reached to `oldest`. */
cairn_status jn_remain_copy(const jn_undo *u, uint64_t oldest);

/* deleted.c */
/* Whether an empty lock file is gone, and its directory is not. */
bool jn_is_renewable_lock(const jn_plan *plan, const jn_node *node);
/* These follow jn_plan_apply. */
cairn_status jn_renew_locks(jn_undo *u);
cairn_status jn_make_deleted(jn_undo *u);

/* check.c: touches none of the program's files. */
cairn_status jn_check_undo(jn_undo *u);
void jn_free_undo(jn_undo *u);

/* unclaimed.c: precedes the first change of a file. */
cairn_status jn_save_unclaimed(jn_undo *u);

/* apply.c: the journal's recorder gets the guards. */
cairn_status jn_apply_undo(jn_undo *u);

/* alone.c */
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
/* Changes no file. `plan` is the caller's own undo, which precedes jn_apply_rebuild. */
cairn_status jn_check_rebuild(jn_rebuild *rebuild, cairn_journal *journal, const jn_plan *plan, bool force,
                              cairn_error *error);
cairn_status jn_apply_rebuild(jn_rebuild *rebuild, bool force, cairn_error *error);
void jn_free_rebuild(jn_rebuild *rebuild);
/* Does all three on another host than the script's. `own` is the snapshot that the calling step has
 * chosen, or NULL. */
cairn_status jn_rebuild_host(cairn_journal *journal, const cairn_journal_position *own, bool force, cairn_error *error);
/* For rank 0 of a step, once its hosts are rebuilt: no other host rolls it back from now on. */
void jn_take_over_undo(const cairn_journal *step);

/* scratch.c: these are collective, and come before and after all else. */
cairn_status jn_scratch_before(jn_undo *u);
cairn_status jn_scratch_after(jn_undo *u);
/* For the lowest rank of a host, in any run: checks the temporary files that the plan leaves to
 * their copies. It follows jn_check_undo, if the rank takes part in that, and changes no file. */
cairn_status jn_check_copies(jn_undo *u);

#endif
