/* Preloaded into a program: it waits after it has opened a file whose path matches the pattern
 * GATE_AT, as long as the file GATE exists. A test can then act in a phase that is otherwise short.
 * Of openat, only calls count that open an existing file for writing.
 * GATE_AT=loading holds the program before its own constructors. GATE becomes executable when a
 * process waits. */
#include <fcntl.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static void wait_at_gate(const char *path)
{
    const struct timespec moment = {.tv_nsec = 5000000};
    const char *pattern = getenv("GATE_AT");
    const char *gate = getenv("GATE");

    while (pattern != NULL && gate != NULL && fnmatch(pattern, path, 0) == 0 && access(gate, F_OK) == 0) {
        (void)chmod(gate, 0755);
        (void)nanosleep(&moment, NULL);
    }
}

__attribute__((constructor)) static void load(void)
{
    wait_at_gate("loading");
}

int open(const char *path, int flags, ...)
{
    va_list more;
    mode_t mode;
    int fd;

    va_start(more, flags);
    mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;
    va_end(more);
    fd = (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
    if (fd >= 0) {
        wait_at_gate(path);
    }
    return fd;
}

int openat(int directory, const char *path, int flags, ...)
{
    va_list more;
    mode_t mode;
    int fd;

    va_start(more, flags);
    mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;
    va_end(more);
    fd = (int)syscall(SYS_openat, directory, path, flags, mode);
    if (fd >= 0 && (flags & (O_ACCMODE | O_CREAT)) == O_WRONLY) {
        wait_at_gate(path);
    }
    return fd;
}
