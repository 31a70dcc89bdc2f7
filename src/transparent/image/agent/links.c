/* The journal keeps a removed file by a hard link, which its other names would show. gzip and xz
 * leave a file with a further link alone. */
#include "transparent/image/agent/parts.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>

#define KEPT         "kept-"
#define PART         "part-"
#define INODE_DIGITS 16

static uint64_t keeps(long journal, const char *directory, uint64_t inode)
{
    char path[128];
    const size_t length = strlen(directory);

    if (strncmp(directory, KEPT, strlen(KEPT)) != 0 || length + INODE_DIGITS + 2 > sizeof path) {
        return 0;
    }
    char *at = stpcpy(stpcpy(path, directory), "/");
    for (int shift = 4 * (INODE_DIGITS - 1); shift >= 0; shift -= 4) {
        *at++ = "0123456789abcdef"[inode >> shift & 15];
    }
    *at = '\0';
    return CAIRN_SYSTEM_CALL(SYS_faccessat, journal, path, F_OK) == 0;
}

static uint64_t count_in(long base, const char *directory, uint64_t inode,
                         uint64_t (*count_of)(long, const char *, uint64_t))
{
    const long journal = CAIRN_SYSTEM_CALL(SYS_openat, base, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    _Alignas(struct dirent64) char entries[1024] = {0};
    uint64_t count = 0;

    if (journal < 0) {
        return 0;
    }
    for (long bytes; (bytes = CAIRN_SYSTEM_CALL(SYS_getdents64, journal, entries, sizeof entries)) > 0;) {
        for (long at = 0; at < bytes;) {
            const struct dirent64 *entry = (const struct dirent64 *)(const void *)(entries + at);

            count += count_of(journal, entry->d_name, inode);
            at += entry->d_reclen;
        }
    }
    (void)CAIRN_SYSTEM_CALL(SYS_close, journal);
    return count;
}

static uint64_t count_kept_by_part(long parts, const char *name, uint64_t inode)
{
    char path[64];

    if (strncmp(name, PART, strlen(PART)) != 0 || strlen(name) + sizeof "/journal" > sizeof path) {
        return 0;
    }
    (void)stpcpy(stpcpy(path, name), "/journal");
    return count_in(parts, path, inode, keeps);
}

/* The journal of a job script or a step has the link "parts", below which all their journals are
 * (journal/claims/board.c). */
static uint64_t count_kept_by_all(const char *directory, uint64_t inode)
{
    const long own = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const long parts = CAIRN_SYSTEM_CALL(SYS_openat, own, "parts", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    (void)CAIRN_SYSTEM_CALL(SYS_close, own);
    if (parts < 0) {
        return count_in(AT_FDCWD, directory, inode, keeps);
    }
    const uint64_t count = count_in(parts, ".", inode, count_kept_by_part);

    (void)CAIRN_SYSTEM_CALL(SYS_close, parts);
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
    const uint64_t kept = count_kept_by_all(control->kept_links.directory, inode);
    cairn_agent_allow();
    return kept <= links ? links - kept : links;
}
