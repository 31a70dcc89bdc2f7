/* Gives the directory $FAULTY_DIR the fault that $FAULT names:
 *
 *   rename   a file that another has renamed can be renamed again, as where a rename is a copy
 *   stale    unlink has no visible effect
 *   link     there are no hard links
 *   write    a write that is synced fails, as beyond a quota that cannot be read
 *   quota    the same for fsync of a regular file
 *   mkdir    that call hangs while the file $FAULT_GATE exists, and creates $FAULT_GATE.reached
 *   sync     the same for fsync */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool has_fault(const char *name, const char *path)
{
    const char *const fault = getenv("FAULT");
    const char *const dir = getenv("FAULTY_DIR");

    return fault != NULL && dir != NULL && strcmp(fault, name) == 0 && strncmp(path, dir, strlen(dir)) == 0;
}

static bool descriptor_has_fault(const char *name, int fd)
{
    char entry[32];
    char path[PATH_MAX] = "";

    (void)snprintf(entry, sizeof entry, "/proc/self/fd/%d", fd);
    return readlink(entry, path, sizeof path - 1) > 0 && has_fault(name, path);
}

static void hang(void)
{
    const char *const gate = getenv("FAULT_GATE");
    char reached[PATH_MAX];

    if (gate == NULL) {
        return;
    }
    (void)snprintf(reached, sizeof reached, "%s.reached", gate);
    (void)mknod(reached, S_IFREG | 0600, 0);
    while (access(gate, F_OK) == 0) {
        (void)usleep(20000);
    }
}

int rename(const char *old, const char *new)
{
    const int result = renameat(AT_FDCWD, old, AT_FDCWD, new);

    return result != 0 && errno == ENOENT && has_fault("rename", old) ? 0 : result;
}

int unlink(const char *name)
{
    return has_fault("stale", name) && strstr(name, "/removed") != NULL ? 0 : unlinkat(AT_FDCWD, name, 0);
}

int link(const char *from, const char *to)
{
    if (has_fault("link", to)) {
        errno = EPERM;
        return -1;
    }
    return linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

int mkdir(const char *path, mode_t mode)
{
    if (has_fault("mkdir", path)) {
        hang();
    }
    return mkdirat(AT_FDCWD, path, mode);
}

int fsync(int fd)
{
    struct stat file;

    if (descriptor_has_fault("quota", fd) && fstat(fd, &file) == 0 && S_ISREG(file.st_mode)) {
        errno = EDQUOT;
        return -1;
    }
    if (descriptor_has_fault("sync", fd)) {
        hang();
    }
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    if (descriptor_has_fault("write", fildes)) {
        errno = EDQUOT;
        return -1;
    }
    return (int)syscall(SYS_fdatasync, fildes);
}
