#include "command/supervisor/stdin/source.h"

#include "command/supervisor/terminal/relay.h"
#include "foundation/base/checksum.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/rundir/stdin/arrival.h"
#include "foundation/rundir/terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#define NAME "standard input"

static cairn_input_source_kind kind_of_input(void)
{
    struct stat file;

    if (cairn_input_is_empty(STDIN_FILENO) || fstat(STDIN_FILENO, &file) != 0) {
        return CAIRN_SOURCE_NONE;
    }
    if (S_ISREG(file.st_mode)) {
        return CAIRN_SOURCE_FILE;
    }
    if (S_ISDIR(file.st_mode) || (fcntl(STDIN_FILENO, F_GETFL) & O_ACCMODE) == O_WRONLY) {
        return CAIRN_SOURCE_NONE;
    }
    if (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)) {
        return S_ISFIFO(file.st_mode) ? CAIRN_SOURCE_PIPE : CAIRN_SOURCE_SOCKET;
    }
    return isatty(STDIN_FILENO) ? CAIRN_SOURCE_TERMINAL : CAIRN_SOURCE_DEVICE;
}

/* A pager may take a line between poll and read, so the read must not block. That flag needs a
 * description of its own, or the shell would get it too. With SIGTTIN blocked, a read in the
 * background fails instead of suspending the supervisor. */
