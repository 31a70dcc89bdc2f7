/* DIR/snapshots: which snapshots there are, which are committed, which can be used; committing and pruning.
 *
 * DIR/snapshots/000007/snapshot.h5 is the commit record: where it stands, whole, the snapshot is committed. The
 * coordination service of the job chooses its seal first (rank/snapshot/storage/commit.c); a record
 * that was chosen and has not got its name yet (snapshot.h5.proposed) gets it when the job is
 * restarted. Like a part it is sealed ("cairn snapshot 1"). / attributes: format, job, run, number,
 * count, incarnation, step, committed (string, UTC time); /arguments string[]: the job's command
 * line; /parts/bytes u64[count], /parts/xxh3 string[count]; /cut/lamport u64[count] and, with
 * vector clocks, /cut/vector u64[count][count]; /process-NNNNNN external links to the parts;
 * /state/NAME a virtual dataset over the slabs of each global array. Virtual datasets are for
 * people and their tools: Cairn itself never reads through them, since a missing source reads as
 * zeros.
 *
 * A snapshot with host files, or of more than CAIRN_SMALL_JOB_MAX ranks, has a record of format 2.
 * /parts/bytes and /parts/xxh3 are those of the file that holds each part, and it adds: the attribute
 * messages (u64, in flight); /parts/host u32[count], as in cairn_location; /slabs/NAME
 * u64[slabs][1 + 2 * rank]: process, offset and shape of each slab; /host-NNNNNN external links to
 * the host files. Parts in host files have no link of their own above 4,096 ranks. */
#ifndef CAIRN_SNAPSHOT_STORE_H
#define CAIRN_SNAPSHOT_STORE_H

#include "foundation/base/pack.h"
#include "foundation/rundir/run_record.h"
#include "protocols/snapshot/part/part.h"

#include <stdio.h>

#define CAIRN_SMALL_JOB_MAX 64 /* ranks that have a file each by default */
#define CAIRN_NO_HOST       UINT32_MAX

/* Where a part is in the directory of its snapshot. */
typedef struct cairn_location {
    uint32_t host;        /* the lowest rank in its host file; CAIRN_NO_HOST: it has a file of its own */
    cairn_part_seal seal; /* of the file */
} cairn_location;

/* True for exactly one part of each file. */
static inline bool cairn_is_first_of_file(uint32_t process, uint32_t host)
{
    return host == CAIRN_NO_HOST || host == process;
}

/* The slabs of global arrays that are divided alike. */
typedef struct cairn_slab_table {
    uint32_t rank;
    uint64_t *rows; /* [row_count][1 + 2 * rank]: process, offset, shape */
    size_t row_count;
    char (*names)[CAIRN_NAME_MAX + 1];
    size_t name_count, name_capacity;
} cairn_slab_table;

bool cairn_boxes_overlap(uint32_t rank, const uint64_t *offset, const uint64_t *shape, const uint64_t *other_offset,
                         const uint64_t *other_shape);

typedef struct cairn_commit {
    char job[128];
    char run[CAIRN_RUN_BYTES];
    uint64_t number;
    uint32_t count, incarnation;
    uint64_t step;
    char committed[32]; /* UTC, ISO 8601; "" when written: now */
    uint32_t argument_count;
    char *const *arguments;       /* borrowed for writing; owned by the record when read */
    const cairn_part_seal *parts; /* [count] */
    const uint64_t *lamport;      /* [count] */
    const uint64_t *vector;       /* [count][count] or NULL */
    /* Of format 2 only. */
    const uint32_t *hosts; /* [count]; NULL: it has format 1 */
    uint64_t messages;
    const cairn_slab_table *tables; /* from cairn_store_read_with_slabs */
    size_t table_count;
} cairn_commit;

static inline cairn_location cairn_store_location(const cairn_commit *commit, uint32_t process)
{
    return (cairn_location){commit->hosts != NULL ? commit->hosts[process] : CAIRN_NO_HOST, commit->parts[process]};
}

typedef struct cairn_proposal {
    cairn_part_seal seal; /* of the record */
    uint64_t parts_digest;
} cairn_proposal;

/* Writes snapshot.h5.proposed durably, from `head` (its members up to `arguments`) and the reports of
 * all ranks (report.h). It opens no part. CAIRN_E_CORRUPT: slabs do not tile their array exactly.
 * CAIRN_E_NOT_FOUND: a file is not in the directory. */
