#include "foundation/os/host/filesystem.h"

#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/beegfs.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#define FUSE_UNKNOWN_INODE UINT32_MAX
#define STALE_WAITS        2 /* the kernel and the daemon each have a cache */

uint32_t cairn_fs_type(int fd)
{
    struct statfs about;

    return fstatfs(fd, &about) == 0 ? (uint32_t)about.f_type : 0;
}

uint32_t cairn_fs_type_at(const char *path)
{
    struct statfs about;

    return statfs(path, &about) == 0 ? (uint32_t)about.f_type : 0;
}

/* The numbers are spelled out, since linux/magic.h lacks many of them. */
cairn_fs_kind cairn_fs_kind_of(uint32_t type)
{
    switch (type) {
    case CAIRN_FS_EXT:
    case CAIRN_FS_XFS:
    case 0x9123683e: /* btrfs */
    case 0xf2f52010: /* F2FS */
    case 0x2fc12fc1: /* ZFS */
    case 0xca451a4e: /* bcachefs */
    case 0x858458f6: /* ramfs */
    case 0x958458f6: /* hugetlbfs */
    case CAIRN_FS_OVERLAY:
    case CAIRN_FS_TMPFS:
        return CAIRN_FS_LOCAL;
    case 0x62656572: /* sysfs */
    case 0x0027e0eb: /* cgroup */
    case 0x63677270: /* cgroup2 */
    case 0x1cd1:     /* devpts */
    case 0x64626720: /* debugfs */
    case 0x74726163: /* tracefs */
    case 0x73636673: /* securityfs */
    case 0xf97cff8c: /* selinuxfs */
    case 0x07655821: /* resctrl */
    case CAIRN_FS_MQUEUE:
    case CAIRN_FS_PROC:
        return CAIRN_FS_VIRTUAL;
    default:
        return CAIRN_FS_OTHER;
    }
}

/* The upper layer of an overlay is ext4 or XFS as a rule. */
bool cairn_fs_overwrites_in_place(uint32_t type)
{
    return type == CAIRN_FS_EXT || type == CAIRN_FS_XFS || type == CAIRN_FS_OVERLAY || type == CAIRN_FS_TMPFS;
}

/* NFS checks its cache of a directory's names when the directory is opened. */
void cairn_fs_refresh(int base, const char *directory)
{
    int fd = openat(base, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    cairn_close(&fd);
}

/* Makes the client ask its server whether a cached name still exists. NFS decides that by the time
 * of the directory, and by a word that Linux may leave uninitialised (d_time). So it can confirm a
 * removed name for as long as the file has another link.
 *
 * NFS always asks for a call that would create the name. A hard link to a directory is such a call,
 * and never succeeds. The statx comes first because an odd d_time counts as a delegation, which
 * makes the client skip one request. */
static void look_up_anew(int base, const char *path)
{
    struct statx about;

    if (statx(base, path, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, STATX_TYPE, &about) == 0) {
        (void)!linkat(AT_FDCWD, "/", base, path, 0);
    }
}

/* Opening is not enough for NFS with `nocto`, and statx is not for sshfs. */
void cairn_fs_revalidate(int base, const char *path)
{
    const int flags = AT_SYMLINK_NOFOLLOW | AT_STATX_FORCE_SYNC;
    struct statx about;

    look_up_anew(base, path);
    if (statx(base, path, flags, STATX_BASIC_STATS, &about) != 0 || !S_ISREG(about.stx_mode)) {
        return;
    }
    int fd = openat(base, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

    (void)statx(base, path, flags, STATX_BASIC_STATS, &about);
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    cairn_close(&fd);
}

/* The daemon of a FUSE file system has caches of its own. Those of GlusterFS and MooseFS last for
 * a second, as the kernel's do by default. BeeGFS trusts the name of a directory for as long. */
double cairn_fs_cache_seconds(const char *path)
{
    const uint32_t type = cairn_fs_type_at(path);

    return type == CAIRN_FS_FUSE || type == CAIRN_FS_BEEGFS ? 1.1 : 0;
}

bool cairn_fs_outwait_stale_name(const char *path, int *waits)
{
    char parent[CAIRN_PATH_BYTES];
    const int failure = errno;
    const bool may_be_stale = (failure == ENOENT || failure == ESTALE) && *waits < STALE_WAITS;
    const double seconds = may_be_stale ? cairn_fs_cache_seconds(cairn_path_parent(parent, path)) : 0;

    if (seconds > 0) {
        cairn_sleep(seconds);
        ++*waits;
    }
    errno = failure;
    return seconds > 0;
}

int cairn_fs_create(const char *path, int flags, mode_t mode)
{
    int waits = 0;
    int fd;

    do {
        fd = (int)TEMP_FAILURE_RETRY(open(path, flags | O_CREAT | O_CLOEXEC, mode));
    } while (fd < 0 && cairn_fs_outwait_stale_name(path, &waits));
    return fd;
}

/* Unless a file system gives libfuse its own numbers, as GlusterFS and MooseFS do and sshfs does
 * not, libfuse counts the names that were looked up, and lists them without a number. */
bool cairn_fs_invents_inodes(const char *directory)
{
    bool invents = false;

    if (cairn_fs_type_at(directory) == CAIRN_FS_FUSE) {
        cairn_dir dir = cairn_dir_open(directory);
        const struct dirent *first = dir.stream != NULL ? readdir(dir.stream) : NULL;

        invents = first != NULL && first->d_ino == FUSE_UNKNOWN_INODE;
        cairn_dir_close(&dir);
    }
    return invents;
}

/* The kernel makes a directory in sysfs for each mounted file system of most types, and does not
 * soon use its inode again. Returns that inode, or 0. */
static uint64_t sysfs_inode(dev_t device)
{
    static const char *const types[] = {"ext4", "xfs", "f2fs"};
    char path[CAIRN_PATH_BYTES];
    char disk[CAIRN_PATH_BYTES] = "";
    struct stat about;

    (void)cairn_path_format(path, NULL, "/sys/%s/%u:%u", major(device) == 0 ? "class/bdi" : "dev/block", major(device),
                            minor(device));
    if (major(device) == 0) { /* NFS and FUSE */
        return stat(path, &about) == 0 ? about.st_ino : 0;
    }
    const char *name = readlink(path, disk, sizeof disk - 1) > 0 ? strrchr(disk, '/') : NULL;

    for (size_t i = 0; name != NULL && i < CAIRN_COUNT_OF(types); i++) {
        if (cairn_path_format(path, NULL, "/sys/fs/%s%s", types[i], name) == CAIRN_OK && stat(path, &about) == 0) {
            return about.st_ino;
        }
    }
    return 0;
}

uint64_t cairn_fs_mount_id(const char *path)
{
    struct stat about;

    return stat(path, &about) != 0 ? 0 : (((sysfs_inode(about.st_dev) << 32) ^ about.st_dev) % INT64_MAX) + 1;
}

/* Most types derive f_fsid from their UUID, but XFS and F2FS put the device number there. */
uint64_t cairn_fs_lasting_id(const char *path)
{
    struct statfs about;
    uint64_t id = 0;

    if (statfs(path, &about) == 0) {
        memcpy(&id, &about.f_fsid, sizeof id);
    }
    return id > UINT32_MAX ? id : 0;
}
