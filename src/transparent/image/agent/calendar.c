/* clock_gettime is in clocks.c. The C library's other functions do not call that wrapper. */
#include "transparent/image/agent/calendar.h"

#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/timing.h"

#include <sys/time.h>
#include <utime.h>

#define NS_PER_US 1000

/* The wrappers have names of their own in C, because glibc's declarations differ between its
 * releases, and forbid null pointers that the kernel accepts. */
#define WRAPPER(type, name, ...)                                                                                       \
    CAIRN_WRAPPER type cairn_wrap_##name(__VA_ARGS__) __asm__(#name);                                                  \
    type cairn_wrap_##name(__VA_ARGS__)

static int64_t lag(void)
{
    const cairn_tree_control *control = cairn_agent_attach();

    return control != NULL ? control->clock_gaps.lag : 0;
}

/* Returns the result of `call`, and sets `behind` to the lag at that moment. A restore changes
 * both, so a reading that it has split is repeated. */
#define READ(behind, call)                                                                                             \
    __extension__({                                                                                                    \
        __typeof__(call) returned;                                                                                     \
        uint32_t restores;                                                                                             \
        do {                                                                                                           \
            restores = cairn_self.restores;                                                                            \
            (behind) = lag();                                                                                          \
            returned = (call);                                                                                         \
        } while (restores != cairn_self.restores);                                                                     \
        returned;                                                                                                      \
    })

/* ---------------------------------------------------------------- the time of day */

WRAPPER(time_t, time, time_t *out)
{
    int64_t behind = 0;
    const time_t now = READ(behind, CAIRN_NEXT(time)(NULL));

    if (out != NULL) {
        *out = now - behind;
    }
    return now - behind;
}

WRAPPER(int, gettimeofday, struct timeval *out, void *zone)
{
    struct timeval now = {0};
    int64_t behind = 0;
    const int result = READ(behind, CAIRN_NEXT(gettimeofday)(&now, zone));

    if (result == 0 && out != NULL) {
        *out = (struct timeval){now.tv_sec - behind, now.tv_usec};
    }
    return result;
}

WRAPPER(int, timespec_get, struct timespec *now, int base)
{
    int64_t behind = 0;
    const int result = READ(behind, CAIRN_NEXT(timespec_get)(now, base));

    if (result == TIME_UTC) {
        now->tv_sec -= behind;
    }
    return result;
}

/* Its header is deprecated. The seconds are the first member of its structure. */
int ftime(time_t *now);

WRAPPER(int, ftime, time_t *now)
{
    int64_t behind = 0;
    const int result = READ(behind, CAIRN_NEXT(ftime)(now));

    if (result == 0) {
        *now -= behind;
    }
    return result;
}

/* ---------------------------------------------------------------- the times of files */

/* Cuts are deferred, since a restore replaces the gaps. */
static struct timespec to_program(struct timespec time)
{
    cairn_agent_defer();
    time = cairn_time_to_program(&cairn_self.control->clock_gaps, time);
    cairn_agent_allow();
    return time;
}

/* UTIME_NOW, UTIME_OMIT and invalid times are left to the kernel. */
static struct timespec to_host(struct timespec time)
{
    if (time.tv_nsec < 0 || time.tv_nsec >= CAIRN_NS) {
        return time;
    }
    cairn_agent_defer();
    time = cairn_time_to_host(&cairn_self.control->clock_gaps, time);
    cairn_agent_allow();
    return time;
}

void cairn_calendar_show(struct stat *status)
{
    if (lag() != 0) {
        status->st_atim = to_program(status->st_atim);
        status->st_mtim = to_program(status->st_mtim);
        status->st_ctim = to_program(status->st_ctim);
    }
}

static void show_timestamp(struct statx_timestamp *stamp)
{
    const struct timespec shown = to_program((struct timespec){stamp->tv_sec, stamp->tv_nsec});

    stamp->tv_sec = shown.tv_sec;
    stamp->tv_nsec = (uint32_t)shown.tv_nsec;
}

void cairn_calendar_show_extended(struct statx *status)
{
    if (lag() != 0) {
        show_timestamp(&status->stx_atime);
        show_timestamp(&status->stx_btime);
        show_timestamp(&status->stx_mtime);
        show_timestamp(&status->stx_ctime);
    }
}

static const struct timespec *host_timespecs(const struct timespec *times, struct timespec host[static 2])
{
    if (lag() == 0 || !cairn_is_readable(times, 2 * sizeof *times)) {
        return times;
    }
    host[0] = to_host(times[0]);
    host[1] = to_host(times[1]);
    return host;
}

static const struct timeval *host_timevals(const struct timeval *times, struct timeval host[static 2])
{
    if (lag() == 0 || !cairn_is_readable(times, 2 * sizeof *times)) {
        return times;
    }
    for (int i = 0; i < 2; i++) {
        if (times[i].tv_usec < 0 || times[i].tv_usec >= CAIRN_NS / NS_PER_US) {
            return times;
        }
        const struct timespec exact = to_host((struct timespec){times[i].tv_sec, times[i].tv_usec * NS_PER_US});

        host[i] = (struct timeval){exact.tv_sec, exact.tv_nsec / NS_PER_US};
    }
    return host;
}

WRAPPER(int, utimensat, int directory, const char *path, const struct timespec *times, int flags)
{
    struct timespec host[2];

    return CAIRN_NEXT(utimensat)(directory, path, host_timespecs(times, host), flags);
}

WRAPPER(int, futimens, int fd, const struct timespec *times)
{
    struct timespec host[2];

    return CAIRN_NEXT(futimens)(fd, host_timespecs(times, host));
}

WRAPPER(int, utimes, const char *path, const struct timeval *times)
{
    struct timeval host[2];

    return CAIRN_NEXT(utimes)(path, host_timevals(times, host));
}

WRAPPER(int, lutimes, const char *path, const struct timeval *times)
{
    struct timeval host[2];

    return CAIRN_NEXT(lutimes)(path, host_timevals(times, host));
}

WRAPPER(int, futimes, int fd, const struct timeval *times)
{
    struct timeval host[2];

    return CAIRN_NEXT(futimes)(fd, host_timevals(times, host));
}

WRAPPER(int, futimesat, int directory, const char *path, const struct timeval *times)
{
    struct timeval host[2];

    return CAIRN_NEXT(futimesat)(directory, path, host_timevals(times, host));
}

WRAPPER(int, utime, const char *path, const struct utimbuf *times)
{
    struct utimbuf host;

    if (lag() != 0 && cairn_is_readable(times, sizeof *times)) {
        host.actime = to_host((struct timespec){.tv_sec = times->actime}).tv_sec;
        host.modtime = to_host((struct timespec){.tv_sec = times->modtime}).tv_sec;
        times = &host;
    }
    return CAIRN_NEXT(utime)(path, times);
}

bool cairn_calendar_syscall(long number, const long arguments[6], long *result)
{
    const long *const a = arguments;
    struct timespec host[2];

    if (number == SYS_utimensat) {
        *result = cairn_agent_result(
            CAIRN_SYSTEM_CALL(number, a[0], a[1], host_timespecs((const struct timespec *)a[2], host), a[3]));
        return true;
    }
    if (number != SYS_gettimeofday) {
        return false;
    }
    int64_t behind = 0;

    *result = cairn_agent_result(READ(behind, CAIRN_SYSTEM_CALL(number, a[0], a[1])));
    if (*result == 0 && a[0] != 0) {
        ((struct timeval *)a[0])->tv_sec -= behind;
    }
    return true;
}
