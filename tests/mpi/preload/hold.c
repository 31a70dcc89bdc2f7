/* Preloaded into a whole job: as long as the file $HOLD is there, each wait of exactly $HOLD_MICROS
 * takes 0.3 s. That is what a job does in its steps when it is told to (--work), so it does not
 * come to its end before a test has done to it what it wants, and then goes on as quickly as
 * ever. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int nanosleep(const struct timespec *pause, struct timespec *rest)
{
    const char *micros = getenv("HOLD_MICROS"), *file = getenv("HOLD");
    struct timespec held = {.tv_nsec = 300000000};
    int mine = micros != NULL && file != NULL && pause->tv_sec == 0 &&
               pause->tv_nsec == strtol(micros, NULL, 10) * 1000 && access(file, F_OK) == 0;

    return (int)syscall(SYS_nanosleep, mine ? &held : pause, rest);
}
