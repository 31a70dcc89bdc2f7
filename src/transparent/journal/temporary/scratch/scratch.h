/* The temporary files of a job script and its steps. They outlive the part that has written them,
 * so they are in no part's snapshot, but in one log for each *place*: a host, as the script knows
 * it. At a cut, and at the end of a step, a rank appends a *list* of the paths that it has changed.
 * A list counts once its snapshot is committed or its step has ended, and later ones override it.
 * The locks between parts ensure that no list has another part's changes that may yet roll back.
 *
 * Within a session (rundir/steps/session.h) the journals roll these files back like all others. In
 * a new session, the first part on a host rebuilds them from the log. A part that is resumed after
 * that leaves them alone, since its journal describes the nodes of an earlier session.
 *
 * All is in the directory `scratch` of the script's journal:
 *
 *   origin               the script's first working directory and TMPDIR; the site's directories
 *   made-HOST            what the run can prove about the files of a real host (proof.h)
 *   warnings-PLACE       of cairn-supplier, until a step has shown them
 *   PLACE/list-N-PART-A  the Nth list, of a part's cut for attempt A
 *   PLACE/base           the sum of the oldest lists, once no rollback can lead before them
 *   PLACE/pack-ID        contents, to which lists refer
 *   PLACE/open-PART-R    the paths that rank R of a step has changed since its last list
 *   PLACE/outputs-PART   the same for the files of `srun --output`, which no journal sees
 *   PLACE/in-use         the lock of the log
 *   PLACE/rebuilt        in which session that was done, and with which lists
 *
 * A file calls only those above it:
 *
 *   items.c    sets of paths
 *   made.c     stores the facts of proof.h
 *   log.c      reads and changes a log
 *   packs.c    writes and reads contents
 *   outputs.c  the files to which a step's supervisor writes
 *   place.c    which place this host is
 *   record.c   makes a list
 *   lookup.c   answers about a path
 *   apply.c    makes a host's disks match a set of paths
 *   rebuild.c  does so with its log, once in a session
 *   move.c     files that follow their ranks
 *
 * undo/scratch.c drives the last two on all ranks, and supplier/ rebuilds a host without any. */
#ifndef CAIRN_JOURNAL_TEMPORARY_SCRATCH_SCRATCH_H
#define CAIRN_JOURNAL_TEMPORARY_SCRATCH_SCRATCH_H

#include "foundation/base/string_list.h"
#include "foundation/os/lock.h"
#include "foundation/os/path.h"
#include "transparent/journal/journal.h"
#include "transparent/journal/store/segment.h"
#include "transparent/journal/temporary/proof.h"

#include <sys/stat.h>

#define JN_LAST_ATTEMPT UINT64_MAX          /* of the list at the end of a step */
#define JN_SCRIPT_PLACE 1                   /* the allocation's other hosts follow in their order */
#define JN_NAMED_PLACE  (UINT64_C(1) << 63) /* with the digest of a host's name, outside an allocation */
#define JN_NS(time)     (((uint64_t)(time).tv_sec * 1000000000) + (time).tv_nsec)

enum {
    JN_ITEM_OMITTED = 1, /* its contents were not saved */
    JN_ITEM_LINKED = 2,  /* it has several names, which have the same key */
    JN_ITEM_SETTLED = 4, /* any change after it was read has given it another `ctime` */
    /* The run has used the path with JN_USAGE_APPENDS, or with JN_USAGE_REWRITES. */
    JN_ITEM_APPENDED = 8,
    JN_ITEM_REWRITTEN = 16,
    /* With JN_ITEM_OMITTED: something else has written it in the run's directory. It is not needed,
     * and is listed only for a warning if it is lost. */
    JN_ITEM_FOREIGN = 32
};

/* A path in a list. The numbers are stored in this order. */
typedef struct jn_scratch_item {
    union {
        struct {
            uint64_t mode; /* 0: the path was removed */
            uint64_t flags, size, mtime, ctime;
            uint64_t key; /* jn_identify */
            uint64_t part, rank;
            uint64_t pack, offset, stored, digest; /* of the contents; `stored` bytes of the pack */
        };
        uint64_t words[12];
    };
    char *path; /* the target of a symbolic link follows its NUL */
} jn_scratch_item;

