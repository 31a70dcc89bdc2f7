/* The files of the journal's directory, and how they are written (writer.c) and read (reader.c).
 *
 * Each rank writes its entries to a file of its own, a *segment*, and begins a new one at each cut.
 * An undo announces its own steps in a *log* of the same format. In the names, G is a generation,
 * which each undo raises, A is the number of a snapshot attempt, and R is a rank.
 *
 *   segment-G-A-R  the entries of a rank after a cut; it is created with the first one
 *   kept-G-A-R/    the hard links of that segment, named by their inodes
 *   grants-G-A-R   has the newest writes of that segment, or is a link to a host's file (grants.h)
 *   granted-G-A-R  a copy of that file, which an undo has made
 *   tallies-G-A-R  version 1 of grants-G-A-R
 *   broken-G-A-R   stands for a segment that could not be written, and says why
 *   undo-G-A-R     the log of the undo to attempt A that began generation G
 *   deleted-G-A-0/ says which host has which deleted file open at that cut (../deleted.c)
 *   temporary-G-A-R/ the rank's temporary files at that cut (temporary/save.c)
 *   step-G-A-N/    the journal of step N, which is revoked; it counts as a segment after attempt A
 *   hosts-G        the digest of each rank's host in that generation
 *   disks/         which host has had which local disk (foundation/rundir/disks.h)
 *   left-1-HOST    the paths of the run's files on a host that it has left (undo/absent.c)
 *   made-R         what the rank can prove about temporary files (temporary/proof.h)
 *   fence-G        that undo has begun: writers of earlier generations must stop
 *   fences.dropped its size is a generation, before which the fences are pruned and still hold
 *   pruned         the oldest attempt that the journal reaches back to
 *   origin         the directory's own path, which tells a copy from the original
 *   identity       tells a copy of the directory, also at the same path (undo/copied.c)
 *   target         of a step that has not run in this session: its snapshot (undo/target.c)
 *   places         the logical hosts of the last launch of a script or a step (undo/scratch.c)
 *   unsaved        the snapshot since which the job cannot be saved (undo/unsaved.c)
 *   unfinished-R   the files that the rank is still writing meanwhile
 *   force          made by the user: the next undo does not stop for anything
 *
 * The index is a second directory, whose name is the first one's with "-index". It gets an empty
 * file of the same name for each segment or log that has been synced. So one that is lost is told
 * from one that a rank never had to write, even if the whole journal is gone.
 *
 * A segment or log is a header of one sector, and records. A record is a jn_entry with two
 * checksums, 128 bytes together, and a payload that is padded to a multiple of that. So neither a
 * header nor a record without payload can be torn when it is rewritten. The *log offset* of a
 * record is its position in the file. Numbers are little-endian. */
#ifndef CAIRN_JOURNAL_STORE_SEGMENT_H
#define CAIRN_JOURNAL_STORE_SEGMENT_H

#include "foundation/base/limits.h"
#include "foundation/os/host.h"
#include "transparent/journal/core/plan.h"

#include <cairn/status.h>
#include <stdatomic.h>

#define JN_VERSION 4
#define JN_MAGIC   "CAIRNJNL"
#define JN_FENCES  "fences" /* with CAIRN_DROPPED_SUFFIX */

/* A commit looks for the fence if the last look is older than this many seconds. An undo waits a
 * little longer. */
#define JN_FENCE_SECONDS 0.2

/* The flags of a header. */
enum {
    JN_ENDED = 1,    /* the writer has closed the file, and all its entries are durable */
    JN_STARTED = 2,  /* the undo may have changed files */
    JN_FINISHED = 4, /* the undo is complete on all hosts */
    JN_DROPPED = 8,  /* a sync has failed, so the storage may have dropped writes of this launch */
    /* Every new name has a durable entry. In version 2 without this flag, a name may lack one if it
     * is in a new directory or in a numbered series. */
    JN_SYNCS_NAMES = 16,
    JN_HOST_FINISHED = 32, /* the undo has rolled back its host's own disks (undo/finished.c) */
    JN_DIR_FINISHED = 64   /* it has also rolled back the local disk of DIR */
};

typedef struct jn_header {
    char magic[8];
    uint32_t version, flags;
    uint64_t generation, attempt;
    uint64_t rank;
    uint64_t durable;         /* the file was synced up to here, so nothing before is torn */
    uint64_t boot, pid_space; /* ids of the writer's booted host, and of its PID namespace */
    char host[432];
    uint64_t mount; /* cairn_fs_mount_id of the directory; 0 in older journals */
    uint64_t check;
} jn_header;

typedef struct jn_record {
    jn_entry entry;
    uint64_t payload_check, check;
} jn_record;

_Static_assert(sizeof(jn_header) == 512 && sizeof(jn_record) == 128, "the stored layout");

/* The name of a file in the journal, such as segment-1-2-0. */
typedef struct jn_name {
    const char *kind; /* "segment", "undo", ... */
    uint64_t generation, attempt;
    uint32_t rank;
} jn_name;

/* These return `path`. */
const char *jn_path(char path[static CAIRN_PATH_BYTES], const char *directory, jn_name name);
const char *jn_fence_path(char path[static CAIRN_PATH_BYTES], const char *directory, uint64_t generation);
const char *jn_index_path(char path[static CAIRN_PATH_BYTES], const char *directory);

