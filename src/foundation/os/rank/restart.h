/* A signal ends a thread's wait for the journal's listener like any other wait, so a write to a
 * file would fail with EINTR. Cairn therefore installs the program's handlers with SA_RESTART. For
 * one that lacks the flag, it cancels the restart only of calls that would have waited anyway.
 *
 * This is for x86-64 and async-signal-safe. The agent uses it too, so it is all inline. */
#ifndef CAIRN_OS_RANK_RESTART_H
#define CAIRN_OS_RANK_RESTART_H

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <ucontext.h>
#include <unistd.h>

#define CAIRN_SYSCALL_BYTES 2 /* of the instruction */

enum { CAIRN_SYS_OPENAT2 = 437, CAIRN_SYS_FUTEX_WAITV = 449, CAIRN_SYS_FUTEX_WAIT = 455 };

/* The instruction leaves the address behind it in RCX, and the flags in R11. `ahead` is 0 for a
 * call that has returned, and CAIRN_SYSCALL_BYTES for one that the kernel has set back for a
 * restart. */
static inline bool cairn_is_at_call(const greg_t *registers, int ahead)
{
    const greg_t resume_flag = 0x10000;

    return registers[REG_RCX] == registers[REG_RIP] + ahead &&
           ((registers[REG_R11] ^ registers[REG_EFL]) & ~resume_flag) == 0;
}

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
           syscall(SYS_poll, &(struct pollfd){.fd = (int)fd, .events = events}, 1, 0) <= 0;
}

static inline bool cairn_open_waits(long directory, long path, long flags)
{
    return (flags & (O_NONBLOCK | O_RDWR | O_PATH)) == 0 && S_ISFIFO(cairn_type_at(directory, path, 0));
}

/* Of the calls that SA_RESTART applies to, as signal(7) lists them. */
static inline bool cairn_call_waits(const greg_t *registers)
{
    const long a[] = {registers[REG_RDI], registers[REG_RSI], registers[REG_RDX], registers[REG_R10]};

    switch (registers[REG_RAX]) {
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
               cairn_descriptor_waits(a[registers[REG_RAX] == SYS_tee ? 1 : 2], POLLOUT);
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
    case SYS_open:
    case SYS_creat:
        return cairn_open_waits(AT_FDCWD, a[0], registers[REG_RAX] == SYS_open ? a[1] : 0);
    case SYS_openat:
    case CAIRN_SYS_OPENAT2:
        return cairn_open_waits(a[0], a[1], registers[REG_RAX] == SYS_openat ? a[2] : 0);
    case SYS_ioctl:
        return S_ISCHR(cairn_type_of(a[0]));
    case SYS_wait4:
    case SYS_waitid:
        return (a[registers[REG_RAX] == SYS_wait4 ? 2 : 3] & WNOHANG) == 0;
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
    greg_t *registers = context->uc_mcontext.gregs;
    const int error_number = errno;

    if (cairn_is_at_call(registers, CAIRN_SYSCALL_BYTES) && cairn_call_waits(registers)) {
        registers[REG_RIP] += CAIRN_SYSCALL_BYTES;
        registers[REG_RAX] = -EINTR;
    }
    errno = error_number;
}

#endif
