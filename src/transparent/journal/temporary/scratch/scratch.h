/* The temporary files of a job script and its steps, which the code calls *scratch*. One step may
 * leave a file in /tmp that a later step reads. Such a file outlives the part that has written it,
 * so it is in no part's snapshot. Instead there is one *log* for each *logical host*, which is a
 * host as the script knows it: number 1 is the script's, and the allocation's others follow.
 *
 * At a cut, and at the end of a step, a rank appends a list of the paths that it has changed
 * (store/store.h). A list *counts* once its snapshot is committed or its step has ended, and later
 * lists override it. The claims (claims/sharing.h) ensure that no list has changes of another part
 * that may yet roll back.
 *
 * Within a session (rundir/steps/session.h) the journals roll these files back like all others. In
 * a new session, the first part on a host applies the journals of all parts to its disks, and then
 * *rebuilds* from the log what still differs (undo/steps.c).
 *
 * All is in the directory `scratch` of the script's journal. L stands for a logical host:
 *
 *   origin           the script's first working directory and TMPDIR; the site's directories
 *   made-HOST        what the run can prove about the files of a real host (proof.h)
 *   warnings-L       the warnings of cairn-supplier, until a step has shown them
 *   L/list-N-PART-A  the Nth list, which a part has made at its cut for attempt A
 *   L/base           the sum of the oldest lists, once no rollback can lead before them
 *   L/pack-ID        contents, to which lists refer
 *   L/open-PART-R    the paths that rank R of a step has changed since its last list
 *   L/outputs-PART   the paths of a step's `srun --output`, which no journal sees
 *   L/in-use         the lock of the log
 *   L/rebuilding     the lock of a step that rebuilds the host
 *   L/rebuilt        in which session that was done, and with which lists
 *
 * A file calls only those above it:
 *
 *   made.c     stores the facts of proof.h
 *   log.c      reads and changes a log
 *   outputs.c  names the files to which a step's supervisor writes
 *   host.c     finds out which logical host this is
 *   record.c   appends the list of a cut
 *   lookup.c   answers questions about a path
 *   rebuild.c  restores a host from its log, once in a session
 *   move.c     lets files follow their ranks to other hosts
 *
 * undo/scratch.c drives the last two on all ranks, and supplier/ rebuilds a host without ranks. */
#ifndef CAIRN_JOURNAL_TEMPORARY_SCRATCH_SCRATCH_H
#define CAIRN_JOURNAL_TEMPORARY_SCRATCH_SCRATCH_H

#include "foundation/base/string_list.h"
#include "foundation/os/lock.h"
#include "foundation/os/path.h"
#include "transparent/journal/journal.h"
#include "transparent/journal/store/segment.h"
#include "transparent/journal/temporary/restore.h"

#include <sys/stat.h>

#define JN_LAST_ATTEMPT UINT64_MAX /* of the list at the end of a step */
#define JN_SCRIPT_HOST  1          /* the allocation's other hosts follow in their order */
/* Outside an allocation, a logical host is the digest of the host's name with this bit. */
#define JN_NAMED_HOST (UINT64_C(1) << 63)

/* The numbers in the file name of a list. */
typedef struct jn_list_name {
    uint64_t number, part, attempt;
} jn_list_name;

/* A log that this process has locked. */
typedef struct jn_scratch_log {
    cairn_journal *journal;
    char directory[CAIRN_PATH_BYTES];
    cairn_lock *lock;
    jn_list_name *lists; /* the oldest first */
    size_t count, capacity;
    uint64_t folded; /* the number of the last list in `base` */
} jn_scratch_log;

typedef struct jn_scratch {
    bool is_on;                               /* the journal is that of a job script or a step */
    uint64_t part;                            /* 0 for the script, or the number of a step */
    uint64_t session;                         /* 0 until jn_scratch_locate */
    uint64_t logical_host, last_logical_host; /* this one, and the allocation's highest */
    uint64_t budget;                          /* the limit for a host's copies, in bytes */
    char dir[CAIRN_PATH_BYTES];               /* the script's DIR */
    char root[CAIRN_PATH_BYTES];              /* the directory `scratch` */
    char last_parent[CAIRN_PATH_BYTES];       /* the directory that made.c has stored last */
    cairn_strings site_directories;           /* those that were made for the first job (host.c) */
    /* That job's id. It is "" if there is none, or if a whole array has it too. */
    char job[24];
    uint64_t first_live; /* all steps before it have ended */

    /* These describe the last undo. */
    uint64_t attempt;        /* the snapshot to which it went back */
    bool is_stale;           /* the part's last launch was in an earlier session */
    bool has_moved;          /* some rank was on another logical host in that launch */
    bool is_leader;          /* this is the part's lowest rank on its logical host */
    bool has_undone;         /* the undo has succeeded */
    uint64_t *logical_hosts; /* of each rank, while the undo lasts */

    /* During a rebuild: the snapshots to which it rolls the unfinished steps back. */
    const jn_list_name *targets;
    size_t target_count;

    /* What lookup.c has loaded. */
    bool has_current, has_paths;
    jn_scratch_items current; /* the files of this logical host, at the part's snapshot */
    jn_table paths;           /* the paths and keys of all logical hosts */
    /* A finished step's file whose logical host is missing, or "". */
    char homeless[CAIRN_PATH_BYTES];
} jn_scratch;

