/* The entries of the journal, and what the pure core needs of a file system.
 * docs/internals/journal.md has the terms, an example, and the flags of each kind of entry. */
#ifndef CAIRN_JOURNAL_CORE_ENTRY_H
#define CAIRN_JOURNAL_CORE_ENTRY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#define JN_END           ((uint64_t)INT64_MAX) /* beyond every offset */
#define JN_SECTOR        512                   /* a signal or a full disk ends a write at a multiple of this */
#define JN_PAYLOAD_BYTES ((size_t)1 << 20)     /* at most, of one entry; and what one digest covers */

/* The same on all hosts, unlike a device number. All zeros: no node. A file system may give the id
 * of a removed node to a new one. The undo then takes the two for one that was emptied and
 * renamed. On a volume with JN_BY_PATH, `inode` is a digest of the path. */
typedef struct jn_id {
    uint64_t volume; /* a digest of the mount point's path; the low four bits are the file type */
    uint64_t inode;
} jn_id;

typedef enum jn_kind {
    JN_ROOT = 1, /* `node` is the mount point in the payload; `digest`: its host; `size`: its mount */
    JN_SEEN,     /* the slot (`parent`, payload) holds `node` */
    JN_NAME,     /* the same, and that is about to change; `digest`: the inode that is moved there */
    JN_KEPT,     /* a hard link in the journal's directory keeps `node` */
    JN_MODE,     /* `node` has `mode`, and that is about to change */
    JN_FILE,     /* `node` has `size`, `mtime`, a sample with `digest`, and `mode` names or 0 */
    JN_BYTES,    /* `node` has the payload at `offset`; a symbolic link has it as its target */
    JN_CHANGE,   /* `length` bytes at `offset` are about to change, in a file of `size` */
    JN_ALIAS,    /* `node` has the id `parent` now: it was created anew or, if `offset` is 1, set apart */
    JN_PROCESS,  /* the process `offset`, started at `length`, may be changing files */
    /* Not in segments. The payload is a path, a NUL, and the target of a symbolic link. `mode` is 0
     * if nothing is there, `digest` is the key of jn_identify, and `stamp` the host's monotonic
     * time. JN_PRIVATE: on the host's own disk. JN_WRITE: open or mapped for writing. JN_LINKED: it
     * has several names. JN_MAPPED: no temporary file, but one that is mapped for writing. */
    JN_TEMPORARY,
    JN_RESERVED, /* is ignored: a JN_NAME that was withdrawn, or a reservation of earlier releases */
    JN_AHEAD,    /* the rank `mode` has left this range at the path in the payload (ahead.h) */
    JN_KINDS
} jn_kind;

enum {
    JN_PRIVATE = 1 << 0,   /* other hosts have other files under this path */
    JN_REMOTE = 1 << 1,    /* a network file system, which may set modification times late */
    JN_CREATES = 1 << 2,   /* the entry belongs to a call that creates a node */
    JN_FREES = 1 << 3,     /* the node loses its last name; JN_ALIAS: it had lost it */
    JN_REMOVES = 1 << 4,   /* it loses a name; with JN_NAME the journal has all to create it anew */
    JN_GUARD = 1 << 5,     /* no change follows; the entry only serves to notice foreign ones */
    JN_STILL = 1 << 6,     /* a guard that was taken while no program ran */
    JN_NAMELESS = 1 << 7,  /* the program has removed the name by which it opened the file */
    JN_DIGEST = 1 << 8,    /* `digest` is valid */
    JN_ZEROS = 1 << 9,     /* there is no payload */
    JN_WRITE = 1 << 10,    /* the file grows to the end of the range */
    JN_APPEND = 1 << 11,   /* O_APPEND: `offset` is right only if nobody else appends */
    JN_POSITION = 1 << 12, /* `offset` is a file position, which threads may share */
    JN_RESIZE = 1 << 13,   /* the size becomes `offset` */
    JN_ANY_SIZE = 1 << 14, /* nothing is known of the new size */
    JN_UNTIMED = 1 << 15,  /* nothing is known of the new modification time */
    JN_MAPPED = 1 << 16,   /* the range may change at any time until the next cut */
    JN_BORN = 1 << 17,     /* the job has created the file */
    JN_SHRINKS = 1 << 18,  /* bytes that are older than the cut may be cut off */
    JN_DONE = 1 << 19,     /* added in place: the call has succeeded entirely */
    JN_SETTLED = 1 << 20,  /* added in place: `size` and `mtime` were read after the call */
    /* These three pass on to the rank's later changes of the file, as JN_MAPPED does. */
    JN_OVERLAPPED = 1 << 21, /* another thread's call was unfinished */
    JN_RESIZED_BY_OTHER = 1 << 22,
    JN_TOUCHED_BY_OTHER = 1 << 23,
    JN_MIXED = 1 << 24,    /* it has replaced entries that were more than writes at offsets */
    JN_LINKED = 1 << 25,   /* a guard of what JN_KEPT keeps; void if the job changes the file */
    JN_ADOPTED = 1 << 26,  /* an undo has found the new node in the old one's place */
    JN_HOLE = 1 << 27,     /* the zeros take no space, and may have any length */
    JN_OMITTED = 1 << 28,  /* the contents of a temporary file do not follow */
    JN_UNMAPPED = 1 << 29, /* a guard that was taken when the rank's mappings were gone */
    /* Each client numbers the inodes in its own way, so a node is known by its path. JN_NAME: after
     * the call the slot may hold a node of this `mode` and `size`. */
    JN_BY_PATH = 1 << 30
};