typedef struct jn_scratch_items {
    jn_scratch_item *items; /* a path occurs once */
    size_t count, capacity;
    jn_table by_path;
} jn_scratch_items;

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
    bool is_on;
    bool is_dry;   /* logs are only read, and are not locked */
    uint64_t part; /* 0 for the script, or the number of a step */
    uint64_t session, place, last_place, budget;
    char dir[CAIRN_PATH_BYTES];         /* the script's DIR */
    char root[CAIRN_PATH_BYTES];        /* the directory `scratch` */
    char last_parent[CAIRN_PATH_BYTES]; /* see made.c */
    cairn_strings site_directories;     /* that were made for the first job */
    char job[24];                       /* its id, unless that is a whole array's too; or "" */
    uint64_t first_live;                /* all steps before it have ended */

    /* Of the last undo. */
    uint64_t attempt;
    bool is_stale;    /* the part's last launch was in an earlier session */
    bool has_moved;   /* some rank had another place then */
    bool is_leader;   /* the lowest rank of this place */
    bool has_undone;  /* successfully */
    uint64_t *places; /* of each rank, while it lasts */

    /* What lookup.c has loaded. */
    bool has_view, has_paths;
    jn_scratch_items view;           /* of this place, at the part's snapshot */
    jn_table paths;                  /* of all places */
    char homeless[CAIRN_PATH_BYTES]; /* a finished step's file at a place that has no host now, or "" */
} jn_scratch;

/* items.c */
const jn_scratch_item *jn_items_find(const jn_scratch_items *set, const char *path, size_t length);
/* Adds a copy of the item, or replaces the one with its path. Returns false without memory. */
bool jn_items_put(jn_scratch_items *set, const jn_scratch_item *item, const char *path, const char *target);
/* By path, so a directory precedes what it holds. */
bool jn_items_sort(jn_scratch_items *set);
void jn_items_free(jn_scratch_items *set);
const char *jn_item_target(const jn_scratch_item *item);
bool jn_item_is_alike(const jn_scratch_item *item, const struct statx *about);
cairn_status jn_scratch_no_memory(cairn_error *error);

/* made.c */
/* Appends digests. `made` is the path of the new node that the first is about, or NULL. */
void jn_scratch_store_facts(cairn_journal *journal, const void *digests, size_t bytes, const char *made);
/* Either `facts` gets the digests, or `parents` the directories in which nodes were made. */
cairn_status jn_scratch_read_made(const cairn_journal *journal, jn_facts *facts, jn_scratch_items *parents,
                                  cairn_error *error);

/* packs.c */
typedef struct jn_pack_writer {
    jn_scratch_log *log;
    int fd; /* -1 at first */
    uint64_t id, end;
} jn_pack_writer;

/* Copies the file of an item, and completes the item. CAIRN_E_NOT_FOUND: it is gone. */
cairn_status jn_pack_add(jn_pack_writer *writer, jn_scratch_item *item, cairn_error *error);
/* Syncs and closes the open pack, unless `status` is a failure. Returns the result of both. */
cairn_status jn_pack_finish(jn_pack_writer *writer, cairn_status status, cairn_error *error);
/* Whether the file of an item has its contents. It may be wrong only by returning false. */
bool jn_pack_matches(cairn_journal *journal, const jn_scratch_item *item);
/* Writes the contents into the item's file, which is empty. */
cairn_status jn_pack_extract(const jn_scratch_log *log, const jn_scratch_item *item, cairn_error *error);

/* log.c */
const char *jn_place_path(char path[static CAIRN_PATH_BYTES], const jn_scratch *scratch, uint64_t place);
bool jn_has_result(const jn_scratch *scratch, uint64_t part);
/* Such a step has a result, but none of its lists counts (rundir/steps/provisional.h). */
bool jn_is_revoked(const jn_scratch *scratch, uint64_t part);
/* The snapshot from which an unfinished part continues, or 0. */
uint64_t jn_snapshot_of(const jn_scratch *scratch, uint64_t part);
/* Whether anything was ever appended. It needs no lock. */
bool jn_log_exists(const jn_scratch *scratch, uint64_t place);
/* Waits for the lock. Close the log after a failure too. */
cairn_status jn_log_open(jn_scratch_log *log, cairn_journal *journal, uint64_t place, cairn_error *error);
void jn_log_close(jn_scratch_log *log);
/* For this part: up to the snapshot of its last undo. */
bool jn_list_counts(const jn_scratch_log *log, jn_list_name name);
cairn_status jn_log_read_list(const jn_scratch_log *log, jn_list_name name, jn_scratch_items *set, cairn_error *error);
/* Sums the lists that count, or all. */
cairn_status jn_log_read(const jn_scratch_log *log, bool all, jn_scratch_items *set, cairn_error *error);
cairn_status jn_log_append(jn_scratch_log *log, uint64_t part, uint64_t attempt, const jn_scratch_items *set,
                           cairn_error *error);
