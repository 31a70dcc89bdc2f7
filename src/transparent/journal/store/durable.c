/* Syncs the program's files, one by one or with their whole file system.
 *
 * A snapshot may count only when the files that it relies on are durable. The usual way is an fsync
 * of each (jn_sync_path). For many files one syncfs is faster, but it is trusted only on ext4, XFS
 * and Btrfs (jn_flush_local_volume). It does not say which file has failed, so jn_check_writeback
 * then asks each. A file that cannot be opened, as with the mode 0, leaves no choice but syncfs. */
#include "foundation/os/durable.h"

#include "foundation/os/file.h"
#include "transparent/journal/store/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FS_EXT4  0xef53U
#define FS_XFS   0x58465342U
#define FS_BTRFS 0x9123683eU

/* Opens the nearest directory above a path that is on this device. Returns -1 if there is none. */
static int open_above(const char *path, uint64_t device)
{
    char *above = jn_copy(path);
    int fd = -1;

    for (char *slash; above != NULL && fd < 0 && (slash = strrchr(above, '/')) != NULL;) {
        struct stat about;

        *slash = '\0';
        fd = jn_open(slash == above ? "/" : above, O_RDONLY | O_DIRECTORY);
        if (fd >= 0 && (fstat(fd, &about) != 0 || about.st_dev != device)) {
            cairn_close(&fd);
        }
    }
    free(above);
    return fd;
}

int jn_sync_volume(const char *path, uint64_t device)
{
    int fd = open_above(path, device);

    if (fd < 0) {
        return ENOENT;
    }
    const int failure = syncfs(fd) != 0 ? errno : 0;

    cairn_close(&fd);
    return failure;
}

bool jn_flush_local_volume(const char *path, uint64_t device)
{
    int fd = open_above(path, device);
    const uint32_t type = cairn_fs_type(fd);
    const bool is_flushed = (type == FS_EXT4 || type == FS_XFS || type == FS_BTRFS) && syncfs(fd) == 0;

    cairn_close(&fd);
    return is_flushed;
}

/* sync_file_range reports an error of the file's writeback, and costs no flush of the disk. If it
 * gives no such answer, the file is synced after all. */
int jn_check_writeback(const char *path)
{
    int fd = jn_open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    const int failure = fd < 0 || sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE) != 0 ? errno : 0;
    const bool is_write_error = failure == EIO || failure == ENOSPC || failure == EDQUOT;
    const bool is_checked = fd >= 0 && (failure == 0 || is_write_error);

    cairn_close(&fd);
    return is_checked ? failure : jn_sync_path(path);
}

int jn_sync_path(const char *path)
{
    jn_state state;
    int failure = jn_look(path, &state);

    if (failure != 0 || !(S_ISREG(state.mode) || S_ISDIR(state.mode))) {
        return failure;
    }
    int fd = jn_open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0) {
        return jn_sync_volume(path, state.device);
    }
    failure = cairn_sync_descriptor(fd);
    cairn_close(&fd);
    /* A call may have tried in vain to change a directory on a read-only file system. */
    return failure == EROFS && S_ISDIR(state.mode) ? 0 : failure;
}
