/* A file system that shows what was written to a file only when it has been closed, as NFS may: for
 * signs of life. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

#define FILES_MAX 1024
#define ROOM      1024

static struct held {
    bool on;
    size_t bytes;
    off_t offset;
    char data[ROOM];
} held[FILES_MAX];

int open(const char *path, int flags, ...)
{
    int (*real)(const char *, int, ...) = (int (*)(const char *, int, ...))dlsym(RTLD_NEXT, "open");
    va_list arguments;
    mode_t mode;
    int fd;

    va_start(arguments, flags);
    mode = (flags & O_CREAT) != 0 ? va_arg(arguments, mode_t) : 0;
    va_end(arguments);
    fd = real(path, flags, mode);
    if (fd >= 0 && fd < FILES_MAX) {
        held[fd].on = (flags & O_ACCMODE) != O_RDONLY &&
                      (strstr(path, "/status/host-") != NULL || strstr(path, "/status/summary") != NULL);
        held[fd].bytes = 0;
    }
    return fd;
}

ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    ssize_t (*real)(int, const void *, size_t, off_t) =
        (ssize_t(*)(int, const void *, size_t, off_t))dlsym(RTLD_NEXT, "pwrite");

    if (fd < 0 || fd >= FILES_MAX || !held[fd].on || bytes > ROOM) {
        return real(fd, data, bytes, offset);
    }
    memcpy(held[fd].data, data, bytes);
    held[fd].bytes = bytes;
    held[fd].offset = offset;
    return (ssize_t)bytes;
}

int close(int fd)
{
    int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, "close");
    ssize_t (*write_it)(int, const void *, size_t, off_t) =
        (ssize_t(*)(int, const void *, size_t, off_t))dlsym(RTLD_NEXT, "pwrite");

    if (fd >= 0 && fd < FILES_MAX && held[fd].on) {
        held[fd].on = false;
        if (held[fd].bytes > 0) {
            (void)write_it(fd, held[fd].data, held[fd].bytes, held[fd].offset);
        }
    }
    return real(fd);
}
