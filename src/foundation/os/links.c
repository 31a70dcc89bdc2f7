#include "foundation/os/links.h"

#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/os/thread.h"
#include "foundation/os/uses/uses.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#define DELETED " (deleted)"

bool cairn_link_is_nfs_remnant(const char *shown)
{
    const char *base = cairn_path_base(shown);

    return cairn_starts_with(base, ".nfs") && strlen(base) >= 20 &&
           base[4 + strspn(base + 4, "0123456789abcdef")] == '\0';
}

bool cairn_link_is_removed(const char *shown)
{
    const size_t length = strlen(shown);

    return (length > strlen(DELETED) && strcmp(shown + length - strlen(DELETED), DELETED) == 0) ||
           cairn_link_is_nfs_remnant(shown);
}

bool cairn_link_is_memory(const char *shown)
{
    return shown[0] != '/' || cairn_starts_with(shown, "/memfd:") || cairn_starts_with(shown, "/dev/zero") ||
           cairn_starts_with(shown, "/SYSV") || cairn_starts_with(shown, "/anon_hugepage") ||
           cairn_starts_with(shown, "/[aio]");
}

static bool is_name_of(const char *path, uint64_t inode)
{
    struct stat about;

    return !cairn_link_is_nfs_remnant(path) && lstat(path, &about) == 0 && S_ISREG(about.st_mode) &&
           about.st_ino == inode;
}

bool cairn_link_find(const char *shown, uint64_t inode, char path[static CAIRN_PATH_BYTES])
{
    char parent[CAIRN_PATH_BYTES];
    bool is_found = false;

    if (cairn_link_is_memory(shown)) {
        return false;
    }
    if (is_name_of(shown, inode)) {
        return snprintf(path, CAIRN_PATH_BYTES, "%s", shown) < CAIRN_PATH_BYTES;
    }
    /* The entries have their inodes, so a large directory costs no call for each. */
    DIR *directory = opendir(cairn_path_parent(parent, shown));

    if (directory == NULL) {
        return false;
    }
    for (const struct dirent *entry; !is_found && (entry = readdir(directory)) != NULL;) {
        is_found = entry->d_ino == inode && is_name_of(cairn_path_join(path, parent, entry->d_name), inode);
    }
    (void)closedir(directory);
    return is_found;
}

/* Returns 0 if no mapping of this process begins there. */
static uint64_t inode_mapped_at(uintptr_t address)
{
    CAIRN_USES_EACH(use, cairn_thread_id(), CAIRN_USES_MAPPINGS) {
        if (use.mapping.start == address) {
            return use.mapping.inode.number;
        }
    }
    return 0;
}

bool cairn_link_is_mapped_as(int fd, uint64_t inode)
{
    void *const page = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE, fd, 0);

    if (page == MAP_FAILED) {
        return false;
    }
    const uint64_t found = inode_mapped_at((uintptr_t)page);

    (void)munmap(page, 1);
    return found != 0 && found == inode;
}

uint64_t cairn_link_inode_of_mapping(const char *shown, uint64_t inode)
{
    struct stat about;

    if (cairn_link_is_memory(shown) || lstat(shown, &about) != 0) {
        return inode;
    }
    if (!S_ISREG(about.st_mode) || about.st_ino == inode) {
        return inode;
    }
    int fd = open(shown, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    const bool is_same = fd >= 0 && cairn_link_is_mapped_as(fd, inode);

    cairn_close(&fd);
    return is_same ? about.st_ino : inode;
}

/* A server does not notice a datagram socket that connects to it. The path may be too long for an
 * address, so that names a descriptor. */
bool cairn_link_is_stale_socket(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char link[CAIRN_PATH_BYTES];
    struct stat about;
    int file = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    int probe = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    (void)snprintf(address.sun_path, sizeof address.sun_path, "%.100s",
                   cairn_proc_path(link, cairn_thread_id(), "fd/%d", file));
    const bool is_stale = fstat(file, &about) == 0 && S_ISSOCK(about.st_mode) &&
                          connect(probe, (const struct sockaddr *)&address, sizeof address) != 0 &&
                          errno == ECONNREFUSED;

    cairn_close(&file);
    cairn_close(&probe);
    return is_stale;
}
