/* A shared file system whose flock does not exclude other hosts, seen from the host whose boot id
 * is in the file CLUSTER_BOOT_ID. */
#include <dlfcn.h>
#include <stdio.h>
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

FILE *fopen(const char *path, const char *mode)
{
    FILE *(*real)(const char *, const char *) = (FILE * (*)(const char *, const char *)) dlsym(RTLD_NEXT, "fopen");
    const char *own = getenv("CLUSTER_BOOT_ID");

    return real(own != NULL && strcmp(path, "/proc/sys/kernel/random/boot_id") == 0 ? own : path, mode);
}
