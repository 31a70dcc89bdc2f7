/* Lets an undo into directories that the job has made unreadable, as by `chmod 0 out`.
 *
 * The user owns such a directory, so the undo *lends* it the permissions to read and to enter it,
 * and remembers the mode that it is to have. If the plan sets another mode meanwhile, that one is
 * remembered instead. jn_return_permissions sets these modes at the end. A directory is held by a
 * descriptor, since the undo may rename it. */
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "transparent/journal/store/disk.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NEEDED (S_IRUSR | S_IXUSR)

/* fchmod refuses a descriptor with O_PATH, so this goes through /proc. */
static bool change_mode(int fd, uint32_t mode)
{
    char link[64];

    (void)snprintf(link, sizeof link, JN_PROC "/thread-self/fd/%d", fd);
    return chmod(link, mode & 07777) == 0;
}

bool jn_lend_permissions(jn_disk *disk, const char *path, uint32_t mode)
{
    const bool is_readable = (mode & NEEDED) == NEEDED;
    struct stat about;

    if (!disk->lends || (disk->lent_count == 0 && is_readable)) {
        return false;
    }
    int fd = jn_open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW);

    if (fd < 0 || fstat(fd, &about) != 0 || about.st_uid != geteuid()) {
        cairn_close(&fd);
        return false;
    }
    for (size_t i = 0; i < disk->lent_count; i++) {
        if (disk->lent[i].device == about.st_dev && disk->lent[i].inode == about.st_ino) {
            disk->lent[i].mode = mode;
            cairn_close(&fd);
            return change_mode(disk->lent[i].fd, mode | NEEDED);
        }
    }
    if (is_readable || !CAIRN_RESERVE(disk->lent, disk->lent_capacity, disk->lent_count + 1) ||
        !change_mode(fd, mode | NEEDED)) {
        cairn_close(&fd);
        return false;
    }
    disk->lent[disk->lent_count++] = (jn_lent){fd, mode, about.st_dev, about.st_ino};
    return true;
}

void jn_return_permissions(jn_disk *disk)
{
    for (size_t i = 0; i < disk->lent_count; i++) {
        (void)change_mode(disk->lent[i].fd, disk->lent[i].mode);
        cairn_close(&disk->lent[i].fd);
    }
    free(disk->lent);
    disk->lent = NULL;
    disk->lent_count = disk->lent_capacity = 0;
    disk->lends = false;
}
