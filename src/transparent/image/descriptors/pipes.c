/* Pipes and FIFOs whose ends are in the tree, or closed. */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/uses/uses.h"
#include "transparent/image/descriptors/kinds.h"
#include "transparent/image/descriptors/sockets/sockets.h"

#include <errno.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

typedef enum other_end { END_OPEN, END_CLOSED, END_AWAITED } other_end;

static bool has_hung_up(int fd)
{
    struct pollfd end = {.fd = fd};

    return fd >= 0 && poll(&end, 1, 0) == 1 && (end.revents & (POLLHUP | POLLERR)) != 0;
}

/* tee(2) returns 0 for an empty pipe without a writer, and fails for one that has a writer. */
static bool is_at_end(int fd)
{
    int copy[2] = {-1, -1};
    const bool is = pipe2(copy, O_CLOEXEC) == 0 && tee(fd, copy[1], 1, SPLICE_F_NONBLOCK) == 0;

    cairn_close(&copy[0]);
    cairn_close(&copy[1]);
    return is;
}

/* The state of the end that the tree lacks. A FIFO reports a hangup only to a reader that has had a
 * writer, so the program's own descriptions are asked. */
static other_end find_other_end(const fd_scan *scan, const fd_entry *entries, size_t count, bool is_read)
{
    int fresh = cairn_fd_open_entry(entries, is_read ? O_RDONLY : O_WRONLY);
    bool is_closed = has_hung_up(fresh);

    for (size_t i = 0; i < count && !is_closed && entries->link[0] == '/'; i++) {
        int fd = cairn_fd_borrow(scan, &entries[i]);

        is_closed = has_hung_up(fd);
        cairn_close(&fd);
    }
    const other_end otherwise = is_read && is_at_end(fresh) ? END_AWAITED : END_OPEN;

    cairn_close(&fresh);
    return is_closed ? END_CLOSED : otherwise;
}

/* Two ranks that read the same FIFO would both save its data. */
static cairn_status check_only_reader(const fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    CAIRN_PROC_EACH(pid) {
        CAIRN_USES_EACH(use, pid, CAIRN_USES_DESCRIPTORS) {
            if (strcmp(use.path, entry->link) == 0 && cairn_fd_is_outside(scan, pid)) {
                return cairn_fd_defer(entry, error,
                                      "the FIFO %s with data that process %d may read too; open it in one rank only",
                                      entry->link, (int)pid);
            }
        }
    }
    return CAIRN_OK;
}

/* tee(2) copies the contents without consuming them. Returns the number of bytes that one read of
 * the copy gave, or -1. */
static ssize_t peek(int fd, int capacity, void *into, size_t bytes)
{
    int copy[2] = {-1, -1};
    ssize_t got = -1;

    if (pipe2(copy, O_CLOEXEC | O_NONBLOCK) == 0) {
        /* If this fails, the user has too many pipes. The contents may still fit. */
        (void)fcntl(copy[1], F_SETPIPE_SZ, capacity);
        const ssize_t copied = tee(fd, copy[1], bytes, SPLICE_F_NONBLOCK);

        errno = copied < 0 ? errno : ENOBUFS;
        got = copied == (ssize_t)bytes ? read(copy[0], into, bytes) : -1;
    }
    cairn_close(&copy[0]);
    cairn_close(&copy[1]);
    return got;
}

static cairn_status save_contents(const fd_entry *entry, fd_object *object, cairn_error *error)
{
    int fd = cairn_fd_open_entry(entry, O_RDONLY);
    const int capacity = fd < 0 ? -1 : fcntl(fd, F_GETPIPE_SZ);
    int waiting = 0;
    ssize_t got = capacity < 0 ? -1 : ioctl(fd, FIONREAD, &waiting);

    if (got == 0 && waiting > 0) {
        uint8_t *into = cairn_pack_extend(&object->content, (size_t)waiting);

        got = into == NULL ? -1 : peek(fd, capacity, into, (size_t)waiting);
    }
    cairn_close(&fd);
    if (got < 0) {
        return cairn_fd_fail(entry, "read its contents", error);
    }
    object->pipe.capacity = (uint64_t)capacity;
    return got == waiting && waiting <= capacity
               ? CAIRN_OK
               : cairn_fd_refuse(entry, error, "a pipe that holds packets (O_DIRECT); use a socket pair instead");
}

