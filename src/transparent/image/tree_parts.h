/* The inside of a tree. tree.c starts and ends it, stop.c stops it, capture/ makes an image and
 * restore/ makes processes of one. */
#ifndef CAIRN_IMAGE_TREE_PARTS_H
#define CAIRN_IMAGE_TREE_PARTS_H

#include "foundation/base/pack.h"
#include "foundation/os/uses/maps.h"
#include "transparent/image/bare/bare.h"
#include "transparent/image/kernel_vdso.h"
#include "transparent/image/tree.h"

#define CAIRN_TREE_NONE UINT32_MAX

/* The argument of mmap for a mapping of smaps, with the processor's own bits. */
static inline uint32_t cairn_full_protection(const cairn_maps_entry *entry)
{
    return entry->protection | (cairn_maps_has_flag(entry, "bt") ? CAIRN_ARCH_PROT_LANDING_PADS : 0);
}

typedef struct cairn_tree_process {
    pid_t pid;
    pid_t live;             /* a thread that has not exited, through which /proc shows the process */
    uint32_t parent;        /* an earlier index, or CAIRN_TREE_NONE for the keeper */
    cairn_agent_kind agent; /* if it was looked for in this pass */
    bool is_running;        /* in this pass, one of its threads has not stopped */
    bool is_zombie;
    int wait_status;
    uint64_t started; /* of `live`, as CAIRN_STAT_STARTED; from a capture */
    int memory;       /* its /proc/PID/mem once that is needed, or -1 */
    /* From its agent, at a capture. */
    char *executable;
    bool is_restored; /* or forked from such a process */
    uint8_t frames;   /* CAIRN_FRAMES_... */
    pid_t holder;     /* of its container (container/holder.h), or 0; from a capture */
} cairn_tree_process;

/* Its index is that of its slot in the control block. */
typedef struct cairn_tree_thread {
    pid_t id, inner_id;
    uint32_t process;
    bool is_listed; /* in the newest pass over the tree; otherwise it has exited */
    bool was_stopped, is_bare;
} cairn_tree_thread;

typedef enum cairn_tree_state { CAIRN_TREE_RUNNING, CAIRN_TREE_STOPPED, CAIRN_TREE_RESTORED } cairn_tree_state;

/* Its ids are those of the owner's PID namespace, unless they are called inner. */
struct cairn_tree {
    pid_t keeper;
    pid_t program, parent; /* the parent is the keeper, or in namespaces a descendant of it */
    int socket;
    bool is_keeper_lost;
    cairn_tree_control *control;
    int control_fd;
    struct cairn_container_service *containers; /* may be NULL */
    uint32_t deaths_taken;
    char *files_directory;
    bool has_old_agents;  /* it was restored from an image that has agents of version 1 */
    cairn_pack first_cpu; /* the section CPU of the image that it was restored from */
    uint64_t loader;      /* where its restored processes have the loader; 0: there are none */
    bool translates_ids, is_held;
    uint64_t newest_snapshot; /* at the last attempt */
    bool knows_bare_obstacle;
    const char *bare_obstacle; /* why none of its bare processes can be saved, or NULL */

    cairn_tree_state state;
    /* While it is stopped. The program is the first process. */
    cairn_tree_process *processes;
    size_t process_count, process_capacity;
    cairn_tree_thread *threads;
    size_t thread_count, thread_capacity;

    /* Shared memory without a name of which it is known that no other process has it mapped. */
    cairn_inode *unshared;
    size_t unshared_count, unshared_capacity;

    /* Of the newest capture. */
    cairn_tree_files *files;
    bool holds_locks;
    /* The same, but only while it is stopped. */
    cairn_tree **image_link; /* the image's pointer to this tree, or NULL */
    int *unnamed;            /* the deleted files and memfds that the image reads */
    size_t unnamed_count, unnamed_capacity;
    uint64_t earlier_limit; /* see host/limit.h */
};

/* Whether the kernel has what a capture and a restore need. */
bool cairn_tree_is_supported(void);
#define CAIRN_TREE_UNSUPPORTED "this kernel cannot restore a process: it lacks CONFIG_CHECKPOINT_RESTORE"

/* Returns a tree with a control block, and no process yet. */
cairn_status cairn_tree_create(cairn_tree **out, const cairn_tree_options *options, cairn_error *error);
/* Starts the keeper, and its child with these standard streams. */
cairn_status cairn_tree_launch(cairn_tree *tree, const cairn_tree_options *options, const char *const *argv,
                               const char *const *environment, const int streams[3], cairn_error *error);
/* Returns the descriptor of an external, or -1. */
int cairn_tree_find_external(cairn_tree_externals externals, uint64_t id);

/* The id of a process or a thread as the tree's kernel calls and the control block have it. */
pid_t cairn_tree_inner(const cairn_tree *tree, pid_t id);
/* If the process's parent has ended, its parent-death signal counts as one that the tree has sent
 * (tethers.h). Call it before that record is read. */
void cairn_tree_judge_tether(const cairn_tree *tree, pid_t pid);
bool cairn_tree_has_member(const cairn_tree *tree, pid_t pid);
/* CAIRN_E_STATE: the process has a namespace or a root directory that its tree was not given,
 * other than those of a container with a holder. */
cairn_status cairn_tree_check_namespaces(const cairn_tree *tree, pid_t pid, pid_t thread, cairn_error *error);

/* Makes all waiting threads look at the control block. */
void cairn_tree_wake(cairn_tree *tree);
/* Waits until `to_owner` differs from `seen`, or for a short time. */
void cairn_tree_await(cairn_tree *tree, uint32_t seen);
/* An image reads its tree under this lock, which is one for all trees because either may be freed
 * first. */
void cairn_tree_lock(void);
void cairn_tree_unlock(void);
/* Makes the newest image unreadable. */
void cairn_tree_revoke_image(cairn_tree *tree);
/* Revokes the image, and empties the lists of processes and threads. */
void cairn_tree_forget(cairn_tree *tree);

/* The numbers of /proc/ID/stat without their signs, by their positions in proc(5). */
enum {
    CAIRN_STAT_PARENT = 4,
    CAIRN_STAT_GROUP = 5,
    CAIRN_STAT_SESSION = 6,
    CAIRN_STAT_FLAGS = 9,
    CAIRN_STAT_THREADS = 20,
    CAIRN_STAT_STARTED = 22,
    CAIRN_STAT_PENDING = 31,
    CAIRN_STAT_WAIT_STATUS = 52,
    CAIRN_STAT_FIELDS
};

typedef struct cairn_tree_stat {
    char state;
    uint64_t fields[CAIRN_STAT_FIELDS];
} cairn_tree_stat;

bool cairn_tree_read_stat(pid_t id, cairn_tree_stat *stat);

/* Fails with "NAME (process PID) " before the text. */
cairn_status cairn_tree_fail(cairn_error *error, cairn_status status, pid_t pid, const char *format, ...)
    CAIRN_PRINTF(4, 5);

#endif
