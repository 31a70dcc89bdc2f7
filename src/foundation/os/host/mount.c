#include "foundation/os/host/mount.h"

#include "foundation/os/file.h"
#include "foundation/os/host/beegfs.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/lustre.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define FS_GPFS     0x47504653U
#define TABLE_BYTES (64 << 20)

/* The last field of a device's line in mountinfo, or NULL. It changes the table. */
static char *find_options(char *table, dev_t device)
{
    char wanted[32];
    char *rest = NULL;

    (void)snprintf(wanted, sizeof wanted, " %u:%u ", major(device), minor(device));
    for (char *line = strtok_r(table, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
        if (strstr(line, wanted) != NULL) {
            return strrchr(line, ' ') + 1;
        }
    }
    return NULL;
}

/* NFS always shows local_lock, also for the option nolock. Lustre shows flock or localflock. */
static cairn_lock_reach reach_by_options(int fd)
{
    cairn_lock_reach reach = CAIRN_LOCKS_UNKNOWN;
    struct stat about;
    char *table = NULL;
    char *rest = NULL;

    if (fstat(fd, &about) != 0 ||
        cairn_file_read("/proc/self/mountinfo", TABLE_BYTES, &table, NULL, NULL) != CAIRN_OK) {
        return reach;
    }
    char *options = find_options(table, about.st_dev);

    for (const char *option = options == NULL ? NULL : strtok_r(options, ",", &rest); option != NULL;
         option = strtok_r(NULL, ",", &rest)) {
        if (strcmp(option, "local_lock=none") == 0 || strcmp(option, "local_lock=flock") == 0 ||
            strcmp(option, "flock") == 0) {
            reach = CAIRN_LOCKS_EVERYWHERE;
        } else if (strcmp(option, "local_lock=all") == 0 || strcmp(option, "local_lock=posix") == 0 ||
                   strcmp(option, "localflock") == 0) {
            reach = CAIRN_LOCKS_ONE_HOST;
        }
    }
    free(table);
    return reach;
}

cairn_lock_reach cairn_lock_reach_of(int fd)
{
    const uint32_t type = cairn_fs_type(fd);
    struct flock probe = {.l_type = F_RDLCK, .l_len = 1};

    if (fcntl(fd, F_OFD_GETLK, &probe) != 0) {
        return CAIRN_LOCKS_ABSENT;
    }
    if (cairn_fs_kind_of(type) == CAIRN_FS_LOCAL || type == FS_GPFS || type == CAIRN_FS_CEPH) {
        return CAIRN_LOCKS_EVERYWHERE;
    }
    if (type == CAIRN_FS_BEEGFS && cairn_beegfs_has_local_locks(CAIRN_BEEGFS_PROC)) {
        return CAIRN_LOCKS_ONE_HOST;
    }
    return type == CAIRN_FS_NFS || type == CAIRN_FS_LUSTRE ? reach_by_options(fd) : CAIRN_LOCKS_UNKNOWN;
}
