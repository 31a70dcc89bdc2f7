/* A lock that excludes processes on all hosts. It needs atomic rename, and works where flock is
 * absent, is local to a host, or outlives its host. docs/internals/locks.md has the protocol.
 *
 * The holder of PATH has a lease, which a thread renews. A lease that stays the same for `timeout`
 * seconds by a contender's own clock can be taken over. The lease of a process that has ended on the
 * contender's host is taken at once. A process remembers what it has seen from one attempt to the
 * next, so no call waits. PATH itself describes the holder, and has its flock. */
#ifndef CAIRN_OS_LOCK_H
#define CAIRN_OS_LOCK_H

#include "foundation/base/limits.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>

/* Timeouts of DIR/lock, and of logs, which must be replaced quickly. */
#define CAIRN_LOCK_DIR_TIMEOUT 16.0
#define CAIRN_LOCK_LOG_TIMEOUT 4.0

/* The first line of PATH: "process PID on HOST". */
#define CAIRN_LOCK_TEXT_BYTES 160

typedef struct cairn_lock cairn_lock;

/* CAIRN_E_BUSY   the lock is held; the error names the file, the holder and the cure
 * CAIRN_E_AGAIN  a process on another host held it and may still be alive: retry at least twice a second
 * All users of a path must give the same timeout. */
cairn_status cairn_lock_take(cairn_lock **out, const char *path, double timeout, cairn_error *error);
/* Checks the lock without taking it. CAIRN_OK: the lock is free; otherwise as cairn_lock_take.
 * `holder` gets the holder's description of itself, or "". */
cairn_status cairn_lock_probe(const char *path, double timeout, char *holder, size_t bytes);
/* Frees a lock whose lease this process has seen expire, so that another process need not wait
 * again. That one still fences the holder. CAIRN_E_AGAIN: the lease may yet expire. */
cairn_status cairn_lock_free_expired(const char *path, double timeout);
/* Whether the lock is known to have been taken over. Does no I/O. False for NULL. */
bool cairn_lock_is_lost(cairn_lock *lock);
/* Safe with NULL. */
void cairn_lock_release(cairn_lock *lock);

/* The descriptor of PATH, or -1 without flock. A child that inherits it keeps the lock busy on this
 * host until it ends. */
int cairn_lock_file(const cairn_lock *lock);

/* --- Fencing: a holder that was taken for dead may only have been paused. --- */

typedef struct cairn_lock_options {
    double timeout;
    /* Between two renewals, and less than half the timeout. 0: a quarter of that, at most 2 s. With
     * INFINITY only cairn_lock_verify renews, so a contender takes the lock of an idle holder. */
    double period;
    const char *note; /* a second line for PATH, or NULL */
    /* Is called if an earlier holder may be alive, to cut it off from the files that the lock guards.
     * If it fails, so does the take, and the next taker's is called. May be NULL. */
    cairn_status (*fence)(cairn_lock *lock, void *context, cairn_error *error);
    void *context;
} cairn_lock_options;

cairn_status cairn_lock_take_with(cairn_lock **out, const char *path, const cairn_lock_options *options,
                                  cairn_error *error);
/* Asks the file system whether the lock is still held; CAIRN_E_STATE if not. After CAIRN_OK, any
 * later holder sees all that was synced before the call, and fences the files that were open. */
cairn_status cairn_lock_verify(cairn_lock *lock, cairn_error *error);
/* Verifies after I/O whose result is `status`, and returns the result of both. NFS fails on a file
 * that a taker has replaced, which the loss of the lock explains better. */
cairn_status cairn_lock_conclude(cairn_lock *lock, cairn_status status, cairn_error *error);
/* Gives a path for a temporary file, in a directory that a taker removes. So no rename from or to
 * that path succeeds after a takeover. `name` must be unique among the holder's threads. */
cairn_status cairn_lock_stage(cairn_lock *lock, const char *name, char path[static CAIRN_PATH_BYTES],
                              cairn_error *error);
/* cairn_replace_file by way of that directory. */
cairn_status cairn_lock_replace_file(cairn_lock *lock, const char *path, const void *data, size_t bytes,
                                     cairn_error *error);
/* For `fence`: replaces a file with a synced copy, so that descriptors of an earlier holder lead to
 * a dead file. The caller syncs the directory. */
cairn_status cairn_lock_detach_file(cairn_lock *lock, const char *path, cairn_error *error);
/* For a command that writes in too many places to verify each. After any pause in which the lease
 * may have expired, the calling thread is held in a signal handler until the lease is renewed. If it
 * is lost, the thread that notices calls `on_loss`, which must end the process. One lock of a process
 * can be guarded. That thread must not block the guard's signal. */
#define CAIRN_LOCK_GUARD_SIGNAL (SIGRTMAX - 1)
cairn_status cairn_lock_guard(cairn_lock *lock, void (*on_loss)(void *context), void *context, cairn_error *error);

/* The directory of the lock may have been renamed. `path` leads to the lock wherever that is now. */
void cairn_lock_follow(cairn_lock *lock, const char *path);

#endif
