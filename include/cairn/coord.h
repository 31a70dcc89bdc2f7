/* The coordination store: a small linearizable key-value store for the ranks of a job and for
 * outside clients, with transactions, leases, locks, elections, barriers and watches.
 *
 * It is replicated with Multi-Paxos among 3, 5 or 7 ranks, and works while a majority of these
 * acceptors can communicate. Otherwise calls fail with CAIRN_E_TIMEOUT or CAIRN_E_BUSY; they never
 * return a wrong result.
 *
 * Every transaction that changes something increments the store's revision. A key records the
 * revisions of its creation and last change. Keys are strings of 1..CAIRN_KEY_MAX bytes, values
 * have at most CAIRN_VALUE_MAX bytes, and times are in seconds. Keys under "cairn/" belong to
 * Cairn: you may read and watch them, but must not write them.
 *
 * A handle is a client session. Each request is applied exactly once, even if it is resent after a
 * leader fails. The handle keeps its session alive. When the session ends (it is closed, or its
 * rank has been dead for the time to live), its locks are released and its ephemeral keys deleted.
 *
 * Use a handle only in the job's own thread. Calls block for at most the timeout set with
 * cairn_coord_deadline. With CAIRN_RECORD=FILE in the environment, handles append their gets, puts,
 * compare-and-sets and deletes to FILE, for `cairn kv check`.
 *
 * This header includes cairn/table.h, which declares the replicated tables. */
#ifndef CAIRN_COORD_H
#define CAIRN_COORD_H

#include <cairn/api.h>
#include <cairn/process.h>
#include <cairn/table.h>

CAIRN_API_BEGIN

#define CAIRN_KEY_MAX   1024
#define CAIRN_VALUE_MAX 32768

typedef struct cairn_coord cairn_coord;

/* Open a session; the job must have a DIR. The session expires ttl seconds after its rank fails (0:
 * 5 s; at least 0.1). */
CAIRN_MUST_CHECK cairn_status cairn_coord_open(cairn_process *process, double ttl, cairn_coord **out);
/* Wait for pending requests, at most until the timeout, and end the session. Close its watches
 * first. Accepts NULL. */
cairn_status cairn_coord_close(cairn_coord *coord);
/* Set the timeout of each call (default: that of the process). */
cairn_status cairn_coord_deadline(cairn_coord *coord, double seconds);
/* A description of the last failed call; never NULL. */
const char *cairn_coord_error(const cairn_coord *coord);
/* The store's revision at the start of this launch. All writes since then have a later one,
 * including those made before this session. */
uint64_t cairn_coord_begun(const cairn_coord *coord);

/* A key with its value and metadata. The pointers are valid until the next call on the handle. */
typedef struct cairn_kv {
    const char *key;
    const void *value;
    size_t bytes;
    uint64_t created, modified; /* revisions */
    uint64_t version;           /* changes since it was created, from 1 */
    uint64_t lease;             /* 0: none */
} cairn_kv;

/* Linearizable: sees every write that completed before the call. revision (may be NULL) receives
 * the store's revision. CAIRN_E_NOT_FOUND: no such key. */
cairn_status cairn_coord_get(cairn_coord *coord, const char *key, cairn_kv *out, uint64_t *revision);
/* All keys with a prefix, in byte order, at one revision. A limit of 0 means CAIRN_RANGE_MAX. *more
 * (may be NULL) is set if there are further keys. CAIRN_E_BUSY: the range needs several responses
 * (of about 256 KiB each), and kept changing between them. */
#define CAIRN_RANGE_MAX 10000
cairn_status cairn_coord_range(cairn_coord *coord, const char *prefix, size_t limit, const cairn_kv **out,
                               size_t *count, bool *more);
/* lease: 0, one of this handle's leases, or CAIRN_EPHEMERAL to delete the key with the session. */
#define CAIRN_EPHEMERAL UINT64_MAX
cairn_status cairn_coord_put(cairn_coord *coord, const char *key, const void *value, size_t bytes, uint64_t lease,
                             uint64_t *revision);
/* CAIRN_E_NOT_FOUND: no such key. */
cairn_status cairn_coord_delete(cairn_coord *coord, const char *key, uint64_t *revision);
/* Put if the key last changed at revision `modified` (0: does not exist); else CAIRN_E_MISMATCH. */
cairn_status cairn_coord_cas(cairn_coord *coord, const char *key, uint64_t modified, const void *value, size_t bytes,
                             uint64_t lease, uint64_t *revision);

/* A transaction runs the operations `then` if all comparisons hold, or else `otherwise`, atomically
 * and at one revision. */
typedef enum cairn_compare_kind {
    CAIRN_COMPARE_MODIFIED = 1, /* number: revision of the last change; 0: there is no such key */
    CAIRN_COMPARE_CREATED,
    CAIRN_COMPARE_VERSION,
    CAIRN_COMPARE_VALUE,
    CAIRN_COMPARE_LEASE
} cairn_compare_kind;

typedef struct cairn_compare {
    cairn_compare_kind kind;
    int sign; /* -1: less than, 0: equal, 1: greater than, 2: not equal (VALUE: compared as bytes) */
    const char *key;
    uint64_t number;
    const void *value;
    size_t bytes;
} cairn_compare;

typedef enum cairn_do_kind { CAIRN_DO_PUT = 1, CAIRN_DO_DELETE, CAIRN_DO_DELETE_PREFIX, CAIRN_DO_GET } cairn_do_kind;

