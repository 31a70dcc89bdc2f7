/* The monotonic clock stands still, and only the test advances it: the size of the file
 * MANUAL_CLOCK is the number of milliseconds that have passed. */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define START_SECONDS 1000

int clock_gettime(clockid_t clock, struct timespec *time)
{
    const char *const path = getenv("MANUAL_CLOCK");
    struct stat file;

    if (clock != CLOCK_MONOTONIC || path == NULL || stat(path, &file) != 0) {
        return (int)syscall(SYS_clock_gettime, clock, time);
    }
    *time = (struct timespec){START_SECONDS + (file.st_size / 1000), file.st_size % 1000 * 1000000};
    return 0;
}
