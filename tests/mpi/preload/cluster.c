/* A shared file system whose flock does not exclude other hosts, seen from the host whose boot id
 * is in the file CLUSTER_BOOT_ID. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/vfs.h>

int flock(int fd, int how)
{
    (void)fd;
    (void)how;
    return 0;
}

int fstatfs(int fd, struct statfs *out)
{
    int (*real)(int, struct statfs *) = (int (*)(int, struct statfs *))dlsym(RTLD_NEXT, "fstatfs");
    int code = real(fd, out);

    out->f_type = 0x19830326; /* BeeGFS */
    return code;
}

int open(const char *path, int flags, ...)
{
    const char *own = getenv("CLUSTER_BOOT_ID");
    va_list more;

    va_start(more, flags);
    const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;

    va_end(more);
    return openat(AT_FDCWD, own != NULL && strcmp(path, "/proc/sys/kernel/random/boot_id") == 0 ? own : path, flags,
                  mode);
}
