/* What a `cairn` command within a job asks of its agent.
 *
 * A hold is a read lock on the control block, which the owner tests before and after it stops the
 * tree (image/stop.c). The kernel releases it however the holder ends. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/run_dir.h"
#include "transparent/image/container/holder.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/prctl.h>

#define HOLDER_NAME "cairn-hold"

static int32_t find_ancestor(const char *name)
{
    return cairn_agent_find_ancestor((int32_t)CAIRN_SYSTEM_CALL(SYS_getppid), name);
}

bool cairn_agent_run_dir(char *path)
{
    return cairn_agent_attach() != NULL && cairn_run_dir_path(path);
}

uint32_t cairn_agent_resumes(void)
{
    return cairn_self.control->resumes;
}

static long take_lock(long fd, bool yields)
{
    struct flock other = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    const struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET};

    if (yields && cairn_self.control->owes_snapshot && CAIRN_SYSTEM_CALL(SYS_fcntl, fd, F_GETLK, &other) == 0 &&
        other.l_type == F_UNLCK) {
        return -EAGAIN;
    }
    return CAIRN_SYSTEM_CALL(SYS_fcntl, fd, F_SETLK, &lock);
}

int cairn_agent_hold(bool yields)
{
    cairn_agent_defer(); /* no image may have the descriptor */
    long fd = cairn_agent_open_control(find_ancestor(" (" CAIRN_KEEPER_NAME ") "));

    if (fd < 0) { /* a container's user namespace hides the keeper's files */
        fd = cairn_agent_open_control(cairn_holder_at("/proc/self/ns/mnt"));
    }
    const long result = fd < 0 ? fd : take_lock(fd, yields);

    if (result == 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_SET_NAME, HOLDER_NAME);
    } else if (fd >= 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    }
    cairn_agent_allow();
    return (int)-result;
}

bool cairn_agent_is_held(void)
{
    return find_ancestor(" (" HOLDER_NAME ") ") > 0;
}

void cairn_agent_await_refusal(void)
{
    if (cairn_agent_is_held()) {
        cairn_self.control->awaits_refusal = 1;
    }
}
