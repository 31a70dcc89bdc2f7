#include "foundation/os/host/appenders.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host/beegfs.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/mount.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/os/uses/uses.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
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

/* A descriptor that shares the caller's position is the caller's own open file. */
static bool is_other_writer(pid_t pid, const char *path, off_t position)
{
    char name[CAIRN_PATH_BYTES];

    CAIRN_USES_EACH(use, pid, CAIRN_USES_DESCRIPTORS) {
        char line[64] = "";
        const char *rest = line;

        if (strcmp(use.path, path) != 0 || !cairn_use_is_open_for(&use, S_IWUSR)) {
            continue;
        }
        (void)cairn_file_read_line(cairn_proc_path(name, pid, "fdinfo/%s", use.descriptors.name), line, sizeof line);
        if (!cairn_take_text(&rest, "pos:\t") || cairn_leading_i64(rest, -1) != position) {
            return true;
        }
    }
    return false;
}

/* A viewer such as `tail -f` prevents a lease too. The writers of another user's file may be hidden,
 * and a caller at position 0 cannot be told from one that has just opened the file. */
static bool has_only_viewers(int fd)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;
    const off_t position = lseek(fd, 0, SEEK_CUR);

    if (position <= 0 || fstat(fd, &about) != 0 || about.st_uid != geteuid() || !cairn_proc_fd_path(fd, path)) {
        return false;
    }
    CAIRN_PROC_EACH(pid) {
        if (is_other_writer(pid, path, position)) {
            return false;
        }
    }
    return true;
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
    if (excluded == CAIRN_EXCLUDED_RUNS && !has_siblings && has_only_viewers(fd)) {
        return true;
    }
    cairn_appenders_admit(fd);
    return false;
}
