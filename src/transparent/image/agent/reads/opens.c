/* The filter stops opens for reading, so that the owner can count them and keep the files, and since
 * the steps of a script may have to wait for them. Those of an agent pass while the journal's table
 * says that it has no use for them (image/grants.h). */
#include "transparent/image/agent/reads/reads.h"

#include "transparent/image/agent/pause.h"
#include "transparent/image/agent/writes/writes.h"

#include <string.h>
#include <unistd.h>

#define NO_READ (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC | O_PATH | O_DIRECTORY)

/* It costs a system call, so each open asks only once. */
static bool is_watched_path(const char *path)
{
    return cairn_self.control != NULL && cairn_self.control->notes_reads && cairn_is_readable(path, 1);
}

/* A library between the agent and the C library must see all opens. */
static bool may_pass(const char *path)
{
    if (CAIRN_NEXT(openat) != CAIRN_NEXT_VERSION(openat, CAIRN_ARCH_GLIBC("2.4"))) {
        return false;
    }
    const uint64_t admitted = cairn_grants_admit_read(path);

    if (admitted == CAIRN_ADMITS_SOME_READS) {
        return cairn_read_is_of_software(path) || cairn_reads_is_frequent(path);
    }
    return admitted == CAIRN_ADMITS_ALL_READS;
}

/* Returns the kernel's result, or CAIRN_NOT_MADE. */
static long open_unseen(int directory, const char *path, int flags)
{
    const uint64_t interruptions = cairn_interruptions;
    int type;

    if ((flags & NO_READ) != 0 || !may_pass(path)) {
        return CAIRN_NOT_MADE;
    }
    (void)pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, &type); /* a FIFO may keep it for ever */
    const long result =
        cairn_gate_call(SYS_openat, CAIRN_MARK_PASS, directory, (const long[]){(long)path, flags, 0}, interruptions);

    (void)pthread_setcanceltype(type, NULL);
    return result;
}

int cairn_opens_at(int directory, const char *path, int flags, mode_t mode, bool *has_passed)
{
    long result = CAIRN_NOT_MADE;

    if (is_watched_path(path)) {
        cairn_pause_before_open(path);
        result = open_unseen(directory, path, flags);
    }
    *has_passed = result != CAIRN_NOT_MADE;
    return result == CAIRN_NOT_MADE ? CAIRN_NEXT(openat)(directory, path, flags, mode)
                                    : (int)cairn_agent_result(result);
}

FILE *cairn_opens_stream(FILE *(*next)(const char *, const char *), const char *path, const char *mode,
                         bool *has_passed)
{
    const bool is_plain = mode[0] == 'r' && mode[1 + strspn(mode + 1, "bte")] == '\0';
    const bool is_of_library = next == CAIRN_NEXT_VERSION(fopen, CAIRN_ARCH_GLIBC("2.2.5"));
    const int flags = strchr(mode, 'e') != NULL ? O_RDONLY | O_CLOEXEC : O_RDONLY;
    const bool is_candidate = is_plain && is_of_library && is_watched_path(path);
    const long fd = is_candidate ? open_unseen(AT_FDCWD, path, flags) : CAIRN_NOT_MADE;

    *has_passed = fd != CAIRN_NOT_MADE;
    if (fd == CAIRN_NOT_MADE) {
        return next(path, mode);
    }
    if (cairn_agent_result(fd) < 0) {
        return NULL;
    }
    FILE *stream = fdopen((int)fd, "r");

    if (stream == NULL) {
        (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    }
    return stream;
}

/* grep, find and rm duplicate the descriptor of each directory. Nothing can be written to that, so
 * the epoch need not rise. */
int cairn_opens_control(int (*next)(int, int, ...), int fd, int command, void *argument)
{
    const uint64_t interruptions = cairn_interruptions;

    if (command != F_DUPFD_CLOEXEC || next != CAIRN_NEXT_VERSION(fcntl, CAIRN_ARCH_GLIBC("2.2.5"))) {
        return next(fd, command, argument);
    }
    const long flags = CAIRN_SYSTEM_CALL(SYS_fcntl, fd, F_GETFL);
    const long rest[] = {command, (long)argument, 0};
    long result = CAIRN_NOT_MADE;

    if (flags >= 0 && (flags & O_ACCMODE) == O_RDONLY) {
        result = cairn_gate_call(SYS_fcntl, CAIRN_MARK_PASS, fd, rest, interruptions);
    }
    return result == CAIRN_NOT_MADE ? next(fd, command, argument) : (int)cairn_agent_result(result);
}
