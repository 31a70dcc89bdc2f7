/* Opens the shared memory of processes outside the tree. */
#include "image/agent/parts.h"
#include "image/keeper/broker.h"

#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#define REPEAT(call)                                                                                                   \
    __extension__({                                                                                                    \
        long result_;                                                                                                  \
        while ((result_ = (call)) == -EINTR) {                                                                         \
        }                                                                                                              \
        result_;                                                                                                       \
    })

static long receive_descriptor(long socket)
{
    _Alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof(int))] = {0};
    int32_t failure = 0;
    struct msghdr message = {.msg_iov = &(struct iovec){&failure, sizeof failure},
                             .msg_iovlen = 1,
                             .msg_control = space,
                             .msg_controllen = sizeof space};
    const long got = REPEAT(CAIRN_SYSTEM_CALL(SYS_recvmsg, socket, &message, MSG_CMSG_CLOEXEC));
    int fd = -EMFILE;

    if (got < 0 || failure != 0) {
        return got < 0 ? got : -failure;
    }
    if (message.msg_controllen >= CMSG_LEN(sizeof fd)) {
        memcpy(&fd, CMSG_DATA((const struct cmsghdr *)(const void *)space), sizeof fd);
    }
    return fd;
}

static long ask_broker(const cairn_control_namespace *shared, cairn_broker_request request)
{
    const long socket = CAIRN_SYSTEM_CALL(SYS_socket, AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    if (socket < 0) {
        return socket;
    }
    memcpy(address.sun_path, shared->broker, sizeof shared->broker);
    long result = REPEAT(CAIRN_SYSTEM_CALL(SYS_bind, socket, &address, sizeof address.sun_family)); /* to any address */
    if (result >= 0) {
        result = CAIRN_SYSTEM_CALL(SYS_connect, socket, &address, sizeof address.sun_family + shared->broker_bytes);
    }
    if (result >= 0) {
        result = REPEAT(CAIRN_SYSTEM_CALL(SYS_sendto, socket, &request, sizeof request, MSG_NOSIGNAL));
    }
    result = result >= 0 ? receive_descriptor(socket) : result;
    (void)CAIRN_SYSTEM_CALL(SYS_close, socket);
    return result;
}

int cairn_agent_open_memfd(pid_t pid, int fd)
{
    const cairn_control *control = cairn_agent_attach();
    char path[48];

    if (control != NULL && control->namespace.is_active) {
        return (int)cairn_agent_result(ask_broker(&control->namespace, (cairn_broker_request){pid, fd}));
    }
    (void)cairn_agent_proc_path(path, pid, "/fd/");
    *cairn_agent_digits(path + strlen(path), fd) = '\0';
    return (int)cairn_agent_result(
        REPEAT(CAIRN_SYSTEM_CALL(SYS_open, path, O_RDWR | O_CLOEXEC | O_NOCTTY | O_NONBLOCK)));
}

int cairn_agent_open_external(uint64_t id)
{
    const cairn_control *control = cairn_agent_attach();

    for (uint32_t i = 0; control != NULL && i < control->external_count; i++) {
        if (control->externals[i].id == id) {
            return cairn_agent_open_memfd(control->owner, control->externals[i].fd);
        }
    }
    return (int)cairn_agent_result(-ENOENT);
}
