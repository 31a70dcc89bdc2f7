/* Preloaded into `cairn` and its program: the time of day is ahead by as many days as the file
 * LATER_BY has bytes. So a test need not wait for a program's time limit. */
#include "transparent/image/system_call.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

static time_t days_ahead(void)
{
    struct stat file = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_newfstatat, AT_FDCWD, getenv("LATER_BY"), &file, 0);
    return file.st_size;
}

int clock_gettime(clockid_t clock, struct timespec *time)
{
    static __typeof__(&clock_gettime) next;

    if (next == NULL) {
        next = (__typeof__(next))dlsym(RTLD_NEXT, "clock_gettime");
    }
    /* A restore during the reading comes with another number of days. */
    for (;;) {
        const time_t days = clock == CLOCK_REALTIME ? days_ahead() : 0;
        const int result = next(clock, time);

        if (result != 0 || clock != CLOCK_REALTIME) {
            return result;
        }
        if (days == days_ahead()) {
            time->tv_sec += days * 86400;
            return 0;
        }
    }
}

time_t time(time_t *out)
{
    struct timespec now = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, CLOCK_REALTIME, &now);
    now.tv_sec += days_ahead() * 86400;
    if (out != NULL) {
        *out = now.tv_sec;
    }
    return now.tv_sec;
}
