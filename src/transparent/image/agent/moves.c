/* BeeGFS refuses to move a file to another directory while any process of any host has it open.
 * Cairn opens the job's files while the job runs, to digest and to sync them, and that must not make
 * a move fail. So a refused move is repeated, unless the file is open in a process of this host
 * that is not Cairn's. Nobody can tell who has it open on another host, so the attempts end after
 * half a minute. */
#include "foundation/os/host/beegfs.h"
#include "foundation/os/host/filesystem.h"
#include "transparent/image/agent/parts.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>

#define OWN_NAME "cairn" /* begins the names of Cairn's processes */
#define PAUSE_NS 100000000
#define ATTEMPTS 300

/* A number made of the device and the inode of a regular file, and else 0. It asks no server, since
 * another process may have a file on one that is down. */
static uint64_t identify(long directory, const char *name)
{
    struct statx about = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_statx, directory, name, AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &about);
    const uint64_t device = makedev(about.stx_dev_major, about.stx_dev_minor);

    return S_ISREG(about.stx_mode) ? about.stx_ino ^ (device << 32) : 0;
}

static uint64_t leads_to(long descriptors, const char *name, uint64_t file)
{
    return identify(descriptors, name) == file;
}

static uint64_t count_foreign_opens(long proc, const char *process, uint64_t file)
{
    char path[NAME_MAX + sizeof "/proc//comm"];
    char name[sizeof OWN_NAME];

    if (cairn_agent_number(process, 10) == 0) {
        return 0;
    }
    char *const rest = stpcpy(stpcpy(path, "/proc/"), process);

    (void)stpcpy(rest, "/comm");
    if (cairn_agent_read(path, name, sizeof name) < 0 || strcmp(name, OWN_NAME) == 0) {
        return 0;
    }
    (void)stpcpy(rest, "/fd");
    return cairn_agent_count_in(proc, path, file, leads_to);
}

/* Identifies a file only on BeeGFS, or on FUSE, which may be a layer over it. */
static uint64_t identify_on_beegfs(int directory, const char *path)
{
    const long fd = CAIRN_SYSTEM_CALL(SYS_openat, directory, path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct statfs system = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_fstatfs, fd, &system);
    const uint64_t file = system.f_type == CAIRN_FS_BEEGFS || system.f_type == CAIRN_FS_FUSE ? identify(fd, "") : 0;

    (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    return file;
}

/* Follows a move that has failed. Returns true, after a pause, if it is to be repeated. */
static bool awaits_cairn(int directory, const char *path, int *attempts)
{
    if (errno != EBUSY || ++*attempts == ATTEMPTS || cairn_agent_attach() == NULL) {
        return false;
    }
    cairn_agent_defer();
    const uint64_t file = identify_on_beegfs(directory, path);
    const bool waits = file != 0 && cairn_agent_count_in(AT_FDCWD, "/proc", file, count_foreign_opens) == 0;

    cairn_agent_allow();
    if (waits) {
        (void)CAIRN_SYSTEM_CALL(SYS_nanosleep, &(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    }
    return waits;
}

#define MOVE(directory, path, call)                                                                                    \
    __extension__({                                                                                                    \
        const int before_ = errno;                                                                                     \
        int attempts_ = 0;                                                                                             \
        int result_;                                                                                                   \
        while ((result_ = (call)) != 0 && awaits_cairn(directory, path, &attempts_)) {                                 \
            errno = before_;                                                                                           \
        }                                                                                                              \
        result_;                                                                                                       \
    })

CAIRN_WRAPPER int rename(const char *from, const char *to)
{
    return MOVE(AT_FDCWD, from, CAIRN_NEXT(rename)(from, to));
}

CAIRN_WRAPPER int renameat(int from_directory, const char *from, int to_directory, const char *to)
{
    return MOVE(from_directory, from, CAIRN_NEXT(renameat)(from_directory, from, to_directory, to));
}

CAIRN_WRAPPER int renameat2(int from_directory, const char *from, int to_directory, const char *to, unsigned flags)
{
    return MOVE(from_directory, from, CAIRN_NEXT(renameat2)(from_directory, from, to_directory, to, flags));
}
