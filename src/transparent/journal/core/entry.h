/* The entries of the journal, and what the pure core needs of a file system.
 *
 * Before the kernel runs a call that changes a file, the rank writes entries about the state that
 * the call is going to change. An append of "cd" to /w/log, which has "ab", is recorded like this:
 *
 *   JN_ROOT    inode 1 is the mount point "/"
 *   JN_SEEN    the name "w" in inode 1 leads to inode 2, and "log" in that one to inode 3
 *   JN_FILE    inode 3 has 2 bytes
 *   JN_CHANGE  bytes 2 to 4 of inode 3 are about to be written
 *
 * The call may still fail, so an entry does not prove that a change was made. A *node* is a file,
 * directory or link, whatever its names are. A *slot* is a name in a directory, and a *volume* is a
 * mounted file system. A *guard* is an entry that describes a file which is not about to change, so
 * that the undo notices if something else changes it. docs/internals/journal.md has a longer
 * example, and the flags of each kind of entry. */
#ifndef CAIRN_JOURNAL_CORE_ENTRY_H
#define CAIRN_JOURNAL_CORE_ENTRY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#define JN_END ((uint64_t)INT64_MAX) /* beyond every offset */
/* A signal or a full disk ends a write at a multiple of this. */
#define JN_SECTOR 512
/* The most bytes that an entry holds, or that a digest covers. */
#define JN_PAYLOAD_BYTES ((size_t)1 << 20)

/* Identifies a node. Unlike a device number it is the same on all hosts. All zeros means no node. A
 * file system may give the id of a removed node to a new one (reuse.c). On a volume with
 * JN_BY_PATH, `inode` is a digest of the path. */
typedef struct jn_id {
    uint64_t volume; /* a digest of the mount point's path; the low four bits are the file type */
    uint64_t inode;
} jn_id;

/* What an entry says. The names in backquotes are fields of jn_entry, and the payload is the data
 * that follows an entry. */
typedef enum jn_kind {
    JN_ROOT = 1, /* `node` is the mount point in the payload; `digest`: host; `size`: mount id */
    JN_SEEN,     /* the slot (`parent`, payload) holds `node` */
    JN_NAME,     /* the same, but it is about to change; `digest`: the inode that moves there */
    JN_KEPT,     /* a hard link in the journal's directory keeps `node` */
    JN_MODE,     /* `node` has `mode`, and the attributes in the payload, which are about to change */
    /* `node` has `size`, `mtime`, a sample with `digest`, and `mode` names or 0. A payload lists its
     * reserved blocks. */
    JN_FILE,
    JN_BYTES,  /* `node` has the payload at `offset`; a symbolic link has it as its target */
    JN_CHANGE, /* `length` bytes at `offset` are about to change, in a file of `size` */
    /* `node` has the id `parent` now. It was created anew or, if `offset` is 1, has given its inode
     * up to a new node (reuse.c). */
    JN_ALIAS,
    JN_PROCESS, /* the process `offset`, started at `length`, may be changing files */
    /* Describes a temporary file in a saved copy, and is in no source of an undo. The payload is a
     * path, a NUL, and the target of a symbolic link. `mode` is 0 if nothing is there, `digest` is
     * the key of jn_identify, and `stamp` the host's monotonic time. The flags have meanings of
     * their own:
     *   JN_PRIVATE  The file is on the host's own disk.
     *   JN_WRITE    It is open or mapped for writing.
     *   JN_LINKED   It has several names.
     *   JN_MAPPED   It is no temporary file, but one that is mapped for writing. */
    JN_TEMPORARY,
    JN_RESERVED, /* is ignored: a withdrawn JN_NAME, or a reservation of earlier releases */
    JN_AHEAD,    /* the rank `mode` has left this range at the path in the payload (ahead.h) */
    JN_KINDS
} jn_kind;

