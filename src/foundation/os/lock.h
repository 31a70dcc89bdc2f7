/* A lock that excludes processes on all hosts: flock on a file PATH, and a lease where that is not enough.
 *
 * flock excludes other hosts on most shared file systems, but not on BeeGFS by default, on Lustre
 * with localflock, or on NFS with local_lock. There the holder also keeps PATH.lease, a line with its
 * id and a counter that it increments. A process that gets the flock and finds another host's lease
 * watches it. If the counter changes, the lock is held. If it stays the same for `timeout` seconds
 * by the watcher's own clock, the lease has expired; clocks are never compared. A holder that was
 * paused for longer finds another lease in the file, and has lost the lock.
 *
 * A process remembers what it has watched from one attempt to the next, so no call blocks for that. */
#ifndef CAIRN_OS_LOCK_H
#define CAIRN_OS_LOCK_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>

typedef struct cairn_lock cairn_lock;

/* CAIRN_E_BUSY   the lock is held; the error names the holder if that is known
 * CAIRN_E_AGAIN  a process on another host held it and may still be alive: retry at least twice a second
 * All users of a path must give the same timeout. */
cairn_status cairn_lock_take(cairn_lock **out, const char *path, double timeout, cairn_error *error);
/* For a caller that holds the flock of `file`, which is PATH: takes the lease if one is needed.
 * Returns as cairn_lock_take. Releasing the result leaves the flock alone. */
cairn_status cairn_lock_join(cairn_lock **out, int file, const char *path, double timeout, cairn_error *error);
/* Whether another process has taken the lock over. Reads the lease only if its renewal is overdue. */
bool cairn_lock_is_lost(cairn_lock *lock);
/* Safe with NULL. */
void cairn_lock_release(cairn_lock *lock);
/* Checks the lock without taking or waiting. CAIRN_OK: the lock is free; otherwise as cairn_lock_take.
 * `holder` gets the holder's description of itself, or "". */
cairn_status cairn_lock_probe(const char *path, double timeout, char *holder, size_t bytes);

/* Timeouts of DIR/lock, and of the logs of acceptors, which must be replaced quickly. */
#define CAIRN_LOCK_DIR_TIMEOUT 16.0
#define CAIRN_LOCK_LOG_TIMEOUT 4.0

/* The text of PATH: "process PID on HOST". */
#define CAIRN_LOCK_TEXT_BYTES 160

#endif