static void open_terminal(cairn_input_source *source)
{
    const int own = open("/proc/self/fd/0", O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    sigset_t blocked;

    source->fd = own >= 0 ? own : STDIN_FILENO;
    (void)sigemptyset(&blocked);
    (void)sigaddset(&blocked, SIGTTIN);
    (void)sigprocmask(SIG_BLOCK, &blocked, NULL);
}

void cairn_input_source_open(cairn_input_source *source, int fd, cairn_input_source_kind kind)
{
    source->kind = kind;
    source->fd = fd;
    source->writes = -1;
    source->is_peeking = source->kind == CAIRN_SOURCE_PIPE || source->kind == CAIRN_SOURCE_SOCKET;
    source->has_ended = source->kind == CAIRN_SOURCE_NONE;
    if (source->is_peeking) {
        source->writes = epoll_create1(EPOLL_CLOEXEC);
        (void)epoll_ctl(source->writes, EPOLL_CTL_ADD, source->fd,
                        &(struct epoll_event){.events = EPOLLIN | EPOLLRDHUP | EPOLLET});
    } else if (source->kind == CAIRN_SOURCE_TERMINAL) {
        open_terminal(source);
    } else if (source->kind == CAIRN_SOURCE_FILE) {
        source->start = (uint64_t)lseek(fd, 0, SEEK_CUR);
    }
}

cairn_input_source *cairn_input_source_get(void)
{
    static cairn_input_source source;
    static bool is_known;

    if (!is_known) {
        is_known = true;
        cairn_input_source_open(&source, STDIN_FILENO, kind_of_input());
    }
    return &source;
}

/* ---------------------------------------------------------------- without consuming */

/* The pipe is enlarged, so that most writers can finish. It is full if its twin is. */
static ssize_t peek_pipe(cairn_input_source *source)
{
    int twin[2];

    if (pipe2(twin, O_CLOEXEC) != 0) {
        return -1;
    }
    if (fcntl(source->fd, F_GETPIPE_SZ) < CAIRN_SOURCE_BYTES) {
        (void)fcntl(source->fd, F_SETPIPE_SZ, CAIRN_SOURCE_BYTES);
    }
    (void)fcntl(twin[1], F_SETPIPE_SZ, fcntl(source->fd, F_GETPIPE_SZ));
    const ssize_t bytes = tee(source->fd, twin[1], sizeof source->data, SPLICE_F_NONBLOCK);

    source->is_full = bytes == sizeof source->data || poll(&(struct pollfd){twin[1], POLLOUT, 0}, 1, 0) == 0;
    const ssize_t got = bytes > 0 ? cairn_read_all(twin[0], source->data, (size_t)bytes) : bytes;
    cairn_close(&twin[0]);
    cairn_close(&twin[1]);
    return got;
}

/* Nothing tells whether the writer of a socket has to wait. */
static ssize_t peek_socket(cairn_input_source *source)
{
    source->is_full = true;
    return recv(source->fd, source->data, sizeof source->data, MSG_PEEK | MSG_DONTWAIT);
}

/* The writer's end is looked for first, so that the count is final if it is there. */
static cairn_status peek(cairn_input_source *source, cairn_error *error)
{
    struct pollfd hangup = {.fd = source->fd, .events = POLLRDHUP};
    int waiting = 0;

    (void)epoll_wait(source->writes, &(struct epoll_event){0}, 1, 0);
    const bool is_closed = poll(&hangup, 1, 0) > 0;
    (void)ioctl(source->fd, FIONREAD, &waiting);
    if ((size_t)waiting != source->bytes) {
        const cairn_digest before = cairn_digest_of(source->data, source->bytes);
        const ssize_t got = source->kind == CAIRN_SOURCE_PIPE ? peek_pipe(source) : peek_socket(source);

        if (got < 0 && errno != EAGAIN) {
            return cairn_fail_errno(error, errno, NAME, "read");
        }
        source->is_shared =
            source->bytes > 0 &&
            (got < (ssize_t)source->bytes || !cairn_digest_equal(before, cairn_digest_of(source->data, source->bytes)));
        source->bytes = got > 0 && !source->is_shared ? (size_t)got : 0;
    }
    source->has_ended = source->is_shared || (is_closed && source->bytes >= (size_t)waiting);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the window */

/* Job control does not apply to a terminal other than the controlling one. One that has hung up is
 * never read again: that is no end of the input, and a resumed run may get another. */
static bool may_read(const cairn_input_source *source)
{
    if (source->kind != CAIRN_SOURCE_TERMINAL) {
        return true;
    }
    const pid_t foreground = tcgetpgrp(source->fd);

    return foreground < 0 ? errno == ENOTTY : foreground == getpgrp();
}

/* An answer for /dev/tty may be a password, which must not get into the copy. */
static bool has_typed_input(const cairn_input_source *source)
{
    if (poll(&(struct pollfd){.fd = source->fd, .events = POLLIN}, 1, 0) <= 0) {
        return false;
    }
    return tcgetpgrp(source->fd) < 0 || !cairn_terminal_claims_keys();
}

static bool is_read_on_request(const cairn_input_source *source)
{
    return source->kind == CAIRN_SOURCE_TERMINAL && source->is_exact;
}

/* Ctrl-D ends only one read of the program, and so is kept as a byte. Single keys are taken up to the
 * end of a line, since the next one may be meant for the shell. */
static void read_line(cairn_input_source *source)
{
    const bool is_edited = (cairn_terminal_state_of(source->fd).local_modes & ICANON) != 0;
    ssize_t got = read(source->fd, source->data, is_edited ? sizeof source->data : 1);

    if (got == 0 && is_edited && may_read(source)) {
        source->data[got++] = CEOF;
    }
    source->bytes = got > 0 ? (size_t)got : 0;
    while (!is_edited && source->bytes > 0 && source->bytes < sizeof source->data &&
           source->data[source->bytes - 1] != '\n' && source->data[source->bytes - 1] != '\r' &&
           cairn_input_gather(source->fd, source->data + source->bytes, 1).bytes > 0) {
        source->bytes++;
    }
}

cairn_status cairn_input_source_look(cairn_input_source *source, cairn_error *error)
{
    if (source->has_ended) {
        return CAIRN_OK;
    }
    if (source->is_peeking) {
        return peek(source, error);
    }
    if (source->bytes > 0 || !may_read(source) || (is_read_on_request(source) && !source->wants_line)) {
        return CAIRN_OK;
    }
    if (source->kind == CAIRN_SOURCE_TERMINAL && !has_typed_input(source)) {
        return CAIRN_OK;
    }
    source->is_full = true;
    if (is_read_on_request(source)) {
        read_line(source);
        return CAIRN_OK;
    }
    if (source->kind == CAIRN_SOURCE_FILE) {
        const ssize_t got =
            cairn_pread_all(source->fd, source->data, sizeof source->data, source->start + source->offset);

        source->bytes = got > 0 ? (size_t)got : 0;
        source->has_ended = source->bytes < sizeof source->data;
        return got >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, NAME, "read");
    }
    const cairn_input_arrival arrival = cairn_input_gather(source->fd, source->data, sizeof source->data);

    source->bytes = arrival.bytes;
    source->has_ended = arrival.is_at_end && may_read(source);
    return arrival.failure == 0 || source->kind == CAIRN_SOURCE_TERMINAL
               ? CAIRN_OK
               : cairn_fail_errno(error, arrival.failure, NAME, "read");
}

void cairn_input_source_consume(cairn_input_source *source, size_t bytes)
{
    int waiting = 0;

    if (source->is_peeking && ioctl(source->fd, FIONREAD, &waiting) == 0 && (size_t)waiting < source->bytes) {
        source->is_shared = true;
    }
    for (size_t left = source->is_peeking ? bytes : 0; left > 0 && !source->is_shared;) {
        const size_t got = cairn_input_gather(source->fd, source->data, left).bytes;

        source->is_shared = got == 0;
        left -= got;
    }
    source->has_ended = source->has_ended || source->is_shared;
    source->offset += bytes;
    source->bytes -= bytes;
    memmove(source->data, source->data + bytes, source->bytes);
}

void cairn_input_source_move(cairn_input_source *source)
{
    cairn_input_source_consume(source, source->bytes);
    source->is_peeking = source->is_peeking && source->is_exact;
    source->is_full = false;
}

int cairn_input_source_descriptor(const cairn_input_source *source)
{
    if (source->has_ended || !may_read(source) || is_read_on_request(source)) {
        return -1;
    }
    return source->is_peeking ? source->writes : source->fd;
}
