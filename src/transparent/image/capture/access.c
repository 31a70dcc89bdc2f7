/* Reads from a stopped process. Where the kernel lets no other process do so (Yama's ptrace_scope 2
 * and 3, some containers), the agent opens its own memory and sends the descriptor. */
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "transparent/image/capture/parts.h"

#include <errno.h>
#include <sys/un.h>
#include <unistd.h>

#define LEND_SECONDS 10.0

/* Binds to an address of the kernel's choice, and writes that into the control block. */
static int listen_for_agent(cairn_tree_control *control)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    socklen_t bytes = sizeof address;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd >= 0 && (bind(fd, (struct sockaddr *)&address, sizeof address.sun_family) != 0 ||
                    listen(fd, SOMAXCONN) != 0 || getsockname(fd, (struct sockaddr *)&address, &bytes) != 0)) {
        cairn_close(&fd);
    }
    memcpy(control->address, address.sun_path, sizeof control->address);
    control->address_bytes = bytes - (uint32_t)sizeof address.sun_family;
    return fd;
}

static int receive_from(int connection, pid_t pid)
{
    struct msghdr message = CAIRN_PASS_MESSAGE(&(char){0}, 1, CAIRN_PASS_FDS(1));
    struct ucred peer = {0};
    int fd = -1;

    if (getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 && peer.pid == pid &&
        recvmsg(connection, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) == 1) {
        (void)cairn_pass_take(&message, &fd, 1);
    }
    return fd;
}

/* Until the agent has answered, it has descriptors of its own that must not get into the image. */
static bool ask_agent(cairn_tree *tree, size_t process, int32_t request)
{
    cairn_tree_control *control = tree->control;
    const pid_t pid = tree->processes[process].pid;
    const double deadline = cairn_attended() + LEND_SECONDS;

    control->lent = request;
    control->lender = cairn_tree_inner(tree, tree->processes[process].live);
    cairn_tree_wake(tree);
    for (uint32_t seen = control->to_owner;
         control->lender != 0 && cairn_attended() < deadline && !cairn_proc_has_ended(pid); seen = control->to_owner) {
        cairn_tree_await(tree, seen);
    }
    return atomic_exchange(&control->lender, 0) == 0;
}

bool cairn_tree_ask_residency(cairn_tree *tree, size_t process, uint64_t start, uint64_t bytes)
{
    cairn_tree_control_residency *request = &tree->control->residency;

    request->start = start;
    request->bytes = bytes;
    request->is_answered = false;
    tree->control->address_bytes = 0; /* an old agent tries to send a descriptor there */
    return ask_agent(tree, process, CAIRN_LEND_RESIDENCY) && request->is_answered;
}

int cairn_tree_borrow(void *context, size_t process, int number)
{
    cairn_tree *tree = context;
    const pid_t pid = tree->processes[process].pid;
    int listener = listen_for_agent(tree->control);
    int fd = -1;

    if (listener < 0) {
        return -1;
    }
    const bool has_answered = ask_agent(tree, process, number);
    for (int connection; has_answered && fd < 0 && (connection = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;) {
        fd = receive_from(connection, pid);
        cairn_close(&connection);
    }
    cairn_close(&listener);
    errno = fd < 0 ? EPERM : errno;
    return fd;
}

bool cairn_tree_read_ranges(cairn_tree *tree, size_t process, void *into, struct iovec *ranges, size_t count)
{
    cairn_tree_process *own = &tree->processes[process];
    cairn_peek_list left = {into, ranges, count};

    if (cairn_peek_ranges(own->live, &own->memory, &left)) {
        return true;
    }
    if (own->memory >= 0 || (errno != EACCES && errno != EPERM)) {
        return false;
    }
    own->memory = cairn_tree_borrow(tree, process, CAIRN_LEND_MEMORY);
    return own->memory >= 0 && cairn_peek_ranges(own->live, &own->memory, &left);
}

bool cairn_tree_read(cairn_tree *tree, size_t process, void *into, uint64_t address, size_t bytes)
{
    return cairn_tree_read_ranges(tree, process, into, &(struct iovec){(void *)address, bytes}, 1);
}

bool cairn_tree_read_forked(cairn_tree *tree, size_t process, void *into, uint64_t address, size_t bytes)
{
    cairn_tree_process *own = &tree->processes[process];

    own->memory = own->memory >= 0 ? own->memory : cairn_peek_open(own->live);
    return (own->memory >= 0 && cairn_pread_all(own->memory, into, bytes, address) == (ssize_t)bytes) ||
           cairn_tree_read(tree, process, into, address, bytes);
}

cairn_status cairn_tree_fail_reading(const cairn_tree *tree, size_t index, const char *what, cairn_error *error)
{
    const bool is_denied = errno == EACCES || errno == EPERM;

    return cairn_tree_fail(error, is_denied ? CAIRN_E_STATE : CAIRN_E_AGAIN, tree->processes[index].pid,
                           "does not show its %s: %s", what, strerror(errno));
}

cairn_status cairn_capture_fail_reading(const cairn_image_capture *capture, size_t index, const char *what)
{
    return cairn_tree_fail_reading(capture->tree, index, what, capture->error);
}

cairn_status cairn_capture_fail_death(size_t index, cairn_error *error)
{
    return index == 0 ? cairn_fail(error, CAIRN_E_PEER, "the program has ended")
                      : cairn_fail(error, CAIRN_E_AGAIN, "a process of the program has been killed");
}
