/* A caller in a container may know a file as /data/x which the journal knows as /scratch/me/x. The
 * entries need the journal's path, since the undo runs outside the container.
 *
 * So this file derives the journal's path from the two tables of mounts, and accepts it if it leads
 * to the same inode. A file without such a path needs no entry if no change of it can outlast the
 * container. A change of any other cannot be recorded. */
#include "transparent/journal/intercept/mounts.h"

#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/mount_table.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "transparent/journal/core/sets.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define DEVICE_BYTES 32

/* Sets location->path to this process's path for what /proc shows as `shown`, or returns false. The
 * caller's table of mounts has paths from its root directory, which chroot may have moved. */
static bool translate(const jn_files *files, pid_t thread, const char *shown, jn_location *location)
{
    char path[CAIRN_PATH_BYTES];
    char root[CAIRN_PATH_BYTES] = "";
    jn_state named = {0};

    if (readlink(cairn_proc_path(path, thread, "root"), root, sizeof root - 1) <= 0) {
        return false;
    }
    const size_t length = strcmp(root, "/") == 0 ? 0 : strlen(root);

    if (length > 0 && !cairn_path_is_within(shown, root)) {
        return false;
    }
    if (!cairn_mount_find_outside(thread, shown[length] != '\0' ? shown + length : "/", path)) {
        return false;
    }
    if (files->look(files->context, path, false, &named) == 0 && jn_is_at_location(&named, location)) {
        location->path = jn_copy(path);
    }
    return location->path != NULL;
}

static bool is_in_memory(pid_t thread, const char *device)
{
    cairn_mount_table mounts = {0};

    (void)cairn_mount_table_read(thread, &mounts);
    const cairn_mount *const mount = cairn_mount_table_find(&mounts, device);
    const bool is_found = mount != NULL && mount->is_in_memory;

    cairn_mount_table_free(&mounts);
    return is_found;
}

static const char *name_device(char name[static DEVICE_BYTES], dev_t device)
{
    (void)snprintf(name, DEVICE_BYTES, "%u:%u", major(device), minor(device));
    return name;
}

/* Whether this process has mounted the device too. That is assumed if its table cannot be read. */
static bool is_own_device(const char *device)
{
    cairn_mount_table own = {0};
    const bool is_found = !cairn_mount_table_read(getpid(), &own) || cairn_mount_table_has_device(&own, device);

    cairn_mount_table_free(&own);
    return is_found;
}

/* Whether no change of the node can outlast the caller's mount namespace. */
static bool is_transient(pid_t thread, const char *link)
{
    const uint32_t type = cairn_fs_type_at(link);
    struct statvfs about;
    struct stat node;
    char device[DEVICE_BYTES];

    if (cairn_fs_kind_of(type) == CAIRN_FS_VIRTUAL) {
        return true;
    }
    if (statvfs(link, &about) == 0 && (about.f_flag & ST_RDONLY) != 0) {
        return true;
    }
    if (stat(link, &node) != 0) {
        return false;
    }
    (void)name_device(device, node.st_dev);
    return (type == CAIRN_FS_TMPFS || is_in_memory(thread, device)) && !is_own_device(device);
}

/* A count of 0 links tells the callers that the node needs no entry. */
void jn_find_across_mounts(const jn_files *files, pid_t thread, const char *link, jn_location *location)
{
    char shown[CAIRN_PATH_BYTES] = "";

    if (readlink(link, shown, sizeof shown - 1) > 0 && !translate(files, thread, shown, location) &&
        is_transient(thread, link)) {
        location->state.links = 0;
    }
}

/* ENOLINK: this process has the file system, but may not search a directory above the node. EXDEV
 * stands for any other cause. */
int jn_why_unreachable(const char *link, const jn_location *location)
{
    char shown[CAIRN_PATH_BYTES] = "";
    char device[DEVICE_BYTES];
    struct stat node;
    const bool is_denied = readlink(link, shown, sizeof shown - 1) > 0 && stat(shown, &node) != 0 && errno == EACCES;

    return is_denied && is_own_device(name_device(device, location->state.device)) ? ENOLINK : EXDEV;
}
