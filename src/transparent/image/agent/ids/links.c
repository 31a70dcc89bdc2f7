/* The journal keeps a removed file by a hard link, which its other names would show. gzip and xz
 * leave a file with a further link alone. */
#include "transparent/image/agent/parts.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>

#define KEPT         "kept-"
#define INODE_DIGITS 16

static bool keeps(long journal, const char *directory, uint64_t inode)
{
    char path[128];
    const size_t length = strlen(directory);

    if (strncmp(directory, KEPT, strlen(KEPT)) != 0 || length + INODE_DIGITS + 2 > sizeof path) {
        return false;
    }
    char *at = stpcpy(stpcpy(path, directory), "/");
    for (int shift = 4 * (INODE_DIGITS - 1); shift >= 0; shift -= 4) {
        *at++ = "0123456789abcdef"[inode >> shift & 15];
    }
    *at = '\0';
    return CAIRN_SYSTEM_CALL(SYS_faccessat, journal, path, F_OK) == 0;
}

static uint64_t count_kept(const char *directory, uint64_t inode)
{
    const long journal = CAIRN_SYSTEM_CALL(SYS_open, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    _Alignas(struct dirent64) char entries[1024] = {0};
    uint64_t count = 0;

    if (journal < 0) {
        return 0;
    }
    for (long bytes; (bytes = CAIRN_SYSTEM_CALL(SYS_getdents64, journal, entries, sizeof entries)) > 0;) {
        for (long at = 0; at < bytes;) {
            const struct dirent64 *entry = (const struct dirent64 *)(const void *)(entries + at);

            count += keeps(journal, entry->d_name, inode);
            at += entry->d_reclen;
        }
    }
    (void)CAIRN_SYSTEM_CALL(SYS_close, journal);
    return count;
}

/* A new link changes the ctime. So the many linked files of a conda environment cost nothing. */
uint64_t cairn_links_correct(uint64_t links, uint64_t device, uint64_t inode, int64_t changed)
{
    const cairn_tree_control *control = links > 1 ? cairn_agent_attach() : NULL;

    if (control == NULL || control->kept_links.directory[0] == '\0' || device != control->kept_links.device ||
        changed < control->kept_links.since) {
        return links;
    }
    cairn_agent_defer();
    const uint64_t kept = count_kept(control->kept_links.directory, inode);
    cairn_agent_allow();
    return kept <= links ? links - kept : links;
}
