/* RUNDIR_BLOCKED: what a rank is waiting for, for `--watch deadlock` and `cairn status --stacks`.
 *
 * A rank writes the file when it has waited for a moment, and clears it before it leaves the wait.
 * So a reader that finds the same serial twice knows that the rank was in this wait all the time in
 * between. A wait in MPI may receive and send meanwhile, and then rewrites the file with the same
 * serial; each version is the rank's state at one instant. Like a heartbeat, the file is opened,
 * overwritten and closed, which NFS shows to the next reader.
 *
 * Ranks are those of MPI_COMM_WORLD unless a comment says otherwise. The record is sparse: its size
 * depends on the rank's partners, and not on the size of the job. */
#ifndef CAIRN_RUNDIR_BLOCKED_H
#define CAIRN_RUNDIR_BLOCKED_H

#include "foundation/base/pack.h"
#include "foundation/os/rank/site.h"
#include "foundation/rundir/blocked_by.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BLOCKED_STREAMS       2
#define BLOCKED_HELD_MAX      32
#define BLOCKED_KEY_BYTES     64
#define BLOCKED_CALL_BYTES    40
#define BLOCKED_UNMATCHED_MAX 64
#define BLOCKED_ANY           UINT32_MAX /* as a rank or a tag */
#define BLOCKED_NONE          UINT32_MAX /* as an index */

/* How far a waiting rank has got with writing its state, which `cairn run` requests
 * (run_request.h). */
typedef enum cairn_blocked_state {
    BLOCKED_STATE_UNASKED,
    BLOCKED_STATE_BEGUN,
    BLOCKED_STATE_WRITTEN,
    BLOCKED_STATE_NONE,  /* it protects nothing */
    BLOCKED_STATE_FAILED /* `why` is the cairn_status */
} cairn_blocked_state;

/* A range of one of the record's lists. */
typedef struct cairn_blocked_span {
    uint32_t first, count;
} cairn_blocked_span;

typedef enum cairn_blocked_need {
    BLOCKED_RECEIVE,        /* a message of the program */
    BLOCKED_PROBE,          /* the same, in a probe */
    BLOCKED_COLLECTIVE,     /* the peer's part in a collective call; `tag` numbers the call */
    BLOCKED_SYNCHRONOUS,    /* a receive of the peer that matches this rank's send */
    BLOCKED_REPLY,          /* the peer's reply to a one-sided call */
    BLOCKED_POST,           /* the peer's MPI_Win_post */
    BLOCKED_COMPLETE,       /* the peer's MPI_Win_complete */
    BLOCKED_LOCK_SHARED,    /* the lock of the peer's window */
    BLOCKED_LOCK_EXCLUSIVE, /* the same */
    BLOCKED_TRANSFER,       /* a long or deferred send, which flow control completes in any case */
    BLOCKED_GENERALIZED     /* MPI_Grequest_complete; the peer is the rank itself, or ANY: unknown */
} cairn_blocked_need;

/* One thing that a call needs. With BLOCKED_ANY as the peer it is an OR node: any member of the
 * communicator can supply it. */
typedef struct cairn_blocked_term {
    uint32_t need;         /* cairn_blocked_need */
    uint32_t request;      /* adjacent terms with the same number are one request, which needs them all */
    uint32_t peer;         /* or BLOCKED_ANY */
    uint32_t local_peer;   /* the same as a rank of the communicator */
    uint32_t tag;          /* or BLOCKED_ANY */
    uint32_t communicator; /* an index of `communicators` */
    uint32_t is_strict;    /* 1: it waits only because `--watch mpi` does not buffer */
} cairn_blocked_term;

/* The call in which one thread waits. Its terms are those that are not satisfied yet. */
typedef struct cairn_blocked_wait {
    char call[BLOCKED_CALL_BYTES]; /* "MPI_Waitall"; empty in a call of Cairn */
    uint32_t thread;               /* the kernel's id */
    uint32_t needs_one;            /* 1: any one request ends it (OR); 0: it needs all (AND) */
    cairn_blocked_span terms;      /* none with BLOCKED_BY_MPI: it is about to return */
    char site[CAIRN_SITE_BYTES];
} cairn_blocked_wait;

