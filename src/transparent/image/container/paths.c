#include "transparent/image/container/paths.h"

#include "foundation/base/parse.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/mount_table.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "transparent/image/container/holder.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* The second slash tells these paths from those of a program's own files in /proc. */
#define PREFIX "//proc/"

static _Thread_local struct {
    const cairn_holder_change *changes;
    size_t count;
} restored;

pid_t cairn_container_holder(pid_t process)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_holder_at(cairn_proc_path(path, process, "ns/mnt"));
}

const char *cairn_container_path(pid_t holder, const char *shown, uint64_t inode, char buffer[static CAIRN_PATH_BYTES])
{
    char inside[CAIRN_PATH_BYTES];
    struct stat about;

    if (holder == 0 || shown[0] != '/') {
        return shown;
    }
    (void)cairn_path_format(inside, NULL, PREFIX "%d/root%s", (int)holder, shown);
    if (lstat(inside, &about) != 0 || about.st_ino != inode || (!S_ISREG(about.st_mode) && !S_ISDIR(about.st_mode))) {
        return shown;
    }
    if (cairn_fs_kind_of(cairn_fs_type_at(inside)) == CAIRN_FS_VIRTUAL) {
        return shown;
    }
    /* The paths that begin at an open directory must lead to the container's files. */
    if (S_ISDIR(about.st_mode) || !cairn_mount_find_outside(holder, shown, buffer)) {
        (void)cairn_path_format(buffer, NULL, "%s", inside);
    }
    return buffer;
}

bool cairn_container_path_is_inside(const char *path)
{
    return cairn_take_text(&path, PREFIX);
}

void cairn_container_paths_follow(const cairn_holder_change *changes, size_t count)
{
    restored.changes = changes;
    restored.count = count;
}

bool cairn_container_path_renew(char **path)
{
    const char *rest = *path;
    uint32_t before = 0;

    if (!cairn_take_text(&rest, PREFIX) || !cairn_take_u32(&rest, &before)) {
        return true;
    }
    pid_t now = 0; /* no process has this id, so the file is missing while the image is only checked */
    char *renewed = NULL;

    for (size_t i = 0; i < restored.count; i++) {
        now = restored.changes[i].before == (pid_t)before ? restored.changes[i].now : now;
    }
    if (asprintf(&renewed, PREFIX "%d%s", (int)now, rest) < 0) {
        return false;
    }
    free(*path);
    *path = renewed;
    return true;
}
