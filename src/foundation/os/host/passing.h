/* Messages that pass descriptors over a Unix socket. The caller makes the system call, and this
 * needs only memcpy, so that the agent's signal handlers and the loader can use it too. */
#ifndef CAIRN_OS_HOST_PASSING_H
#define CAIRN_OS_HOST_PASSING_H

#include <string.h>
#include <sys/socket.h>

/* Space for exactly so many descriptors, and for the sender's credentials (SO_PASSCRED). */
#define CAIRN_PASS_FDS(count) CMSG_LEN((count) * sizeof(int))
#define CAIRN_PASS_SENDER     CMSG_SPACE(sizeof(struct ucred))

/* A struct msghdr for one buffer, with a sum of the above. It is valid to the end of the block. */
#define CAIRN_PASS_MESSAGE(data, bytes, space)                                                                         \
    ((struct msghdr){.msg_iov = &(struct iovec){(void *)(data), (bytes)},                                              \
                     .msg_iovlen = 1,                                                                                  \
                     .msg_control = (size_t[CMSG_ALIGN(space) / sizeof(size_t)]){0},                                   \
                     .msg_controllen = (space)})

/* Attaches descriptors, or none, to a message that is to be sent, and returns it. */
static inline struct msghdr *cairn_pass_attach(struct msghdr *message, const int *fds, size_t count)
{
    const struct cmsghdr part = {.cmsg_len = CAIRN_PASS_FDS(count), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};

    memcpy(message->msg_control, &part, sizeof part);
    memcpy((char *)message->msg_control + CMSG_LEN(0), fds, count * sizeof *fds);
    message->msg_controllen = count > 0 ? CMSG_ALIGN(part.cmsg_len) : 0;
    return message;
}

/* Copies the part with this type out of a received message. Returns its bytes; 0: there is none. */
static inline size_t cairn_pass_part(const struct msghdr *message, int type, void *into, size_t capacity)
{
    struct cmsghdr part;

    for (size_t at = 0; at + sizeof part <= message->msg_controllen; at += CMSG_ALIGN(part.cmsg_len)) {
        memcpy(&part, (const char *)message->msg_control + at, sizeof part);
        if (part.cmsg_len < CMSG_LEN(0)) { /* recvmsg has failed */
            break;
        }
        if (part.cmsg_level == SOL_SOCKET && part.cmsg_type == type) {
            const size_t bytes = part.cmsg_len - CMSG_LEN(0) < capacity ? part.cmsg_len - CMSG_LEN(0) : capacity;

            memcpy(into, (const char *)message->msg_control + at + CMSG_LEN(0), bytes);
            return bytes;
        }
    }
    return 0;
}

/* Copies the descriptors of a received message, and returns their number. */
static inline size_t cairn_pass_take(const struct msghdr *message, int *fds, size_t capacity)
{
    return cairn_pass_part(message, SCM_RIGHTS, fds, capacity * sizeof *fds) / sizeof *fds;
}

#endif
