/* Preloaded into a job: one write of one rank takes STALL_SECONDS, as on a busy shared file system.
 * The file $STALL says which: "RANK MODE TEXT", for the next write to a path that contains TEXT. It
 * is removed when the stall is over. With mode "starved" the thread stays runnable and the rank sends
 * no datagram meanwhile, which is how a rank without any CPU time looks from outside. */
#include <dlfcn.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { STALL_SECONDS = 4, TEXT_BYTES = 1024 };

static atomic_bool stalling, starved;

static bool is_meant(int fd, const char *order, char mode[TEXT_BYTES])
{
    const char *own = getenv("OMPI_COMM_WORLD_RANK");
    char rank[TEXT_BYTES];
    char text[TEXT_BYTES];
    char link[TEXT_BYTES];
    char path[TEXT_BYTES] = "";
    FILE *file = own == NULL || order == NULL ? NULL : fopen(order, "re");

    if (file == NULL) {
        return false;
    }
    const bool is_read = fscanf(file, "%99s %99s %99s", rank, mode, text) == 3;

    (void)fclose(file);
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return is_read && strcmp(rank, own) == 0 && readlink(link, path, sizeof path - 1) > 0 && strstr(path, text) != NULL;
}

static void stall(int fd)
{
    const char *order = getenv("STALL");
    char mode[TEXT_BYTES];

    if (!is_meant(fd, order, mode) || atomic_exchange(&stalling, true)) {
        return;
    }
    starved = strcmp(mode, "starved") == 0;
    for (const time_t end = time(NULL) + STALL_SECONDS; time(NULL) <= end;) {
        if (!starved) {
            (void)sleep(1);
        }
    }
    (void)unlink(order);
    starved = stalling = false;
}

/* glibc's own declarations of these name their parameters differently, or take a transparent union. */
ssize_t stalled_pwrite(int fd, const void *data, size_t bytes, off_t offset) __asm__("pwrite");
ssize_t stalled_pwritev2(int fd, const struct iovec *parts, int count, off_t offset, int flags) __asm__("pwritev2");
ssize_t starved_sendto(int fd, const void *data, size_t bytes, int flags, const struct sockaddr *to,
                       socklen_t length) __asm__("sendto");

ssize_t stalled_pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    stall(fd);
    return syscall(SYS_pwrite64, fd, data, bytes, offset);
}

ssize_t stalled_pwritev2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    ssize_t (*real)(int, const struct iovec *, int, off_t, int) = NULL;

    *(void **)&real = dlsym(RTLD_NEXT, "pwritev2");
    stall(fd);
    return real(fd, parts, count, offset, flags);
}

ssize_t starved_sendto(int fd, const void *data, size_t bytes, int flags, const struct sockaddr *to, socklen_t length)
{
    return starved && to != NULL ? (ssize_t)bytes : syscall(SYS_sendto, fd, data, bytes, flags, to, length);
}
