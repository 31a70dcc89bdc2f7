/* Appends standard input to the step's file. Like a launcher, it reads ahead of the program, but
 * only so far. After a rollback of the script the same bytes come again, and are compared. */
#include "transparent/standin/standin.h"

#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#define AHEAD_BYTES   ((uint64_t)8 << 20)
#define COMPARE_BYTES 16384
#define GATHER_MS     1 /* for a writer to refill the pipe, so that one sync serves more bytes */

static void fail_as_different(section *s)
{
    (void)cairn_fail(&s->error, CAIRN_E_CORRUPT,
                     "after a rollback the script gave it other standard input than step %s has read. Write input "
                     "that varies to a file first, and redirect from that",
                     cairn_path_base(s->step));
}

static void store_end(input *in, section *s, bool has_result)
{
    char path[CAIRN_PATH_BYTES];

    in->has_ended = true;
    if (section_size(s, RUNDIR_STEP_INPUT) > (int64_t)in->offset) {
        fail_as_different(s);
        return;
    }
    if (has_result) { /* the file may lack the last bytes */
        return;
    }
    int fd = open(section_path(s, RUNDIR_STEP_INPUT_END, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    if (fd < 0) {
        (void)cairn_fail_errno(&s->error, errno, path, "create");
    }
    cairn_close(&fd);
}

static bool is_empty(void)
{
    struct pollfd event = {.fd = STDIN_FILENO, .events = POLLIN};
    struct stat file;

    if (fstat(STDIN_FILENO, &file) != 0) {
        return true;
    }
    return (S_ISCHR(file.st_mode) && file.st_rdev == makedev(1, 3)) ||
           (S_ISFIFO(file.st_mode) && poll(&event, 1, 0) == 1 && event.revents == POLLHUP);
}

void input_begin(input *in, section *s)
{
    if (is_empty()) {
        store_end(in, s, false);
    }
}

void input_review(input *in, section *s)
{
    const int64_t wanted = in->has_ended ? -1 : section_size(s, RUNDIR_STEP_INPUT_WANTED);
    const int64_t stored = in->has_ended ? -1 : section_size(s, RUNDIR_STEP_INPUT);

    in->stored = stored > 0 ? (uint64_t)stored : 0;
    in->limit = wanted >= 0 ? (uint64_t)wanted + AHEAD_BYTES : 0;
    in->limit = in->limit > in->stored ? in->limit : in->stored;
}

bool input_is_wanted(const input *in)
{
    return !in->has_ended && in->offset < in->limit;
}

/* Another reader of a pipe may take the bytes that poll has seen, and read would then wait. */
static ssize_t read_ready(void *data, size_t bytes, int timeout_ms)
{
    struct stat file;

    if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, timeout_ms) <= 0) {
        errno = EAGAIN;
        return -1;
    }
    if (fstat(STDIN_FILENO, &file) == 0 && S_ISFIFO(file.st_mode) &&
        (fcntl(STDIN_FILENO, F_GETFL) & O_ACCMODE) == O_RDONLY) {
        const ssize_t got = vmsplice(STDIN_FILENO, &(struct iovec){data, bytes}, 1, SPLICE_F_NONBLOCK);

        if (got >= 0 || errno == EAGAIN) {
            return got;
        }
    }
    return read(STDIN_FILENO, data, bytes);
}

static void compare(const input *in, section *s, int fd, const char *path, size_t bytes)
{
    char old[COMPARE_BYTES];

    for (size_t at = 0; at < bytes && s->error.status == CAIRN_OK; at += sizeof old) {
        const size_t count = bytes - at < sizeof old ? bytes - at : sizeof old;

        if (cairn_read_at(fd, old, count, in->offset + at, path, &s->error) == CAIRN_OK &&
            memcmp(old, in->buffer + at, count) != 0) {
            fail_as_different(s);
        }
    }
}

static void store(input *in, section *s, size_t bytes, bool has_result)
{
    char path[CAIRN_PATH_BYTES];
    const int64_t beyond = section_size(s, RUNDIR_STEP_INPUT) - (int64_t)in->offset;
    const size_t known = beyond <= 0 ? 0 : (uint64_t)beyond < bytes ? (size_t)beyond : bytes;
    int fd = open(section_path(s, RUNDIR_STEP_INPUT, path), O_RDWR | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0) {
        (void)cairn_fail_errno(&s->error, errno, path, "open");
    }
    compare(in, s, fd, path, known);
    if (known < bytes && section_size(s, RUNDIR_STEP_INPUT_END) >= 0) {
        fail_as_different(s);
    }
    if (s->error.status == CAIRN_OK && !has_result &&
        cairn_write_at(fd, in->buffer + known, bytes - known, in->offset + known, path, &s->error) == CAIRN_OK) {
        const int failure = cairn_sync_descriptor(fd);

        if (failure != 0) {
            (void)cairn_fail_errno(&s->error, failure, path, "sync");
        } else if (in->offset == 0) {
            (void)cairn_sync_directory(s->step, &s->error);
        }
    }
    in->offset += bytes;
    cairn_close(&fd);
}

bool input_pass(input *in, uint64_t number, bool has_result)
{
    const uint64_t allowed = input_is_wanted(in) ? in->limit - in->offset : 0;
    const size_t capacity = allowed < INPUT_BYTES ? (size_t)allowed : INPUT_BYTES;
    size_t bytes = 0;
    ssize_t got = 1;
    section s;

    while (bytes < capacity &&
           (got = read_ready(in->buffer + bytes, capacity - bytes, bytes > 0 ? GATHER_MS : 0)) > 0) {
        bytes += (size_t)got;
    }
    const int cause = got < 0 ? errno : 0;
    const bool is_at_end = got == 0 || cause == EBADF || cause == EISDIR || cause == ECONNRESET;
    const bool has_failed = got < 0 && !is_at_end && cause != EAGAIN && cause != EINTR;
    if (bytes == 0 && !is_at_end && !has_failed) {
        return false;
    }
    section_begin(&s, number);
    if (has_failed) {
        (void)cairn_fail_errno(&s.error, cause, "standard input", "read");
    } else if (bytes > 0) {
        store(in, &s, bytes, has_result);
    }
    if (is_at_end && s.error.status == CAIRN_OK) {
        store_end(in, &s, has_result);
        if (s.error.status == CAIRN_OK) {
            (void)cairn_sync_directory(s.step, &s.error);
        }
    }
    section_end(&s);
    return true;
}
