#include "transparent/image/container/usage.h"

#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/mount_table.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "transparent/image/container/holder.h"

#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define LINE_BYTES 80

/* The point of a mount that another covers leads to the other's files. */
static bool leads_to(const char *path, const cairn_mount *mount)
{
    char device[LINE_BYTES];
    struct stat about;

    if (stat(path, &about) != 0) {
        return false;
    }
    (void)snprintf(device, sizeof device, "%u:%u", major(about.st_dev), minor(about.st_dev));
    return strcmp(device, mount->device) == 0;
}

static const char *describe(pid_t process, const cairn_mount *mount, char line[static LINE_BYTES])
{
    char path[CAIRN_PATH_BYTES];
    struct statvfs about = {0};

    if (leads_to(cairn_proc_path(path, process, "root%s", mount->point), mount)) {
        (void)statvfs(path, &about);
    }
    (void)snprintf(line, LINE_BYTES, "<%s %llu %llu>\n", mount->device,
                   (unsigned long long)(about.f_files - about.f_ffree),
                   (unsigned long long)(about.f_blocks - about.f_bfree));
    return line;
}

void cairn_container_describe_usage(cairn_pack *text)
{
    char line[LINE_BYTES];
    cairn_mount_table mounts = {0};

    (void)cairn_mount_table_read(getpid(), &mounts);
    for (size_t i = 0; i < mounts.count; i++) {
        if (mounts.items[i].is_in_memory) {
            cairn_pack_printf(text, "%s", describe(getpid(), &mounts.items[i], line));
        }
    }
    cairn_mount_table_free(&mounts);
}

static bool may_have_changed(pid_t holder, const cairn_mount *mount, const char *at_start)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];

    if (mount->is_in_memory) {
        return strstr(at_start, describe(holder, mount, line)) == NULL;
    }
    return cairn_fs_kind_of(cairn_fs_type_at(cairn_proc_path(path, holder, "root%s", mount->point))) !=
           CAIRN_FS_VIRTUAL;
}

bool cairn_container_find_own_files(pid_t holder, char point[static CAIRN_PATH_BYTES])
{
    cairn_mount_table host = {0};
    cairn_mount_table mounts = {0};
    char *at_start = NULL;

    (void)cairn_file_read(cairn_proc_path(point, holder, "fd/%d", CAIRN_HOLDER_USAGE), SIZE_MAX / 2, &at_start, NULL,
                          NULL);
    bool is_found = at_start == NULL || !cairn_mount_table_read(holder, &mounts);

    (void)cairn_mount_table_read(getpid(), &host);
    (void)cairn_path_format(point, NULL, "/");
    for (size_t i = 0; i < mounts.count && !is_found; i++) {
        const cairn_mount *const mount = &mounts.items[i];

        (void)cairn_path_format(point, NULL, "%s", mount->point);
        is_found = mount->is_writable && !cairn_mount_table_has_device(&host, mount->device) &&
                   may_have_changed(holder, mount, at_start);
    }
    cairn_mount_table_free(&host);
    cairn_mount_table_free(&mounts);
    free(at_start);
    return is_found;
}
