/* What is left of a system call that a cut has ended early. A call that is not named here is one
 * that the kernel restarts by itself, that no signal interrupts, or that system_v.c repeats.
 *
 * The kernel does not tell when a call began. So a timeout counts from the first cut in the call,
 * and lasts longer than the program has asked for, but never shorter. The wrappers of waits.c are
 * exact. */
#include "transparent/image/agent/continue.h"

#include "foundation/os/rank/restart.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/timing.h"

#include <linux/aio_abi.h>
#include <sys/ioctl.h>
#include <sys/sysmacros.h>
#include <termios.h>

#define NS_PER_MS       1000000
#define ENDLESS_SECONDS (INT64_C(1) << 32)
#define TRANSFER_MAX    ((long)(INT32_MAX & -CAIRN_PAGE_BYTES)) /* the kernel moves no more bytes in one call */
#define MEMORY_DEVICES  1                                       /* the major number of /dev/zero and /dev/urandom */

static long smaller(long a, long b)
{
    return a < b ? a : b;
}

/* ---------------------------------------------------------------- waits */

static int64_t ns_left(cairn_continuation *call, int64_t total)
{
    const int64_t now = cairn_clock_now();

    call->deadline = call->deadline != 0 ? call->deadline : now + total;
    return call->deadline > now ? call->deadline - now : 0;
}

static bool shorten_ms(cairn_continuation *call, long *timeout)
{
    if ((int)*timeout > 0) {
        *timeout = (ns_left(call, (int64_t)(int)*timeout * NS_PER_MS) + NS_PER_MS - 1) / NS_PER_MS;
    }
    return true;
}

/* `rest` is where the kernel has written the time that is left, or 0. */
static bool shorten(cairn_continuation *call, long *timeout, long rest)
{
    const struct timespec *total = (const struct timespec *)(rest != 0 ? rest : *timeout);

    if (cairn_is_readable(total, sizeof *total) && total->tv_sec < ENDLESS_SECONDS) {
        call->left = cairn_time_plus((struct timespec){0}, ns_left(call, cairn_time_ns(*total)));
        *timeout = (long)&call->left;
    }
    return true;
}

/* For a deadline by the time of day. A time namespace continues the other clocks. */
static bool postpone(cairn_continuation *call, long *deadline)
{
    const struct timespec *given = (const struct timespec *)*deadline;

    call->delay += cairn_deadline_delay(given);
    if (call->delay > 0 && cairn_is_readable(given, sizeof *given)) {
        call->left = cairn_time_plus(*given, call->delay);
        *deadline = (long)&call->left;
    }
    return true;
}

static bool continue_futex(cairn_continuation *call, long *step)
{
    const int operation = (int)step[1] & ~FUTEX_PRIVATE_FLAG;

    if (operation == (FUTEX_WAIT_BITSET | FUTEX_CLOCK_REALTIME)) {
        return postpone(call, &step[3]);
    }
    return (operation & FUTEX_CMD_MASK) != FUTEX_WAIT || shorten(call, &step[3], 0);
}

static bool continue_sleep(cairn_continuation *call, long *step)
{
    const clockid_t clock = (clockid_t)step[0];

    if ((step[1] & TIMER_ABSTIME) != 0) {
        return !cairn_is_time_of_day(clock) || postpone(call, &step[2]);
    }
    if (clock == CLOCK_PROCESS_CPUTIME_ID || clock < 0) { /* which only the kernel can count down */
        if (step[3] == 0) {
            step[3] = (long)&call->left;
        }
        step[2] = call->rest.arguments[3] != 0 || call->deadline != 0 ? step[3] : step[2];
        call->deadline = 1;
        return true;
    }
    return shorten(call, &step[2], step[3]);
}

static bool continue_events(cairn_continuation *call, long *step)
{
    step[1] -= call->rest.done;
    step[2] -= call->rest.done;
    step[3] += call->rest.done * (long)sizeof(struct io_event);
    return step[1] > 0 && shorten(call, &step[4], 0);
}

