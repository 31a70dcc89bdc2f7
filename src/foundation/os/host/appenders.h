/* Keeps other processes from appending to a file. No system call shortens a file only if it has not
 * grown, so whoever takes bytes back excludes the others from its last look at the size until the
 * truncation. The journal and the supervisor's output both do it in this way. */
#ifndef CAIRN_OS_HOST_APPENDERS_H
#define CAIRN_OS_HOST_APPENDERS_H

#include <stdbool.h>

#define CAIRN_APPEND_LOCK_SECONDS 2.0

/* All runs write their output under a lock on a byte far beyond the file's end, which also makes an
 * append atomic on NFS. Returns false if another process has held the lock for `seconds`; a file
 * system without locks counts as locked. Closing any descriptor of the file releases it too. */
bool cairn_append_lock(int fd, double seconds);
void cairn_append_unlock(int fd);

/* The processes that cannot append while the file is locked. */
typedef enum cairn_excluded {
    CAIRN_EXCLUDED_NOBODY,  /* another process has a lock, and may be appending */
    CAIRN_EXCLUDED_RUNS,    /* only those with cairn_append_lock: the kernel has refused a lease */
    CAIRN_EXCLUDED_LOCKERS, /* also those with flock; a network file system offers no more */
    CAIRN_EXCLUDED_ALL      /* nothing else has the file open, and whoever opens it waits */
} cairn_excluded;

/* Waits up to `seconds` for others to close a local file. `fd` is open for writing. This process
 * must not open the file again before cairn_appenders_admit, which follows after any result. */
cairn_excluded cairn_appenders_exclude(int fd, double seconds);
void cairn_appenders_admit(int fd);

/* Whether appends from two hosts may overwrite each other in that file. */
bool cairn_appenders_may_collide(int fd);
/* Excludes the others well enough to shorten a log, which a process that only reads it does not
 * prevent. False: that is impossible, and nothing is held.
 * `has_siblings`: the caller is a task of an array. */
bool cairn_appenders_keep_out(int fd, bool has_siblings);

#endif
