/* Gives the owner what the kernel does not let it take from a stopped process: a descriptor, or the
 * residency of shared memory. */
#include "foundation/os/host/passing.h"
#include "transparent/image/agent/parts.h"

#include <fcntl.h>
#include <stddef.h>
#include <string.h>
#include <sys/un.h>

/* From inside a namespace, the owner has no id. */
static bool connect_to_owner(const cairn_tree_control *control, long socket)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct ucred peer = {0};
    socklen_t peer_bytes = sizeof peer;

    memcpy(address.sun_path, control->address, sizeof control->address);
    return CAIRN_SYSTEM_CALL(SYS_connect, socket, &address,
                             offsetof(struct sockaddr_un, sun_path) + control->address_bytes) == 0 &&
           CAIRN_SYSTEM_CALL(SYS_getsockopt, socket, SOL_SOCKET, SO_PEERCRED, &peer, &peer_bytes) == 0 &&
           (control->namespace.is_active ? peer.pid == 0 && peer.uid == (uid_t)CAIRN_SYSTEM_CALL(SYS_geteuid)
                                         : peer.pid == control->owner);
}

/* After a failure the owner finds no message. */
static void send_descriptor(const cairn_tree_control *control)
{
    const long socket = CAIRN_SYSTEM_CALL(SYS_socket, AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (socket < 0) {
        return;
    }
    if (connect_to_owner(control, socket)) {
        const bool is_memory = control->lent == CAIRN_LEND_MEMORY;
        const long fd = is_memory
                            ? CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, "/proc/thread-self/mem", O_RDONLY | O_CLOEXEC)
                            : control->lent;
        struct msghdr message = CAIRN_PASS_MESSAGE("", 1, CAIRN_PASS_FDS(1));

        cairn_pass_attach(&message, &(int){(int)fd}, 1);
        (void)CAIRN_SYSTEM_CALL(SYS_sendmsg, socket, &message, MSG_NOSIGNAL);
        if (is_memory && fd >= 0) {
            (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
        }
    }
    (void)CAIRN_SYSTEM_CALL(SYS_close, socket);
}

void cairn_lend(const cairn_tree_control *control)
{
    cairn_tree_control_residency *request = &cairn_self.control->residency;

    if (control->lent == CAIRN_LEND_RESIDENCY) {
        request->is_answered = CAIRN_SYSTEM_CALL(SYS_mincore, request->start, request->bytes, request->pages) == 0;
    } else {
        send_descriptor(control);
    }
}
