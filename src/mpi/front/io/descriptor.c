#include "mpi/front/io/descriptor.h"

#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "mpi/back.h"
#include "mpi/front/p2p/await.h"

#include <errno.h>
#include <fcntl.h>
#include <mpi.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SLICE_BYTES (64 << 20) /* of a system call: a snapshot cannot stop a thread during one */

#define FIRST_PAUSE_SECONDS   50e-6
#define LONGEST_PAUSE_SECONDS 0.02
#define SIEVE_WAIT_SECONDS    2.0 /* then the pieces are written one by one */
#define WARNING_SECONDS       20.0

/* ---------------------------------------------------------------- names */

const char *descriptor_path(const char *name)
{
    const char *colon = strchr(name, ':');
    const char *slash = strchr(name, '/');

    return colon == NULL || colon < name + 2 || (slash != NULL && slash < colon) ? name : colon + 1;
}

/* Some MPIs take a prefix as a part of the path. NULL: there are files of both names. */
static const char *find_path(const char *name)
{
    const char *path = descriptor_path(name);

    if (path == name || access(name, F_OK) != 0) {
        return path;
    }
    return access(path, F_OK) != 0 ? name : NULL;
}

void descriptor_refresh_directory(const char *path)
{
    char parent[CAIRN_PATH_BYTES];

    if (cairn_fs_type_at(cairn_path_parent(parent, path)) == CAIRN_FS_NFS) {
        cairn_fs_refresh(AT_FDCWD, parent);
    }
}

int descriptor_error_class(int failure)
{
    switch (failure) {
    case 0:
        return MPI_SUCCESS;
    case ENOSPC:
        return MPI_ERR_NO_SPACE;
    case EDQUOT:
        return MPI_ERR_QUOTA;
    default:
        return MPI_ERR_IO;
    }
}

/* ---------------------------------------------------------------- the file and its caches */

/* As the server has it. INT64_MAX after a failure. */
static int64_t present_size(int fd)
{
    struct statx about;

    return statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE | STATX_MTIME, &about) == 0
               ? (int64_t)about.stx_size
               : INT64_MAX;
}

/* Returns whether it has changed the flag. */
static bool set_direct(int fd, bool is_direct)
{
    const int flags = fcntl(fd, F_GETFL);

    return flags >= 0 && ((flags & O_DIRECT) != 0) != is_direct && fcntl(fd, F_SETFL, flags ^ O_DIRECT) == 0;
}

static void examine(descriptor *d)
{
    d->epoch = back_epoch();
    d->old_end = INT64_MAX;
    d->type = cairn_fs_type(d->fd);
    d->reach = d->can_write ? cairn_lock_reach_of(d->fd) : CAIRN_LOCKS_UNKNOWN;
    (void)set_direct(d->fd, d->type == CAIRN_FS_NFS);
}

void descriptor_review(descriptor *d)
{
    if (d->fd >= 0 && d->epoch != back_epoch()) {
        examine(d);
    }
}

static int open_path(const char *path, int mode)
{
    return (int)TEMP_FAILURE_RETRY(open(path, mode | O_CLOEXEC));
}

descriptor descriptor_open(const char *name, bool writes)
{
    descriptor d = {.fd = -1, .name = name, .can_write = writes};
    const char *path = find_path(name);
    struct stat about;

    if (path == NULL || stat(path, &about) != 0 || !S_ISREG(about.st_mode)) {
        return d;
    }
    d.fd = open_path(path, writes ? O_RDWR : O_RDONLY); /* a sieve and a shared lock need to read */
    d.can_read = d.fd >= 0;
    if (d.fd < 0 && writes) {
        d.fd = open_path(path, O_WRONLY);
    }
    if (d.fd >= 0) {
        examine(&d);
        d.old_end = writes ? present_size(d.fd) : INT64_MAX;
    }
    return d;
}

/* A network file system may report a failed write only now. */
int descriptor_close(descriptor *d)
{
    const int failure = d->fd < 0 || close(d->fd) == 0 || errno == EINTR ? 0 : errno;

    d->fd = -1;
    return failure;
}

int descriptor_sync(descriptor *d)
{
    if (d->fd >= 0 && d->is_dirty && fsync(d->fd) != 0 && errno != EINVAL) {
        return errno;
    }
    d->is_dirty = false;
    return 0;
}

/* The clients of parallel file systems keep their caches coherent. */
void descriptor_refresh(const descriptor *d)
{
    if (d->fd >= 0 && (d->type == CAIRN_FS_NFS || d->type == CAIRN_FS_FUSE)) {
        (void)present_size(d->fd);
        (void)posix_fadvise(d->fd, 0, 0, POSIX_FADV_DONTNEED);
    }
}

/* On NFS 3 the C library writes a byte into each block, which would take long without the cache.
 * Those pages must reach the server before other hosts write again. */
