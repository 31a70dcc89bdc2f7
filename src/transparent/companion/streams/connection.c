#include "transparent/companion/streams/parts.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <termios.h>
#include <unistd.h>

void stream_fail(cairn_error *error, const char *path, const char *what)
{
    if (error->status == CAIRN_OK) {
        (void)cairn_fail_errno(error, errno, path, what);
    }
}

void stream_disconnect(stream_connection *c)
{
    cairn_close(&c->ours);
    cairn_close(&c->theirs);
}

int stream_reopen(int fd, int flags)
{
    char path[CAIRN_PATH_BYTES];

    return open(cairn_proc_path(path, getpid(), "fd/%d", fd), flags | O_CLOEXEC);
}

static bool reopen_in_place(int fd, int flags)
{
    int other = stream_reopen(fd, flags);
    const bool is_done = other >= 0 && dup3(other, fd, O_CLOEXEC) >= 0;

    cairn_close(&other);
    return is_done;
}

/* With O_PATH, `theirs` still names the connection, but does not keep it open. A socket cannot be
 * opened again, and stays like that. */
bool stream_is_abandoned(const stream_connection *c)
{
    const int flags = fcntl(c->theirs, F_GETFL);

    if (c->ours < 0) {
        return true;
    }
    const bool has_hung_up = reopen_in_place(c->theirs, O_PATH) && poll(&(struct pollfd){.fd = c->ours}, 1, 0) > 0;

    (void)reopen_in_place(c->theirs, flags);
    return has_hung_up;
}

/* The size is for a rank that cannot learn the user's. With none, tqdm would draw nothing. */
static bool set_defaults(int terminal)
{
    struct termios modes;

    if (tcgetattr(terminal, &modes) != 0) {
        return false;
    }
    modes.c_oflag &= ~(tcflag_t)OPOST; /* no byte of the output changes */
    return tcsetattr(terminal, TCSANOW, &modes) == 0 &&
           ioctl(terminal, TIOCSWINSZ, &(struct winsize){.ws_row = 24, .ws_col = 80}) == 0;
}

bool stream_open_terminal(stream_connection *c)
{
    c->ours = posix_openpt(O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    /* If the peer were opened with O_CLOEXEC, /proc would show that flag for the program's copies
     * too, and a restore would set it. */
    if (c->ours < 0 || unlockpt(c->ours) != 0 || (c->theirs = ioctl(c->ours, TIOCGPTPEER, O_RDWR | O_NOCTTY)) < 0 ||
        fcntl(c->theirs, F_SETFD, FD_CLOEXEC) != 0 || !set_defaults(c->theirs)) {
        stream_disconnect(c); /* mpirun also takes a pipe when the terminals run out */
    }
    return c->ours >= 0;
}

bool stream_open_socket(stream_connection *c, int like)
{
    int type = 0;
    int ends[2];

    if (getsockopt(like, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof type}) != 0 || type != SOCK_STREAM ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }
    *c = (stream_connection){ends[0], ends[1]};
    (void)fcntl(c->ours, F_SETFL, O_NONBLOCK);
    return true;
}

void stream_open_pipe(stream_connection *c, bool program_reads, cairn_error *error)
{
    int ends[2] = {-1, -1};
    const bool is_open = pipe2(ends, O_CLOEXEC) == 0;

    *c = (stream_connection){.ours = ends[program_reads ? 1 : 0], .theirs = ends[program_reads ? 0 : 1]};
    if (!is_open || fcntl(c->ours, F_SETFL, O_NONBLOCK) != 0) {
        stream_fail(error, "the program's standard streams", "create a pipe");
    }
}
