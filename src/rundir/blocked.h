/* RUNDIR_BLOCKED: what a rank is waiting for, for the detection of deadlocks.
 *
 * A rank writes the file when it has waited for a moment, and clears it before it does anything
 * else. So a reader that finds the same serial twice knows that the rank was in this wait, with
 * these counts of messages, all the time in between. Like a heartbeat, the file is opened,
 * overwritten and closed, which NFS shows to the next reader. */
#ifndef CAIRN_RUNDIR_BLOCKED_H
#define CAIRN_RUNDIR_BLOCKED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BLOCKED_STREAMS   2
#define BLOCKED_HELD_MAX  32
#define BLOCKED_KEY_BYTES 64

/* These values are stored in the file. */
typedef enum cairn_blocked_by {
    BLOCKED_NOT,
    BLOCKED_BY_MESSAGE,  /* from `peer` */
    BLOCKED_BY_ANY,      /* a message from any rank */
    BLOCKED_BY_LOCK,     /* or one of the permits of a semaphore */
    BLOCKED_BY_END,      /* it has finished, and waits for the others */
    BLOCKED_BY_BARRIER,  /* a barrier of all ranks in the coordination service */
    BLOCKED_BY_KEY,      /* a change of a key */
    BLOCKED_BY_CONDITION /* a notification in a monitor */
} cairn_blocked_by;

/* How far a waiting rank has got with writing its state, which `cairn run` requests
 * (run_request.h). */
typedef enum cairn_blocked_state {
    BLOCKED_STATE_UNASKED,
    BLOCKED_STATE_BEGUN,
    BLOCKED_STATE_WRITTEN,
    BLOCKED_STATE_NONE,  /* it protects nothing */
    BLOCKED_STATE_FAILED /* `why` is the cairn_status */
} cairn_blocked_state;

typedef struct cairn_blocked {
    uint64_t serial; /* of the wait, never used again; 0: it does not wait */
    uint32_t launch, incarnation, count;
    uint32_t by; /* cairn_blocked_by */
    uint32_t peer, stream;
    uint32_t held_count;
    uint32_t permits;                /* of the semaphore; a lock has 1 */
    uint32_t safe;                   /* 1: it waits at a safe point */
    uint32_t met;                    /* barriers of all processes that it has left */
    uint32_t state, why;             /* cairn_blocked_state */
    uint64_t wrote;                  /* the newest revision in a response to it */
    uint64_t seen;                   /* no change up to this revision ends its wait */
    uint64_t lock;                   /* cairn_blocked_lock of the lock, semaphore or barrier that it waits for */
    uint64_t held[BLOCKED_HELD_MAX]; /* the same of those that it holds */
    char key[BLOCKED_KEY_BYTES];     /* its name, or that of the key or condition; it may be cut */
} cairn_blocked;

/* Messages of each stream to and from each process: [count][BLOCKED_STREAMS]. */
typedef struct cairn_blocked_counts {
    uint64_t *sent, *consumed;
} cairn_blocked_counts;

uint64_t cairn_blocked_lock(const char *key);
/* Describes the wait: "waits for the lock `a`". Returns the length, as snprintf does. */
size_t cairn_blocked_text(const cairn_blocked *blocked, char *text, size_t bytes);
/* Returns false if the file could not be written. */
bool cairn_blocked_write(const char *path, const cairn_blocked *blocked, const cairn_blocked_counts *counts);
/* The wait has ended. Returns when all readers can see that. */
void cairn_blocked_clear(const char *path);
/* Returns false unless the file shows a wait in this launch. The caller allocates the counts. */
bool cairn_blocked_read(const char *path, uint32_t launch, uint32_t count, cairn_blocked *blocked,
                        const cairn_blocked_counts *counts);

#endif
