#include "foundation/os/host/appenders.h"

#include "foundation/os/host/beegfs.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/mount.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

#define LOCKED_BYTE   ((off_t)1 << 62)
#define PAUSE_SECONDS 0.002
#define LEASE_SECONDS 0.25 /* for a reader such as grep to close the file */

/* It is a lock of the process, because tasks may have inherited one description of the file. */
static bool set_lock(int fd, short type)
{
    return fcntl(fd, F_SETLK, &(struct flock){.l_type = type, .l_start = LOCKED_BYTE, .l_len = 1}) == 0;
}

bool cairn_append_lock(int fd, double seconds)
{
    const double deadline = cairn_monotonic() + seconds;

    while (!set_lock(fd, F_WRLCK) && (errno == EAGAIN || errno == EACCES)) {
        if (cairn_monotonic() >= deadline) {
            return false;
        }
        cairn_sleep(PAUSE_SECONDS);
    }
    return true;
}

void cairn_append_unlock(int fd)
{
    (void)set_lock(fd, F_UNLCK);
}

/* The kernel announces by a signal that another process waits for the lease. SIGURG is ignored. */
static bool take_lease(int fd, double seconds)
{
    const double deadline = cairn_monotonic() + seconds;
    char path[CAIRN_PATH_BYTES];

    if (fcntl(fd, F_SETSIG, SIGURG) != 0) {
        return false;
    }
    while (fcntl(fd, F_SETLEASE, F_WRLCK) != 0) {
        /* Only the owner gets one. If this user cannot open the file, neither can its other jobs. */
        if (errno == EACCES) {
            return access(cairn_proc_path(path, getpid(), "fd/%d", fd), W_OK) != 0;
        }
        if (errno != EAGAIN || cairn_monotonic() >= deadline) {
            return false;
        }
        cairn_sleep(PAUSE_SECONDS);
    }
    return true;
}

/* NFS turns a flock into a lock of all bytes. It conflicts with the caller's own lock of one byte,
 * and then takes its place. */
static bool take_flock(int fd)
{
    if (flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) {
        return true;
    }
    cairn_append_unlock(fd);
    return flock(fd, LOCK_EX | LOCK_NB) == 0;
}

static bool is_local(int fd)
{
    return cairn_fs_kind_of(cairn_fs_type(fd)) == CAIRN_FS_LOCAL;
}

cairn_excluded cairn_appenders_exclude(int fd, double seconds)
{
    if (!cairn_append_lock(fd, CAIRN_APPEND_LOCK_SECONDS)) {
        return CAIRN_EXCLUDED_NOBODY;
    }
    if (is_local(fd)) {
        return take_lease(fd, seconds) ? CAIRN_EXCLUDED_ALL : CAIRN_EXCLUDED_RUNS;
    }
    return take_flock(fd) ? CAIRN_EXCLUDED_LOCKERS : CAIRN_EXCLUDED_NOBODY;
}

void cairn_appenders_admit(int fd)
{
    if (is_local(fd)) {
        (void)fcntl(fd, F_SETLEASE, F_UNLCK);
    } else {
        (void)flock(fd, LOCK_UN);
    }
    cairn_append_unlock(fd);
}

bool cairn_appenders_may_collide(int fd)
{
    const uint32_t type = cairn_fs_type(fd);

    return type == CAIRN_FS_NFS || type == CAIRN_FS_FUSE || type == CAIRN_FS_BEEGFS || type == CAIRN_FS_CEPH;
}

bool cairn_appenders_keep_out(int fd, bool has_siblings)
{
    const cairn_excluded excluded = cairn_appenders_exclude(fd, LEASE_SECONDS);
    /* Where appends collide, one that takes no lock and comes at this moment would be overwritten by
     * any write of the program's too. */
    const bool all_lock = cairn_appenders_may_collide(fd) && !has_siblings;

    if (excluded == CAIRN_EXCLUDED_ALL || (excluded == CAIRN_EXCLUDED_LOCKERS && all_lock)) {
        return true;
    }
    cairn_appenders_admit(fd);
    return false;
}
