/* The open files of a tree, in the kernel's three levels: a slot is a number in a process, and
 * refers to a description, which has flags and a position, and refers to an object.
 *
 *     scan.c      reads /proc, and finds the descriptors that share a description
 *     describe.c  makes the model of them        section.c  writes and reads it
 *     restore.c   opens it, and sends it         receive.c  runs in the restored process
 *     named.c, directories.c, unnamed.c, pipes.c, sockets/, terminals.c, events.c, epoll.c,
 *     inotify/, pidfds.c, locks.c: describe and open one kind each */
#ifndef CAIRN_IMAGE_DESCRIPTORS_MODEL_H
#define CAIRN_IMAGE_DESCRIPTORS_MODEL_H

#include "foundation/base/checksum.h"
#include "foundation/base/pack.h"
#include "foundation/os/host.h"
#include "transparent/image/descriptors/descriptors.h"

#include <fcntl.h>

#define FD_NONE       UINT32_MAX
#define FD_IN_TRANSIT (FD_NONE - 1) /* as a process: the descriptor is in the queue of a socket */
#define FD_BOOT_BYTES 40
/* The flags of a description that are saved, and that open(2) accepts again. */
#define FD_SAVED_FLAGS (O_ACCMODE | O_APPEND | O_NONBLOCK | O_DSYNC | O_SYNC | O_DIRECT | O_NOATIME | O_PATH)

/* These numbers are stored. */
typedef enum fd_kind {
    FD_EXTERNAL,
    FD_NAMED,   /* a file, a directory or a stateless device */
    FD_PROC,    /* a file of /proc/PID for a process of the tree */
    FD_UNNAMED, /* a deleted file or a memfd */
    FD_PIPE,    /* or a FIFO, which has a path */
    FD_PAIR,    /* an end of a socket pair in version 1, which is read as FD_SOCKET */
    FD_EVENT,
    FD_TIMER,
    FD_SIGNAL,
    FD_EPOLL,
    FD_SOCKET,
    FD_MASTER, /* of a pseudo-terminal; it has the state of both ends */
    FD_SLAVE,
    FD_PIDFD,
    FD_INOTIFY, /* without watches */
    FD_WATCHER, /* an inotify instance with watches */
    FD_KINDS
} fd_kind;

/* What a restore requires of a named file, besides its type. These numbers are stored. */
typedef enum fd_check {
    FD_CHECK_NOTHING,
    FD_CHECK_SCRATCH,  /* it is on the same local disk */
    FD_CHECK_TIME,     /* the same size and modification time, unless it has only grown */
    FD_CHECK_DIGEST,   /* the same contents, to which more may have been appended */
    FD_CHECK_BY_OWNER, /* like one of those two, while it is an input by cairn_input_hooks */
    FD_CHECKS
} fd_check;

#define FD_WORDS 8

typedef struct fd_socket fd_socket;

typedef struct fd_object {
    fd_kind kind;
    char *path; /* never NULL */
    union {
        uint64_t words[FD_WORDS]; /* as they are stored */
        struct {
            uint64_t id, reopened;
        } external;
        struct {
            uint64_t mode, check, size, modified_ns, inode;
            cairn_digest digest;
            uint64_t born_ns; /* only in a job script or its steps */
        } named;
        struct {
            uint64_t process, in_task;
        } proc;
        struct {
            uint64_t mode, size, seals, device, inode;
            uint64_t modified_seconds, modified_ns; /* 0 in version 1 */
            uint64_t regains_name;                  /* see cairn_lost_names */
        } unnamed;
        struct {
            uint64_t capacity;
            uint64_t awaits_writer; /* a FIFO whose readers have not yet seen one */
        } pipe;
        struct {
            uint64_t type, peer, input_closed, send_buffer, receive_buffer, passes_credentials, send_us, receive_us;
        } pair;
        struct {
            uint64_t number, mode, leader, foreground; /* the last two are processes, or FD_NONE */
        } master;
        struct {
            uint64_t master; /* an object, or FD_NONE if that is closed */
        } slave;
        struct {
            uint64_t process; /* zombies follow the others */
        } pidfd;
        struct {
            uint64_t count, semaphore;
        } event;
        struct {
            uint64_t clock, flags, ticks, value_ns, interval_ns;
        } timer;
        struct {
            uint64_t mask;
        } signal;
    };
    /* A pipe's bytes, an unnamed file's extents as offset and length, an input or its end
     * (named.c), or what directories.c, sockets/stored.c, inotify/ and terminals.c describe. */
    cairn_pack content;
    const uint8_t *stored; /* the bytes of those extents, in a section before version 3; or NULL */
    fd_socket *socket;     /* of FD_SOCKET, and otherwise NULL */
    int other_fd;          /* the slave of FD_MASTER in this process, or -1 */
    int fd;                /* the object in this process, or -1 */
} fd_object;

