/* Link counts as they are without Cairn. The journal keeps a removed file by a hard link, which its
 * other names and its descriptors would show: gzip leaves a file with a further link alone, and a
 * removed lock file would seem valid. DIR adds a link to the directory whose listing omits it. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/run_dir.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#define KEPT         "kept-"
#define PART         "part-"
#define DELETED      " (deleted)"
#define STEP_DIGITS  6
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

uint64_t cairn_agent_count_in(long base, const char *directory, uint64_t inode,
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

static uint64_t count_kept_by_run(long transparent, const char *run, uint64_t inode)
{
    char path[NAME_MAX + sizeof "/journal"];

    (void)stpcpy(stpcpy(path, run), "/journal");
    return run[0] != '.' ? cairn_agent_count_in(transparent, path, inode, keeps) : 0;
}

/* Each step that may have a journal has a directory among the claims (journal/claims/board.c). */
static uint64_t count_kept_by_step(long claims, const char *name, uint64_t inode)
{
    char path[NAME_MAX + 32] = "../000000";

    if (strncmp(name, PART, strlen(PART)) != 0) {
        return 0;
    }
    const char *const number = name + strlen(PART);

    (void)stpcpy(stpcpy(path + strlen(path) - strnlen(number, STEP_DIGITS), number), "/transparent");
    return cairn_agent_count_in(claims, path, inode, count_kept_by_run);
}

/* This and the next function are not inlined, so that most calls of stat need little stack. */
__attribute__((noinline)) static uint64_t count_kept(uint64_t inode)
{
    char path[PATH_MAX];

    if (!cairn_run_dir_path(path)) {
        return cairn_agent_count_in(AT_FDCWD, cairn_self.control->kept_links.directory, inode, keeps);
    }
    const long dir = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const uint64_t count = cairn_agent_count_in(dir, "transparent", inode, count_kept_by_run) +
                           cairn_agent_count_in(dir, "steps/claims", inode, count_kept_by_step);

    (void)CAIRN_SYSTEM_CALL(SYS_close, dir);
    return count;
}

__attribute__((noinline)) static bool has_lost_name(int fd)
{
    char link[48];
    char target[PATH_MAX];

    *cairn_agent_digits(stpcpy(link, "/proc/thread-self/fd/"), fd) = '\0';
    const long length = CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, link, target, sizeof target);

    return length > (long)strlen(DELETED) && memcmp(target + length - strlen(DELETED), DELETED, strlen(DELETED)) == 0;
}

/* A file's only link can be the journal's only if the call has not reached it by a name. */
static bool may_have_no_name(int directory, const char *path)
{
    if (path == NULL || path[0] == '\0') {
        return has_lost_name(directory);
    }
    return strncmp(path, "/proc/", strlen("/proc/")) == 0 || strncmp(path, "/dev/fd/", strlen("/dev/fd/")) == 0 ||
           strncmp(path, "/dev/std", strlen("/dev/std")) == 0;
}

/* The file's present count, or UINT64_MAX if the call no longer reaches that file. */
static uint64_t count_again(int directory, const char *path, uint64_t inode)
{
    struct stat now = {0};
    const long result = CAIRN_SYSTEM_CALL(SYS_newfstatat, directory, path != NULL ? path : "", &now, AT_EMPTY_PATH);

    return result == 0 && now.st_ino == inode ? now.st_nlink : UINT64_MAX;
}

/* A new link changes the ctime. So the many linked files of a conda environment cost nothing. */
uint64_t cairn_links_correct(int directory, const char *path, const struct stat *status)
{
    const cairn_tree_control *const control = cairn_agent_attach();
    uint64_t links = status->st_nlink;

    if (control == NULL || control->kept_links.directory[0] == '\0') {
        return links;
    }
    if (S_ISDIR(status->st_mode)) { /* some file systems count no subdirectories */
        return links - (links > 2 && cairn_run_dir_is_hidden_in(status));
    }
    if (!S_ISREG(status->st_mode) || links == 0 || status->st_dev != control->kept_links.device ||
        status->st_ctim.tv_sec < control->kept_links.since || (links == 1 && !may_have_no_name(directory, path))) {
        return links;
    }
    cairn_agent_defer();
    uint64_t kept = count_kept(status->st_ino);

    /* The journal may have given up its link between the program's call and the search. */
    for (uint64_t now; (now = count_again(directory, path, status->st_ino)) < links;) {
        links = now;
        kept = count_kept(status->st_ino);
    }
    cairn_agent_allow();
    return kept <= links ? links - kept : links;
}
