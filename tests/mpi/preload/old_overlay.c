/* Gives files named "layered-*" another device and inode in /proc/PID/maps and smaps, as Linux
 * before 6.8 does for a file that an overlay has copied up. */
#undef _FORTIFY_SOURCE
#include <fcntl.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static int rewrite(int fd)
{
    FILE *const maps = fdopen(fd, "r");
    const int copy = memfd_create("maps", MFD_CLOEXEC);
    char line[8192];

    if (maps == NULL || copy < 0) {
        abort();
    }
    while (fgets(line, sizeof line, maps) != NULL) {
        const char *const minor = strchr(line, ':');

        if (strstr(line, "/layered-") != NULL) {
            (void)dprintf(copy, "%.*s:fff 1%s", (int)(minor - line), line, strchr(minor, ' ') + 1);
        } else {
            (void)dprintf(copy, "%s", line);
        }
    }
    (void)fclose(maps);
    (void)lseek(copy, 0, SEEK_SET);
    return copy;
}

__attribute__((visibility("default"))) int open(const char *file, int oflag, ...)
{
    va_list rest;

    va_start(rest, oflag);
    const int fd = (int)syscall(SYS_openat, AT_FDCWD, file, oflag, va_arg(rest, mode_t));
    va_end(rest);
    return fd >= 0 && fnmatch("/proc/[0-9]*maps", file, 0) == 0 ? rewrite(fd) : fd;
}