/* The flags of an entry. The first two and JN_BY_PATH describe a volume, in its JN_ROOT. */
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
    /* Once a change has one of these three or JN_MAPPED, the rank's later ones of the file do
     * too. */
    JN_OVERLAPPED = 1 << 21,       /* another thread's call was unfinished */
    JN_RESIZED_BY_OTHER = 1 << 22, /* the size was not what the rank's last call had left */
    JN_TOUCHED_BY_OTHER = 1 << 23, /* the modification time was not what that call had left */
    JN_MIXED = 1 << 24,            /* it has replaced entries of appends or changes of size */
    JN_LINKED = 1 << 25,           /* a guard of what JN_KEPT keeps; void once the job edits it */
    JN_ADOPTED = 1 << 26,          /* an undo has found the new node under the old one's name */
    JN_HOLE = 1 << 27,             /* the zeros take no space, and may have any length */
    JN_OMITTED = 1 << 28,          /* the contents of a temporary file do not follow */
    JN_UNMAPPED = 1 << 29,         /* a guard that was taken when the rank's mappings were gone */
    /* Each client numbers the inodes in its own way, so a node is known by its path. JN_NAME: after
     * the call the slot may hold a node of this `mode` and `size`. */
    JN_BY_PATH = 1 << 30
};

/* All 32 bits are taken, so some have a second name for one kind of entry.
 *
 * An append with JN_PROMISES says that the entry of the rank's next append to this file will be
 * durable before that append is made. */
#define JN_PROMISES (UINT32_C(1) << 31U)
/* An append that has replaced earlier entries: nobody else has appended between them. */
#define JN_UNBROKEN JN_HOLE
/* A JN_KEPT for a file that the job has not removed (jn_is_spare_link). */
#define JN_SPARE JN_OMITTED
/* With JN_ADOPTED: the new node is in a copy of the whole journal's files, and needs no `force`. */
#define JN_COPIED JN_DIGEST

/* A JN_SEEN with JN_LINKED is a name that a search for the file's hard links has found. JN_DONE on
 * the last one says that the search has found all names. JN_OMITTED says that it has not, and that
 * a missing name may be an output of the job. */

/* A JN_NAME with JN_OMITTED is in a directory that its rank has made. The entries of further new names
 * there are not synced (unrecorded.c). */

/* With JN_ROOT and JN_PRIVATE: the files are in the host's memory, and are lost with it. */
#define JN_IN_MEMORY JN_MAPPED

/* The offsets from `from` up to `to`, which is excluded. */
typedef struct jn_range {
    uint64_t from, to;
} jn_range;

typedef struct jn_digested {
    uint64_t length, digest;
} jn_digested;

/* jn_kind says which fields an entry uses, and for what. */
typedef struct jn_entry {
    uint32_t kind, flags;
    uint64_t stamp; /* its Lamport time */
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
    /* A JN_CHANGE has no mode. Here it has 1 if it stands for a run of writes (grants.h). An append
     * with JN_OVERLAPPED has its own length here, which `digest` covers, or 0. */
    uint32_t mode;
    uint32_t payload_bytes;
} jn_entry;

/* The `mtime` of a grant's entries (grants.h) if the last write has written only some of its
 * bytes. */
#define JN_RUN_FELL_SHORT 1
/* A run may begin up to here. That leaves space for it and one more write, of JN_PAYLOAD_BYTES
 * each. */
#define JN_RUN_OFFSET_MAX (JN_END - (2 * JN_PAYLOAD_BYTES))

/* What lstat tells. `mode` is 0 if there is nothing. The `inode` of a symbolic link is combined
 * with its target, which cannot be changed. */
typedef struct jn_state {
    uint64_t device, inode, size;
    int64_t mtime, ctime;
    uint32_t mode, links;
    bool was_read; /* since its last change, by its access time; only a fresh look tells */
} jn_state;

/* A file system, which is a real one or the simulator's. Paths are absolute and of any length. The
 * functions that return an int return 0 or an errno. */
