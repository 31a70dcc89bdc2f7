#include "foundation/rundir/claim/author.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host/accounts.h"
#include "foundation/os/path.h"
#include "foundation/rundir/config.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#define FS_GROUP_MODE (S_ISGID | S_IWGRP)

bool cairn_author_sample(const char *dir, struct stat *sample)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_path_join(path, dir, ".cairn-owner-XXXXXX");
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const bool is_known = fstat(fd, sample) == 0;

    cairn_close(&fd);
    (void)unlink(path);
    return is_known;
}

/* Whether the file system gives this owner and these permissions even to a private file. */
static bool is_like_new_file(const char *path, const struct stat *file, mode_t permissions)
{
    char parent[CAIRN_PATH_BYTES];
    struct stat sample;

    return cairn_author_sample(cairn_path_parent(parent, path), &sample) && sample.st_dev == file->st_dev &&
           sample.st_uid == file->st_uid && (sample.st_mode & permissions) == permissions;
}

/* fsGroup opens a whole volume to one group, and marks its directories as setgid. With an access
 * control list, the group's bits may stand for anybody. */
static bool is_in_volume_of_group(const char *path, const struct stat *file)
{
    char above[CAIRN_PATH_BYTES];
    struct stat about;

    if (getxattr(path, "system.posix_acl_access", NULL, 0) > 0 || realpath(path, above) == NULL) {
        return false;
    }
    struct stat top = *file;

    while (strlen(above) > 1 && stat(cairn_path_parent(above, above), &about) == 0 && about.st_dev == file->st_dev) {
        top = about;
    }
    return (top.st_mode & FS_GROUP_MODE) == FS_GROUP_MODE && top.st_gid == file->st_gid;
}

static bool is_imposed(const char *path, const struct stat *file, mode_t permissions)
{
    return (permissions == S_IWGRP && is_in_volume_of_group(path, file)) || is_like_new_file(path, file, permissions);
}

cairn_status cairn_author_check(const char *path, const struct stat *file, cairn_error *error)
{
    const mode_t permissions = file->st_mode & (S_IWGRP | S_IWOTH);
    char other[CAIRN_ACCOUNT_TEXT_BYTES];

    if (file->st_uid != geteuid() && !is_like_new_file(path, file, 0)) {
        return cairn_fail(error, CAIRN_E_ACCESS, "%s belongs to another user", path);
    }
    if (permissions == 0 || cairn_config_flag(CONFIG_PRIVATE_VOLUME)) {
        return CAIRN_OK;
    }
    if (!is_imposed(path, file, permissions)) {
        return cairn_fail(error, CAIRN_E_ACCESS, "%s can be written by other users", path);
    }
    if (cairn_accounts_find_other(permissions == S_IWGRP ? file->st_gid : CAIRN_ANY_GROUP, other)) {
        return cairn_fail(error, CAIRN_E_ACCESS, "%s is on a volume that %s can write", path, other);
    }
    return CAIRN_OK;
}