cairn_status cairn_fd_describe_pipe(fd_scan *scan, const fd_entry *entries, size_t count, cairn_error *error)
{
    const bool named = entries->link[0] == '/' && !cairn_fd_is_deleted(entries);
    bool is_read = false;
    bool is_written = false;
    bool has_packets = false;

    for (size_t i = 0; i < count; i++) {
        is_read = is_read || cairn_fd_reads(entries[i].flags);
        is_written = is_written || cairn_fd_writes(entries[i].flags);
        has_packets = has_packets || (entries[i].flags & O_DIRECT) != 0;
    }
    const bool has_both_ends = is_read && is_written;
    const other_end other = has_both_ends ? END_CLOSED : find_other_end(scan, entries, count, is_read);

    if (other == END_OPEN || (other == END_AWAITED && !named)) {
        if (!named && cairn_fd_may_hide_transits(scan)) {
            return cairn_fd_defer(
                entries, error,
                "a pipe whose other end may be in a connection that is not yet accepted; accept the connection");
        }
        return cairn_fd_refuse(
            entries, error, "%s%s whose other end is outside the program; start both ends in one rank, or use a file",
            entries->link[0] == '/' ? "the FIFO " : "a pipe", entries->link[0] == '/' ? entries->link : "");
    }
    for (size_t i = 0; i < count; i++) {
        int fd = i == 0 || entries[i].first != entries[i - 1].first ? cairn_fd_borrow(scan, &entries[i]) : -1;
        const cairn_status status = fd >= 0 ? cairn_fd_check_no_owner(&entries[i], fd, error) : CAIRN_OK;

        cairn_close(&fd);
        if (status != CAIRN_OK) {
            return status;
        }
    }
    fd_object *object = cairn_fd_add_object(scan->model, FD_PIPE, entries->link, named ? strlen(entries->link) : 0);
    if (object == NULL) {
        return cairn_fd_no_memory(error);
    }
    const cairn_status status = save_contents(entries, object, error);

    object->pipe.awaits_writer = other == END_AWAITED && object->content.bytes == 0;
    if (status == CAIRN_OK && has_packets && object->content.bytes > 0) {
        return cairn_fd_refuse(entries, error, "a pipe that holds packets (O_DIRECT); use a socket pair instead");
    }
    if (status == CAIRN_OK && entries->link[0] == '/' && !has_both_ends && object->content.bytes > 0) {
        return check_only_reader(scan, entries, error);
    }
    return status;
}

static cairn_status open_fifo(fd_object *object, cairn_error *error)
{
    struct stat about;
    int waiting = 0;

    if (stat(object->path, &about) != 0 || !S_ISFIFO(about.st_mode)) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "the FIFO %s, which the program has open, is missing", object->path);
    }
    object->fd = cairn_fd_open(object->path, object->pipe.awaits_writer ? O_RDONLY : O_RDWR);
    if (object->fd < 0 || ioctl(object->fd, FIONREAD, &waiting) != 0) {
        return cairn_fail_errno(error, errno, object->path, "open it for the program");
    }
    return waiting == 0
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_MISMATCH,
                            "the FIFO %s, which the program has open, is used by another process", object->path);
}

cairn_status cairn_fd_make_pipe(fd_object *object, cairn_error *error)
{
    int ends[2] = {-1, -1};

    if (object->path[0] != '\0') {
        const cairn_status status = open_fifo(object, error);

        if (status != CAIRN_OK) {
            return status;
        }
    } else if (pipe2(ends, O_CLOEXEC) == 0) {
        object->fd = cairn_fd_reopen(ends[0], O_RDWR);
        cairn_close(&ends[0]);
        cairn_close(&ends[1]);
    }
    /* A host may grant less capacity than the pipe had. That matters only if the contents do not
     * fit. */
    if (object->fd >= 0) {
        (void)fcntl(object->fd, F_SETPIPE_SZ, (int)object->pipe.capacity);
        errno = ENOBUFS;
    }
    if (object->fd < 0 ||
        (object->content.bytes > 0 &&
         write(object->fd, object->content.data, object->content.bytes) != (ssize_t)object->content.bytes)) {
        return cairn_fail_errno(error, errno, "a pipe of the program", "restore");
    }
    return CAIRN_OK;
}