static bool continue_wait(cairn_continuation *call, long *step)
{
    switch (cairn_arch_common_call(call->rest.number, step).number) {
    case SYS_rt_sigsuspend:
    case SYS_pselect6: /* for these two, the kernel writes what is left into the timeout */
    case SYS_ppoll:
        return true;
    case CAIRN_ARCH_SYS_POLL:
        return shorten_ms(call, &step[2]);
    case SYS_epoll_pwait:
        return shorten_ms(call, &step[3]);
    case CAIRN_SYS_EPOLL_PWAIT2:
        return shorten(call, &step[3], 0);
    case SYS_rt_sigtimedwait:
        return shorten(call, &step[2], 0);
    case SYS_futex:
        return continue_futex(call, step);
    case SYS_nanosleep:
        return shorten(call, &step[0], step[1]);
    case SYS_clock_nanosleep:
        return continue_sleep(call, step);
    default:
        return false;
    }
}

/* ---------------------------------------------------------------- sockets and terminals */

static int socket_option(long fd, int option)
{
    int value = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_getsockopt, fd, SOL_SOCKET, option, &value, &(socklen_t){sizeof value});
    return value;
}

/* A socket's timeout cannot be shortened for one call. So the call is repeated as it is, and fails
 * at the first cut after the deadline. */
static bool has_time(cairn_continuation *call, long fd, int option, long *result)
{
    struct timeval total = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_getsockopt, fd, SOL_SOCKET, option, &total, &(socklen_t){sizeof total});
    if ((total.tv_sec == 0 && total.tv_usec == 0) || total.tv_sec >= ENDLESS_SECONDS ||
        ns_left(call, (total.tv_sec * CAIRN_NS) + (total.tv_usec * 1000)) > 0) {
        return true;
    }
    *result = call->rest.number == SYS_connect && socket_option(fd, SO_DOMAIN) != AF_UNIX ? -EINPROGRESS : -EAGAIN;
    return false;
}

/* False unless it is a terminal that does not read by lines. The kernel's structure is the start of
 * the C library's. */
static bool read_terminal_limits(long fd, long *bytes, long *tenths)
{
    struct termios modes = {0};

    if (!S_ISCHR(cairn_type_of(fd)) || CAIRN_SYSTEM_CALL(SYS_ioctl, fd, TCGETS, &modes) != 0) {
        return false;
    }
    *bytes = modes.c_cc[VMIN];
    *tenths = modes.c_cc[VTIME];
    return (modes.c_lflag & ICANON) == 0;
}

bool cairn_reads_timed_terminal(long number, long fd)
{
    long bytes = 0;
    long tenths = 0;

    return (number == SYS_read || number == SYS_readv) && read_terminal_limits(fd, &bytes, &tenths) && bytes == 0 &&
           tenths > 0 && cairn_descriptor_waits(fd, POLLIN);
}

/* ---------------------------------------------------------------- transfers */

/* The rest of a vector takes two steps: what is left of one part, and then the later parts. A
 * message's address and control data have gone with its first bytes. */
static bool skip_in_vector(cairn_continuation *call, long *step, bool is_message, long wanted)
{
    const struct msghdr *message = (const struct msghdr *)step[1];
    struct iovec *parts = is_message ? message->msg_iov : (struct iovec *)step[1];
    size_t count = is_message ? message->msg_iovlen : (size_t)(int)step[2];
    size_t skipped = (size_t)call->rest.done;

    for (; count > 0 && skipped >= parts->iov_len; count--, parts++) {
        skipped -= parts->iov_len;
    }
    if (count == 0) {
        return false;
    }
    const long bytes = smaller((long)(parts->iov_len - skipped), wanted - call->rest.done);

    call->part = (struct iovec){(char *)parts->iov_base + skipped, (size_t)bytes};
    call->messages[0] = (struct msghdr){.msg_iov = &call->part, .msg_iovlen = 1};
    call->messages[1] = (struct msghdr){.msg_iov = parts + 1, .msg_iovlen = count - 1};
    call->rest.expected = count > 1 && wanted == TRANSFER_MAX ? bytes : 0;
    call->rest.second[0] = is_message ? (long)&call->messages[1] : (long)(parts + 1);
    call->rest.second[1] = is_message ? step[2] : (long)count - 1;
    step[1] = is_message ? (long)&call->messages[0] : (long)&call->part;
    step[2] = is_message ? step[2] : 1;
    return true;
}

