/* An ordinary user can mount only in a user namespace. The ranks of a host must have the same one,
 * or they could not open each other's shared memory through /proc. So each process joins that of
 * another, and only the first creates one. RUNDIR_VIEWERS has a line "PID STARTED" for each. */
#include "transparent/view/view.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#define LIST_BYTES_MAX (1 << 26)

static bool write_own(const char *name, const char *text)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open(cairn_proc_path(path, getpid(), "%s", name), O_WRONLY | O_CLOEXEC);
    const bool is_written = fd >= 0 && cairn_write_all(fd, text, strlen(text));

    cairn_close(&fd);
    return is_written;
}

static bool create(void)
{
    char users[32];
    char groups[32];

    (void)snprintf(users, sizeof users, "%u %u 1", geteuid(), geteuid());
    (void)snprintf(groups, sizeof groups, "%u %u 1", getegid(), getegid());
    return unshare(CLONE_NEWUSER) == 0 && write_own("setgroups", "deny") && write_own("uid_map", users) &&
           write_own("gid_map", groups);
}

static bool join(pid_t pid, uint64_t started)
{
    char path[CAIRN_PATH_BYTES];
    cairn_proc_stat stat;
    int fd = open(cairn_proc_path(path, pid, "ns/user"), O_RDONLY | O_CLOEXEC);
    const bool has_joined = fd >= 0 && cairn_proc_read_stat(pid, pid, &stat) == CAIRN_OK && stat.started == started &&
                            setns(fd, CLONE_NEWUSER) == 0;

    cairn_close(&fd);
    return has_joined;
}

static bool join_any(int list, const char *path)
{
    char *text = NULL;
    bool has_joined = false;
    uint32_t pid = 0;
    uint64_t started = 0;

    if (cairn_file_read_fd(list, path, LIST_BYTES_MAX, &text, NULL, NULL) != CAIRN_OK) {
        return false;
    }
    for (const char *at = text; !has_joined && cairn_take_u32(&at, &pid) && cairn_take_text(&at, " ") &&
                                cairn_take_u64(&at, &started) && cairn_take_text(&at, "\n");) {
        has_joined = join((pid_t)pid, started);
    }
    free(text);
    return has_joined;
}

/* Without the list, as on a full disk, the ranks take each other for those of another host. */
bool view_enter_users(const cairn_workdir *workdir)
{
    char path[CAIRN_PATH_BYTES];
    cairn_proc_stat own;

    (void)cairn_rundir_numbered(path, workdir->dir, RUNDIR_VIEWERS, cairn_place() % UINT32_MAX, NULL);
    int list = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

    (void)cairn_flock(list, LOCK_EX);
    const bool has_joined = join_any(list, path);
    const bool is_inside = has_joined || create();

    if (is_inside && (has_joined || ftruncate(list, 0) == 0) &&
        cairn_proc_read_stat(getpid(), getpid(), &own) == CAIRN_OK) {
        (void)dprintf(list, "%d %" PRIu64 "\n", (int)getpid(), own.started);
    }
    cairn_close(&list);
    return is_inside;
}
