/* The open files of a stopped process tree: a section of its image. The owner describes them from
 * outside, and at a restore opens them again and sends them to the new processes (receive.h). */
#ifndef CAIRN_IMAGE_DESCRIPTORS_DESCRIPTORS_H
#define CAIRN_IMAGE_DESCRIPTORS_DESCRIPTORS_H

#include "foundation/base/limits.h"
#include "foundation/base/pack.h"
#include "transparent/image/addresses.h"
#include "transparent/image/reader.h"
#include "transparent/image/tree.h"

typedef struct cairn_descriptors cairn_descriptors;

typedef struct cairn_descriptors_process {
    pid_t pid;
    const int *hidden; /* those of its guest, which are not saved */
    size_t hidden_count;
    pid_t holder; /* of its container, or 0 */
} cairn_descriptors_process;

typedef struct cairn_descriptors_tree {
    const cairn_descriptors_process *processes; /* a restore refers to them by their index */
    size_t count;
    cairn_tree_externals externals;
    /* Returns a duplicate of a process's descriptor, or -1 with errno set. It is called only where
     * pidfd_getfd(2) fails, for sockets, and for shared files if kcmp(2) fails too. May be NULL. */
    int (*borrow)(void *context, size_t process, int number);
    void *context;
    size_t zombie_count;              /* these follow the others in `processes`; a pidfd may refer to one */
    const cairn_addresses *addresses; /* of its control block; may be NULL */
    /* What getpid returns in a process. It is called only after cairn_outside_set. */
    pid_t (*known_id)(void *context, size_t process);
} cairn_descriptors_tree;

/* CAIRN_E_STATE: a descriptor cannot be saved, and the error names it. CAIRN_E_AGAIN: the same for
 * a state that usually passes. */
cairn_status cairn_descriptors_describe(cairn_descriptors **out, const cairn_descriptors_tree *tree,
                                        cairn_error *error);
/* Precedes each inotify_add_watch of any tree of this process, with the real path, and with NULL
 * each inotify_rm_watch (inotify/inotify.h). Thread-safe. */
void cairn_descriptors_note_watch(const char *path, uint32_t mask);
/* Appends the section DESCRIPTORS. */
void cairn_descriptors_pack(const cairn_descriptors *descriptors, cairn_pack *section);
/* Returns the next deleted file or memfd that has contents; *next begins as 0. Its extents are
 * pairs of a u64 offset and length. The section UNNAMED has them all, each padded to whole
 * pages. */
bool cairn_descriptors_next_unnamed(const cairn_descriptors *descriptors, uint32_t *next, int *fd,
                                    cairn_unpack *extents);
/* Whether a process holds a lock on a named file. */
bool cairn_descriptors_hold_locks(const cairn_descriptors *descriptors);
/* Whether the section has the contents of this deleted file or memfd. If so, a shared mapping of it
 * needs only *index. Path, device and inode are those of /proc/PID/maps. */
bool cairn_descriptors_find_unnamed(const cairn_descriptors *descriptors, const char *path, dev_t device,
                                    uint64_t inode, uint32_t *index);

/* Reads a section and checks its form, without opening anything. The section must outlive the
 * result. `unnamed_bytes` is the size of the section UNNAMED. CAIRN_E_CORRUPT: it is damaged, or is
 * not one of `process_count` processes. */
cairn_status cairn_descriptors_read(cairn_descriptors **out, const void *section, size_t bytes, uint64_t unnamed_bytes,
                                    size_t process_count, cairn_error *error);
/* Files on the file system of this directory have come along with it, also to another host.
 * `run_journal` tells which other disks have (rundir/disks.h). It is borrowed, and may be NULL. */
void cairn_descriptors_set_shared(cairn_descriptors *descriptors, const char *directory, const char *run_journal);
/* The owner may know that a file which is open for writing has only been read. An image keeps that
 * knowledge, and a restore hands it back. This holds for all trees of the process. */
typedef struct cairn_input_hooks {
    bool (*is_input)(void *context, const char *path);
    /* Returns false if some part of the job has written the file after all. */
    bool (*recall)(void *context, const char *path);
    /* Is told of each input, writable or not, that a capture finds open or a restore opens. */
    void (*note_open)(void *context, const char *path);
    void *context;
} cairn_input_hooks;

void cairn_descriptors_follow_inputs(const cairn_input_hooks *inputs);
/* The owner may know that a deleted file, which is open for writing, is to get its name back in a
 * restore. journal/lost_names.h explains the functions. This holds for all trees of the process. */
typedef struct cairn_lost_names {
    bool (*find)(void *context, const char *path, uint64_t inode, char name[static CAIRN_PATH_BYTES]);
    int (*begin_filling)(void *context, const char *path, uint64_t size);
    void (*end_filling)(void *context, int fd);
    void *context;
} cairn_lost_names;

void cairn_descriptors_follow_names(const cairn_lost_names *names);
/* `--force`: whether this process opens a large input file although it has changed. */
void cairn_descriptors_force(bool is_forced);
/* Opens all of them in this process. CAIRN_E_MISMATCH: a file, which the error names, is missing or
 * has changed. It waits for locks that others hold. The reader is at the section UNNAMED. */
cairn_status cairn_descriptors_open(cairn_descriptors *descriptors, cairn_tree_externals externals,
                                    cairn_image_reader *unnamed, cairn_error *error);
/* After that: describes the last difference of this kind that the program may notice, or is "". */
enum {
    CAIRN_DESCRIPTORS_TERMINAL_NAME,
    CAIRN_DESCRIPTORS_DIRECTORY_POSITION,
    CAIRN_DESCRIPTORS_KEPT_INPUT,
    CAIRN_DESCRIPTORS_FORCED_INPUT,
    CAIRN_DESCRIPTORS_EARLY_CLOSE,
    CAIRN_DESCRIPTORS_OTHER_PORT,
    CAIRN_DESCRIPTORS_CLOSED,
    CAIRN_DESCRIPTORS_LOST_NAME,
    CAIRN_DESCRIPTORS_WARNINGS
};
const char *cairn_descriptors_warning(const cairn_descriptors *descriptors, size_t kind);
/* Fills the table of a new control block with the addresses that the tree has had. */
void cairn_descriptors_addresses(const cairn_descriptors *descriptors, cairn_addresses *table);
/* The recreated file of cairn_descriptors_find_unnamed, open to read and write, or -1. */
int cairn_descriptors_unnamed(const cairn_descriptors *descriptors, uint32_t index);
/* The controlling terminal of a session's leader, or -1. The leader must take it with TIOCSCTTY
 * before it creates its children. */
int cairn_descriptors_terminal(const cairn_descriptors *descriptors, size_t process);
/* Says how many zombies follow the other processes in the `pids` of cairn_descriptors_send. */
void cairn_descriptors_set_zombies(cairn_descriptors *descriptors, size_t count);
/* Gives one process its descriptors through a blocking Unix socket, at whose other end it calls
 * cairn_descriptors_receive. Returns when that call does. `pids` has the new ids of all
 * processes. */
cairn_status cairn_descriptors_send(cairn_descriptors *descriptors, size_t process, const pid_t *pids, int socket,
                                    cairn_error *error);

/* Closes this process's copies, which must happen before the tree resumes. Accepts NULL. */
void cairn_descriptors_free(cairn_descriptors *descriptors);

#endif
