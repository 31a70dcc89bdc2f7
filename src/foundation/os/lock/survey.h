/* Decides whether the holder of a lock is alive, for those who take the lock and those who probe it. */
#ifndef CAIRN_OS_LOCK_SURVEY_H
#define CAIRN_OS_LOCK_SURVEY_H

#include "foundation/os/lock.h"
#include "foundation/os/lock/lease.h"

typedef enum cairn_flock_result { FLOCK_ABSENT, FLOCK_FREE, FLOCK_BUSY } cairn_flock_result;

typedef struct cairn_lock_survey {
    char holder[CAIRN_LOCK_TEXT_BYTES]; /* the first line of PATH */
    cairn_flock_result flock;
    cairn_lease_name self;

    bool has_directory;
    char name[LEASE_NAME_BYTES]; /* of the lease; "": there is none */
    cairn_lease_name lease;      /* zeros unless the name has a known format */

    bool has_expired;   /* the holder is silent, and may be alive */
    bool is_flock_only; /* nothing but its flock shows that there is a holder */
} cairn_lock_survey;

/* Opens PATH for cairn_lock_look. Returns -1 with errno set. */
int cairn_lock_open(const char *path, int flags);
/* Tries `operation`, LOCK_EX or LOCK_SH, on `file`, which is PATH, and looks at the leases. An
 * exclusive flock is kept. CAIRN_OK: the holder is gone, and a flock that is busy has outlived it.
 * Otherwise as cairn_lock_take; `error` is set only for failures of I/O. */
cairn_status cairn_lock_look(cairn_lock_survey *survey, const char *path, int file, int operation, double timeout,
                             cairn_error *error);
/* Drops what this process has seen of the leases of a path. */
void cairn_lock_forget(const char *path);

#endif
