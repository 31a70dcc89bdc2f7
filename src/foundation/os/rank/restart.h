/* A signal ends a thread's wait for the journal's listener like any other wait, so a write to a
 * file would fail with EINTR. Cairn therefore installs the program's handlers with SA_RESTART. For
 * one that lacks the flag, it cancels the restart only of calls that would have waited anyway.
 *
 * This is async-signal-safe. The agent uses it too, so it is all inline. */
#ifndef CAIRN_OS_RANK_RESTART_H
#define CAIRN_OS_RANK_RESTART_H

#include "foundation/arch/arch.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static inline bool cairn_is_blocking(long fd)
{
    return (syscall(SYS_fcntl, fd, F_GETFL) & O_NONBLOCK) == 0;
}

/* The S_IFMT bits, or 0. */
static inline mode_t cairn_type_at(long directory, long path, int flags)
{
    struct stat about;

    return syscall(SYS_newfstatat, directory, path, &about, flags) == 0 ? about.st_mode & S_IFMT : 0;
}

static inline mode_t cairn_type_of(long fd)
{
    return cairn_type_at(fd, (long)"", AT_EMPTY_PATH);
}

static inline bool cairn_descriptor_waits(long fd, short events)
{
    return cairn_is_blocking(fd) && !S_ISREG(cairn_type_of(fd)) &&
           syscall(SYS_ppoll, &(struct pollfd){.fd = (int)fd, .events = events}, 1, &(struct timespec){0}, NULL, 0) <=
               0;
}

static inline bool cairn_open_waits(long directory, long path, long flags)
{
    return (flags & (O_NONBLOCK | O_RDWR | O_PATH)) == 0 && S_ISFIFO(cairn_type_at(directory, path, 0));
}

/* Of the calls that SA_RESTART applies to, as signal(7) lists them. */
static inline bool cairn_call_waits(const ucontext_t *context)
{
    const cairn_arch_call made = cairn_arch_call_of(context);
    const cairn_arch_call call = cairn_arch_common_call(made.number, made.arguments);
    const long *a = call.arguments;

    switch (call.number) {
    case SYS_read:
    case SYS_readv:
    case SYS_preadv2:
        return cairn_descriptor_waits(a[0], POLLIN);
    case SYS_write:
    case SYS_writev:
    case SYS_pwritev2:
    case SYS_sendfile:
        return cairn_descriptor_waits(a[0], POLLOUT);
    case SYS_splice:
    case SYS_tee:
        return cairn_descriptor_waits(a[0], POLLIN) ||
               cairn_descriptor_waits(a[call.number == SYS_tee ? 1 : 2], POLLOUT);
    case SYS_vmsplice:
        return (a[3] & SPLICE_F_NONBLOCK) == 0;
    case SYS_recvmsg:
    case SYS_sendmsg:
        return (a[2] & MSG_DONTWAIT) == 0 && cairn_is_blocking(a[0]);
    case SYS_recvfrom:
    case SYS_recvmmsg:
    case SYS_sendto:
    case SYS_sendmmsg:
        return (a[3] & MSG_DONTWAIT) == 0 && cairn_is_blocking(a[0]);
    case SYS_accept:
    case SYS_accept4:
    case SYS_connect:
    case SYS_mq_timedsend:
    case SYS_mq_timedreceive:
        return cairn_is_blocking(a[0]);
    case SYS_openat:
    case CAIRN_SYS_OPENAT2:
        return cairn_open_waits(a[0], a[1], call.number == SYS_openat ? a[2] : 0);
    case SYS_ioctl:
        return S_ISCHR(cairn_type_of(a[0]));
    case SYS_wait4:
    case SYS_waitid:
        return (a[call.number == SYS_wait4 ? 2 : 3] & WNOHANG) == 0;
    case SYS_flock:
        return (a[1] & (LOCK_NB | LOCK_UN)) == 0;
    case SYS_fcntl:
        return (int)a[1] == F_SETLKW || (int)a[1] == F_OFD_SETLKW;
    case SYS_futex:
        return ((int)a[1] & FUTEX_CMD_MASK) == FUTEX_WAIT || ((int)a[1] & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET;
    case CAIRN_SYS_FUTEX_WAITV:
    case CAIRN_SYS_FUTEX_WAIT:
        return true;
    default:
        return false;
    }
}

/* Call it before a handler that the program has installed without SA_RESTART. */
static inline void cairn_cancel_restart(ucontext_t *context)
{
    const int error_number = errno;

    if (cairn_arch_is_before_restart(context) && cairn_call_waits(context)) {
        cairn_arch_cancel_restart(context, -EINTR);
    }
    errno = error_number;
}

#endif