static bool skip_bytes(const cairn_continuation *call, long *address_and_count, long wanted)
{
    const long count = address_and_count[1] < 0 ? wanted : smaller(address_and_count[1], wanted);

    address_and_count[0] += call->rest.done;
    address_and_count[1] = count - call->rest.done;
    return count > call->rest.done;
}

/* `wanted` is the count that the call waits for, if its buffers are as large. */
static bool skip_done(cairn_continuation *call, long *step, long wanted)
{
    if (call->rest.done >= wanted) {
        return false;
    }
    switch (call->rest.number) {
    case SYS_recvmsg:
    case SYS_sendmsg:
        return skip_in_vector(call, step, true, wanted);
    case SYS_readv:
    case SYS_preadv:
    case SYS_preadv2:
    case SYS_writev:
    case SYS_pwritev2:
        return skip_in_vector(call, step, false, wanted);
    default:
        return skip_bytes(call, &step[1], wanted);
    }
}

/* A short write to a regular file has another cause than a signal. */
static bool continue_write(cairn_continuation *call, long *step, long flags, long *result)
{
    if (!has_time(call, step[0], SO_SNDTIMEO, result)) {
        return false;
    }
    const mode_t type = cairn_type_of(step[0]);

    return call->rest.done == 0 ||
           ((S_ISFIFO(type) || S_ISSOCK(type) || S_ISCHR(type)) && (flags & MSG_DONTWAIT) == 0 &&
            cairn_is_blocking(step[0]) && skip_done(call, step, TRANSFER_MAX));
}

/* The kernel has overwritten the capacity for control data. A program that asks for it must accept
 * a short count, as the call also ends where descriptors arrive. */
static bool continue_receive(cairn_continuation *call, long *step, long flags)
{
    const long wanted = (flags & MSG_WAITALL) != 0 ? TRANSFER_MAX : socket_option(step[0], SO_RCVLOWAT);

    if (call->rest.done >= wanted || (flags & (MSG_DONTWAIT | MSG_OOB | MSG_ERRQUEUE)) != 0 ||
        !cairn_is_blocking(step[0]) || socket_option(step[0], SO_TYPE) != SOCK_STREAM ||
        (call->rest.number == SYS_recvmsg && ((const struct msghdr *)step[1])->msg_control != NULL)) {
        return false;
    }
    if ((flags & MSG_PEEK) != 0) {
        call->rest.done = 0;
        return true;
    }
    return skip_done(call, step, wanted);
}

static bool continue_read(cairn_continuation *call, long *step, long flags, long *result)
{
    struct stat about = {0};
    long bytes = 0;
    long tenths = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_fstat, step[0], &about);
    if (S_ISSOCK(about.st_mode)) {
        return has_time(call, step[0], SO_RCVTIMEO, result) &&
               (call->rest.done == 0 || continue_receive(call, step, flags));
    }
    if (S_ISCHR(about.st_mode) && major(about.st_rdev) == MEMORY_DEVICES) {
        return call->rest.done == 0 || skip_done(call, step, TRANSFER_MAX);
    }
    if (!read_terminal_limits(step[0], &bytes, &tenths)) {
        return call->rest.done == 0;
    }
    if (call->rest.done > 0) { /* with a timeout between bytes, the cut counts as a pause */
        return tenths == 0 && cairn_is_blocking(step[0]) && skip_done(call, step, bytes);
    }
    *result = 0;
    return bytes > 0 || ns_left(call, tenths * 100 * NS_PER_MS) > 0 || !cairn_descriptor_waits(step[0], POLLIN);
}

