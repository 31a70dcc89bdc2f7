#include "image/keeper/broker.h"

#include "base/text.h"
#include "os/file.h"
#include "os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

int cairn_broker_open(cairn_control_namespace *shared)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    socklen_t bytes = sizeof address;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (struct sockaddr *)&address, sizeof address.sun_family) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &bytes) != 0) {
        shared->error = errno;
        (void)snprintf(shared->step, sizeof shared->step, "bind a socket");
        cairn_close(&fd);
    }
    memcpy(shared->broker, address.sun_path, sizeof shared->broker);
    shared->broker_bytes = bytes - (uint32_t)sizeof address.sun_family;
    return fd;
}

static int open_memfd(const cairn_broker_request *request)
{
    char path[CAIRN_PATH_BYTES];
    char target[16] = "";

    if (readlink(cairn_proc_path(path, request->pid, "fd/%d", request->fd), target, sizeof target - 1) < 0) {
        return -1;
    }
    errno = EBADF;
    return cairn_starts_with(target, "/memfd:") ? open(path, O_RDWR | O_CLOEXEC | O_NOCTTY | O_NONBLOCK) : -1;
}

static void reply(int broker, const struct msghdr *received, int fd, int32_t failure)
{
    _Alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof fd)] = {0};
    const struct msghdr message = {.msg_name = received->msg_name,
                                   .msg_namelen = received->msg_namelen,
                                   .msg_iov = &(struct iovec){&failure, sizeof failure},
                                   .msg_iovlen = 1,
                                   .msg_control = space,
                                   .msg_controllen = fd >= 0 ? sizeof space : 0};
    struct cmsghdr *header = (struct cmsghdr *)(void *)space;

    *header = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(header), &fd, sizeof fd);
    if (sendmsg(broker, &message, MSG_NOSIGNAL) < 0) {
        failure = errno;
        (void)sendto(broker, &failure, sizeof failure, MSG_NOSIGNAL, message.msg_name, message.msg_namelen);
    }
}

/* Any user can reach an abstract socket. This one's could open the file without help. */
void cairn_broker_serve(int broker)
{
    _Alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof(struct ucred))] = {0};
    cairn_broker_request request;
    struct sockaddr_un client;
    struct msghdr message = {.msg_name = &client,
                             .msg_namelen = sizeof client,
                             .msg_iov = &(struct iovec){&request, sizeof request},
                             .msg_iovlen = 1,
                             .msg_control = space,
                             .msg_controllen = sizeof space};
    const struct cmsghdr *header = (const struct cmsghdr *)(const void *)space;
    struct ucred sender;

    if (recvmsg(broker, &message, MSG_CMSG_CLOEXEC) != (ssize_t)sizeof request ||
        header->cmsg_type != SCM_CREDENTIALS) {
        return;
    }
    memcpy(&sender, CMSG_DATA(header), sizeof sender);
    errno = EACCES;
    int fd = sender.uid == getuid() ? open_memfd(&request) : -1;
    reply(broker, &message, fd, fd >= 0 ? 0 : errno);
    cairn_close(&fd);
}