cairn_status cairn_store_propose(const char *dir, const cairn_commit *head, cairn_unpack reports,
                                 cairn_proposal *proposal, cairn_error *error);
/* Gives it its name, once its seal is chosen. This may be repeated. CAIRN_E_NOT_FOUND: there is no
 * record under either name; CAIRN_E_CORRUPT: it has another seal. */
cairn_status cairn_store_confirm(const char *dir, uint64_t number, const cairn_part_seal *seal, cairn_error *error);
/* There is a record that has not got its name: only the log can say whether it was chosen. */
bool cairn_store_is_proposed(const char *dir, uint64_t number);
/* The seal of a record that has its name. */
cairn_status cairn_store_seal(const char *dir, uint64_t number, cairn_part_seal *seal, cairn_error *error);

/* Binds the parts of a record; the log keeps it beside the record's seal. */
uint64_t cairn_store_parts_digest(const cairn_commit *commit);

/* Propose a commit record in place of a lost one, from the heads of the parts. CAIRN_E_NOT_FOUND: a part is missing.
 * CAIRN_E_CORRUPT: the parts do not belong together, or do not have this digest. CAIRN_E_MISMATCH: they are of another
 * run. Also the errors of opening a part and cairn_store_propose. */
typedef struct cairn_rebuild {
    uint64_t number;
    const char *run;
    uint32_t argument_count;
    char *const *arguments;
    uint64_t parts_digest; /* in: what the log says, or 0 if it does not; out: that of the parts */
    cairn_part_seal seal;  /* out: of the new record */
} cairn_rebuild;
cairn_status cairn_store_rebuild(const char *dir, cairn_rebuild *request, cairn_error *error);

/* Read and check a commit record (not its parts). Free with cairn_store_free. */
cairn_status cairn_store_read(const char *dir, uint64_t number, cairn_commit **out, cairn_error *error);
cairn_status cairn_store_read_with_slabs(const char *dir, uint64_t number, cairn_commit **out, cairn_error *error);
void cairn_store_free(cairn_commit *commit); /* NULL-safe */
/* Its commit record is still there: pruning removes that first, so a part that was missing a moment ago is no
 * damage. */
bool cairn_store_stands(const char *dir, uint64_t number);

/* RUNDIR_SNAPSHOT. Returns `path`. */
const char *cairn_store_snapshot_path(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t number);

/* The file with a part, given the directory of its snapshot (which may be `path`), or the record. */
const char *cairn_store_located_path(char path[CAIRN_PATH_BYTES], const char *snapshot, uint32_t process,
                                     uint32_t host);
const char *cairn_store_path_of(char path[CAIRN_PATH_BYTES], const char *dir, const cairn_commit *commit,
                                uint32_t process);
/* Opens a part of a committed snapshot, and compares it with the record. */
cairn_status cairn_store_open_part(const char *dir, const cairn_commit *commit, uint32_t process,
                                   cairn_part_depth depth, cairn_part **out, cairn_error *error);
/* Removes a file of a snapshot that is not needed, finished or not, and its links to older ones. A
 * file of a newer Cairn stays. `unfreed` may be NULL. */
void cairn_store_remove_file(const char *snapshot, uint32_t process, uint32_t host, cairn_unfreed *unfreed);
/* Removes the directory of a local snapshot once it has no parts, with links that a killed rank has left. */
void cairn_store_remove_if_unused(const char *snapshot);

typedef enum cairn_use {
    CAIRN_USE_YES,         /* committed, of this run, whole (as far as was checked)   */
    CAIRN_USE_UNCOMMITTED, /* no commit record: the job died or still is at it        */
    CAIRN_USE_DAMAGED,     /* `why` names file and fault; a missing part is damage    */
    CAIRN_USE_OTHER_RUN,   /* of an earlier, finished run                             */
    CAIRN_USE_NEWER,       /* written by a newer Cairn: neither used nor removed      */
    CAIRN_USE_ASIDE,       /* intact, but its run has gone back (aside.h)             */
    CAIRN_USE_UNREADABLE   /* no permission or input error; `why`                     */
} cairn_use;

extern const char *const cairn_use_names[];

