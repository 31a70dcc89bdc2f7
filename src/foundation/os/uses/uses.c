/* Lists the lines of /proc/PID/maps, and then the links in /proc/PID/fd (uses.h). The kernel
 * answers readlink(2) and lstat(2) for such a link by itself, and the link's mode is that of the
 * descriptor. */
#include "foundation/os/uses/uses.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

cairn_file_use cairn_uses_open(pid_t pid, unsigned kinds)
{
    cairn_file_use use = {.descriptors = {.fd = -1}};

    if ((kinds & CAIRN_USES_MAPPINGS) != 0) {
        use.maps = use.rest = cairn_maps_read(pid);
    }
    if ((kinds & CAIRN_USES_DESCRIPTORS) != 0) {
        use.descriptors = cairn_dir_open(cairn_proc_path(use.link, pid, "fd"));
    }
    return use;
}

bool cairn_uses_next(cairn_file_use *use)
{
    use->is_mapping = use->rest != NULL && cairn_maps_next(&use->rest, &use->mapping);
    if (use->is_mapping) {
        use->path = use->mapping.path;
        return true;
    }
    use->rest = NULL;
    if (!cairn_dir_next(&use->descriptors)) {
        return false;
    }
    const ssize_t length = readlinkat(use->descriptors.fd, use->descriptors.name, use->link, sizeof use->link - 1);

    use->link[length > 0 ? length : 0] = '\0';
    use->path = use->link;
    return true;
}

void cairn_uses_close(cairn_file_use *use)
{
    free(use->maps);
    cairn_dir_close(&use->descriptors);
}

bool cairn_use_is_open_for(const cairn_file_use *use, mode_t access)
{
    struct stat link;

    return !use->is_mapping && fstatat(use->descriptors.fd, use->descriptors.name, &link, AT_SYMLINK_NOFOLLOW) == 0 &&
           (link.st_mode & access) != 0;
}

bool cairn_use_follow(const cairn_file_use *use, struct stat *about)
{
    return !use->is_mapping && fstatat(use->descriptors.fd, use->descriptors.name, about, 0) == 0;
}
