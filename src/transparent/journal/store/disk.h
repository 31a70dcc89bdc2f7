/* The real file system, for the journal's pure core.
 *
 * The core makes no system call. It works through the functions of a jn_files (core/entry.h), which
 * a simulator can replace. A jn_disk holds the real ones (disk.c), and the state that they keep
 * between calls. The other files that are named below add to it. */
#ifndef CAIRN_JOURNAL_STORE_DISK_H
#define CAIRN_JOURNAL_STORE_DISK_H

#include "foundation/os/dir.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/workdir.h"
#include "transparent/journal/core/sets.h"

#define JN_PROC "/proc"

/* A directory that has more permissions than its mode for the time of an undo. */
typedef struct jn_lent {
    int fd;
    uint32_t mode;
    uint64_t device, inode;
} jn_lent;

/* A directory that the program has reached by `text`, without a symbolic link. */
typedef struct jn_directory {
    char *text, *path; /* NULL: unused */
    jn_state state;
    uint32_t type; /* of its file system */
} jn_directory;

typedef struct jn_disk {
    jn_files files;
    uint64_t shared_device;             /* of the journal's directory, which all hosts reach */
    const cairn_workdir *workdir;       /* if the run was moved, and else NULL */
    char run_journal[CAIRN_PATH_BYTES]; /* for rundir/disks.h; "": no disk is recorded */
    /* Whether another job has a file open for writing now. If this is NULL, that is assumed. */
    bool (*has_other_writer)(void *owner, const char *path);
    /* Is told of each directory that `remove` has removed. May be NULL. */
    void (*note_removed_directory)(void *owner, const char *path);
    void *owner;
    /* `look` and `list` omit the files of this list that have an inode (undo/lingering.c). */
    const struct jn_ahead *unseen;

    /* The file that was read or written last stays open. */
    char *path;
    int fd;
    bool is_writable;

    /* During an undo, the caches of a network file system may be out of date (stale_names.c). */
    double stale_seconds; /* how long a host may take to see the result of an undo */
    bool revalidates;     /* a fresh look empties the caches, as other hosts have changed files */
    double cache_seconds; /* how long such a look may still miss a change */
    jn_table names;       /* by inode: under how many names it has been seen meanwhile */
    uint32_t waits;       /* how often a second name has caused a wait */
    double waited;        /* the seconds spent waiting for removed directories */

    /* permissions.c */
    bool lends; /* unreadable directories are made readable, until jn_return_permissions */
    jn_lent *lent;
    size_t lent_count, lent_capacity;

    /* directories.c */
    jn_directory directories[16]; /* a ring */
    size_t remembered;            /* how many have been put into it so far */
    const jn_directory *reached;  /* the one to which a path of the present call has led */
    int reached_from;             /* the descriptor at which that path has begun */
} jn_disk;

void jn_disk_init(jn_disk *disk, uint64_t shared_device);
/* Ends a call: forgets `reached`, and closes the file that was read last. On NFS an open file would
 * keep its directory from being removed. */
void jn_disk_forget(jn_disk *disk);

/* permissions.c: if disk->lends is set, keeps a directory of this user readable for now, although
 * it is to have `mode`. Returns whether it has set the directory's mode. */
bool jn_lend_permissions(jn_disk *disk, const char *path, uint32_t mode);
void jn_return_permissions(jn_disk *disk);

/* stale_names.c: if `state` may come from an outdated cache, waits until that has expired, and
 * returns true: the name must be looked up again. */
bool jn_await_stale_name(jn_disk *disk, int directory, const char *name, const jn_state *state);
/* Ends `revalidates`. */
void jn_trust_caches(jn_disk *disk);

/* directories.c: `text` has `length` bytes, and `fd` is open on the directory. */
void jn_remember_directory(jn_disk *disk, const char *text, size_t length, const char *path, const jn_state *state,
                           int fd);
void jn_forget_directories(jn_disk *disk);
/* The first finds a directory by the program's text, where a `state` of NULL fits any. The second
 * finds the one that holds `path`. Both return NULL if none is remembered. */
const jn_directory *jn_directory_called(const jn_disk *disk, const char *text, size_t length, const jn_state *state);
const jn_directory *jn_directory_of(const jn_disk *disk, const char *path);
/* The kind and the device of the file system that has the directory of `path`. */
cairn_fs_kind jn_kind_above(const jn_disk *disk, const char *path, uint64_t *device);

/* open(2) for a path of any length. */
int jn_open(const char *path, int flags);
/* cairn_fs_revalidate for a path of any length. */
void jn_revalidate(const char *path);
/* Follows a link of /proc. Without `with_time` it does not make NFS flush the file. Returns 0 or an
 * errno. */
int jn_look_through(const char *link, bool with_time, jn_state *state);
/* The `look` of jn_files, from the host's caches. */
int jn_look(const char *path, jn_state *state);

/* durable.c: syncs a file or directory, or its whole file system if it cannot be opened. Returns 0
 * or an errno. */
int jn_sync_path(const char *path);
/* Syncs the file system with this device, on which `path` is or was. Returns 0 or an errno. */
int jn_sync_volume(const char *path, uint64_t device);
/* Syncs that file system only if this is known to make all its files durable. Returns whether it
 * has. */
bool jn_flush_local_volume(const char *path, uint64_t device);
/* Follows jn_flush_local_volume. Returns the errno with which writing this file has failed, or
 * 0. */
int jn_check_writeback(const char *path);

/* shared.c: the `cut_back` of jn_files. */
int jn_cut_back(void *context, const char *path, const jn_state *state, uint64_t size);
/* Whether the present entry of `dir` is *litter*: a socket, or Open MPI's session directory. These
 * are no nodes of the journal, and hold no data. */
bool jn_is_litter(const cairn_dir *dir);
/* If a directory holds nothing but litter, removes that which no process uses. */
void jn_remove_litter(const char *directory);

#endif