/* Removes this part's lists that do not count. */
cairn_status jn_log_drop(jn_scratch_log *log, cairn_error *error);
/* Folds what can no longer roll back into `base`, and removes unused packs. */
cairn_status jn_log_shorten(jn_scratch_log *log, cairn_error *error);
/* Removes the packs to which no list refers. */
cairn_status jn_log_collect(const jn_scratch_log *log, cairn_error *error);
/* Whether this is a file `open-PART-R`, and then its part. */
bool jn_is_announcement(const char *name, uint64_t *part);

/* outputs.c */
/* For rank 0 of a step. The next list on the script's host after the step's end saves them. */
void jn_scratch_announce_outputs(const cairn_journal *journal);
/* Whether this is a file `outputs-PART`, and then its part. */
bool jn_is_list_of_outputs(const char *name, uint64_t *part);

/* place.c */
/* Finds out whether the journal is that of a script or a step. */
void jn_scratch_open(cairn_journal *journal);
/* Where cairn-supplier leaves its warnings for a place. Returns `path`. */
const char *jn_scratch_warnings_path(char path[static CAIRN_PATH_BYTES], const jn_scratch *scratch);
/* Shows and removes those of all places. */
void jn_scratch_pass_on_warnings(const cairn_journal *journal);
/* Precedes all other uses of the directory. */
cairn_status jn_scratch_locate(cairn_journal *journal, cairn_error *error);

/* record.c */
/* The rank is about to change a path for the first time since its last list. */
void jn_scratch_announce(const cairn_journal *journal, const char *path);
/* Tracks the files that were written through descriptors, before the recorder forgets them. */
void jn_scratch_track_written(cairn_journal *journal);
cairn_status jn_scratch_save(cairn_journal *journal, uint64_t attempt, cairn_error *error);
/* Appends a list that no rollback drops, with the present state of items of another place. */
cairn_status jn_scratch_record(jn_scratch_log *log, jn_scratch_items *items, cairn_error *error);

/* lookup.c. The caller holds no log. What is loaded stays until jn_scratch_forget. */
void jn_scratch_load_paths(cairn_journal *journal);
/* After that: whether some place has omitted the node with this key. */
bool jn_scratch_is_only_copy(const cairn_journal *journal, uint64_t key);
/* Returns NULL if this place has no record of the path. */
const jn_scratch_item *jn_scratch_find(cairn_journal *journal, const char *path);
/* `has_copy` and `is_superseded` of core/plan.h, and cairn_journal_restores. */
bool jn_scratch_has_copy(cairn_journal *journal, const char *path);
bool jn_scratch_is_superseded(cairn_journal *journal, const char *path);
bool jn_scratch_restores(cairn_journal *journal, const char *path);
void jn_scratch_forget(jn_scratch *scratch);

/* apply.c. CAIRN_E_BUSY: it is not possible on this host. */
/* Makes these paths as `set` has them, with contents from the log. */
cairn_status jn_scratch_supply(jn_scratch_log *log, jn_scratch_items *set, bool force, cairn_error *error);
/* Also takes away the run's nodes in `parents` that the set lacks. `was_here`: the place has had
 * this host in its last session too. */
cairn_status jn_scratch_apply(jn_scratch_log *log, jn_scratch_items *set, const jn_scratch_items *parents,
                              bool was_here, bool force, cairn_error *error);
/* Those that the run did not create may be missing too, such as the batch system's TMPDIR. Returns
 * 0 or an errno. */
int jn_make_parents(char *path);
/* Refuses, or with `force` warns. */
cairn_status jn_scratch_object(const cairn_journal *journal, bool force, cairn_error *error, const char *format, ...)
    CAIRN_PRINTF(4, 5);

/* rebuild.c. It fails like apply.c. */
/* Does nothing if this host has been rebuilt in this session. */
cairn_status jn_scratch_rebuild(cairn_journal *journal, bool force, cairn_error *error);
bool jn_scratch_is_rebuilt(const jn_scratch *scratch, uint64_t place);
/* Corrects the paths for which that has assumed another snapshot of this part. */
cairn_status jn_scratch_correct(jn_scratch_log *log, bool force, cairn_error *error);

/* move.c: brings files from a place to this one; and when all have done so, removes them there. */
cairn_status jn_scratch_take_over(cairn_journal *journal, uint64_t from, bool force, cairn_error *error);
cairn_status jn_scratch_hand_over(cairn_journal *journal, uint64_t from, cairn_error *error);

#endif
