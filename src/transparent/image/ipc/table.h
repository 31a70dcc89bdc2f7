/* The part of the control block that lists the System V objects which the tree uses.
 *
 * The program knows an object by its stable id, and the kernel by its real one. They differ after a
 * restore, because choosing an id needs privilege. The layout may be extended, but not changed, as
 * that of the control block. */
#ifndef CAIRN_IMAGE_IPC_TABLE_H
#define CAIRN_IMAGE_IPC_TABLE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_IPC_SLOTS      32768 /* the ids of the kernel's objects of one kind differ modulo this */
#define CAIRN_IPC_SEMAPHORES 65536 /* in all sets of a tree together */
#define CAIRN_IPC_PIDS       (1 << 22)

typedef enum cairn_ipc_kind { CAIRN_IPC_SEGMENT, CAIRN_IPC_QUEUE, CAIRN_IPC_SET, CAIRN_IPC_KINDS } cairn_ipc_kind;

enum {
    CAIRN_IPC_USED = 1,
    CAIRN_IPC_OWN = 2,      /* the tree has created it */
    CAIRN_IPC_REMOVED = 4,  /* a segment still exists then, while it is attached */
    CAIRN_IPC_ATTACHED = 8, /* through an agent, at some time */
    CAIRN_IPC_CHANGED = 16, /* the kernel's time of the last change is the program's, not a restore's */
    CAIRN_IPC_SHARED = 32   /* a snapshot has found a user outside the tree */
};

/* What IPC_STAT tells of earlier calls. The calls of the owner overwrite it in the kernel, so the
 * agent shows this in their place. The pids are stable ones.
 *
 *              pids                  times
 *     segment  creator, last user    attach, detach, change
 *     queue    sender, receiver      send, receive, change
 *     set      (for each semaphore)  operation, 0, change */
typedef struct cairn_ipc_history {
    int64_t times[3];
    int32_t pids[2];
} cairn_ipc_history;

typedef struct cairn_ipc_entry {
    _Atomic uint64_t word; /* the real id in the high half, and the flags */
    cairn_ipc_history history;
    uint32_t first_restored; /* of a set, in restored_pids, plus 1; 0: it has not been restored */
    /* These are set at a stop. */
    uint16_t first_seen; /* of a set, in seen_pids */
    bool is_inside[2];   /* of a queue: the kernel's pid is that of a user in the tree */
} cairn_ipc_entry;

typedef struct cairn_ipc_id {
    uint32_t kind;
    int32_t stable, real;
} cairn_ipc_id;

/* The arrays are sparse. */
typedef struct cairn_ipc_table {
    _Atomic uint32_t limits[CAIRN_IPC_KINDS]; /* no entry from here on is used */
    /* At a stop, one agent brings the histories and seen_pids up to date, because only it sees the
     * pids as the program does. This is the round in which it has, plus 1. */
    _Atomic uint32_t surveyed;
    uint32_t id_count; /* the ids do not change while the tree runs */
    bool is_restoring; /* a process that exits now is a loader that has failed */

    /* See cairn_ipc_begin. */
    uint64_t record_key;
    char record[4096];
    bool has_record;

    cairn_ipc_id ids[CAIRN_IPC_SLOTS]; /* of the restored objects, in the image's order */
    cairn_ipc_entry entries[CAIRN_IPC_KINDS][CAIRN_IPC_SLOTS];
    int32_t restored_pids[CAIRN_IPC_SEMAPHORES];
    int32_t seen_pids[CAIRN_IPC_SEMAPHORES];     /* stable; negated unless it is a user in the tree */
    _Atomic uint64_t users[CAIRN_IPC_PIDS / 64]; /* a bit for each process that has made a call */
} cairn_ipc_table;

static inline cairn_ipc_entry *cairn_ipc_entry_of(cairn_ipc_table *table, cairn_ipc_kind kind, int32_t real)
{
    return &table->entries[kind][(uint32_t)real % CAIRN_IPC_SLOTS];
}

static inline int32_t cairn_ipc_id_in(uint64_t word)
{
    return (int32_t)(word >> 32);
}

/* 0 for an object that the tree has not used. */
static inline uint32_t cairn_ipc_flags(cairn_ipc_table *table, cairn_ipc_kind kind, int32_t real)
{
    const uint64_t word = cairn_ipc_entry_of(table, kind, real)->word;

    return cairn_ipc_id_in(word) == real ? (uint32_t)word : 0;
}

/* Adds flags to an object that exists. It takes the entry over from one that has gone. */
static inline void cairn_ipc_mark(cairn_ipc_table *table, cairn_ipc_kind kind, int32_t real, uint32_t flags)
{
    cairn_ipc_entry *entry = cairn_ipc_entry_of(table, kind, real);
    const uint32_t slot = (uint32_t)real % CAIRN_IPC_SLOTS;
    uint64_t old = entry->word;
    bool is_new;

    for (uint32_t limit = table->limits[kind]; limit <= slot;) {
        limit = atomic_compare_exchange_strong(&table->limits[kind], &limit, slot + 1) ? slot + 1 : limit;
    }
    do {
        is_new = cairn_ipc_id_in(old) != real || ((flags & CAIRN_IPC_OWN) != 0 && (old & CAIRN_IPC_REMOVED) != 0);
    } while (!atomic_compare_exchange_strong(&entry->word, &old,
                                             (is_new ? (uint64_t)real << 32 : old) | flags | CAIRN_IPC_USED));
    if (is_new) {
        entry->history = (cairn_ipc_history){0};
        entry->first_restored = 0;
    }
}

static inline const cairn_ipc_id *cairn_ipc_find(const cairn_ipc_table *table, cairn_ipc_kind kind, int32_t id,
                                                 bool is_real)
{
    for (const cairn_ipc_id *pair = table->ids; pair < table->ids + table->id_count; pair++) {
        if (pair->kind == kind && (is_real ? pair->real : pair->stable) == id) {
            return pair;
        }
    }
    return NULL;
}

/* Translates a real id into a stable one, or the reverse. The pairs are completed to a permutation
 * of all ids, so a new object whose real id is the stable id of a restored one gets a stable id
 * that is free. All others keep the kernel's. */
static inline int32_t cairn_ipc_translate(const cairn_ipc_table *table, cairn_ipc_kind kind, int32_t id, bool is_real)
{
    const cairn_ipc_id *pair = cairn_ipc_find(table, kind, id, is_real);

    if (pair != NULL) {
        return is_real ? pair->stable : pair->real;
    }
    /* The bound matters only if a restore has replaced the table meanwhile. */
    for (uint32_t i = 0; i < table->id_count && (pair = cairn_ipc_find(table, kind, id, !is_real)) != NULL; i++) {
        id = is_real ? pair->real : pair->stable;
    }
    return id;
}

static inline bool cairn_ipc_is_user(const cairn_ipc_table *table, int32_t pid)
{
    return pid > 0 && pid < CAIRN_IPC_PIDS && (table->users[pid / 64] >> (pid % 64) & 1) != 0;
}

#endif
