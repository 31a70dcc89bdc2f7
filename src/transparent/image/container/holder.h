/* A container whose processes are saved has a holder: a process that the user's runtime has started
 * in place of the command, and that is no part of the tree. The tree's processes join its
 * namespaces (docs/internals/containers.md).
 *
 * The agent and the loader use this too, so it needs no C library. Images contain the agent, so the
 * way in which a holder is found must not change. */
#ifndef CAIRN_IMAGE_CONTAINER_HOLDER_H
#define CAIRN_IMAGE_CONTAINER_HOLDER_H

#include "foundation/os/rank/container_runtime.h"
#include "transparent/image/control.h"
#include "transparent/image/system_call.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/nsfs.h>
#include <sched.h>
#include <sys/syscall.h>

#define CAIRN_INIT_NAME "cairn-init" /* of the process above a command with --pid */

/* The holder's descriptors. It writes its report to standard output (request.h). */
enum {
    CAIRN_HOLDER_CONNECTION = 3,
    CAIRN_HOLDER_CONTROL = CAIRN_KEEPER_CONTROL, /* an agent in the container cannot open the keeper's */
    CAIRN_HOLDER_RECIPE = 5,
    CAIRN_HOLDER_USAGE = 6 /* of its file systems in memory, when it began (usage.h) */
};

/* A holder has a read lock on the file of its mount namespace. Returns its id, or 0. */
static inline int32_t cairn_holder_of_namespace(long mounts)
{
    struct flock lock = {.l_type = F_WRLCK};

    return CAIRN_SYSTEM_CALL(SYS_fcntl, mounts, F_GETLK, &lock) == 0 && lock.l_type == F_RDLCK ? lock.l_pid : 0;
}

/* The same for a path such as /proc/self/ns/mnt. */
static inline int32_t cairn_holder_at(const char *path)
{
    const long mounts = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC);
    const int32_t holder = cairn_holder_of_namespace(mounts);

    (void)CAIRN_SYSTEM_CALL(SYS_close, mounts);
    return holder;
}

/* Moves a process of one thread into the holder's namespaces, and to their root directory. Returns
 * a negative errno after a failure.
 *
 * Only the user namespace that owns the mounts gives the right to join them, and the holder may be
 * in one below that. The kernel answers EINVAL for the namespace that the caller is in. */
static inline long cairn_holder_join(int mounts, int users)
{
    const long owner = CAIRN_SYSTEM_CALL(SYS_ioctl, mounts, NS_GET_USERNS);
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};

    (void)CAIRN_SYSTEM_CALL(SYS_setns, owner, CLONE_NEWUSER);
    (void)CAIRN_SYSTEM_CALL(SYS_close, owner);
    long result = CAIRN_SYSTEM_CALL(SYS_setns, mounts, CLONE_NEWNS);

    if (result < 0) {
        return result;
    }
    result = CAIRN_SYSTEM_CALL(SYS_setns, users, CLONE_NEWUSER);
    if (result < 0 && result != -EINVAL) {
        return result;
    }
    return CAIRN_SYSTEM_CALL(SYS_geteuid) == 0 ? 0 : CAIRN_SYSTEM_CALL(SYS_capset, &header, none);
}

#endif
