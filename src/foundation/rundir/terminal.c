#include "foundation/rundir/terminal.h"

#include "foundation/os/file.h"
#include "foundation/os/host/bell.h"
#include "foundation/os/host/passing.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#define ROLE         "terminal"
#define SOCKET_FLAGS (SOCK_CLOEXEC | SOCK_NONBLOCK)
#define PASSED_MAX   (1 + CAIRN_TERMINAL_MASTERS)
#define REPLY_MS     5000 /* after this the program starts, and learns its size by SIGWINCH */

/* ---------------------------------------------------------------- the handover */

static bool is_this_user(int socket)
{
    struct ucred peer;

    return getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 && peer.uid == geteuid();
}

int cairn_terminal_listen(const char *dir)
{
    const cairn_bell_address address = cairn_bell_address_of(dir, ROLE);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCKET_FLAGS, 0);

    if (fd >= 0 &&
        (bind(fd, (const struct sockaddr *)&address.name, address.bytes) != 0 || listen(fd, SOMAXCONN) != 0)) {
        cairn_close(&fd);
    }
    return fd;
}

int cairn_terminal_accept(int listener)
{
    int fd = accept4(listener, NULL, NULL, SOCKET_FLAGS);

    if (fd >= 0 && !is_this_user(fd)) {
        cairn_close(&fd);
    }
    return fd;
}

int cairn_terminal_connect(const char *dir)
{
    const cairn_bell_address address = cairn_bell_address_of(dir, ROLE);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCKET_FLAGS, 0);

    if (fd >= 0 && (connect(fd, (const struct sockaddr *)&address.name, address.bytes) != 0 || !is_this_user(fd))) {
        cairn_close(&fd);
    }
    return fd;
}

bool cairn_terminal_send(int socket, int answers, const int *masters, size_t count)
{
    char byte = 0;
    int fds[PASSED_MAX] = {answers};
    struct msghdr message = CAIRN_PASS_MESSAGE(&byte, 1, CAIRN_PASS_FDS(PASSED_MAX));

    memcpy(fds + 1, masters, count * sizeof *masters);
    if (sendmsg(socket, cairn_pass_attach(&message, fds, count + 1), MSG_NOSIGNAL) != 1) {
        return false;
    }
    (void)poll(&(struct pollfd){.fd = socket, .events = POLLIN}, 1, REPLY_MS);
    return true;
}

int cairn_terminal_receive(int socket, int *answers, int masters[static CAIRN_TERMINAL_MASTERS])
{
    char byte = 0;
    int fds[PASSED_MAX] = {-1};
    struct msghdr message = CAIRN_PASS_MESSAGE(&byte, 1, CAIRN_PASS_FDS(PASSED_MAX));

    if (recvmsg(socket, &message, MSG_CMSG_CLOEXEC) < 0) {
        return errno == EAGAIN ? 0 : -1;
    }
    const size_t count = cairn_pass_take(&message, fds, PASSED_MAX);

    if (count < 2) {
        cairn_close(&fds[0]);
        return -1;
    }
    *answers = fds[0];
    memcpy(masters, fds + 1, (count - 1) * sizeof *masters);
    return (int)count - 1;
}

/* ---------------------------------------------------------------- the state */

/* Linux admits one reader at a time, and turns away even one that wants no byte. */
bool cairn_terminal_has_reader(int master)
{
    int slave = ioctl(master, TIOCGPTPEER, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    const bool is_taken = slave >= 0 && read(slave, &(char){0}, 0) < 0 && errno == EAGAIN;

    cairn_close(&slave);
    return is_taken;
}

/* poll waits for the bytes that the kernel has yet to move from the master. */
size_t cairn_terminal_unread(int master)
{
    int slave = ioctl(master, TIOCGPTPEER, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    int bytes = 0;

    (void)poll(&(struct pollfd){.fd = slave, .events = POLLIN}, 1, 0);
    (void)ioctl(slave, FIONREAD, &bytes);
    cairn_close(&slave);
    return (size_t)bytes;
}

bool cairn_terminal_wants_secret(int master)
{
    return (cairn_terminal_state_of(master).local_modes & (ICANON | ECHO)) == ICANON;
}

cairn_terminal_state cairn_terminal_state_of(int terminal)
{
    struct winsize size = {0};
    struct termios modes = {0};

    (void)ioctl(terminal, TIOCGWINSZ, &size);
    (void)tcgetattr(terminal, &modes);
    return (cairn_terminal_state){.rows = size.ws_row,
                                  .columns = size.ws_col,
                                  .input_modes = modes.c_iflag,
                                  .output_modes = modes.c_oflag,
                                  .local_modes = modes.c_lflag,
                                  .min_bytes = modes.c_cc[VMIN],
                                  .timeout = modes.c_cc[VTIME]};
}

void cairn_terminal_state_apply(const cairn_terminal_state *state, int terminal)
{
    struct termios modes;

    if (tcgetattr(terminal, &modes) != 0) {
        return;
    }
    modes.c_iflag = state->input_modes;
    modes.c_oflag = state->output_modes;
    modes.c_lflag = state->local_modes;
    modes.c_cc[VMIN] = (cc_t)state->min_bytes;
    modes.c_cc[VTIME] = (cc_t)state->timeout;
    (void)tcsetattr(terminal, TCSANOW, &modes);
}

void cairn_terminal_state_pack(cairn_pack *pack, cairn_terminal_state state)
{
    cairn_pack_u32(pack, state.rows);
    cairn_pack_u32(pack, state.columns);
    cairn_pack_u32(pack, state.input_modes);
    cairn_pack_u32(pack, state.output_modes);
    cairn_pack_u32(pack, state.local_modes);
    cairn_pack_u32(pack, state.min_bytes);
    cairn_pack_u32(pack, state.timeout);
}

cairn_terminal_state cairn_terminal_state_unpack(cairn_unpack *unpack)
{
    cairn_terminal_state state;

    state.rows = cairn_unpack_u32(unpack);
    state.columns = cairn_unpack_u32(unpack);
    state.input_modes = cairn_unpack_u32(unpack);
    state.output_modes = cairn_unpack_u32(unpack);
    state.local_modes = cairn_unpack_u32(unpack);
    state.min_bytes = cairn_unpack_u32(unpack);
    state.timeout = cairn_unpack_u32(unpack);
    return state;
}