typedef struct cairn_entry {
    uint64_t number;
    cairn_use use;
    char why[400];         /* empty for YES */
    cairn_commit *commit;  /* NULL when there is none that can be read */
    uint64_t bytes;        /* of all files of it; without their holes if it is usable */
    uint64_t linked_bytes; /* of those, in files that earlier snapshots wrote */
    bool undecided;        /* UNCOMMITTED, with a proposed record or with all its parts: only the log can tell */
    bool is_kept;          /* by cairn_store_keep */
    bool is_aside;         /* only from cairn_store_list_all */
} cairn_entry;

typedef enum cairn_depth {
    CAIRN_DEPTH_SEALS, /* commit record whole; every part there, of the right size, the right seal in its block */
    CAIRN_DEPTH_FULL   /* every byte of every part */
} cairn_depth;

/* All snapshots of dir, newest first. run: the run that a restart would go on with; NULL = any. A missing
 * dir/snapshots is an empty list. Free with cairn_store_list_free. */
cairn_status cairn_store_list(const char *dir, const char *run, cairn_depth depth, cairn_entry **entries, size_t *count,
                              cairn_error *error);
void cairn_store_list_free(cairn_entry *entries, size_t count);

/* What lies of a run in the folder `local` of this host (rank/snapshot/levels.c): parts of
 * snapshots of which the log says whether they count, and only those of this host's processes. */
typedef struct cairn_local_piece {
    uint32_t process;
    char why[200]; /* it is damaged or cannot be read; empty: it is whole as far as was checked */
} cairn_local_piece;
typedef struct cairn_local_entry {
    uint64_t number, step;
    uint32_t count;            /* of processes that took it; 0: no part can be read */
    uint64_t bytes;            /* of the parts that are here */
    cairn_local_piece *pieces; /* by process */
    size_t piece_count;        /* at least one */
} cairn_local_entry;
/* Newest first; none: an empty list. CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_NOMEM. Free with
 * cairn_store_list_local_free. */
cairn_status cairn_store_list_local(const char *local, const char *run, cairn_depth depth, cairn_local_entry **entries,
                                    size_t *count, cairn_error *error);
void cairn_store_list_local_free(cairn_local_entry *entries, size_t count);
/* Remove the parts that are here of snapshots with a number below `below`, whoever wrote them, and
 * what was being written by who was killed. *freed is added to. */
typedef struct cairn_local_freed {
    uint64_t files, bytes; /* a file that has other links frees no bytes */
} cairn_local_freed;
cairn_status cairn_store_prune_local(const char *local, const char *run, uint64_t below, cairn_local_freed *freed,
                                     cairn_error *error);
/* LOCAL/cairn-RUN, which is laid out as RUNDIR_SNAPSHOTS is, and a snapshot in it. */
const char *cairn_store_local_root(char path[CAIRN_PATH_BYTES], const char *local, const char *run);
const char *cairn_store_local_snapshot(char path[CAIRN_PATH_BYTES], const char *local, const char *run,
                                       uint64_t number);

/* dir holds a commit record, whole or not, or one that may have been chosen: something that a fresh start would
 * forget. */
bool cairn_store_has_committed(const char *dir);

/* CAIRN_OK if the snapshot is usable. Otherwise CAIRN_E_NOT_FOUND, CAIRN_E_MISMATCH (it is of
 * another run), CAIRN_E_CORRUPT, CAIRN_E_VERSION or CAIRN_E_ACCESS. `run` may be NULL. */
cairn_status cairn_store_check(const char *dir, uint64_t number, const char *run, cairn_depth depth,
                               cairn_error *error);
/* Whether the snapshot has a commit record of this run. It reads no part. `step` may be NULL. */
bool cairn_store_step(const char *dir, uint64_t number, const char *run, uint64_t *step);

/* Gives a snapshot of the DIR `from`, which is only read, to the new `run` in `dir`. With `number` 0
 * it is the newest usable one of the run there. It is left set aside (aside.h), unless `dir` has it
 * already. CAIRN_E_STATE: `dir` has another one of that number. Also the errors of cairn_store_check. */
typedef struct cairn_fetched {
    uint64_t number;
    uint64_t damaged; /* the newest one that was passed over for damage; 0: none */
} cairn_fetched;
cairn_status cairn_store_fetch(const char *dir, const char *run, const char *from, uint64_t number,
                               cairn_fetched *fetched, cairn_error *error);
