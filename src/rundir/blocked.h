/* What a process waits for, for who looks for deadlocks: DIR/status/blocked-000003.
 *
 * A process that has waited for a moment writes it down, and takes it back before it does anything
 * else. So who finds the same serial in two looks knows that the process stood in this wait at any
 * time between them, with just these counts of messages. As with signs of life (beat.h), the file
 * is opened, overwritten and closed, which NFS shows to whoever opens it after that. */
#ifndef CAIRN_BASE_BLOCKED_H
#define CAIRN_BASE_BLOCKED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BLOCKED_STREAMS   2
#define BLOCKED_HELD_MAX  32
#define BLOCKED_KEY_BYTES 64

/* Stored in the file, whose readers are of the same Cairn: `cairn run` has started the writers. */
typedef enum cairn_blocked_by {
    BLOCKED_NOT,
    BLOCKED_BY_MESSAGE,  /* of peer */
    BLOCKED_BY_ANY,      /* a message of whomever */
    BLOCKED_BY_LOCK,     /* or one of the permits of a semaphore */
    BLOCKED_BY_END,      /* it is done, and waits until all others are */
    BLOCKED_BY_BARRIER,  /* of the coordination service, for as many as there are processes */
    BLOCKED_BY_KEY,      /* a change of a key */
    BLOCKED_BY_CONDITION /* that somebody notifies of it, in a monitor */
} cairn_blocked_by;

/* What has become of the state of a process that waits, once `cairn run` has asked for it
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
    uint32_t permits;                /* of what it waits for; a lock has 1 */
    uint32_t safe;                   /* 1: it waits at a safe point */
    uint32_t met;                    /* barriers of all processes that it has left */
    uint32_t state, why;             /* cairn_blocked_state */
    uint64_t wrote;                  /* the newest revision that an answer to it had */
    uint64_t seen;                   /* of these two: all changes up to this revision are no end of its wait */
    uint64_t lock;                   /* cairn_blocked_lock of the lock, semaphore or barrier that it waits for */
    uint64_t held[BLOCKED_HELD_MAX]; /* of those that it has */
    char key[BLOCKED_KEY_BYTES];     /* its name, or that of the key or condition; perhaps not all of it */
} cairn_blocked;

/* Messages of each stream to and from each process: [count][BLOCKED_STREAMS]. */
typedef struct cairn_blocked_counts {
    uint64_t *sent, *consumed;
} cairn_blocked_counts;

uint64_t cairn_blocked_lock(const char *key);
void cairn_blocked_path(char *path, size_t bytes, const char *dir, uint32_t process);
/* What it does: "waits for the lock `a`". For whom, only who looks at all of them can say. Returns
 * its length, as snprintf does. */
size_t cairn_blocked_text(const cairn_blocked *blocked, char *text, size_t bytes);
/* false: it could not be written, and nobody will know. */
bool cairn_blocked_write(const char *path, const cairn_blocked *blocked, const cairn_blocked_counts *counts);
/* It goes on. Returns when everybody can see that. */
void cairn_blocked_clear(const char *path);
/* false: the process does not wait, in this launch, as far as can be seen. counts: with room. */
bool cairn_blocked_read(const char *path, uint32_t launch, uint32_t count, cairn_blocked *blocked,
                        const cairn_blocked_counts *counts);

#endif
