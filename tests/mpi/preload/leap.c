/* Preloaded into a program: the monotonic clock of a thread is three seconds ahead once that thread
 * has opened a file whose path matches the pattern LEAP_AT. So a short phase seems long. */
#include <fcntl.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static _Thread_local time_t leap;

int open(const char *path, int flags, ...)
{
    const char *pattern = getenv("LEAP_AT");
    va_list more;

    va_start(more, flags);
    const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;
    va_end(more);
    if (pattern != NULL && fnmatch(pattern, path, 0) == 0) {
        leap = 3;
    }
    return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

int clock_gettime(clockid_t clock, struct timespec *time)
{
    const int result = (int)syscall(SYS_clock_gettime, clock, time);

    if (result == 0 && clock == CLOCK_MONOTONIC) {
        time->tv_sec += leap;
    }
    return result;
}