typedef struct cairn_do {
    cairn_do_kind kind;
    const char *key;
    const void *value;
    size_t bytes;
    uint64_t lease;
} cairn_do;

typedef struct cairn_txn {
    const cairn_compare *compares;
    const cairn_do *then, *otherwise;
    size_t compare_count, then_count, otherwise_count;
} cairn_txn;

/* *held is true if the comparisons held. got receives the results of the branch's CAIRN_DO_GET
 * operations, in order; key is NULL for a missing key. */
cairn_status cairn_coord_transact(cairn_coord *coord, const cairn_txn *txn, bool *held, uint64_t *revision,
                                  const cairn_kv **got, size_t *got_count);

/* Create a lease. Its keys are deleted when it is revoked, or not renewed for ttl seconds. The
 * handle renews it until it is revoked or the session ends. */
cairn_status cairn_coord_grant(cairn_coord *coord, double ttl, uint64_t *lease);
cairn_status cairn_coord_revoke(cairn_coord *coord, uint64_t lease);

/* Locks are granted in request order. The fencing token increases with every grant: pass it to the
 * protected resource, and have that reject smaller ones, since a paused holder may have lost the
 * lock without knowing. CAIRN_E_TIMEOUT: not granted within `seconds` (< 0: the handle's timeout);
 * the request is withdrawn. CAIRN_E_STATE: this session already holds the lock. */
cairn_status cairn_coord_lock(cairn_coord *coord, const char *name, double seconds, uint64_t *token);
cairn_status cairn_coord_unlock(cairn_coord *coord, const char *name, uint64_t token);

/* Semaphores work like locks with `permits` holders, at most CAIRN_PERMITS_MAX. A session holds at
 * most one permit. CAIRN_E_MISMATCH: other sessions gave a different number of permits. */
#define CAIRN_PERMITS_MAX 1000
cairn_status cairn_coord_acquire(cairn_coord *coord, const char *name, uint32_t permits, double seconds,
                                 uint64_t *token);
cairn_status cairn_coord_release(cairn_coord *coord, const char *name, uint64_t token);

/* Monitors. cairn_coord_await releases lock `name`, waits until `condition` is notified, and
 * reacquires the lock; *token is the old token on entry, and the new one on return. Other sessions
 * may have held the lock in between, so test your predicate in a loop:
 *     while (status == CAIRN_OK && count == 0)
 *         status = cairn_coord_await(coord, "store", "filled", -1, &token);
 * CAIRN_E_TIMEOUT: `seconds` have passed; the session neither holds the lock nor waits for it. */
cairn_status cairn_coord_await(cairn_coord *coord, const char *name, const char *condition, double seconds,
                               uint64_t *token);
/* Called by the lock's holder: wake the first `count` waiters (0: all), which get the lock next. */
cairn_status cairn_coord_notify(cairn_coord *coord, const char *name, const char *condition, uint32_t count);

/* An election is a lock whose holder, the leader, publishes a value. */
cairn_status cairn_coord_campaign(cairn_coord *coord, const char *name, const void *value, size_t bytes, double seconds,
                                  uint64_t *token);
cairn_status cairn_coord_resign(cairn_coord *coord, const char *name, uint64_t token);
/* out->value: the leader's; out->modified: its token. CAIRN_E_NOT_FOUND: there is no leader. */
cairn_status cairn_coord_leader(cairn_coord *coord, const char *name, cairn_kv *out);

/* Wait until `count` sessions have arrived. A barrier can be reused. */
cairn_status cairn_coord_barrier(cairn_coord *coord, const char *name, uint32_t count, double seconds);

/* Watch the keys with a prefix (exact: only that key) from revision `from` (0: from now). Every
 * change is delivered exactly once. CAIRN_E_RANGE: the changes since `from` are no longer known;
 * the error text gives the oldest revision that is. */
typedef struct cairn_watch cairn_watch;
typedef struct cairn_change {
    bool deleted;
    cairn_kv kv; /* deleted: key and modified only */
} cairn_change;
cairn_status cairn_coord_watch(cairn_coord *coord, const char *prefix, bool exact, uint64_t from, cairn_watch **out);
/* Wait for the next change, whose pointers are valid until the next call on the handle.
 * CAIRN_E_TIMEOUT: none within `seconds` (0: do not wait). CAIRN_E_FULL: the service has ended,
 * because the disks of too many acceptors have failed. */
cairn_status cairn_watch_next(cairn_watch *watch, double seconds, cairn_change *change);
void cairn_watch_close(cairn_watch *watch);

/* Asynchronous puts and gets, up to CAIRN_PENDING_MAX per handle; beyond that they return
 * CAIRN_E_BUSY until you flush. `answer` (may be NULL) is called once per request, in the job's own
 * thread, during a later begin, flush or close on the handle, and may start further requests. A
 * call blocks only if 2048 later puts have overtaken one that must be resent. */
#define CAIRN_PENDING_MAX 1024
typedef void (*cairn_answer)(void *context, cairn_status status, const cairn_kv *kv, uint64_t revision);
cairn_status cairn_coord_begin_put(cairn_coord *coord, const char *key, const void *value, size_t bytes,
                                   cairn_answer answer, void *context);
cairn_status cairn_coord_begin_get(cairn_coord *coord, const char *key, cairn_answer answer, void *context);
/* Wait until at most `left` requests are pending. */
cairn_status cairn_coord_flush(cairn_coord *coord, size_t left);

CAIRN_API_END

#endif
