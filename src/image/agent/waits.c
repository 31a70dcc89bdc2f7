/* Calls that a signal handler ends early, even with SA_RESTART. They continue after a cut, with
 * the time that is left. Calls with absolute deadlines are in deadlines.c. */
#include "image/agent/parts.h"
#include "image/agent/timing.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <threads.h>
#include <unistd.h>

#define NS_PER_MS 1000000

typedef struct ms_countdown {
    int total; /* negative: none */
    int64_t began;
} ms_countdown;

static int ms_next(ms_countdown *countdown)
{
    if (countdown->total <= 0) {
        return countdown->total;
    }
    const int64_t now = cairn_clock_now();
    countdown->began = countdown->began < 0 ? now : countdown->began;
    const int64_t passed = (now - countdown->began) / NS_PER_MS;
    return passed < countdown->total ? (int)(countdown->total - passed) : 0;
}

/* A set that was filled by hand may have the signal of the cut. */
static const sigset_t *without_cut(sigset_t *copy, const sigset_t *set)
{
    if (set == NULL) {
        return NULL;
    }
    *copy = *set;
    copy->__val[0] &= ~CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL);
    return copy;
}

/* A call with its own mask has the thread's mask again between two repetitions. So the signals that
 * it blocks are blocked around it. */
typedef struct call_mask {
    sigset_t copy;
    const sigset_t *set;
    uint64_t before;
} call_mask;

static void mask_begin(call_mask *mask, const sigset_t *set)
{
    mask->set = without_cut(&mask->copy, set);
    mask->before = 0;
    if (set != NULL) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, mask->set, &mask->before, sizeof mask->before);
    }
}

static int mask_end(const call_mask *mask, int result)
{
    if (mask->set != NULL && (mask->copy.__val[0] & ~mask->before) != 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_SETMASK, &mask->before, NULL, sizeof mask->before);
    }
    return result;
}

CAIRN_WRAPPER int nanosleep(const struct timespec *duration, struct timespec *left)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(duration);

    return CAIRN_REPEAT(CAIRN_NEXT(nanosleep)(cairn_countdown_next(&countdown), left));
}

CAIRN_WRAPPER unsigned sleep(unsigned seconds)
{
    struct timespec left = {0};

    return nanosleep(&(struct timespec){.tv_sec = seconds}, &left) == 0 ? 0 : (unsigned)left.tv_sec;
}

CAIRN_WRAPPER int usleep(useconds_t us)
{
    return nanosleep(&(struct timespec){us / 1000000, (long)(us % 1000000) * 1000}, NULL);
}

CAIRN_WRAPPER int thrd_sleep(const struct timespec *duration, struct timespec *left)
{
    return nanosleep(duration, left) == 0 ? 0 : (errno == EINTR ? -1 : -2);
}

CAIRN_WRAPPER int pause(void)
{
    return CAIRN_REPEAT(CAIRN_NEXT(pause)());
}

CAIRN_WRAPPER int poll(struct pollfd *fds, nfds_t count, int timeout)
{
    ms_countdown countdown = {timeout, -1};

    return CAIRN_REPEAT(CAIRN_NEXT(poll)(fds, count, ms_next(&countdown)));
}

CAIRN_WRAPPER int ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *set)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(timeout);
    call_mask mask;

    mask_begin(&mask, set);
    return mask_end(&mask, CAIRN_REPEAT(CAIRN_NEXT(ppoll)(fds, count, cairn_countdown_next(&countdown), mask.set)));
}

/* With _FORTIFY_SOURCE programs call these two, which would bypass the wrappers. */
// NOLINTBEGIN(readability-identifier-naming): the C library's names
int __poll_chk(struct pollfd *fds, nfds_t count, int timeout, size_t bytes);
int __ppoll_chk(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *set, size_t bytes);
_Noreturn void __chk_fail(void);

CAIRN_WRAPPER int __poll_chk(struct pollfd *fds, nfds_t count, int timeout, size_t bytes)
{
    if (bytes / sizeof *fds < count) {
        __chk_fail();
    }
    return poll(fds, count, timeout);
}

CAIRN_WRAPPER int __ppoll_chk(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *set,
                              size_t bytes)
{
    if (bytes / sizeof *fds < count) {
        __chk_fail();
    }
    return ppoll(fds, count, timeout, set);
}
// NOLINTEND(readability-identifier-naming)

/* The kernel leaves the sets alone, and writes the time that is left into the timeout. */
CAIRN_WRAPPER int select(int count, fd_set *in, fd_set *out, fd_set *except, struct timeval *timeout)
{
    return CAIRN_REPEAT(CAIRN_NEXT(select)(count, in, out, except, timeout));
}

CAIRN_WRAPPER int pselect(int count, fd_set *in, fd_set *out, fd_set *except, const struct timespec *timeout,
                          const sigset_t *set)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(timeout);
    call_mask mask;

    mask_begin(&mask, set);
    return mask_end(
        &mask, CAIRN_REPEAT(CAIRN_NEXT(pselect)(count, in, out, except, cairn_countdown_next(&countdown), mask.set)));
}

