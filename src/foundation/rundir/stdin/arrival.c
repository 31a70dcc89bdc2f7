#include "foundation/rundir/stdin/arrival.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#define GATHER_MS 1   /* for a writer to refill the pipe, so that one sync serves more bytes */
#define READS_MAX 256 /* a writer that never pauses for so long must not hold the caller up */

bool cairn_input_is_empty(int fd)
{
    struct pollfd event = {.fd = fd, .events = POLLIN};
    struct stat file;

    if (fstat(fd, &file) != 0) {
        return true;
    }
    return (S_ISCHR(file.st_mode) && file.st_rdev == makedev(1, 3)) ||
           (S_ISFIFO(file.st_mode) && poll(&event, 1, 0) == 1 && event.revents == POLLHUP);
}

/* Another reader of a pipe may take the bytes that poll has seen, and read would then wait. */
static ssize_t read_ready(int fd, void *data, size_t bytes, int timeout_ms)
{
    struct stat file;

    if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) <= 0) {
        errno = EAGAIN;
        return -1;
    }
    if (fstat(fd, &file) == 0 && S_ISFIFO(file.st_mode) && (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY) {
        const ssize_t got = vmsplice(fd, &(struct iovec){data, bytes}, 1, SPLICE_F_NONBLOCK);

        if (got >= 0 || errno == EAGAIN) {
            return got;
        }
    }
    return read(fd, data, bytes);
}

cairn_input_arrival cairn_input_gather(int fd, char *data, size_t capacity)
{
    cairn_input_arrival arrival = {0};
    ssize_t got = 1;

    for (int reads = 0; got > 0 && arrival.bytes < capacity && reads < READS_MAX; reads++) {
        got = read_ready(fd, data + arrival.bytes, capacity - arrival.bytes, reads > 0 ? GATHER_MS : 0);
        arrival.bytes += got > 0 ? (size_t)got : 0;
    }
    const int cause = got < 0 ? errno : 0;

    arrival.is_at_end = got == 0 || cause == EBADF || cause == EISDIR || cause == ECONNRESET;
    arrival.failure = arrival.is_at_end || cause == EAGAIN || cause == EINTR ? 0 : cause;
    return arrival;
}
