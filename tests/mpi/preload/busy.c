/* A machine so busy that whoever gives his core away gets it back 2 ms later. */
#include <sched.h>
#include <time.h>

int sched_yield(void)
{
    const struct timespec others = {.tv_nsec = 2000000};

    return nanosleep(&others, NULL);
}
