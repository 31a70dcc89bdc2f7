/* Preloaded into a job: removing a rank's file of a snapshot takes a while, as on a parallel file
 * system. */
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int unlinkat(int directory, const char *name, int flags)
{
    if (strncmp(name, "process-", strlen("process-")) == 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
    }
    return (int)syscall(SYS_unlinkat, directory, name, flags);
}
