/* The calls that the linker diverts from the C library. */
#include "world.h"

#include <signal.h>
#include <sys/uio.h>
#include <unistd.h>

#define DOOMED UINT64_MAX /* a thread is about to kill the launch, so no other may begin a commit */

static _Atomic uint64_t calls_left;

uint64_t kill_after(uint64_t calls)
{
    const uint64_t left = atomic_exchange(&calls_left, calls);

    if (left == DOOMED) {
        kill_launch();
    }
    return left;
}

void kill_launch(void)
{
    (void)kill(0, SIGKILL);
    _exit(1);
}

static void count_call(const char *name)
{
    uint64_t left = calls_left;

    while (left != 0 && left != DOOMED &&
           !atomic_compare_exchange_weak(&calls_left, &left, left > 1 ? left - 1 : DOOMED)) {
    }
    if (left == 1) {
        note("killed before Cairn's %s\n", name);
        world->counts[KILLS_IN_CAIRN]++;
        kill_launch();
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses) */
#define REPLACE(type, name, parameters)                                                                                \
    type __wrap_##name parameters;                                                                                     \
    type __wrap_##name parameters
#define COUNT(type, name, parameters, arguments)                                                                       \
    type __real_##name parameters;                                                                                     \
    REPLACE(type, name, parameters)                                                                                    \
    {                                                                                                                  \
        count_call(#name);                                                                                             \
        return __real_##name arguments;                                                                                \
    }

COUNT(ssize_t, write, (int fd, const void *data, size_t bytes), (fd, data, bytes))
COUNT(ssize_t, pwrite, (int fd, const void *data, size_t bytes, off_t at), (fd, data, bytes, at))
COUNT(ssize_t, pwritev, (int fd, const struct iovec *parts, int count, off_t at), (fd, parts, count, at))
COUNT(int, ioctl, (int fd, unsigned long request, void *argument), (fd, request, argument))
COUNT(int, unlinkat, (int at, const char *path, int flags), (at, path, flags))
COUNT(int, fchmodat, (int at, const char *path, mode_t mode, int flags), (at, path, mode, flags))
COUNT(int, renameat2, (int a, const char *from, int b, const char *to, unsigned flags), (a, from, b, to, flags))

/* No host loses power here, and no killed writer is left to wait for. */
REPLACE(int, fsync, (int fd))
{
    count_call("sync");
    return fd < 0 ? -1 : 0;
}

REPLACE(int, fdatasync, (int fd))
{
    return __wrap_fsync(fd);
}

REPLACE(int, syncfs, (int fd))
{
    return __wrap_fsync(fd);
}

REPLACE(cairn_status, jn_stop_writers, (const void *sources, uint64_t boot, cairn_error *error))
{
    (void)sources, (void)boot, (void)error;
    return CAIRN_OK;
}

/* No other job has a file open, and the search of all processes would take most of the time. */
REPLACE(bool, jn_is_used_by_others, (cairn_journal * journal, const char *path))
{
    (void)journal, (void)path;
    return false;
}

REPLACE(int, gethostname, (char *name, size_t bytes))
{
    return snprintf(name, bytes, "host%u", world->host) > 0 ? 0 : -1;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses) */
