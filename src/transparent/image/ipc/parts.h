/* The inside of src/transparent/image/ipc. */
#ifndef CAIRN_IMAGE_IPC_PARTS_H
#define CAIRN_IMAGE_IPC_PARTS_H

#include "foundation/base/pack.h"
#include "transparent/image/ipc/ipc.h"

#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

#define CAIRN_IPC_CREATOR UINT32_MAX /* as a user or a group: that of whoever creates the object */

/* The section is a sequence of these, each followed by its contents:
 *
 *     segment  runs, in ascending order: a u64 offset and a u64 length. The rest is zeros. Their
 *              bytes are in the section SEGMENTS; in version 2 they follow each run.
 *     queue    messages, oldest first: a u64 length, a u64 type, the text
 *     set      for each semaphore a u32 value, and the u32 pid of its last user */
typedef struct cairn_ipc_object {
    uint32_t kind;
    int32_t id, key; /* the stable id */
    uint32_t mode;   /* with SHM_DEST and SHM_LOCKED */
    uint32_t user, group;
    uint64_t size; /* a segment's bytes, a queue's capacity, or the number of semaphores */
    cairn_ipc_history history;
    uint64_t content_bytes;
} cairn_ipc_object;

/* Returns false at the end of a section, and where it is cut off; it is bad then. */
bool cairn_ipc_next(cairn_unpack *section, cairn_ipc_object *object, cairn_unpack *contents);

/* An object of this host. */
typedef struct cairn_ipc_row {
    int32_t key, id;
    uint32_t mode;
    uint64_t size;   /* a segment's bytes, those of a queue's messages, or the number of semaphores */
    uint64_t count;  /* attachments, or messages */
    int32_t pids[2]; /* as in cairn_ipc_history, but this process's view */
    int64_t times[3];
    uint64_t resident, swapped; /* bytes of a segment */
} cairn_ipc_row;

/* Returns the text of /proc/sysvipc for a kind, to be freed, or NULL. */
char *cairn_ipc_list(cairn_ipc_kind kind);
/* Reads the row behind the line that *at is in. Returns false at the end. */
bool cairn_ipc_next_row(const char **at, cairn_ipc_kind kind, cairn_ipc_row *row);

typedef union cairn_ipc_status {
    struct ipc_perm permissions;
    struct shmid_ds segment;
    struct msqid_ds queue;
    struct semid_ds set;
} cairn_ipc_status;

/* shmctl, msgctl or semctl. */
static inline int cairn_ipc_control(cairn_ipc_kind kind, int id, int command, cairn_ipc_status *status)
{
    if (kind == CAIRN_IPC_SET) {
        return semctl(id, 0, command, status);
    }
    return kind == CAIRN_IPC_QUEUE ? msgctl(id, command, (void *)status) : shmctl(id, command, (void *)status);
}

static inline const char *cairn_ipc_name(cairn_ipc_kind kind)
{
    static const char *const names[CAIRN_IPC_KINDS] = {"System V shared memory", "a System V message queue",
                                                       "a set of System V semaphores"};

    return names[kind];
}

/* The option of ipcrm for an id. That for a key is its capital. */
#define CAIRN_IPC_OPTION(kind) ("mqs"[kind])

/* Writes the record of cairn_ipc_begin. A failure only leaves objects behind, and is ignored. */
void cairn_ipc_record(cairn_ipc_table *table);

#endif