CAIRN_WRAPPER int epoll_wait(int fd, struct epoll_event *events, int capacity, int timeout)
{
    ms_countdown countdown = {timeout, -1};

    return CAIRN_REPEAT(CAIRN_NEXT(epoll_wait)(fd, events, capacity, ms_next(&countdown)));
}

CAIRN_WRAPPER int epoll_pwait(int fd, struct epoll_event *events, int capacity, int timeout, const sigset_t *set)
{
    ms_countdown countdown = {timeout, -1};
    call_mask mask;

    mask_begin(&mask, set);
    return mask_end(&mask, CAIRN_REPEAT(CAIRN_NEXT(epoll_pwait)(fd, events, capacity, ms_next(&countdown), mask.set)));
}

#if __GLIBC_PREREQ(2, 35)
CAIRN_WRAPPER int epoll_pwait2(int fd, struct epoll_event *events, int capacity, const struct timespec *timeout,
                               const sigset_t *set)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(timeout);
    call_mask mask;

    mask_begin(&mask, set);
    return mask_end(&mask, CAIRN_REPEAT(CAIRN_NEXT(epoll_pwait2)(fd, events, capacity, cairn_countdown_next(&countdown),
                                                                 mask.set)));
}
#endif

CAIRN_WRAPPER int sigsuspend(const sigset_t *set)
{
    call_mask mask;

    mask_begin(&mask, set);
    return mask_end(&mask, CAIRN_REPEAT(CAIRN_NEXT(sigsuspend)(&mask.copy)));
}

CAIRN_WRAPPER int sigtimedwait(const sigset_t *set, siginfo_t *info, const struct timespec *timeout)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(timeout);
    sigset_t copy;

    return CAIRN_REPEAT(CAIRN_NEXT(sigtimedwait)(without_cut(&copy, set), info, cairn_countdown_next(&countdown)));
}

CAIRN_WRAPPER int sigwaitinfo(const sigset_t *set, siginfo_t *info)
{
    return sigtimedwait(set, info, NULL);
}

CAIRN_WRAPPER int sigwait(const sigset_t *set, int *signal)
{
    sigset_t copy;

    return CAIRN_NEXT(sigwait)(without_cut(&copy, set), signal);
}

/* These are interrupted on a socket with SO_RCVTIMEO. Its timeout then begins anew. */
CAIRN_WRAPPER ssize_t read(int fd, void *data, size_t bytes)
{
    return CAIRN_REPEAT(CAIRN_NEXT(read)(fd, data, bytes));
}

CAIRN_WRAPPER ssize_t recv(int fd, void *data, size_t bytes, int flags)
{
    return CAIRN_REPEAT(CAIRN_NEXT(recv)(fd, data, bytes, flags));
}

CAIRN_WRAPPER ssize_t recvfrom(int fd, void *data, size_t bytes, int flags, __SOCKADDR_ARG address, socklen_t *length)
{
    return CAIRN_REPEAT(CAIRN_NEXT(recvfrom)(fd, data, bytes, flags, address, length));
}

CAIRN_WRAPPER ssize_t recvmsg(int fd, struct msghdr *message, int flags)
{
    return CAIRN_REPEAT(CAIRN_NEXT(recvmsg)(fd, message, flags));
}

/* A blocking write to a pipe, a terminal or a socket returns what it has written when a signal
 * comes. Few programs expect that. `flags` are those of send, or -1 for write. */
static ssize_t write_whole(int fd, const char *data, size_t bytes, int flags)
{
    const int before = errno;

    for (size_t done = 0;;) {
        const cairn_watch watch = cairn_watch_begin();
        const ssize_t result = flags < 0 ? CAIRN_NEXT(write)(fd, data + done, bytes - done)
                                         : CAIRN_NEXT(send)(fd, data + done, bytes - done, flags);
        const bool cut = cairn_watch_end(&watch, result);

        done += result > 0 ? (size_t)result : 0;
        if (!cut || done == bytes) {
            errno = done > 0 || result == 0 ? before : errno;
            return done > 0 ? (ssize_t)done : result;
        }
    }
}

CAIRN_WRAPPER ssize_t write(int fd, const void *data, size_t bytes)
{
    return write_whole(fd, data, bytes, -1);
}

CAIRN_WRAPPER ssize_t send(int fd, const void *data, size_t bytes, int flags)
{
    return write_whole(fd, data, bytes, flags & INT32_MAX);
}

CAIRN_WRAPPER ssize_t writev(int fd, const struct iovec *parts, int count)
{
    const cairn_watch watch = cairn_watch_begin();
    ssize_t done = CAIRN_NEXT(writev)(fd, parts, count);
    bool cut = cairn_watch_end(&watch, done);
    size_t skipped = done > 0 ? (size_t)done : 0;

    for (int i = 0; cut && done > 0 && i < count; i++) {
        if (skipped >= parts[i].iov_len) {
            skipped -= parts[i].iov_len;
            continue;
        }
        const size_t rest = parts[i].iov_len - skipped;
        const ssize_t result = write(fd, (const char *)parts[i].iov_base + skipped, rest);

        done += result > 0 ? result : 0;
        cut = result == (ssize_t)rest;
        skipped = 0;
    }
    return done;
}