typedef struct jn_files {
    void *context;
    uint64_t host;
    uint64_t (*digest)(const void *data, size_t bytes);
    /* Like lstat, but a missing name is no error. With `fresh` it bypasses the caches of a network
     * file system. */
    int (*look)(void *context, const char *path, bool fresh, jn_state *state);
    /* Sets JN_PRIVATE, JN_IN_MEMORY, JN_REMOTE and JN_BY_PATH for a mount point. */
    int (*classify)(void *context, const char *path, uint32_t *flags);
    /* Precedes a JN_ROOT with JN_PRIVATE, so that other hosts recognise the disk. May be NULL. */
    int (*note_disk)(void *context, const char *path);
    /* A number up to JN_END that changes when the file system is mounted anew. May be NULL. */
    uint64_t (*mount_id)(const char *path);
    /* Makes the next read of this range ask the server of a network file system. May be NULL. */
    void (*uncache)(void *context, const char *path, jn_range range);
    /* Reads a regular file, or the target of a symbolic link. Fewer bytes are read only at the
     * end. */
    int (*read)(void *context, const char *path, uint64_t offset, void *data, size_t bytes, size_t *got);
    /* The first range from `offset` on that is no hole. If there is none, it is empty and at the
     * end of the file. */
    int (*find_data)(void *context, const char *path, uint64_t offset, jn_range *data);
    /* Calls `each` for the names in a directory, until that returns false. */
    int (*list)(void *context, const char *path, bool (*each)(void *argument, const char *name), void *argument);
    /* Reads the attribute with this name, or with NULL all, in a form that only the driver knows.
     * E2BIG: that needs more than `bytes`. This and the next three may be NULL together. */
    int (*read_attributes)(void *context, const char *path, const char *name, void *data, size_t bytes, size_t *got);
    /* Reads likewise which blocks of a file are reserved. Returns the bytes, or 0 if it cannot. */
    size_t (*read_reserved)(void *context, const char *path, void *data, size_t bytes);
    /* Takes results of read_attributes, of which the first about each attribute counts. It may
     * change the mode. */
    int (*set_attributes)(void *context, const char *path, const void *data, size_t bytes);
    /* If it `releases`, no other blocks stay reserved. It may change the time. */
    int (*set_reserved)(void *context, const char *path, const void *data, size_t bytes, bool releases);
    /* Only the undo calls the remaining functions. */

    /* Whether no process has this socket open any more. If this is NULL, no socket is removed. */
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
    /* Appends the entry if `log_offset` is 0. Otherwise it replaces the entry at that offset, which
     * has the same payload. Returns the entry's log offset. */
    uint64_t (*put)(void *context, const jn_entry *entry, const void *payload, uint64_t log_offset);
    /* Precedes every change of a file. It fails if this writer was fenced, which a later undo does
     * to shut out earlier launches. It syncs if it is told to, or if its last sync is older than
     * JN_LEASE. */
    int (*commit)(void *context, bool sync);
    /* Makes a durable hard link to the file with this inode, and returns its path, or NULL. The
     * path is valid until the next call. */
    const char *(*keep)(void *context, const char *path, uint64_t inode);
} jn_log;

/* In nanoseconds. A writer changes files for at most JN_LEASE after its last durable entry.
 * JN_SLACK allows for delayed writing, and for the clock of a file server. */
#define JN_LEASE INT64_C(10000000000)
#define JN_SLACK INT64_C(60000000000)

/* The id of a node with this state. `volume` is the id of any node on the same volume. */
static inline jn_id jn_id_of(jn_id volume, const jn_state *state)
{
    return state->mode == 0 ? (jn_id){0} : (jn_id){(volume.volume & ~UINT64_C(15)) | (state->mode >> 12), state->inode};
}

/* Returns the S_IFMT bits. */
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

/* Whether the entry is for a *spare link*. When a run is stopped, the journal links the files that
 * are open, so that it can bring them back if something else removes them before the resume. */
static inline bool jn_is_spare_link(const jn_entry *entry)
{
    return entry->kind == JN_KEPT && (entry->flags & JN_SPARE) != 0;
}

/* Whether a file can have this size after a JN_CHANGE or JN_FILE, if there was no other change. */
bool jn_size_follows(const jn_entry *change, uint64_t size);

/* Whether the change is a write under a grant (grants.h) whose result is unknown. */
bool jn_is_pending(const jn_entry *change);

/* The *sample* of a file is what the digest of JN_FILE covers. It is the whole file if that has at
 * most `limit` bytes, and otherwise half as many bytes at each end. */
void jn_sample(uint64_t size, uint64_t limit, jn_range parts[static 2]);

/* Whether the fields and the payload of a stored entry are possible. */
bool jn_entry_is_valid(const jn_entry *entry, const char *payload);

#endif
