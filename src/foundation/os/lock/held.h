/* A lock that this process holds. lock.c takes and releases it, renew.c keeps it, and fence.c has what
 * its holder does so as not to write after a takeover. */
#ifndef CAIRN_OS_LOCK_HELD_H
#define CAIRN_OS_LOCK_HELD_H

#include "foundation/os/lock.h"
#include "foundation/os/lock/lease.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

struct cairn_lock {
    char path[CAIRN_PATH_BYTES];      /* absolute, since a program may change its directory */
    char directory[CAIRN_PATH_BYTES]; /* of the lease */
    double timeout, period;
    int file;
    uint64_t home[2]; /* the device and the inode of the directory that has PATH */
    bool has_flock;
    atomic_bool is_lost;
    pthread_t thread;
    bool has_thread;

    pthread_mutex_t mutex; /* guards what follows */
    pthread_cond_t wake;
    bool is_ending;
    cairn_lease_name lease; /* as it is named now; id 0: there is none */
    double renewed;         /* when the last successful renewal began */
    bool is_removed;        /* the user has removed PATH and the lease */
    bool has_stage;
    void (*on_loss)(void *context); /* NULL: the lock is not guarded */
    void *context;
};

/* Take and release the mutex. The guard's handler waits for a renewal, so it is blocked meanwhile. */
void cairn_lock_enter(cairn_lock *lock, sigset_t *mask);
void cairn_lock_leave(cairn_lock *lock, const sigset_t *mask);

/* These three need the mutex once the thread runs. */

/* Renames the lease to `next` with a higher count. Returns 0 or an errno, and notes a loss. */
int cairn_lock_renew_as(cairn_lock *lock, cairn_lease_name next);
bool cairn_lock_is_overdue(const cairn_lock *lock);
/* Does not return if the lock is guarded and lost. */
void cairn_lock_end_if_lost(cairn_lock *lock);

cairn_status cairn_lock_start_renewing(cairn_lock *lock, cairn_error *error);
void cairn_lock_stop_renewing(cairn_lock *lock);
/* Fails with CAIRN_E_STATE, naming the new holder. */
cairn_status cairn_lock_fail_lost(const cairn_lock *lock, cairn_error *error);
void cairn_lock_remove_stage(cairn_lock *lock);

#endif
