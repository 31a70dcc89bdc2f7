/* Preloaded into the processes of a job: what the process LATE_PROCESS of the launch makes durable takes LATE_MS
 * milliseconds longer, from its second sync on. So the others agree without it for a while. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static void be_late(void)
{
    static atomic_int syncs;
    const char *self = getenv("OMPI_COMM_WORLD_RANK");
    const char *late = getenv("LATE_PROCESS");
    const char *text = getenv("LATE_MS");

    if (self != NULL && late != NULL && text != NULL && strcmp(self, late) == 0 && atomic_fetch_add(&syncs, 1) > 0) {
        long ms = strtol(text, NULL, 10);
        struct timespec pause = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

        (void)nanosleep(&pause, NULL);
    }
}

int fdatasync(int fd)
{
    be_late();
    return (int)syscall(SYS_fdatasync, fd);
}

ssize_t pwritev2(int fd, const struct iovec *pieces, int count, off_t offset, int flags)
{
    if ((flags & RWF_DSYNC) != 0) {
        be_late();
    }
    return syscall(SYS_pwritev2, fd, pieces, count, offset, 0L, flags);
}