/* Of an append: the entry of the rank's next one to this file is durable before that is made. */
#define JN_PROMISES (UINT32_C(1) << 31U)
/* Of an append: nobody else has appended between those that it has replaced. */
#define JN_UNBROKEN JN_HOLE
/* Of JN_KEPT: see jn_is_spare_link. */
#define JN_SPARE JN_OMITTED
/* With JN_ADOPTED: the new node is in a copy of the whole journal's files, and needs no `force`. */
#define JN_COPIED JN_DIGEST

/* JN_SEEN with JN_LINKED: a search has found this name of the file. JN_DONE: it has found all.
 * JN_OMITTED: it has not, and a missing one may be an output. */

/* With JN_ROOT and JN_PRIVATE: the files are in the host's memory, and are lost with it. */
#define JN_IN_MEMORY JN_MAPPED

typedef struct jn_range {
    uint64_t from, to;
} jn_range;

typedef struct jn_digested {
    uint64_t length, digest;
} jn_digested;

typedef struct jn_entry {
    uint32_t kind, flags;
    uint64_t stamp;
    jn_id node;
    union {
        jn_id parent;
        jn_digested copied; /* JN_CHANGE: all bytes of a copy or a long write (same.h), or zeros */
    };
    uint64_t offset, length;
    jn_range replaced; /* JN_CHANGE: covers the ranges of the entries that this one has replaced */
    uint64_t size;
    int64_t mtime; /* nanoseconds */
    uint64_t digest;
    /* Of a run it is 1. Of an append with JN_OVERLAPPED: 0, or its own length, which `digest` covers. */
    uint32_t mode;
    uint32_t payload_bytes;
} jn_entry;

#define JN_RUN_FELL_SHORT 1                                 /* as the `mtime` of a grant's entries (grants.h) */
#define JN_RUN_OFFSET_MAX (JN_END - (2 * JN_PAYLOAD_BYTES)) /* both lengths are at most JN_PAYLOAD_BYTES */

/* What lstat tells. `mode` is 0 if there is nothing. The `inode` of a symbolic link is combined
 * with its target, which cannot be changed. */
typedef struct jn_state {
    uint64_t device, inode, size;
    int64_t mtime;
    uint32_t mode, links;
    bool was_read; /* since its last change, by its access time; only a fresh look tells */
} jn_state;

