#include "transparent/image/keeper/broker.h"

#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

int cairn_broker_open(cairn_tree_control_namespace *shared)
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

static int open_memfd(pid_t pid, int fd)
{
    char path[CAIRN_PATH_BYTES];
    char target[16] = "";

    if (readlink(cairn_proc_path(path, pid, "fd/%d", fd), target, sizeof target - 1) < 0) {
        return -1;
    }
    errno = EBADF;
    return cairn_starts_with(target, "/memfd:") ? open(path, O_RDWR | O_CLOEXEC | O_NOCTTY | O_NONBLOCK) : -1;
}

static bool has_same_file(pid_t pid, int fd, int file)
{
    char path[CAIRN_PATH_BYTES];
    struct stat theirs;
    struct stat given;

    return stat(cairn_proc_path(path, pid, "fd/%d", fd), &theirs) == 0 && fstat(file, &given) == 0 &&
           theirs.st_dev == given.st_dev && theirs.st_ino == given.st_ino;
}

/* Makes the request its reply. Returns the reply's descriptor, or -1. */
static int execute(cairn_broker_message *message, int file)
{
    const int32_t operation = message->code;
    struct stat status;
    int fd = -1;
    bool is_done = false;

    errno = EINVAL;
    if (operation == CAIRN_BROKER_OPEN_MEMFD) {
        fd = open_memfd(message->values[0], message->values[1]);
        is_done = fd >= 0;
    } else if (operation == CAIRN_BROKER_COMPARE) {
        is_done = has_same_file(message->values[0], message->values[1], file);
    } else if (operation == CAIRN_BROKER_SET_OWNER) {
        is_done = fchownat(file, "", (uid_t)message->values[0], (gid_t)message->values[1], AT_EMPTY_PATH) == 0;
    } else if (operation == CAIRN_BROKER_GET_OWNER && fstat(file, &status) == 0) {
        *message = (cairn_broker_message){.values = {(int32_t)status.st_uid, (int32_t)status.st_gid}};
        is_done = true;
    }
    message->code = is_done ? 0 : errno;
    return fd;
}

static void reply(int broker, const struct msghdr *received, cairn_broker_message *body, int fd)
{
    struct msghdr message = CAIRN_PASS_MESSAGE(body, sizeof *body, CAIRN_PASS_FDS(1));

    message.msg_name = received->msg_name;
    message.msg_namelen = received->msg_namelen;
    if (sendmsg(broker, cairn_pass_attach(&message, &fd, fd >= 0), MSG_NOSIGNAL) < 0) {
        body->code = errno;
        (void)sendto(broker, body, sizeof *body, MSG_NOSIGNAL, message.msg_name, message.msg_namelen);
    }
}

/* Any user can reach an abstract socket. Only this one is served, who needs no help outside.
 * Others get no reply, since unread ones would fill the socket's buffer. Only root's program can
 * become another user, and must then be told. */
void cairn_broker_serve(int broker)
{
    cairn_broker_message body;
    struct sockaddr_un client;
    struct msghdr message = CAIRN_PASS_MESSAGE(&body, sizeof body, CAIRN_PASS_SENDER + CAIRN_PASS_FDS(1));
    struct ucred sender = {.uid = (uid_t)-1};
    int file = -1;

    message.msg_name = &client;
    message.msg_namelen = sizeof client;
    const ssize_t got = recvmsg(broker, &message, MSG_CMSG_CLOEXEC);

    (void)cairn_pass_part(&message, SCM_CREDENTIALS, &sender, sizeof sender);
    (void)cairn_pass_take(&message, &file, 1);
    if (got == (ssize_t)sizeof body && (sender.uid == getuid() || getuid() == 0)) {
        body.code = sender.uid == getuid() ? body.code : -1;
        int fd = execute(&body, file);

        cairn_close(&file); /* before the program continues: on NFS an open file cannot be removed */
        reply(broker, &message, &body, fd);
        cairn_close(&fd);
    }
    cairn_close(&file);
}
