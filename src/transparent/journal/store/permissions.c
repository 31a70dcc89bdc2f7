/* The job may have made its directories unreadable. An undo lends itself the owner's permissions,
 * and sets the modes that the directories are to have when it has finished. */
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "transparent/journal/store/disk.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NEEDED (S_IRUSR | S_IXUSR)

static bool change_mode(int fd, uint32_t mode)
{
    char link[64];

    (void)snprintf(link, sizeof link, JN_PROC "/thread-self/fd/%d", fd);
    return chmod(link, mode & 07777) == 0;
}

bool jn_lend_permissions(jn_disk *disk, const char *path, uint32_t mode)
{
    struct stat about;

    if (!disk->lends || (disk->lent_count == 0 && (mode & NEEDED) == NEEDED)) {
        return false;
    }
    int fd = jn_open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW);
    bool is_lent = fd >= 0 && fstat(fd, &about) == 0 && about.st_uid == geteuid();

    for (size_t i = 0; is_lent && i < disk->lent_count; i++) {
        if (disk->lent[i].device == about.st_dev && disk->lent[i].inode == about.st_ino) {
            disk->lent[i].mode = mode;
            cairn_close(&fd);
            return change_mode(disk->lent[i].fd, mode | NEEDED);
        }
    }
    is_lent = is_lent && (mode & NEEDED) != NEEDED &&
              CAIRN_RESERVE(disk->lent, disk->lent_capacity, disk->lent_count + 1) && change_mode(fd, mode | NEEDED);
    if (is_lent) {
        disk->lent[disk->lent_count++] = (jn_lent){fd, mode, about.st_dev, about.st_ino};
    } else {
        cairn_close(&fd);
    }
    return is_lent;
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