/* A file system. Paths are absolute and of any length. The functions return 0 or an errno. */
typedef struct jn_files {
    void *context;
    uint64_t host;
    uint64_t (*digest)(const void *data, size_t bytes);
    /* `fresh`: bypass the caches of a network file system. */
    int (*look)(void *context, const char *path, bool fresh, jn_state *state);
    /* Sets JN_PRIVATE, JN_IN_MEMORY, JN_REMOTE and JN_BY_PATH for a mount point. */
    int (*classify)(void *context, const char *path, uint32_t *flags);
    /* Precedes a JN_ROOT with JN_PRIVATE, so that other hosts recognise the disk. May be NULL. */
    int (*note_disk)(void *context, const char *path);
    /* A number up to JN_END that changes when the file system is mounted anew. May be NULL. */
    uint64_t (*mount_id)(const char *path);
    /* Makes the next read of this range ask the server of a network file system. May be NULL. */
    void (*uncache)(void *context, const char *path, jn_range range);
    /* Of a regular file, or the target of a symbolic link. Fewer bytes are read only at the end. */
    int (*read)(void *context, const char *path, uint64_t offset, void *data, size_t bytes, size_t *got);
    /* The first range from `offset` on that is no hole. If there is none, it is empty and at the
     * end of the file. */
    int (*find_data)(void *context, const char *path, uint64_t offset, jn_range *data);
    /* Stops when `each` returns false. The rest is for the undo. */
    int (*list)(void *context, const char *path, bool (*each)(void *argument, const char *name), void *argument);
    /* Whether no process has this socket open any more. NULL: no socket is removed. */
    bool (*is_stale_socket)(const char *path);
    int (*write)(void *context, const char *path, uint64_t offset, const void *data, size_t bytes);
    /* Makes a hole, or else writes zeros. */
    int (*clear)(void *context, const char *path, jn_range range);
    int (*resize)(void *context, const char *path, uint64_t size);
    /* Shortens a file that has `state`, or removes it if `size` is JN_END. EAGAIN: another job has
     * appended to it, or is about to, and it is unchanged. */
    int (*cut_back)(void *context, const char *path, const jn_state *state, uint64_t size);
    int (*set_mode)(void *context, const char *path, uint32_t mode);
    int (*set_time)(void *context, const char *path, int64_t mtime);
    int (*make)(void *context, const char *path, uint32_t mode, const char *target);
    int (*link)(void *context, const char *from, const char *to);
    int (*rename)(void *context, const char *from, const char *to);
    /* A rename over what has the name `to`. */
    int (*replace)(void *context, const char *from, const char *to);
    int (*remove)(void *context, const char *path);
    int (*sync)(void *context, const char *path);
} jn_files;

/* Where entries go. After a failure of `put`, `commit` fails. */
typedef struct jn_log {
    void *context;
    uint64_t (*stamp)(void *context);
    /* Appends if `place` is 0, and otherwise replaces an entry with the same payload. Returns its
     * place. */
    uint64_t (*put)(void *context, const jn_entry *entry, const void *payload, uint64_t log_offset);
    /* Precedes every change of a file. Fails if this writer was fenced. It syncs if it is told to,
     * or if its last sync is older than JN_LEASE. */
    int (*commit)(void *context, bool sync);
    /* Makes a durable hard link to the file with this inode, and returns its path, or NULL. The
     * path is valid until the next call. */
    const char *(*keep)(void *context, const char *path, uint64_t inode);
} jn_log;

#define JN_LEASE INT64_C(10000000000) /* a writer changes files for this long after its last durable entry */
#define JN_SLACK INT64_C(60000000000) /* for delayed writing, and for the clock of a file server */

static inline jn_id jn_id_of(jn_id volume, const jn_state *state)
{
    return state->mode == 0 ? (jn_id){0} : (jn_id){(volume.volume & ~UINT64_C(15)) | (state->mode >> 12), state->inode};
}

static inline uint32_t jn_type(jn_id id)
{
    return (uint32_t)(id.volume & 15) << 12;
}

static inline uint64_t jn_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t jn_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline jn_range jn_range_of(const jn_entry *entry)
{
    return (jn_range){entry->offset, entry->offset + entry->length};
}

static inline jn_entry jn_entry_of(jn_kind kind, uint32_t flags, jn_id node, const jn_state *state)
{
    return (jn_entry){.kind = kind, .flags = flags, .node = node, .size = state->size, .mtime = state->mtime};
}

/* The id of what has this name in a directory. `flags` are those of the volume. */
jn_id jn_id_in(const jn_files *files, uint32_t flags, jn_id parent, const char *name, const jn_state *state);

/* Whether it is the link that a stop has made to an open file, which the job has not removed. */
static inline bool jn_is_spare_link(const jn_entry *entry)
{
    return entry->kind == JN_KEPT && (entry->flags & JN_SPARE) != 0;
}

/* Whether a file can have this size after a JN_CHANGE or JN_FILE, if there was no other change. */
bool jn_size_follows(const jn_entry *change, uint64_t size);

/* Whether it is a write under a grant whose result is unknown. */
bool jn_is_pending(const jn_entry *change);

/* The parts of a file that the digest of JN_FILE covers: all of a small one, and else both ends. */
void jn_sample(uint64_t size, uint64_t limit, jn_range parts[static 2]);

/* Whether the fields and the payload of a stored entry are possible. */
bool jn_entry_is_valid(const jn_entry *entry, const char *payload);

#endif
