/* A process that has asked for a signal at its parent's death is *tethered*. If it dies of that
 * signal, the kernel does not say who has sent it. The signal is the program's own only if the
 * thread that was the parent has ended; otherwise it is a kill from outside.
 *
 * So the agent records that thread with the request (agent/ids/tether.c). Whoever sees the death
 * first asks whether the thread still runs: the parent's agent, the keeper or the owner. */
#ifndef CAIRN_IMAGE_TETHERS_H
#define CAIRN_IMAGE_TETHERS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_TETHERS_MAX 4096

/* The ids are the kernel's, within the tree. */
typedef struct cairn_tether {
    _Atomic int32_t pid; /* 0: the entry is free */
    _Atomic int32_t parent_thread;
    _Atomic int32_t signal; /* 0: the entry is being filled */
} cairn_tether;

typedef struct cairn_tethers {
    _Atomic int32_t were_used;
    cairn_tether items[CAIRN_TETHERS_MAX];
} cairn_tethers;

/* Returns NULL if the process has none. */
static inline const cairn_tether *cairn_tethers_find(const cairn_tethers *tethers, int32_t pid)
{
    for (size_t i = 0; tethers->were_used && i < CAIRN_TETHERS_MAX; i++) {
        if (tethers->items[i].pid == pid && tethers->items[i].signal != 0) {
            return &tethers->items[i];
        }
    }
    return NULL;
}

static inline void cairn_tethers_remove(cairn_tethers *tethers, int32_t pid)
{
    for (size_t i = 0; tethers->were_used && i < CAIRN_TETHERS_MAX; i++) {
        if (tethers->items[i].pid == pid) {
            tethers->items[i].signal = 0;
            tethers->items[i].pid = 0;
        }
    }
}

/* Returns false if the table is full. */
static inline bool cairn_tethers_add(cairn_tethers *tethers, int32_t pid, int32_t parent_thread, int signal)
{
    tethers->were_used = true;
    for (size_t i = 0; i < CAIRN_TETHERS_MAX; i++) {
        cairn_tether *const tether = &tethers->items[i];

        if (atomic_compare_exchange_strong(&tether->pid, &(int32_t){0}, pid)) {
            tether->parent_thread = parent_thread;
            tether->signal = signal;
            return true;
        }
    }
    return false;
}

#endif
