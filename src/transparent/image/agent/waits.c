/* Calls that a signal handler ends early, even with SA_RESTART. They continue after a cut, with
 * the time that is left. Calls with absolute deadlines are in deadlines.c, and continue.h is for
 * those that have no wrapper. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/timing.h"
#include "transparent/image/terminal.h"

#include <aio.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <threads.h>
#include <unistd.h>

#define NS_PER_MS 1000000

bool cairn_is_under_valgrind(void)
{
    static enum { UNKNOWN, NO, YES } answer;

    if (answer == UNKNOWN) {
        const char *const preload = secure_getenv("LD_PRELOAD"); /* bash replaces getenv */

        answer = preload != NULL && strstr(preload, "/vgpreload_core") != NULL ? YES : NO;
    }
    return answer == YES;
}

/* rt_sigprocmask reads its set before it finds the operation invalid. */
bool cairn_is_readable(const void *data, size_t bytes)
{
    const uintptr_t own_page = (uintptr_t)__builtin_frame_address(0) / CAIRN_PAGE_BYTES;
    const uintptr_t first = (uintptr_t)data / CAIRN_PAGE_BYTES;
    const uintptr_t last = ((uintptr_t)data + bytes - 1) / CAIRN_PAGE_BYTES;
    bool is_readable = first != 0 && last >= first;

    for (uintptr_t page = first; is_readable && page <= last && !cairn_is_under_valgrind(); page++) {
        is_readable =
            page == own_page || CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, -1, page * CAIRN_PAGE_BYTES, NULL, 8) != -EFAULT;
    }
    return is_readable || bytes == 0;
}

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
    if (!cairn_is_readable(set, sizeof set->__val[0])) {
        return set;
    }
    *copy = (sigset_t){{set->__val[0] & ~CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL)}};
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
    if (mask->set == &mask->copy) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, mask->set, &mask->before, sizeof mask->before);
    }
}

static int mask_end(const call_mask *mask, int result)
{
    if (mask->set == &mask->copy && (mask->copy.__val[0] & ~mask->before) != 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_SETMASK, &mask->before, NULL, sizeof mask->before);
    }
    return result;
}

CAIRN_WRAPPER int nanosleep(const struct timespec *duration, struct timespec *left)
{
    return cairn_sleep_on(CLOCK_REALTIME, 0, duration, left);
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

static void accept_keys(void)
{
    const int before = errno;

    if (fcntl(STDIN_FILENO, F_GETSIG) == CAIRN_TERMINAL_OFFER && isatty(STDIN_FILENO)) {
        (void)fcntl(STDIN_FILENO, F_SETSIG, 0);
    }
    errno = before;
}

/* Returns the result of the poll, whose success shows that the array can be read. */
static int after_poll(const struct pollfd *fds, nfds_t count, int result)
{
    for (nfds_t i = 0; result >= 0 && i < count; i++) {
        if (fds[i].fd == STDIN_FILENO && (fds[i].events & POLLIN) != 0 && fds[i].revents == 0) {
            accept_keys();
        }
    }
    return result;
}

static void before_select(int count, const fd_set *in)
{
    if (count > 0 && cairn_is_readable(in, sizeof(long)) && FD_ISSET(STDIN_FILENO, in)) {
        accept_keys();
    }
}

CAIRN_WRAPPER int poll(struct pollfd *fds, nfds_t count, int timeout)
{
    ms_countdown countdown = {timeout, -1};

    return after_poll(fds, count, CAIRN_REPEAT(CAIRN_NEXT(poll)(fds, count, ms_next(&countdown))));
}

CAIRN_WRAPPER int ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *set)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(timeout);
    call_mask mask;

    mask_begin(&mask, set);
    const int result = CAIRN_REPEAT(CAIRN_NEXT(ppoll)(fds, count, cairn_countdown_next(&countdown), mask.set));

    return after_poll(fds, count, mask_end(&mask, result));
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
    before_select(count, in);
    return CAIRN_REPEAT(CAIRN_NEXT(select)(count, in, out, except, timeout));
}

CAIRN_WRAPPER int pselect(int count, fd_set *in, fd_set *out, fd_set *except, const struct timespec *timeout,
                          const sigset_t *set)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(timeout);
    call_mask mask;

    before_select(count, in);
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

CAIRN_WRAPPER int epoll_pwait2(int fd, struct epoll_event *events, int capacity, const struct timespec *timeout,
                               const sigset_t *set)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(timeout);
    call_mask mask;

    mask_begin(&mask, set);
    return mask_end(&mask, CAIRN_REPEAT(CAIRN_NEXT_OR(CAIRN_ABSENT, epoll_pwait2, fd, events, capacity,
                                                      cairn_countdown_next(&countdown), mask.set)));
}

CAIRN_WRAPPER int sigsuspend(const sigset_t *set)
{
    call_mask mask;

    mask_begin(&mask, set);
    return mask_end(&mask, CAIRN_REPEAT(CAIRN_NEXT(sigsuspend)(mask.set)));
}

/* sigpause as X/Open defines it. The C library's would call its own sigsuspend. */
int __xpg_sigpause(int signal); // NOLINT(readability-identifier-naming): the C library's name

CAIRN_WRAPPER int __xpg_sigpause(int signal) // NOLINT(readability-identifier-naming): as above
{
    sigset_t set;

    return sigprocmask(SIG_BLOCK, NULL, &set) != 0 || sigdelset(&set, signal) != 0 ? -1 : sigsuspend(&set);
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

/* glibc makes the timeout a deadline on the kernel's clock, which a restore changes. */
CAIRN_WRAPPER int aio_suspend(const struct aiocb *const list[], int count, const struct timespec *timeout)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(timeout);

    return CAIRN_REPEAT(CAIRN_NEXT(aio_suspend)(list, count, cairn_countdown_next(&countdown)));
}

CAIRN_WRAPPER int aio_suspend64(const struct aiocb64 *const list[], int count, const struct timespec *timeout)
{
    return aio_suspend((const struct aiocb *const *)(const void *)list, count, timeout);
}