typedef struct fd_description {
    uint32_t object, flags;
    uint64_t position;
    int fd; /* in this process at a restore, or -1 */
} fd_description;

typedef struct fd_slot {
    uint32_t process, number, description, close_on_exec;
} fd_slot;

/* In the events of a watch: the program has received its event, so a restore must not report it. */
#define FD_WATCH_SPENT (UINT32_C(1) << 26)

/* An entry of an epoll set. The kernel knows it by the number that its target has in a process. */
typedef struct fd_watch {
    uint32_t process, set, target, events;
    uint64_t data;
} fd_watch;

typedef enum fd_lock_kind { FD_LOCK_FLOCK, FD_LOCK_DESCRIPTION, FD_LOCK_PROCESS, FD_LOCK_KINDS } fd_lock_kind;

typedef struct fd_lock {
    uint32_t slot, kind, exclusive;
    uint64_t start, length; /* as in struct flock */
} fd_lock;

struct cairn_descriptors {
    fd_object *objects;
    fd_description *descriptions;
    fd_slot *slots;
    fd_watch *watches;
    fd_lock *locks;
    uint32_t object_count, description_count, slot_count, watch_count, lock_count;
    uint32_t object_capacity, description_capacity, slot_capacity, watch_capacity, lock_capacity;
    size_t process_count, zombie_count;
    char host[CAIRN_HOST_NAME_BYTES], boot[FD_BOOT_BYTES];
    uint64_t shared_device; /* cairn_descriptors_set_shared */
    const char *run_journal;
    cairn_pack head;        /* the section */
    uint64_t earlier_limit; /* see image/host/limit.h */
    cairn_error warnings[CAIRN_DESCRIPTORS_WARNINGS];
    cairn_addresses addresses;                      /* sockets/hosts.c */
    const struct cairn_mapped_files_opened *copies; /* packaged.h; may be NULL */
};

/* Appends an object, or returns NULL. The result is valid until the next call. */
fd_object *cairn_fd_add_object(cairn_descriptors *model, fd_kind kind, const char *path, size_t length);
/* Never waits for the other end of a FIFO. Returns -1 with errno set. */
int cairn_fd_open(const char *path, int flags);
/* The same, but a file of this user that still has `mode` is opened even if that mode denies it. A
 * program can write to a read-only file that it has created. */
int cairn_fd_open_own(const char *path, int flags, uint64_t mode);
/* The same for the file that this process has open as `fd`. The result is a new description. */
int cairn_fd_reopen(int fd, int flags);
cairn_status cairn_fd_no_memory(cairn_error *error);

static inline fd_object *cairn_fd_object_of(const cairn_descriptors *model, uint32_t slot)
{
    return &model->objects[model->descriptions[model->slots[slot].description].object];
}

/* Whether it can be opened only when the restored processes exist. */
static inline bool cairn_fd_needs_process(const fd_object *object)
{
    return object->kind == FD_PROC || object->kind == FD_PIDFD;
}

static inline bool cairn_fd_writes(uint32_t flags)
{
    return (flags & O_PATH) == 0 && (flags & O_ACCMODE) != O_RDONLY;
}

static inline bool cairn_fd_reads(uint32_t flags)
{
    return (flags & O_PATH) == 0 && (flags & O_ACCMODE) != O_WRONLY;
}

#endif
