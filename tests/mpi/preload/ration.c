/* Preloaded into a job: a slow disk, without a clock. While the file $RATION says "BYTES PATTERN", a
 * process reads and writes so many bytes in files whose paths match, and then waits for more. */
#include <fcntl.h>
#include <fnmatch.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { TEXT_BYTES = 1024, SMALL_BYTES = 16384 };

static atomic_ullong used;

/* Returns false if there is no limit for this file. */
static bool read_limit(int fd, unsigned long long *limit)
{
    const char *ration = getenv("RATION");
    char order[TEXT_BYTES] = "";
    char link[TEXT_BYTES];
    char path[TEXT_BYTES] = "";
    char *pattern = NULL;
    const int file = ration != NULL ? open(ration, O_RDONLY | O_CLOEXEC) : -1;

    if (file < 0) {
        return false;
    }
    const bool is_read = read(file, order, sizeof order - 1) > 0;

    (void)close(file);
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    *limit = strtoull(order, &pattern, 10);
    return is_read && readlink(link, path, sizeof path - 1) > 0 && fnmatch(pattern + 1, path, 0) == 0;
}

/* Seals and indexes are free. */
static void take(int fd, size_t bytes)
{
    unsigned long long limit = 0;

    while (bytes > SMALL_BYTES && read_limit(fd, &limit)) {
        if (used < limit) {
            used += bytes;
            return;
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL);
    }
}

/* glibc's own declarations of these name their parameters differently. */
ssize_t rationed_pread(int fd, void *data, size_t bytes, off_t offset) __asm__("pread");
ssize_t rationed_pwrite(int fd, const void *data, size_t bytes, off_t offset) __asm__("pwrite");

ssize_t rationed_pread(int fd, void *data, size_t bytes, off_t offset)
{
    const ssize_t got = syscall(SYS_pread64, fd, data, bytes, offset);

    take(fd, got > 0 ? (size_t)got : 0);
    return got;
}

ssize_t rationed_pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    take(fd, bytes);
    return syscall(SYS_pwrite64, fd, data, bytes, offset);
}