/* made.c */
/* Appends digests. `made` is the path of the new node that the first is about, or NULL. */
void jn_scratch_store_facts(cairn_journal *journal, const void *digests, size_t bytes, const char *made);
/* Either `facts` gets the digests, or `parents` the directories in which nodes were made. */
cairn_status jn_scratch_read_made(const cairn_journal *journal, jn_facts *facts, jn_scratch_items *parents,
                                  cairn_error *error);
/* A host without facts gets those of `host`, if it has a disk on which that has made nodes. */
cairn_status jn_scratch_inherit_facts(const cairn_journal *journal, uint64_t host, cairn_error *error);

/* log.c */
const char *jn_logical_host_path(char path[static CAIRN_PATH_BYTES], const jn_scratch *scratch, uint64_t logical_host);
/* Whether the part is a step that has ended. */
bool jn_has_result(const jn_scratch *scratch, uint64_t part);
/* A step is revoked if the script returns to a snapshot that does not know it. It then has a
 * result, but none of its lists counts (rundir/steps/provisional.h). */
bool jn_is_revoked(const jn_scratch *scratch, uint64_t part);
/* The snapshot from which an unfinished part continues, or 0. */
uint64_t jn_snapshot_of(const jn_scratch *scratch, uint64_t part);
/* Whether anything was ever appended. It needs no lock. */
bool jn_log_exists(const jn_scratch *scratch, uint64_t logical_host);
/* Waits for the lock with this name in the directory of a logical host. */
cairn_status jn_lock_logical_host(cairn_lock **lock, const jn_scratch *scratch, uint64_t logical_host, const char *name,
                                  cairn_error *error);
/* Waits for the lock. Close the log after a failure too. */
cairn_status jn_log_open(jn_scratch_log *log, cairn_journal *journal, uint64_t logical_host, cairn_error *error);
void jn_log_close(jn_scratch_log *log);
/* Whether a list counts (see above). This part's own do up to the snapshot of its last undo. */
bool jn_list_counts(const jn_scratch_log *log, jn_list_name name);
cairn_status jn_log_read_list(const jn_scratch_log *log, jn_list_name name, jn_scratch_items *set, cairn_error *error);
/* Sums the lists that count, or all. */
cairn_status jn_log_read(const jn_scratch_log *log, bool all, jn_scratch_items *set, cairn_error *error);
cairn_status jn_log_append(jn_scratch_log *log, uint64_t part, uint64_t attempt, const jn_scratch_items *set,
                           cairn_error *error);
/* Removes this part's announcements and its lists that do not count, and those of revoked steps. */
cairn_status jn_log_drop(jn_scratch_log *log, cairn_error *error);
/* Folds what can no longer roll back into `base`, and removes unused packs. */
cairn_status jn_log_shorten(jn_scratch_log *log, cairn_error *error);
/* Removes the packs to which no list refers. */
cairn_status jn_log_collect(const jn_scratch_log *log, cairn_error *error);
/* Whether this is an *announcement*, a file `open-PART-R`, and then its part. */
bool jn_is_announcement(const char *name, uint64_t *part);

/* outputs.c */
/* For rank 0 of a step. The next list on the script's host after the step's end saves them. */
void jn_scratch_announce_outputs(const cairn_journal *journal);
/* Whether this is a file `outputs-PART`, and then its part. */
bool jn_is_list_of_outputs(const char *name, uint64_t *part);

/* host.c */
/* Finds out whether the journal is that of a script or a step. */
void jn_scratch_open(cairn_journal *journal);
/* Reads the file `origin`, which the script writes at its first start. All parts must agree on what
 * is temporary, wherever the script has started them. */
