/* The keeper runs under the journal's filter, but it must suspend or kill its tree just when the owner
 * is stopped or gone, and so answers no call. It therefore has its own versions of the functions by
 * which it searches /proc and sends signals. Their calls carry the mark that passes the filter. */
#include "transparent/image/grants.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

#define DIRECTORIES 16 /* that are read at once */

int cairn_keeper_open(const char *path, int flags, ...) __asm__("open");
int cairn_keeper_kill(pid_t target, int signal) __asm__("kill");
struct dirent *cairn_keeper_readdir(DIR *directory) __asm__("readdir");

static long call(long number, long a, long b, long c, long d)
{
    return syscall(number, a, b, c, d, 0L, cairn_marked(CAIRN_MARK_GUEST, 0));
}

int cairn_keeper_open(const char *path, int flags, ...)
{
    va_list rest;

    va_start(rest, flags);
    const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    return (int)call(SYS_openat, AT_FDCWD, (long)path, flags, mode);
}

int cairn_keeper_kill(pid_t target, int signal)
{
    return (int)call(SYS_kill, target, signal, 0, 0);
}

/* It takes one entry of those that the kernel returns, and so needs no state but the position. */
struct dirent *cairn_keeper_readdir(DIR *directory)
{
    static struct dirent entries[DIRECTORIES];
    const int fd = dirfd(directory);
    struct dirent *const entry = &entries[fd % DIRECTORIES];

    if (call(SYS_getdents64, fd, (long)entry, sizeof *entry, 0) <= 0 || lseek(fd, entry->d_off, SEEK_SET) < 0) {
        return NULL;
    }
    return entry;
}