/* Fetches the newest one, and brings it into place. CAIRN_E_NOT_FOUND: there is none. */
cairn_status cairn_store_adopt(const char *dir, const char *run, const char *from, cairn_error *error);

/* Protects a committed snapshot from all removal, also while its job is running. CAIRN_E_NOT_FOUND:
 * it is not there, or no longer. */
cairn_status cairn_store_keep(const char *dir, uint64_t number, cairn_error *error);
/* CAIRN_E_NOT_FOUND: it was not kept. */
cairn_status cairn_store_release(const char *dir, uint64_t number, cairn_error *error);
bool cairn_store_is_kept(const char *dir, uint64_t number);
bool cairn_store_has_kept(const char *dir, const char *run); /* NULL: of any run */

/* The largest snapshot number that was used in dir, committed or not, also if its files are gone; 0: none was. */
cairn_status cairn_store_latest(const char *dir, uint64_t *number, cairn_error *error);
/* This number is used, and is the largest. Best effort. */
void cairn_store_note_number(const char *dir, uint64_t number);
void cairn_store_sync_number(const char *dir);

/* Keep the newest `keep` (>= 1) usable snapshots of run (checked to `depth`) and remove all older ones; and damaged
 * ones, uncommitted leftovers and those of other runs when they are older than the newest usable one. If none is
 * usable nothing is removed. A snapshot is uncommitted first (its record is removed, the folder synced) and then
 * emptied, so that a crash in between leaves no half snapshot that looks committed. Only files that Cairn wrote are
 * removed, and neither a newer format nor run.json's `previous`. Unreadable ones, and complete ones without a record, stay until `keep` newer ones are usable.
 * Kept snapshots stay, and are not counted. removed/removed_count: numbers, malloc'ed; may be NULL. */
cairn_status cairn_store_prune(const char *dir, const char *run, uint32_t keep, cairn_depth depth, uint64_t **removed,
                               size_t *removed_count, cairn_error *error);
/* The same, but calls `check` before each removal, when the snapshots have been listed. */
cairn_status cairn_store_prune_checked(const char *dir, const char *run, uint32_t keep, cairn_depth depth,
                                       void (*check)(const void *context), const void *context, uint64_t **removed,
                                       size_t *removed_count, cairn_error *error);

/* The oldest snapshot in dir that is not known to be of another run, in whatever condition; 0: there is none, or the
 * directory cannot be read. */
uint64_t cairn_store_oldest(const char *dir, const char *run);
/* In a run that has snapshots at risk (rundir/closed.h): its newest usable one that is not,
 * which is never pruned. If there is none, this and cairn_store_oldest return 0. */
uint64_t cairn_store_before_closed(const char *dir, const char *run);
/* A script's command without a launcher may turn out to need its own MPI. RUNDIR_FIRST_WITH_MPI has,
 * as a floor does, the first snapshot in which it has loaded Cairn's. This finds the newest usable one
 * before that, which is pruned only on a full disk, or else 0. Returns false without that file. */
bool cairn_store_before_mpi(const char *dir, const char *run, uint64_t *snapshot);

/* Free space for a snapshot that did not fit. Only numbers below `failed` are considered. Uncommitted leftovers go if
 * there are any, since the caller has rebuilt every record that it can; else the oldest snapshot goes. Snapshot `needed`
 * always stays; if it is 0, or no longer usable, the newest usable one of any run does. */
typedef struct cairn_space {
    uint64_t failed, needed;
    uint64_t busy;    /* is being written, and stays; 0: none is */
    bool freed;       /* out: something was removed */
    uint64_t removed; /* out: the snapshot that gave way; 0: none */
    uint64_t kept;    /* out: the one that must stay; 0: there is none */
    uint32_t left;    /* out: snapshots that remain, without the next ones */
    uint32_t pinned;  /* out: snapshots that the user keeps, or that are set aside */
} cairn_space;
cairn_status cairn_store_free_space(const char *dir, cairn_space *space, cairn_error *error);

/* For a new run in dir after the run `old`: the snapshot to keep (old's newest if it finished, else the one that old
 * kept); 0: none. */
uint64_t cairn_run_record_previous(const char *dir, const cairn_run_record *old);
/* Make snapshot `number` of an earlier run in dir the one that `run` begins with. */
cairn_status cairn_store_adopt_here(const char *dir, const char *run, uint64_t number, cairn_error *error);

#endif
