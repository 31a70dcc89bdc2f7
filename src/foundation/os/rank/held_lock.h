/* The locks that a program holds through a descriptor, as /proc/PID/fdinfo/FD lists them. */
#ifndef CAIRN_OS_HELD_LOCK_H
#define CAIRN_OS_HELD_LOCK_H

#include <fcntl.h>
#include <stdbool.h>

enum { CAIRN_HELD_FLOCK = -1, CAIRN_HELD_LEASE = -2 };

typedef struct cairn_held_lock {
    int command; /* F_SETLK, F_OFD_SETLK, or one of the above */
    struct flock range;
} cairn_held_lock;

/* Parses the next lock in the text of that file, and moves *info. A NULL text has none. */
bool cairn_held_lock_next(const char **info, cairn_held_lock *lock);

#endif
