/* Preloaded into a job: finishing and removing a rank's file of a snapshot take a while, as on a
 * parallel file system. */
#include <fcntl.h>
#include <stdio.h>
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

int rename(const char *from, const char *to)
{
    if (strstr(to, "/process-") != NULL && strstr(to, ".h5") != NULL) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 400000000}, NULL);
    }
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}
