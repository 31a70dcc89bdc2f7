/* What a `cairn` command within a job asks of its agent.
 *
 * A hold is a read lock on the control block, which the owner tests before and after it stops the
 * tree (image/stop.c). The kernel releases it however the holder ends. Each hold locks the byte at
 * its number, so that older ones can be told from newer ones (image/hold_gate.h). */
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

/* The kernel names any lock in a range, so the range is narrowed until it has none. */
static uint32_t oldest_hold(long fd)
{
    uint32_t oldest = CAIRN_HOLD_NONE;

    while (oldest > 0) {
        struct flock other = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_len = oldest};

        if (CAIRN_SYSTEM_CALL(SYS_fcntl, fd, F_GETLK, &other) != 0 || other.l_type == F_UNLCK) {
            break;
        }
        oldest = (uint32_t)other.l_start;
    }
    return oldest;
}

/* In milliseconds. */
static int64_t time_to_wait(long fd, cairn_hold_turn turn)
{
    cairn_hold_gate *const gate = &cairn_self.control->hold_gate;
    struct timespec now = {0};

    if (turn == CAIRN_HOLD_SERVED) {
        cairn_hold_gate_reset(gate);
    }
    if (turn != CAIRN_HOLD_WAITING && (turn != CAIRN_HOLD_NEW || !cairn_self.control->owes_snapshot)) {
        return 0;
    }
    (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
    return cairn_hold_gate_wait(gate, oldest_hold(fd), (now.tv_sec * 1000) + (now.tv_nsec / 1000000));
}

static long take_lock(long fd, cairn_hold_turn turn, int64_t *wait_ms)
{
    *wait_ms = time_to_wait(fd, turn);
    if (*wait_ms > 0) {
        return -EAGAIN;
    }
    const struct flock lock = {
        .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = cairn_self.control->hold_gate.holds++, .l_len = 1};

    return CAIRN_SYSTEM_CALL(SYS_fcntl, fd, F_SETLK, &lock);
}

int cairn_agent_hold(cairn_hold_turn turn, int64_t *wait_ms)
{
    cairn_agent_defer(); /* no image may have the descriptor */
    long fd = cairn_agent_open_control(find_ancestor(" (" CAIRN_KEEPER_NAME ") "));

    if (fd < 0) { /* a container's user namespace hides the keeper's files */
        fd = cairn_agent_open_control(cairn_holder_at("/proc/self/ns/mnt"));
    }
    const long result = fd < 0 ? fd : take_lock(fd, cairn_agent_is_held() ? CAIRN_HOLD_NESTED : turn, wait_ms);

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
