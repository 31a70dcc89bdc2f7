/* One holder at a time, on whatever host: flock on a file; and where that may not exclude other
 * hosts, a lease beside it.
 *
 * flock excludes the processes of one host everywhere, and those of others on most shared file
 * systems: not on BeeGFS as it comes, on Lustre with localflock, on NFS with local_lock. There
 * whoever holds PATH also keeps PATH.lease, a line that names him and counts on. Somebody else who
 * gets the flock, and finds a lease of another host, watches it: it counts on, and the lock is
 * held; or it stands still for `patience` seconds by the watcher's own clock, and is void. No two
 * clocks are compared. A holder that was paused for longer than that finds another one's lease, and
 * has lost the lock.
 *
 * What a process has watched counts when it tries again, so that nobody has to block. */
#ifndef CAIRN_BASE_LOCK_H
#define CAIRN_BASE_LOCK_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>

typedef struct cairn_lock cairn_lock;

/* CAIRN_E_BUSY   somebody holds it; the text says who, if he has said so
 * CAIRN_E_AGAIN  it was held by somebody on another host, and whether he lives is not known yet:
 *                try again, at least twice a second
 * patience: the same for all who use this path. */
cairn_status cairn_lock_take(cairn_lock **out, const char *path, double patience, cairn_error *error);
/* For who has the flock of `file`, which is PATH, by himself: the lease that goes with it, if one
 * is needed. The same answers. Releasing it leaves the flock alone. */
cairn_status cairn_lock_join(cairn_lock **out, int file, const char *path, double patience, cairn_error *error);
/* Another one has taken it over. Asks the file system only if the lease was not renewed of late. */
bool cairn_lock_is_lost(cairn_lock *lock);
/* Safe with NULL. */
void cairn_lock_release(cairn_lock *lock);
/* Looks without taking or waiting. CAIRN_OK: the lock is free; otherwise as cairn_lock_take.
 * `holder` gets the holder's description of itself, or "". */
cairn_status cairn_lock_probe(const char *path, double patience, char *holder, size_t bytes);

/* For DIR/lock, and for the logs of acceptors, whose places others are to take soon. */
#define CAIRN_LOCK_DIR_PATIENCE 16.0
#define CAIRN_LOCK_LOG_PATIENCE 4.0

/* The text of PATH: "process PID on HOST". */
#define CAIRN_LOCK_TEXT_BYTES 160

#endif
