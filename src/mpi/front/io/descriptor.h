/* The front's own descriptor of an MPI file, through which it moves the data.
 *
 * A client of NFS answers from its cache, and writes whole pages back, including stale copies of
 * other hosts' bytes. So on NFS the descriptor has O_DIRECT, which needs no alignment there. Unlike
 * the locks by which ROMIO and OMPIO bypass that cache, it works on every mount.
 *
 * Locks only protect the gaps that a sieve writes back (sieve.h). They belong to the descriptor, so
 * that they neither change the program's own locks nor end when it closes the file elsewhere. */
#ifndef CAIRN_MPI_DESCRIPTOR_H
#define CAIRN_MPI_DESCRIPTOR_H

#include "foundation/os/host/mount.h"

#include <stdbool.h>
#include <stdint.h>

typedef struct descriptor {
    int fd;           /* -1: the MPI below the front moves the data */
    const char *name; /* for messages */
    uint32_t type;    /* of the file system */
    cairn_lock_reach reach;
    bool can_read, can_write;
    bool may_sieve;  /* in writes: all ranks have locks, and no hint forbids it */
    bool is_dirty;   /* changed since the last sync */
    uint64_t epoch;  /* back_epoch when `type`, `reach` and `old_end` were found */
    int64_t old_end; /* no byte from here on existed at the last snapshot; INT64_MAX: not known */
} descriptor;

/* Opens a file that the MPI below the front has just opened under this name, which is kept. The
 * descriptor is -1 unless that is certainly the same file, and a regular one. */
descriptor descriptor_open(const char *name, bool writes);
/* These two return 0 or a value of errno, and accept a descriptor of -1. */
int descriptor_close(descriptor *d);
int descriptor_sync(descriptor *d);
/* posix_fallocate(3) from the start of the file. */
int descriptor_preallocate(descriptor *d, int64_t size);
/* Makes this host forget what it has cached of the file's size and bytes. */
void descriptor_refresh(const descriptor *d);
/* Call it before each access: a snapshot may have been taken, or the file may have moved. */
void descriptor_review(descriptor *d);

/* Returns the bytes that were moved. Fewer than wanted set *failure to a value of errno, unless a
 * read has met the end of the file. */
int64_t descriptor_move(descriptor *d, bool writes, char *data, int64_t offset, int64_t bytes, int *failure);

typedef enum lock_result { LOCK_TAKEN, LOCK_LEFT_OUT, LOCK_FAILED /* errno says why */ } lock_result;

/* For a sieve: keeps all other writers out of a range. It gives up if they stay. */
lock_result descriptor_lock_exclusive(const descriptor *d, int64_t offset, int64_t bytes);
/* For any other write: keeps sieves out, unless there can be none. */
lock_result descriptor_lock_shared(const descriptor *d, int64_t offset, int64_t bytes);
void descriptor_unlock(const descriptor *d, int64_t offset, int64_t bytes);

/* The pauses between attempts to take a lock. It begins as {0}. */
typedef struct lock_wait {
    double pause, total; /* in seconds */
} lock_wait;

/* Sleeps, and warns once if the wait is long. */
void lock_wait_pause(lock_wait *wait, const char *name);

/* The path in a name of MPI, which may say before a colon what kind of file system it is. */
const char *descriptor_path(const char *name);
/* Makes a client of NFS see the names that other hosts have made or removed beside this one. */
void descriptor_refresh_directory(const char *path);
/* MPI's error class for a value of errno, or for 0. */
int descriptor_error_class(int failure);

#endif
