/* Preloaded into a transparent run: kills one companion in the middle of a snapshot or of an undo.
 * The program does not inherit it.
 *
 * TRIP names a file that the test writes when it wants a kill, with one line "PHASE COUNT". The
 * first companion that is about to take step COUNT of that phase renames it to TRIP.fired, and
 * dies.
 *
 *   capture   a step is a read of the program's memory
 *   write     a write, sync or rename in DIR/snapshots
 *   undo      a change that the main thread makes to a file below the working directory */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))

static const char *order;
static char work[PATH_MAX];

__attribute__((constructor)) static void load(void)
{
    if (strcmp(program_invocation_short_name, "cairn-companion") == 0 && getcwd(work, sizeof work) != NULL) {
        order = getenv("TRIP");
        (void)unsetenv("LD_PRELOAD");
    }
}

static void step(const char *phase)
{
    static atomic_long steps;
    char line[64] = "";
    char fired[PATH_MAX];
    const int fd = order == NULL ? -1 : open(order, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        steps = 0;
        return;
    }
    const bool is_ordered = read(fd, line, sizeof line - 1) > 0 && strncmp(line, phase, strlen(phase)) == 0;

    (void)close(fd);
    (void)snprintf(fired, sizeof fired, "%s.fired", order);
    if (is_ordered && ++steps >= strtol(line + strlen(phase), NULL, 10) &&
        syscall(SYS_renameat, AT_FDCWD, order, AT_FDCWD, fired) == 0) {
        (void)kill(getpid(), SIGKILL);
    }
}

/* `name` is absolute, or relative to the directory `fd`, or NULL for the file `fd`. */
static void touch(int fd, const char *name, bool changes)
{
    char link[64];
    char path[PATH_MAX] = "";

    if (order == NULL) {
        return;
    }
    (void)snprintf(link, sizeof link, fd == AT_FDCWD ? "/proc/self/cwd" : "/proc/self/fd/%d", fd);
    if (name == NULL || name[0] != '/') {
        name = readlink(link, path, sizeof path - 1) > 0 ? path : "";
    }
    if (strstr(name, "/snapshots/") != NULL) {
        step("write");
    } else if (changes && strncmp(name, work, strlen(work)) == 0 && syscall(SYS_gettid) == getpid()) {
        step("undo");
    }
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved
ssize_t process_vm_readv(pid_t pid, const struct iovec *to, unsigned long to_count, const struct iovec *from,
                         unsigned long from_count, unsigned long flags)
{
    step("capture");
    return NEXT(process_vm_readv)(pid, to, to_count, from, from_count, flags);
}

ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    touch(fd, NULL, true);
    return NEXT(pwrite)(fd, data, bytes, offset);
}

ssize_t write(int fd, const void *data, size_t bytes)
{
    touch(fd, NULL, true);
    return NEXT(write)(fd, data, bytes);
}

int ftruncate(int fd, off_t bytes)
{
    touch(fd, NULL, true);
    return NEXT(ftruncate)(fd, bytes);
}

int fsync(int fd)
{
    touch(fd, NULL, false);
    return NEXT(fsync)(fd);
}

int rename(const char *from, const char *to)
{
    touch(AT_FDCWD, to, true);
    return NEXT(rename)(from, to);
}

int unlink(const char *path)
{
    touch(AT_FDCWD, path, true);
    return NEXT(unlink)(path);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
