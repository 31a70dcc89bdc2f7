#include "foundation/os/host/space.h"

#include "foundation/arch/core.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/memory/available.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/dqblk_xfs.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/quota.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#define QUOTA_BLOCK_BYTES 1024
#define ZFS_TYPE          0x2fc12fc1U
#define BTRFS_TYPE        0x9123683eU
#define OVERLAY_TYPE      0x794c7630U

static const cairn_space_amount unlimited = {.free = CAIRN_SPACE_UNLIMITED, .total = CAIRN_SPACE_UNLIMITED};

/* Kernels before 5.14, and containers that filter the newer call, need the name of the device. */
static bool ask_quota(int fd, dev_t device, unsigned command, unsigned type, unsigned id, void *answer)
{
    const unsigned request = command << SUBCMDSHIFT | type;
    char path[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES] = "";

    if (syscall(CAIRN_SYS_QUOTACTL_FD, fd, request, id, answer) == 0) {
        return true;
    }
    if (errno != ENOSYS && errno != EPERM) {
        return false;
    }
    (void)snprintf(path, sizeof path, "/sys/dev/block/%u:%u", major(device), minor(device));
    const char *name = readlink(path, target, sizeof target - 1) > 0 ? strrchr(target, '/') : NULL;

    return name != NULL && syscall(SYS_quotactl, request, cairn_path_join(path, "/dev", name + 1), id, answer) == 0;
}

/* A soft limit refuses writes only after its grace period. 0 is no limit. */
static uint64_t enforced_limit(uint64_t hard, uint64_t soft, uint64_t grace_end)
{
    return soft != 0 && grace_end != 0 && grace_end <= cairn_wall_ms() / 1000 ? soft : hard;
}

static void lower(cairn_space_amount *amount, uint64_t total, uint64_t used, cairn_space_limit limit)
{
    const uint64_t left = total > used ? total - used : 0;

    if (total != 0 && left < amount->free) {
        *amount = (cairn_space_amount){.free = left, .total = total, .limit = limit};
    }
}

static void apply_quota(int fd, dev_t device, cairn_space_limit limit, unsigned id, cairn_disk_space *space)
{
    struct dqblk quota = {0};

    if (ask_quota(fd, device, Q_GETQUOTA, limit == CAIRN_SPACE_USER ? USRQUOTA : GRPQUOTA, id, &quota)) {
        lower(&space->bytes,
              enforced_limit(quota.dqb_bhardlimit, quota.dqb_bsoftlimit, quota.dqb_btime) * QUOTA_BLOCK_BYTES,
              quota.dqb_curspace, limit);
        lower(&space->files, enforced_limit(quota.dqb_ihardlimit, quota.dqb_isoftlimit, quota.dqb_itime),
              quota.dqb_curinodes, limit);
    }
}

/* Only root may read a project's quota, but statfs shows it in place of the disk. Its size then
 * differs from that of the first directory above which is outside the project. */
static bool shows_project(int fd, const char *directory, const struct statfs *inside)
{
    struct fsxattr attributes = {0};
    struct statfs outside;
    char path[CAIRN_PATH_BYTES];

    if (ioctl(fd, FS_IOC_FSGETXATTR, &attributes) != 0 || (attributes.fsx_xflags & FS_XFLAG_PROJINHERIT) == 0 ||
        realpath(directory, path) == NULL) {
        return false;
    }
    while (strcmp(path, "/") != 0 && statfs(cairn_path_parent(path, path), &outside) == 0 &&
           outside.f_type == inside->f_type) {
        if (outside.f_blocks != inside->f_blocks) {
            return outside.f_blocks > inside->f_blocks;
        }
    }
    return false;
}

/* A file system may count usage without enforcing the limits, and none binds root. */
static void apply_quotas(int fd, cairn_disk_space *space)
{
    struct fs_quota_statv state = {.qs_version = FS_QSTATV_VERSION1};
    struct stat about;

    if (geteuid() == 0 || fstat(fd, &about) != 0 || !ask_quota(fd, about.st_dev, Q_XGETQSTATV, USRQUOTA, 0, &state)) {
        return;
    }
    if ((state.qs_flags & FS_QUOTA_UDQ_ENFD) != 0) {
        apply_quota(fd, about.st_dev, CAIRN_SPACE_USER, geteuid(), space);
    }
    if ((state.qs_flags & FS_QUOTA_GDQ_ENFD) != 0) {
        apply_quota(fd, about.st_dev, CAIRN_SPACE_GROUP, (about.st_mode & S_ISGID) != 0 ? about.st_gid : getegid(),
                    space);
    }
}

/* Beyond this limit a write does not fail: the kernel kills the job. */
static void apply_memory(cairn_space_amount *bytes)
{
    const cairn_memory_group group = cairn_memory_group_find("");
    const cairn_memory_bounds bounds = cairn_memory_bounds_read("", &group);

    for (size_t i = 0; i < bounds.count; i++) {
        if (bounds.of[i].kind == CAIRN_BOUND_RESIDENT) {
            lower(bytes, bounds.of[i].limit, bounds.of[i].limit - bounds.of[i].left, CAIRN_SPACE_MEMORY);
        }
    }
}

static int open_nearest(char path[static CAIRN_PATH_BYTES])
{
    for (;;) {
        const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (fd >= 0 || errno != ENOENT || strcmp(path, ".") == 0 || strcmp(path, "/") == 0) {
            return fd;
        }
        (void)cairn_path_parent(path, path);
    }
}

bool cairn_space_read(const char *directory, cairn_disk_space *space)
{
    char path[CAIRN_PATH_BYTES];
    struct statfs about;

    *space = (cairn_disk_space){.bytes = unlimited, .files = unlimited, .may_hide_quotas = true};
    (void)snprintf(path, sizeof path, "%s", directory);
    int fd = open_nearest(path);

    if (fd < 0 || fstatfs(fd, &about) != 0) {
        cairn_close(&fd);
        return false;
    }
    const uint32_t type = (uint32_t)about.f_type;
    const uint64_t block = (uint64_t)(about.f_frsize != 0 ? about.f_frsize : about.f_bsize);
    const cairn_space_limit limit = shows_project(fd, path, &about) ? CAIRN_SPACE_PROJECT : CAIRN_SPACE_DISK;

    if (about.f_blocks != 0) {
        space->bytes = (cairn_space_amount){about.f_bavail * block, about.f_blocks * block, limit};
    }
    /* Some file systems without a limit report their files as the total, and none as free. */
    if (about.f_files != 0 && (about.f_ffree != 0 || cairn_fs_kind_of(type) == CAIRN_FS_LOCAL)) {
        space->files = (cairn_space_amount){about.f_ffree, about.f_files, limit};
    }
    space->may_hide_quotas =
        cairn_fs_kind_of(type) != CAIRN_FS_LOCAL || type == ZFS_TYPE || type == BTRFS_TYPE || type == OVERLAY_TYPE;
    apply_quotas(fd, space);
    if (type == CAIRN_FS_TMPFS) {
        apply_memory(&space->bytes);
    }
    cairn_close(&fd);
    return true;
}

const char *cairn_space_limit_name(cairn_space_limit limit)
{
    static const char *const names[] = {[CAIRN_SPACE_DISK] = "the disk",
                                        [CAIRN_SPACE_USER] = "the user's quota",
                                        [CAIRN_SPACE_GROUP] = "the group's quota",
                                        [CAIRN_SPACE_PROJECT] = "the project's quota",
                                        [CAIRN_SPACE_MEMORY] = "the job's memory"};

    return names[limit];
}
