/* Decides on the guest's system calls: all of them during its start, and afterwards those that
 * guest.c leads here. */
#include "transparent/guest/host/parts.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/uio.h>

#define FRAME_BYTES 512 /* more than the function that ends the start needs */

static long end(const char *ending)
{
    guest.ending = ending;
    if (guest.is_starting) {
        (void)GUEST_KERNEL(SYS_exit_group, 0);
    }
    cairn_arch_abandon();
}

/* Calls get the stack below the guest's main, whose variables stay valid. */
static long begin_serving(long function)
{
    guest.thread_pointer = cairn_arch_thread_pointer();
    guest.call_stack = ((uint64_t)__builtin_frame_address(0) - FRAME_BYTES) & -(uint64_t)16;
    guest.serve = (void (*)(void *))function;
    return end(NULL);
}

/* ---------------------------------------------------------------- descriptors */

static bool is_own(long fd)
{
    return cairn_guest_lists_descriptor(guest.table, (int)fd);
}

static long keep_output(const struct iovec *parts, int count)
{
    long total = 0;

    for (const struct iovec *part = parts; part < parts + count; total += (long)part++->iov_len) {
        for (size_t i = 0; i < part->iov_len; i++) {
            if (guest.output_bytes == sizeof guest.output - 1) {
                memmove(guest.output, guest.output + 1, --guest.output_bytes);
            }
            guest.output[guest.output_bytes++] = ((const char *)part->iov_base)[i];
        }
    }
    return total;
}

/* Only a socket can be written without the risk of SIGPIPE. The guest has both ends of its
 * pipes. */
static long write_parts(long number, const long arguments[6], struct iovec *parts, int count)
{
    const int fd = (int)arguments[0];
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = (size_t)count};

    if (!is_own(fd)) {
        return fd == 1 || fd == 2 ? keep_output(parts, count) : -EBADF;
    }
    return guest_is_socket(fd) ? GUEST_KERNEL(SYS_sendmsg, fd, &message, MSG_NOSIGNAL)
                               : guest_unjournaled(number, arguments);
}

static long write_one(const long arguments[6])
{
    struct iovec part = {(void *)arguments[1], (size_t)arguments[2]};
    const long result = write_parts(SYS_write, arguments, &part, 1);

    if (result > 0 && is_own(arguments[0]) && !guest_is_socket((int)arguments[0])) {
        guest_verbs_after_write((int)arguments[0], part.iov_base, part.iov_len);
    }
    return result;
}

static long make_pair(long number, const long arguments[6], int pair[2])
{
    const long result = guest_unjournaled(number, arguments);

    if (result < 0) {
        return result;
    }
    pair[0] = (int)guest_adopt_descriptor(pair[0]);
    pair[1] = (int)guest_adopt_descriptor(pair[1]);
    if (pair[0] < 0 || pair[1] < 0) {
        (void)guest_close(pair[0]);
        (void)guest_close(pair[1]);
        return -EMFILE;
    }
    return 0;
}

static long duplicate(long fd)
{
    return is_own(fd) ? guest_adopt_descriptor(guest_unjournaled(SYS_fcntl, (const long[5]){fd, F_DUPFD_CLOEXEC}))
                      : -EBADF;
}

static long control_descriptor(const long arguments[6])
{
    switch ((int)arguments[1]) {
    case F_DUPFD:
    case F_DUPFD_CLOEXEC:
        return duplicate(arguments[0]);
    case F_SETFD:
    case F_SETSIG:
    case F_SETOWN:
    case F_SETOWN_EX:
        return 0;
    default:
        return guest_unjournaled(SYS_fcntl, arguments);
    }
}

static long control_device(const long arguments[6])
{
    const long result = guest_unjournaled(SYS_ioctl, arguments);

    if (result == 0) {
        guest_verbs_after_ioctl((unsigned)arguments[1], (void *)arguments[2]);
    }
    return result;
}

/* ---------------------------------------------------------------- all calls */

static long pass_on(long number, const long a[6])
{
    return GUEST_KERNEL(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

long guest_system_call(long number, const long a[6])
{
    /* clang-format off */
    switch (cairn_arch_common_call(number, a).number) {
    case SYS_sendto: return GUEST_KERNEL(number, a[0], a[1], a[2], a[3] | MSG_NOSIGNAL, a[4], a[5]);
    case SYS_sendmsg: return GUEST_KERNEL(number, a[0], a[1], a[2] | MSG_NOSIGNAL);
    case SYS_write: return write_one(a);
    case SYS_writev: return write_parts(number, a, (struct iovec *)a[1], (int)a[2]);
    case SYS_recvmsg: case SYS_bind: return guest_unjournaled(number, a);

    case SYS_openat: case SYS_socket: case SYS_accept: case SYS_accept4:
    case SYS_epoll_create1: case SYS_eventfd2: case SYS_timerfd_create:
    case SYS_memfd_create: case SYS_inotify_init1:
        return guest_adopt_descriptor(guest_unjournaled(number, a));
    case SYS_pipe2: return make_pair(number, a, (int *)a[0]);
    case SYS_socketpair: return make_pair(number, a, (int *)a[3]);
    case SYS_dup: return duplicate(a[0]);
    case SYS_fcntl: return control_descriptor(a);
    case SYS_ioctl: return control_device(a);
    case SYS_close: return guest_close((int)a[0]);

    case SYS_mmap: return guest_map((uint64_t)a[0], (uint64_t)a[1], (int)a[2], (int)a[3], (int)a[4], (uint64_t)a[5]);
    case SYS_munmap: return guest_unmap((uint64_t)a[0], (uint64_t)a[1]);
    case SYS_mremap: return guest_remap(a);
    case SYS_madvise:
        return (int)a[2] == MADV_DOFORK && cairn_guest_lists_range(guest.table, (uint64_t)a[0], (uint64_t)a[0] + 1)
                   ? 0 : pass_on(number, a);
    case SYS_brk: return 0; /* the heap ends at 0, and cannot grow */
    case GUEST_CALL_ADOPT: return guest_adopt_memory((uint64_t)a[0], (uint64_t)a[1]);

    case GUEST_CALL_SERVE: return begin_serving(a[0]);
    case SYS_exit: case SYS_exit_group: return end(NULL);
    case SYS_kill: return (int)a[1] == 0 ? pass_on(number, a) : end("has aborted");
    case SYS_tkill: case SYS_tgkill: return end("has aborted");
    case SYS_getpid: return guest.pid;
    case SYS_set_tid_address: return guest.thread;

    /* These would change the program. A library can do without their effects. */
    case SYS_rt_sigaction: case SYS_rt_sigprocmask: case SYS_sigaltstack: case SYS_set_robust_list:
    case SYS_sched_setaffinity: case SYS_set_mempolicy: case SYS_setpriority: case CAIRN_ARCH_SYS_ALARM:
        return 0;
    /* These would too, and it must know that they have failed. */
    case SYS_prlimit64: return a[2] == 0 ? pass_on(number, a) : -EPERM;
    case SYS_setrlimit: case SYS_mlockall: case SYS_chdir: case SYS_fchdir: case SYS_dup3:
    case SYS_setitimer: case SYS_timer_create: case SYS_shmat: case SYS_userfaultfd: case SYS_execve:
        return -EPERM;
    case SYS_clone: return -EAGAIN;
    case CAIRN_SYS_CLONE3: case CAIRN_SYS_RSEQ: return -ENOSYS;

    default: return pass_on(number, a);
    }
    /* clang-format on */
}