int descriptor_preallocate(descriptor *d, int64_t size)
{
    const bool was_direct = set_direct(d->fd, false);
    int failure;

    do {
        failure = posix_fallocate(d->fd, 0, size);
    } while (failure == EINTR);
    d->is_dirty = true;
    const int unsynced = was_direct ? descriptor_sync(d) : 0;

    (void)set_direct(d->fd, d->type == CAIRN_FS_NFS);
    return failure != 0 ? failure : unsynced;
}

int64_t descriptor_move(descriptor *d, bool writes, char *data, int64_t offset, int64_t bytes, int *failure)
{
    int64_t done = 0;

    while (done < bytes) {
        const size_t slice = (size_t)(bytes - done < SLICE_BYTES ? bytes - done : SLICE_BYTES);
        const ssize_t moved =
            writes ? pwrite(d->fd, data + done, slice, offset + done) : pread(d->fd, data + done, slice, offset + done);
        const int number = moved < 0 ? errno : 0;

        /* EINVAL: the run was resumed in this call, with the file on another file system. */
        if (number == EINTR || (number == EINVAL && cairn_fs_type(d->fd) != CAIRN_FS_NFS && set_direct(d->fd, false))) {
            continue;
        }
        if (moved <= 0) {
            *failure = number == 0 && writes ? EIO : number;
            break;
        }
        done += moved;
    }
    d->is_dirty = d->is_dirty || writes;
    /* After a cut, a write waits until all ranks have recorded. Only then is the old size final. */
    if (writes && done > 0 && d->old_end == INT64_MAX) {
        d->old_end = present_size(d->fd);
    }
    return done;
}

/* ---------------------------------------------------------------- locks */

void lock_wait_pause(lock_wait *wait, const char *name)
{
    const double before = wait->total;

    if (await_poll(BACK_ANY)) { /* the holder may need that before it can release the lock */
        return;
    }
    wait->pause = wait->pause <= 0 ? FIRST_PAUSE_SECONDS : wait->pause * 1.5;
    wait->pause = wait->pause < LONGEST_PAUSE_SECONDS ? wait->pause : LONGEST_PAUSE_SECONDS;
    wait->total += wait->pause;
    if (before < WARNING_SECONDS && wait->total >= WARNING_SECONDS) {
        cairn_notify(CAIRN_WARNING,
                     "rank %u: MPI-IO is still waiting for a lock on %s. If a host was lost, NFS 4 frees its locks "
                     "after about 90 s, and NFS 3 when the host has booted again",
                     back_rank(), name);
    }
    cairn_sleep(wait->pause);
}

/* It polls, since a client of NFS that blocks may sleep for 30 s beyond the lock's release.
 *
 * A lock up to the end of all offsets is no sieve's, and keeps sieves out by itself. It may be the
 * program's own, or that of the script which waits for the program, so nobody waits for it. */
static lock_result take(const descriptor *d, struct flock range, bool gives_up)
{
    lock_wait wait = {0};

    while (fcntl(d->fd, F_OFD_SETLK, &range) != 0) {
        struct flock holder = range;

        if (errno != EAGAIN && errno != EACCES && errno != EINTR) {
            cairn_notify(CAIRN_WARNING, "rank %u: MPI-IO cannot lock %s: %s", back_rank(), d->name, strerror(errno));
            return LOCK_FAILED;
        }
        if ((gives_up && wait.total > SIEVE_WAIT_SECONDS) ||
            (fcntl(d->fd, F_OFD_GETLK, &holder) == 0 && holder.l_type != F_UNLCK && holder.l_len == 0)) {
            return LOCK_LEFT_OUT;
        }
        lock_wait_pause(&wait, d->name);
    }
    return LOCK_TAKEN;
}

lock_result descriptor_lock_exclusive(const descriptor *d, int64_t offset, int64_t bytes)
{
    return take(d, (struct flock){.l_type = F_WRLCK, .l_start = offset, .l_len = bytes}, true);
}

/* Another opening of the file may sieve, so this does not depend on `may_sieve`. */
lock_result descriptor_lock_shared(const descriptor *d, int64_t offset, int64_t bytes)
{
    const struct flock range = {.l_type = d->can_read ? F_RDLCK : F_WRLCK, .l_start = offset, .l_len = bytes};

    return d->reach == CAIRN_LOCKS_EVERYWHERE ? take(d, range, false) : LOCK_LEFT_OUT;
}

void descriptor_unlock(const descriptor *d, int64_t offset, int64_t bytes)
{
    const struct flock range = {.l_type = F_UNLCK, .l_start = offset, .l_len = bytes};

    (void)TEMP_FAILURE_RETRY(fcntl(d->fd, F_OFD_SETLK, &range));
}