/* Makes the name of a synced file durable, and adds it to the index. Returns 0 or an errno. */
int jn_publish_name(const char *directory, jn_name name);

/* These two compute the field `check`. That of a record holds only at its own log offset. */
uint64_t jn_header_check(const jn_header *header);
uint64_t jn_record_check(const jn_record *record, uint64_t log_offset);
/* The length of the entry's record, with its padded payload. */
uint64_t jn_record_bytes(const jn_entry *entry);

/* Watches the disk space of a writer. It may make space, or give the segment up (../space.h). */
typedef struct jn_space_owner {
    void *context; /* NULL: there is none */
    void (*before_saving)(void *context, uint64_t bytes);
    void (*after_overflow)(void *context);
} jn_space_owner;

/* Writes a segment or a log. */
typedef struct jn_writer {
    jn_log log; /* the interface through which the core writes */
    const char *directory;
    _Atomic uint64_t *clock; /* the rank's Lamport clock */
    const jn_files *files;
    jn_name name;
    jn_header header;
    int fd;       /* -1 until the file is created */
    uint64_t end; /* the log offset of the next record */
    jn_space_owner owner;
    uint64_t held;                /* bytes on the disk, with the files that only its links keep */
    int failure;                  /* the errno of the first failed write or sync */
    bool is_named;                /* the file's name is durable */
    bool has_kept;                /* so is that of its directory of hard links */
    bool is_dirty;                /* something was written since the last sync */
    bool ends_in_new_name;        /* the last record is the JN_NAME of an empty slot */
    uint64_t announced;           /* `durable`, as the header in the file has it */
    bool ignores_fence;           /* other hosts begin generations of their own meanwhile */
    bool is_broken;               /* the segment was given up, and entries are dropped */
    double synced_at, checked_at; /* cairn_monotonic of the last sync and fence check, or 0 */
    char kept[CAIRN_PATH_BYTES];  /* the path of the newest hard link */
    struct jn_loans *loans;       /* the writer frees these; they may be NULL (loans.h) */
    /* While the writer *gathers*, it keeps its last records in `tail`, so that those near to each
     * other go out in one write. */
    bool is_gathering;
    char *tail;
    jn_range in_tail, unwritten; /* the log offsets that `tail` holds, and that the file lacks */
} jn_writer;

/* Creates no file yet. Returns NULL if there is no memory. `commit` fails with ECANCELED after the
 * writer was fenced. */
jn_writer *jn_writer_new(const char *directory, jn_name name, _Atomic uint64_t *clock, const jn_files *files);
/* While a writer gathers, a record may stay unwritten until `commit` or jn_writer_flush. Accepts
 * NULL. */
void jn_writer_gather(jn_writer *writer, bool gathers);
void jn_writer_flush(jn_writer *writer);
/* Records a process that is about to change files, so that an undo on this host can end it. */
void jn_writer_add_process(jn_writer *writer, int64_t pid);
/* Sets flags in the header, durably. This and the next two return 0 or an errno. */
int jn_writer_mark(jn_writer *writer, uint32_t flags);
/* These two give a segment up, so that no undo passes it. The first also drops all later
 * entries. */
int jn_writer_break(jn_writer *writer, const char *reason);
int jn_break_segment(const char *directory, jn_name name, const char *reason);
/* Returns ECANCELED if an undo has begun since the writer did, and else 0 or an errno. */
int jn_writer_check_fence(const jn_writer *writer);
/* If a write has failed: frees the space of the records from `end` on, whose call is not made. */
void jn_writer_take_back(jn_writer *writer, uint64_t end);
/* If a write has failed before the first commit: drops all records, and returns true. */
bool jn_writer_start_over(jn_writer *writer);
/* Syncs, marks as ended and frees. Accepts NULL. */
void jn_writer_end(jn_writer *writer);

/* What a directory holds. */
typedef struct jn_listing {
    jn_name *names;
    size_t count, capacity;
    uint64_t generation; /* of the newest fence */
} jn_listing;

/* The caller frees listing->names. */
cairn_status jn_list(const char *directory, jn_listing *listing, cairn_error *error);
/* An index that does not exist is empty. */
cairn_status jn_list_index(const char *directory, jn_listing *listing, cairn_error *error);
bool jn_is(jn_name name, const char *kind);

/* A file that was created but never synced may be empty: its header is then all zeros. */
cairn_status jn_read_header(const char *directory, jn_name name, jn_header *header, int64_t *mtime, cairn_error *error);

/* `payload` is valid during the call. */
typedef cairn_status (*jn_each)(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                                cairn_error *error);
/* Calls `each` for every entry. The last record may be incomplete. If the writer's host may have
 * failed (`may_be_torn`), reading ends at the first damaged record that was not synced. Any other
 * damage is CAIRN_E_CORRUPT. */
cairn_status jn_read_entries(const char *directory, jn_name name, const jn_header *header, bool may_be_torn,
                             jn_each each, void *context, cairn_error *error);
/* Reads a payload again, and checks it. Returns 0 or an errno. */
int jn_read_payload(const char *directory, jn_name name, uint64_t log_offset, const jn_entry *entry, void *data);

#endif
