/* Preloaded into a server: the time of day moves in steps of a millisecond, as on some virtual
 * machines. Many requests then come at the same time. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time)
{
    const int result = (int)syscall(SYS_clock_gettime, clock, time);

    if (result == 0 && clock == CLOCK_REALTIME) {
        time->tv_nsec -= time->tv_nsec % 1000000;
    }
    return result;
}