/* The ranks first, first + stride, and so on. */
typedef struct cairn_blocked_run {
    uint32_t first, count;
    int32_t stride;
} cairn_blocked_run;

/* Two ranks mean the same communicator if its context is equal and each has the other as a member. */
typedef struct cairn_blocked_communicator {
    uint32_t context;
    uint32_t is_window;           /* 1: it is a window's, and has the window's name */
    cairn_blocked_span members;   /* of `runs`; the remote group of an intercommunicator */
    char name[BLOCKED_KEY_BYTES]; /* may be empty */
} cairn_blocked_communicator;

/* Messages with one envelope that have arrived, and that no receive has matched. */
typedef struct cairn_blocked_message {
    uint32_t from, local_from, tag;
    uint32_t communicator;  /* an index of `communicators`, or BLOCKED_NONE if this rank lacks it */
    uint32_t is_collective; /* 1: part of a collective call, which `tag` numbers */
    uint32_t count;
} cairn_blocked_message;

/* The lock of a window that this rank holds. */
typedef struct cairn_blocked_window_lock {
    uint32_t context; /* of the window's communicator */
    uint32_t target;
    uint32_t is_exclusive;
} cairn_blocked_window_lock;

/* The messages of each stream to and from one rank. */
typedef struct cairn_blocked_channel {
    uint64_t peer;
    uint64_t sent[BLOCKED_STREAMS], consumed[BLOCKED_STREAMS];
} cairn_blocked_channel;

#define BLOCKED_LIST(type)                                                                                             \
    struct {                                                                                                           \
        type *items;                                                                                                   \
        uint32_t count, capacity;                                                                                      \
    }

/* A record that is all zero is empty. It owns its lists. */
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
    uint32_t is_active;              /* 1: it may continue by itself, as when another thread computes */
    uint32_t has_windows;            /* 1: it serves one-sided calls while it waits */
    cairn_blocked_span posted;       /* of `terms`: all its open receives, whether awaited or not */
    uint64_t wrote;                  /* the newest revision in a response to it */
    uint64_t seen;                   /* no change up to this revision ends its wait */
    uint64_t lock;                   /* cairn_blocked_lock of the lock, semaphore or barrier that it waits for */
    uint64_t held[BLOCKED_HELD_MAX]; /* the same of those that it holds */
    char key[BLOCKED_KEY_BYTES];     /* its name, or that of the key or condition; it may be cut */

    BLOCKED_LIST(cairn_blocked_wait) waits; /* at least one; several only with BLOCKED_BY_MPI */
    BLOCKED_LIST(cairn_blocked_term) terms;
    BLOCKED_LIST(cairn_blocked_communicator) communicators;
    BLOCKED_LIST(cairn_blocked_run) runs;
    BLOCKED_LIST(cairn_blocked_message) unmatched; /* the oldest BLOCKED_UNMATCHED_MAX envelopes */
    BLOCKED_LIST(cairn_blocked_window_lock) window_locks;
    BLOCKED_LIST(cairn_blocked_channel) channels; /* those that were used, by ascending peer */
} cairn_blocked;

uint64_t cairn_blocked_lock(const char *key);
/* Describes the wait: "waits for the lock `a`". Returns the length, as snprintf does. */
size_t cairn_blocked_text(const cairn_blocked *blocked, char *text, size_t bytes);
bool cairn_blocked_equals(const cairn_blocked *a, const cairn_blocked *b);
/* Frees the lists, and leaves an empty record. */
void cairn_blocked_free(cairn_blocked *blocked);
void cairn_blocked_pack(const cairn_blocked *blocked, cairn_pack *into);
/* Fills an empty record, to be freed also after a failure. Only cairn_blocked_read checks its contents. */
bool cairn_blocked_unpack(cairn_unpack *from, cairn_blocked *blocked);
/* Returns false if the file could not be written. */
bool cairn_blocked_write(const char *path, const cairn_blocked *blocked);
/* The wait has ended. Returns when all readers can see that. */
void cairn_blocked_clear(const char *path);
/* Replaces *blocked. Returns false, and leaves it empty, unless the file shows a wait in this
 * launch. All indices and ranks of a record that was read are in range, and its strings end. */
bool cairn_blocked_read(const char *path, uint32_t launch, uint32_t count, cairn_blocked *blocked);

#endif
