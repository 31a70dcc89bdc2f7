#include "transparent/image/keeper/namespace.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "transparent/image/introduce.h"
#include "transparent/image/next_id.h"
#include "transparent/image/terminal.h"
#include "transparent/image/tree_clocks.h"

#include <errno.h>
#include <inttypes.h>
#include <linux/capability.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define NEW_TIME     0x80 /* CLONE_NEWTIME of Linux 5.6 */
#define NS_PER_S     1000000000
#define TIME_OFFSETS "/proc/self/timens_offsets"

static bool succeeds(cairn_tree_control_namespace *request, bool is_done, const char *step)
{
    if (!is_done) {
        request->error = errno;
        (void)snprintf(request->step, sizeof request->step, "%s", step);
    }
    return is_done;
}

static bool write_text(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    const bool is_written = fd >= 0 && cairn_write_all(fd, text, strlen(text));

    cairn_close(&fd);
    return is_written;
}

static bool map_own_id(const char *path, unsigned id)
{
    char line[32];

    (void)snprintf(line, sizeof line, "%u %u 1", id, id);
    return write_text(path, line);
}

/* As a slave, the old /proc does not pass the new one on to the host. */
static bool mount_proc(void)
{
    return mount(NULL, "/proc", NULL, MS_SLAVE, NULL) == 0 &&
           mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) == 0;
}

static bool set_capabilities(uint32_t set)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{set, set, set}};

    return syscall(SYS_capset, &header, sets) == 0;
}

/* An ambient capability outlasts the execution of the loader. */
static bool lend_capability(void)
{
    return set_capabilities(1U << CAP_SYS_ADMIN) &&
           prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_SYS_ADMIN, 0, 0) == 0;
}

static bool set_next_id(int32_t id)
{
    const long result = cairn_set_next_id(id);

    errno = result < 0 ? (int)-result : errno;
    return result >= 0;
}

/* The new namespace begins with the offsets of the owner's. A shift is in whole ticks, so that the
 * owner can compute the start times that the tree sees. Without this namespace the agent still
 * corrects the C library's clocks. */
static void shift_clocks(cairn_tree_control_namespace *request)
{
    static const char *const names[CAIRN_TREE_CLOCKS] = {"monotonic", "boottime"};
    char offsets[256];
    const char *at = offsets;

    if (unshare(NEW_TIME) != 0 || cairn_file_read_start(TIME_OFFSETS, offsets, sizeof offsets) <= 0) {
        return;
    }
    for (int i = 0; i < CAIRN_TREE_CLOCKS; i++) {
        const int64_t ticks = ((request->clocks[i] - cairn_tree_clock(i)) / CAIRN_NS_PER_TICK) + 1;
        int64_t seconds = 0;
        int64_t ns = 0;
        char line[80];

        if (!cairn_take_spaces(&at) || !cairn_take_text(&at, names[i]) || !cairn_take_spaces(&at) ||
            !cairn_take_i64(&at, &seconds) || !cairn_take_spaces(&at) || !cairn_take_i64(&at, &ns)) {
            return;
        }
        const int64_t offset = (seconds * NS_PER_S) + ns + (ticks * CAIRN_NS_PER_TICK);
        ns = ((offset % NS_PER_S) + NS_PER_S) % NS_PER_S;
        (void)snprintf(line, sizeof line, "%s %" PRId64 " %" PRId64, names[i], (offset - ns) / NS_PER_S, ns);
        request->clock_shifts[i] = write_text(TIME_OFFSETS, line) ? ticks * CAIRN_NS_PER_TICK : 0;
    }
}

static bool prepare(cairn_tree_control_namespace *request, uid_t user, gid_t group)
{
    const bool is_ready =
        succeeds(request, prctl(PR_SET_PDEATHSIG, SIGKILL) == 0, "set a parent-death signal") &&
        succeeds(request, mount_proc(), "mount /proc") &&
        (!request->has_user_namespace ||
         succeeds(request,
                  write_text("/proc/self/setgroups", "deny") && map_own_id("/proc/self/uid_map", user) &&
                      map_own_id("/proc/self/gid_map", group),
                  "map the user's id")) &&
        succeeds(request, set_next_id(request->highest_id + 2), "use its highest id (kernel.pid_max)") &&
        succeeds(request, set_next_id(request->parent_id), "choose an id");

    if (is_ready) {
        shift_clocks(request);
    }
    return is_ready;
}

/* Returns only in the program's parent. Its byte tells the outer keeper of the success. That it can
 * be sent shows that the outer keeper was alive when the parent-death signal was set. */
static void be_first_process(cairn_tree_control_namespace *request, uid_t user, gid_t group, int ready)
{
    cairn_introduce(true);
    const bool is_prepared = prepare(request, user, group);
    const pid_t parent = is_prepared ? cairn_fork(0) : -1;

    (void)succeeds(request, !is_prepared || parent >= 0, "create a process");
    if (parent == 0) {
        cairn_introduce(true);
        if (!succeeds(request, !request->has_user_namespace || lend_capability(), "keep a capability") ||
            !succeeds(request, set_next_id(request->loader_id), "choose an id") ||
            send(ready, "", 1, MSG_NOSIGNAL) != 1) {
            _exit(CAIRN_EXIT_FAILURE);
        }
        cairn_close(&ready);
        request->is_active = true;
        return;
    }
    cairn_close(&ready);
    for (int fd = 0; fd <= CAIRN_KEEPER_TERMINAL; fd++) {
        (void)close(fd);
    }
    _exit(parent > 0 ? cairn_child_wait(parent) : CAIRN_EXIT_FAILURE);
}

/* In a user namespace root would lose its access to other users' files. So it gets none. */
pid_t cairn_namespace_enter(cairn_tree_control_namespace *request)
{
    const uid_t user = geteuid();
    const gid_t group = getegid();
    const long flags = CLONE_NEWPID | CLONE_NEWNS | (user != 0 ? CLONE_NEWUSER : 0);
    int ends[2];
    char byte = 0;

    if (!succeeds(request, socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0, "create a socket")) {
        return -1;
    }
    request->has_user_namespace = user != 0;
    (void)!getgroups(CAIRN_COUNT_OF(request->groups), request->groups);
    const pid_t first = (pid_t)syscall(SYS_clone, flags | SIGCHLD, NULL, NULL, NULL, 0);
    (void)succeeds(request, first >= 0, user != 0 ? "create a user namespace" : "create a PID namespace");
    cairn_close(&ends[first == 0 ? 0 : 1]);
    if (first == 0) {
        be_first_process(request, user, group, ends[1]);
        return 0;
    }
    const bool is_active = first > 0 && cairn_read_all(ends[0], &byte, 1) == 1;
    cairn_close(&ends[0]);
    if (is_active) {
        return first;
    }
    if (first > 0) {
        (void)cairn_child_wait(first);
    }
    request->has_user_namespace = false;
    memset(request->clock_shifts, 0, sizeof request->clock_shifts);
    return -1;
}

/* An agent opens the control block through /proc, which is denied if this process has more. */
void cairn_namespace_drop_capabilities(const cairn_tree_control_namespace *request)
{
    if (request->has_user_namespace) {
        (void)set_capabilities(0);
    }
}
