/* Preloaded into a whole run: each wait of exactly LINGER microseconds takes twenty times as long. That is what a job does in its steps
 * when it is told to (--work), so it cannot come to its end before it is stopped, and yet goes on from there as quickly as ever, by the
 * same command. LINGER_TIMES=N: N times as long. With LINGER_UNTIL=FILE this is so until FILE is there: the job has few steps, and yet is
 * not over before what a test does to it. */
#include <stdbool.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static bool is_over(void)
{
    const char *file = getenv("LINGER_UNTIL");

    return file != NULL && access(file, F_OK) == 0;
}

int nanosleep(const struct timespec *pause, struct timespec *rest)
{
    const char *text = getenv("LINGER");
    const char *times = getenv("LINGER_TIMES");
    struct timespec longer = *pause;

    if (text != NULL && pause->tv_sec == 0 && pause->tv_nsec == strtol(text, NULL, 10) * 1000 && !is_over()) {
        long long all = (long long)pause->tv_nsec * (times == NULL ? 20 : strtol(times, NULL, 10));

        if (all == 0) { /* LINGER_TIMES=0: even an empty wait would cost a timer */
            return 0;
        }
        longer.tv_sec = (time_t)(all / 1000000000);
        longer.tv_nsec = (long)(all % 1000000000);
    }
    return (int)syscall(SYS_nanosleep, &longer, rest);
}