cairn_status jn_scratch_read_origin(cairn_journal *journal, cairn_error *error);
/* The file in which cairn-supplier leaves its warnings for this logical host. Returns `path`. */
const char *jn_scratch_warnings_path(char path[static CAIRN_PATH_BYTES], const jn_scratch *scratch);
/* Shows and removes the warnings of all logical hosts. */
void jn_scratch_pass_on_warnings(const cairn_journal *journal);
/* Finds the session, the directory `scratch` and the logical host. It precedes all other uses. */
cairn_status jn_scratch_locate(cairn_journal *journal, cairn_error *error);

/* record.c */
/* The rank is about to change a path for the first time since its last list. */
void jn_scratch_announce(const cairn_journal *journal, const char *path);
/* Tracks the files that were written through descriptors, before the recorder forgets them. */
void jn_scratch_track_written(cairn_journal *journal);
/* Appends the list of a cut, or with JN_LAST_ATTEMPT that of a step's end. */
cairn_status jn_scratch_save(cairn_journal *journal, uint64_t attempt, cairn_error *error);
/* Appends a list that no rollback drops, for items that have come from another logical host. */
cairn_status jn_scratch_record(jn_scratch_log *log, jn_scratch_items *items, cairn_error *error);

/* lookup.c. The caller holds no log. What is loaded stays until jn_scratch_forget. */
void jn_scratch_load_paths(cairn_journal *journal);
/* Returns false without memory. The caller may hold a log. */
bool jn_scratch_add_keys(jn_scratch *scratch, const jn_scratch_items *set);
/* After either of the last two functions: whether a list has the node with this key without a copy,
 * so that its data is nowhere else, or with one. */
bool jn_scratch_is_only_copy(const cairn_journal *journal, uint64_t key);
bool jn_scratch_is_saved(const cairn_journal *journal, uint64_t key);
/* Returns NULL if the log of this logical host does not have the path. */
const jn_scratch_item *jn_scratch_find(cairn_journal *journal, const char *path);
/* These answer `has_copy` and `is_superseded` of core/plan.h, and cairn_journal_restores. A path is
 * superseded if the run has only appended to its file, and another job's file has that name now. */
bool jn_scratch_has_copy(cairn_journal *journal, const char *path);
bool jn_scratch_is_superseded(cairn_journal *journal, const char *path);
bool jn_scratch_restores(cairn_journal *journal, const char *path);
/* Whether a restoration has made the path's node after all entries of this part's program. */
bool jn_scratch_is_restored(cairn_journal *journal, const char *path);
void jn_scratch_forget(jn_scratch *scratch);

/* rebuild.c. It fails as restore.h says. */
/* Checks and restores some paths from a log, on a host that has been rebuilt. */
cairn_status jn_scratch_supply(jn_scratch_log *log, jn_scratch_items *set, bool force, cairn_error *error);

/* The real host on which this logical host was last rebuilt, or 0. */
uint64_t jn_scratch_last_host(const jn_scratch *scratch);
/* Whether this host is yet to be rebuilt in this session. */
bool jn_scratch_awaits_rebuild(const cairn_journal *journal);
/* Whether a rebuild of this host may create or remove anything. */
bool jn_scratch_has_files(const cairn_journal *journal);
/* The two passes of a rebuild. `plan` and `steps` are the undos between them, and may be NULL. */
cairn_status jn_scratch_check_rebuild(cairn_journal *journal, const jn_plan *plan, const jn_forecast *steps, bool force,
                                      cairn_error *error);
cairn_status jn_scratch_rebuild(cairn_journal *journal, bool force, cairn_error *error);
/* Whether that was done for a logical host in this session. */
bool jn_scratch_is_rebuilt(const jn_scratch *scratch, uint64_t logical_host);
/* These are for a step that goes back further than the rebuild has assumed. The first precedes its
 * undo, and removes the restored copies that its snapshot lacks. The second restores the others. */
cairn_status jn_scratch_remove_surplus(cairn_journal *journal, cairn_error *error);
cairn_status jn_scratch_correct(jn_scratch_log *log, bool force, cairn_error *error);

/* move.c */
/* Refuses what jn_scratch_take_over would refuse after `plan`, and changes no file. Until
 * jn_scratch_forget, lookup.c then answers as if the files had arrived. */
cairn_status jn_scratch_check_arrival(cairn_journal *journal, uint64_t from, const jn_plan *plan, cairn_error *error);
/* Refuses to take files away from the script's host if the step has no rank left there. */
cairn_status jn_scratch_check_departure(cairn_journal *journal, uint64_t from, cairn_error *error);
/* The first brings files from the logical host `from` to this one. When all hosts have done so, the
 * second removes them there. */
cairn_status jn_scratch_take_over(cairn_journal *journal, uint64_t from, bool force, cairn_error *error);
cairn_status jn_scratch_hand_over(cairn_journal *journal, uint64_t from, cairn_error *error);

#endif
