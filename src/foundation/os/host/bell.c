#include "foundation/os/host/bell.h"

#include "foundation/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MESSAGES_MAX 1024 /* in one call, so that a sender cannot keep the receiver here */

cairn_bell_address cairn_bell_address_of(const char *directory, const char *role)
{
    cairn_bell_address address = {.name.sun_family = AF_UNIX};
    char *const name = address.name.sun_path + 1;
    struct stat about;

    /* In a restored process, stat may show the numbers of an earlier host. */
    if (syscall(SYS_newfstatat, AT_FDCWD, directory, &about, 0) == 0) {
        (void)snprintf(name, sizeof address.name.sun_path - 1, "cairn-bell-%jx-%jx-%s", (uintmax_t)about.st_dev,
                       (uintmax_t)about.st_ino, role);
        address.bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + strlen(name));
    }
    return address;
}

static int new_socket(void)
{
    return socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

int cairn_bell_open(const cairn_bell_address *address)
{
    static const cairn_bell_address any = {.bytes = sizeof(sa_family_t), .name.sun_family = AF_UNIX};
    const cairn_bell_address *const own = address != NULL ? address : &any;
    int bell = own->bytes > 0 ? new_socket() : -1;

    if (bell >= 0 && (setsockopt(bell, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) != 0 ||
                      bind(bell, (const struct sockaddr *)&own->name, own->bytes) != 0)) {
        cairn_close(&bell);
    }
    return bell;
}

bool cairn_bell_send(int bell, const cairn_bell_address *to, const void *data, size_t bytes)
{
    if (to->bytes == 0) {
        return false;
    }
    int temporary = bell < 0 ? new_socket() : -1;
    const int fd = bell < 0 ? temporary : bell;
    const bool exists =
        fd >= 0 &&
        (sendto(fd, data, bytes, MSG_NOSIGNAL, (const struct sockaddr *)&to->name, to->bytes) >= 0 || errno == EAGAIN);

    cairn_close(&temporary);
    return exists;
}

static bool is_from_this_user(const struct msghdr *message)
{
    const struct cmsghdr *const header = CMSG_FIRSTHDR(message);
    struct ucred sender;

    if (header == NULL || header->cmsg_level != SOL_SOCKET || header->cmsg_type != SCM_CREDENTIALS) {
        return false;
    }
    memcpy(&sender, CMSG_DATA(header), sizeof sender);
    return sender.uid == getuid();
}

bool cairn_bell_receive(int bell, void *data, size_t bytes, cairn_bell_address *from)
{
    void *const buffer = bell >= 0 ? malloc(bytes) : NULL;
    bool has_message = false;
    ssize_t got = 0;

    for (int i = 0; buffer != NULL && got >= 0 && i < MESSAGES_MAX; i++) {
        /* The credentials come first and fill it, so the kernel discards descriptors that are sent. */
        _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct ucred))];
        cairn_bell_address sender = {0};
        struct msghdr message = {.msg_name = &sender.name,
                                 .msg_namelen = sizeof sender.name,
                                 .msg_iov = &(struct iovec){buffer, bytes},
                                 .msg_iovlen = 1,
                                 .msg_control = control,
                                 .msg_controllen = sizeof control};

        got = recvmsg(bell, &message, MSG_TRUNC);
        if (got == (ssize_t)bytes && is_from_this_user(&message)) {
            has_message = true;
            memcpy(data, buffer, bytes);
            sender.bytes = message.msg_namelen;
            if (from != NULL) {
                *from = sender;
            }
        }
    }
    free(buffer);
    return has_message;
}

bool cairn_bell_clear(int bell)
{
    int count = 0;

    while (bell >= 0 && count < MESSAGES_MAX && recv(bell, &(char){0}, 1, 0) >= 0) {
        count++;
    }
    return count > 0;
}