/* The kernel advances the offsets. Into a pipe these calls move only what fits, and out of a pipe
 * or socket only what is there. */
static bool continue_copy(cairn_continuation *call, long *step, long *result)
{
    const bool is_sendfile = call->rest.number == SYS_sendfile;
    const long from = step[is_sendfile ? 1 : 0];
    const long to = step[is_sendfile ? 0 : 2];
    long *count = &step[is_sendfile ? 3 : 4];

    if (!has_time(call, to, SO_SNDTIMEO, result) || !has_time(call, from, SO_RCVTIMEO, result)) {
        return false;
    }
    if (call->rest.done == 0) {
        return true;
    }
    *count = (*count < 0 ? TRANSFER_MAX : smaller(*count, TRANSFER_MAX)) - call->rest.done;
    if (call->rest.number == SYS_splice) {
        step[5] |= SPLICE_F_NONBLOCK;
    }
    return *count > 0 && cairn_is_blocking(to) && !S_ISFIFO(cairn_type_of(to)) && !S_ISSOCK(cairn_type_of(from));
}

/* On a stream the last message may be incomplete, which its length tells the program. */
static bool continue_messages(cairn_continuation *call, long *step, long *result)
{
    const bool receives = call->rest.number == SYS_recvmmsg;
    const struct timespec *timeout = receives ? (const struct timespec *)step[4] : NULL;
    const long count = receives ? (unsigned)step[2] : smaller((unsigned)step[2], UIO_MAXIOV);

    if (call->rest.done > 0 &&
        (call->rest.done >= count || (step[3] & (MSG_DONTWAIT | MSG_WAITFORONE)) != 0 || !cairn_is_blocking(step[0]) ||
         (timeout != NULL && timeout->tv_sec + timeout->tv_nsec == 0) ||
         (!receives && socket_option(step[0], SO_TYPE) == SOCK_STREAM))) {
        return false;
    }
    if (call->rest.done > 0 && receives) { /* the kernel has kept the interruption as an error for the next call */
        (void)socket_option(step[0], SO_ERROR);
    }
    step[1] += call->rest.done * (long)sizeof(struct mmsghdr);
    step[2] = count - call->rest.done;
    return has_time(call, step[0], receives ? SO_RCVTIMEO : SO_SNDTIMEO, result);
}

bool cairn_remainder(cairn_continuation *call, long step[static 6], long *result)
{
    switch (call->rest.number) {
    case SYS_read:
    case SYS_pread64:
    case SYS_readv:
    case SYS_preadv:
    case SYS_preadv2:
        return continue_read(call, step, 0, result);
    case SYS_recvfrom:
    case SYS_recvmsg:
        return continue_read(call, step, step[call->rest.number == SYS_recvmsg ? 2 : 3], result);
    case SYS_write:
    case SYS_writev:
    case SYS_pwritev2:
        return continue_write(call, step, 0, result);
    case SYS_sendto:
    case SYS_sendmsg:
        return continue_write(call, step, step[call->rest.number == SYS_sendmsg ? 2 : 3], result);
    case SYS_recvmmsg:
    case SYS_sendmmsg:
        return continue_messages(call, step, result);
    case SYS_sendfile:
    case SYS_splice:
    case SYS_copy_file_range:
        return continue_copy(call, step, result);
    case SYS_accept:
    case SYS_accept4:
    case SYS_connect:
        return call->rest.done == 0 &&
               has_time(call, step[0], call->rest.number == SYS_connect ? SO_SNDTIMEO : SO_RCVTIMEO, result);
    case SYS_getrandom:
        return skip_bytes(call, step, TRANSFER_MAX);
    case SYS_io_getevents:
    case CAIRN_SYS_IO_PGETEVENTS:
        return continue_events(call, step);
    default:
        return call->rest.done == 0 && continue_wait(call, step);
    }
}
