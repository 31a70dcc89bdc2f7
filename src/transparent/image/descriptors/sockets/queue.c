/* Reads the queue of a socket with MSG_PEEK, which leaves it as it is. A peek at descriptors in
 * transit gives duplicates of them, and these are described like those of a process. */
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

typedef struct peeked {
    uint8_t *data;
    ssize_t bytes; /* -1: errno is set */
    fd_address from;
    int rights[FD_MAX_RIGHTS];
    uint32_t right_count;
    bool has_credentials;
} peeked;

typedef struct walk {
    const fd_entry *entry;
    int fd;
    cairn_status (*visit)(struct walk *, const peeked *);
    cairn_error *error;
    fd_scan *scan;
    fd_socket *socket; /* NULL while descriptors in transit are searched */
    uint32_t index, rights_seen;
} walk;

uint32_t cairn_socket_memory(int fd, size_t element)
{
    uint32_t memory[SK_MEMINFO_VARS] = {0};

    (void)getsockopt(fd, SOL_SOCKET, SO_MEMINFO, memory, &(socklen_t){sizeof memory});
    return memory[element];
}

int cairn_socket_events(int fd)
{
    struct pollfd state = {.fd = fd, .events = POLLIN | POLLPRI | POLLRDHUP};

    return poll(&state, 1, 0) == 1 ? state.revents : 0;
}

int cairn_socket_queued(int fd, unsigned long request)
{
    int bytes = -1;

    return ioctl(fd, request, &bytes) == 0 ? bytes : -1;
}

static void close_rights(peeked *message)
{
    while (message->right_count > 0) {
        cairn_close(&message->rights[--message->right_count]);
    }
}

/* A negative offset means the head of the queue. */
static void peek(int fd, int offset, size_t capacity, int flags, peeked *message)
{
    struct msghdr header = CAIRN_PASS_MESSAGE(message->data, capacity, CAIRN_PASS_FDS(FD_MAX_RIGHTS) + 1024);
    struct ucred sender;

    header.msg_name = message->from.terminated;
    header.msg_namelen = sizeof(struct sockaddr_un);
    close_rights(message);
    message->from = (fd_address){.terminated = ""};
    message->has_credentials = false;
    message->bytes = cairn_socket_set(fd, SO_PEEK_OFF, offset) || offset < 0
                         ? recvmsg(fd, &header, flags | MSG_PEEK | MSG_DONTWAIT | MSG_CMSG_CLOEXEC)
                         : -1;
    if (message->bytes < 0) {
        return;
    }
    message->from.bytes =
        header.msg_namelen < sizeof(struct sockaddr_un) ? header.msg_namelen : sizeof(struct sockaddr_un);
    message->right_count = (uint32_t)cairn_pass_take(&header, message->rights, FD_MAX_RIGHTS);
    message->has_credentials = cairn_pass_part(&header, SCM_CREDENTIALS, &sender, sizeof sender) > 0;
    if ((header.msg_flags & MSG_CTRUNC) != 0) {
        message->bytes = -1;
        errno = EMFILE;
    }
}

/* A peek of any size takes the next descriptors, and joins the bytes that carry them with the plain
 * ones before. A read of the plain bytes alone must not get the descriptors. To find where those
 * end, the last byte goes to an invalid address: the kernel then counts only the earlier writes. */
static void separate_plain_bytes(int fd, int offset, peeked *message)
{
    struct iovec parts[] = {{message->data, (size_t)message->bytes - 1}, {NULL, 1}};
    const ssize_t plain =
        cairn_socket_set(fd, SO_PEEK_OFF, offset)
            ? recvmsg(fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, MSG_PEEK | MSG_DONTWAIT)
            : -1;

    if (plain > 0 && plain < message->bytes) {
        close_rights(message);
        message->bytes = plain;
    }
}

static cairn_status walk_stream(walk *w, peeked *message)
{
    const bool is_unix = cairn_socket_get(w->fd, SO_DOMAIN) == AF_UNIX;
    const int is_inline = cairn_socket_get(w->fd, SO_OOBINLINE);
    cairn_status status = CAIRN_OK;

    /* Otherwise TCP counts only the bytes before an urgent one. */
    (void)cairn_socket_set(w->fd, SO_OOBINLINE, 1);
    const int bytes = cairn_socket_queued(w->fd, SIOCINQ);
    (void)cairn_socket_set(w->fd, SO_OOBINLINE, is_inline);
    if (bytes > 0 && !CAIRN_RESIZE(message->data, (size_t)bytes)) {
        return cairn_fd_no_memory(w->error);
    }
    for (int offset = 0; offset < bytes && status == CAIRN_OK; offset += (int)message->bytes) {
        peek(w->fd, is_unix ? offset : -1, (size_t)(bytes - offset), 0, message);
        if (message->bytes > 0 && message->right_count > 0) {
            separate_plain_bytes(w->fd, offset, message);
        }
        if (message->bytes < 0 && errno != EAGAIN) {
            return cairn_fd_fail(w->entry, "read its contents", w->error);
        }
        if (message->bytes <= 0 || (!is_unix && message->bytes != bytes)) {
            return cairn_fd_defer(w->entry, w->error, "a socket that holds urgent data (MSG_OOB); read that data");
        }
        status = w->visit(w, message);
    }
    return status;
}

/* Behind the head of a queue, the kernel shows an empty message only to the first peek. So this
 * remembers the sockets that had one, until their queues are empty. */
static cairn_status check_empty_messages(const walk *w, bool has_any, bool has_empty)
{
    static uint64_t *inodes;
    static size_t count;
    static size_t capacity;
    size_t at = 0;

    while (at < count && inodes[at] != w->entry->inode) {
        at++;
    }
    if (at < count && !has_any) {
        inodes[at] = inodes[--count];
        return CAIRN_OK;
    }
    if (at == count && has_empty) {
        if (CAIRN_APPEND(inodes, count, capacity) == NULL) {
            return cairn_fd_no_memory(w->error);
        }
        inodes[at] = w->entry->inode;
    }
    return at < count ? cairn_fd_defer(w->entry, w->error, "a socket that holds an empty message; read that message")
                      : CAIRN_OK;
}

static cairn_status walk_messages(walk *w, peeked *message, bool has_end)
{
    cairn_status status = CAIRN_OK;

    for (int offset = -1; status == CAIRN_OK; offset += (int)message->bytes) {
        peek(w->fd, offset, 0, MSG_TRUNC, message);
        if ((message->bytes < 0 && errno == EAGAIN) || (message->bytes == 0 && has_end && !message->has_credentials)) {
            return check_empty_messages(w, offset >= 0, false);
        }
        if (message->bytes == 0) {
            return check_empty_messages(w, true, true);
        }
        offset = offset < 0 ? 0 : offset;
        if (message->bytes > 0 && CAIRN_RESIZE(message->data, (size_t)message->bytes)) {
            peek(w->fd, offset, (size_t)message->bytes, 0, message);
        } else {
            message->bytes = -1;
        }
        status = message->bytes > 0 ? w->visit(w, message) : cairn_fd_fail(w->entry, "read its contents", w->error);
    }
    return status;
}

static bool has_unsent_data(const walk *w)
{
    return w->socket != NULL && cairn_fd_is_tcp(w->socket) && !w->socket->has_ended &&
           cairn_fd_is_mutual(w->scan->model, w->index) &&
           cairn_socket_queued(w->scan->model->objects[w->socket->peer].fd, SIOCOUTQ) > 0;
}

static cairn_status walk_queue(walk *w)
{
    const int type = cairn_socket_get(w->fd, SO_TYPE);
    const int offset = cairn_socket_get(w->fd, SO_PEEK_OFF);
    const int events = cairn_socket_events(w->fd);
    const bool is_unix = cairn_socket_get(w->fd, SO_DOMAIN) == AF_UNIX;
    peeked message = {0};

    /* A peek would consume the error. That of a Unix stream comes after the data, and is saved. */
    if ((events & POLLERR) != 0 && !(is_unix && type == SOCK_STREAM)) {
        return cairn_fd_defer(w->entry, w->error,
                              "a socket with an error that the program has not yet seen; read from it, or close it");
    }
    if ((events & POLLPRI) != 0) {
        return cairn_fd_defer(w->entry, w->error, "a socket that holds urgent data (MSG_OOB); read that data");
    }
    if (has_unsent_data(w)) {
        /* After shutdown(SHUT_RD) a socket does not announce that it has room again. */
        return (events & POLLRDHUP) == 0
                   ? cairn_socket_save_stream(w->scan, w->index, w->error)
                   : cairn_fd_defer(w->entry, w->error,
                                    "a TCP socket that has shut down its input, and is sent more data; close it");
    }
    if (type != SOCK_STREAM && (events & POLLIN) == 0) {
        return check_empty_messages(w, false, false);
    }
    if (is_unix && cairn_socket_passes_credentials(w->fd) && cairn_socket_queued(w->fd, SIOCINQ) > 0) {
        return cairn_fd_defer(w->entry, w->error,
                              "a socket that holds messages with credentials (SO_PASSCRED); read them");
    }
    /* Only its credentials tell an empty packet from the end of the connection. */
    const bool asks_credentials =
        type == SOCK_SEQPACKET && cairn_socket_get(w->fd, SO_PASSCRED) == 0 && cairn_socket_set(w->fd, SO_PASSCRED, 1);
    const cairn_status status =
        type == SOCK_STREAM ? walk_stream(w, &message) : walk_messages(w, &message, type == SOCK_SEQPACKET);

    if (asks_credentials) {
        (void)cairn_socket_set(w->fd, SO_PASSCRED, 0);
    }
    (void)cairn_socket_set(w->fd, SO_PEEK_OFF, offset);
    close_rights(&message);
    free(message.data);
    return status;
}

/* ---------------------------------------------------------------- descriptors in transit */

static cairn_status add_transits(walk *w, const peeked *message)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < message->right_count && status == CAIRN_OK; i++) {
        status = cairn_fd_add_transit(w->scan, message->rights[i], w->entry->inode, w->rights_seen++, w->error);
    }
    return status;
}

/* Of the entries of one socket only the first is examined, and externals precede all others. */
static bool may_hold_descriptors(const fd_scan *scan, const fd_entry *entry)
{
    const char *count = cairn_fd_field(entry, "scm_fds"); /* from Linux 5.6 on */

    if (!S_ISSOCK(entry->mode) || (entry->flags & O_PATH) != 0 || entry->process == FD_NONE ||
        (count != NULL && *count == '0')) {
        return false;
    }
    for (const fd_entry *other = scan->entries; other < entry; other++) {
        if (other->inode == entry->inode && other->device == entry->device) {
            return false;
        }
    }
    return true;
}

cairn_status cairn_fd_scan_transits(fd_scan *scan, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < scan->count && status == CAIRN_OK; i++) {
        const fd_entry entry = scan->entries[i]; /* the array grows */
        walk w = {.entry = &entry, .fd = -1, .visit = add_transits, .error = error, .scan = scan};

        if (may_hold_descriptors(scan, &scan->entries[i])) {
            w.fd = cairn_fd_borrow(scan, &entry);
        }
        if (w.fd >= 0 && cairn_socket_get(w.fd, SO_DOMAIN) == AF_UNIX && cairn_socket_queued(w.fd, SIOCINQ) > 0) {
            status = walk_queue(&w);
        }
        cairn_close(&w.fd);
    }
    return status;
}

bool cairn_fd_may_hide_transits(const fd_scan *scan)
{
    bool may_hide = false;

    for (const fd_entry *entry = scan->entries; entry < scan->entries + scan->count && !may_hide; entry++) {
        int fd = S_ISSOCK(entry->mode) && entry->process != FD_NONE ? cairn_fd_borrow(scan, entry) : -1;

        may_hide = fd >= 0 && cairn_socket_get(fd, SO_DOMAIN) == AF_UNIX && cairn_socket_get(fd, SO_ACCEPTCONN) == 1 &&
                   (cairn_socket_events(fd) & POLLIN) != 0;
        cairn_close(&fd);
    }
    return may_hide;
}

/* ---------------------------------------------------------------- the messages */

/* FD_NONE: it has arrived since the scan, from outside. */
static uint32_t slot_of_transit(const fd_scan *scan, uint64_t carrier, uint32_t place)
{
    for (const fd_entry *entry = scan->entries; entry < scan->entries + scan->count; entry++) {
        if (entry->process == FD_IN_TRANSIT && entry->id == carrier && entry->place == place) {
            return entry->slot;
        }
    }
    return FD_NONE;
}

/* A restore opens these after it has filled the queues (namespace.h). */
static bool is_opened_late(const fd_object *object)
{
    return cairn_fd_needs_process(object) || (object->kind == FD_NAMED && S_ISDIR(object->named.mode));
}

/* Returns false if a restore could not send the datagram from its address. */
static bool find_sender(const walk *w, const fd_address *from, uint32_t *sender)
{
    const cairn_descriptors *model = w->scan->model;
    const fd_socket *socket = w->socket;
    const bool is_unix = socket->domain == AF_UNIX;

    if (is_unix && socket->state == FD_CONNECTED && (socket->peer == FD_NONE || cairn_fd_is_mutual(model, w->index))) {
        return cairn_address_is_named(from) ? cairn_address_equal(from, &socket->remote)
                                            : !cairn_address_is_named(&socket->remote);
    }
    if (is_unix ? !cairn_address_is_named(from) : !cairn_address_is_loopback(from)) {
        return is_unix;
    }
    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *other = cairn_fd_socket(model, i);

        if (other == NULL || other->type != SOCK_DGRAM) {
            continue;
        }
        /* The kernel would choose the receiver anew. */
        if (!is_unix && other != socket && cairn_address_equal(&other->own, &socket->own)) {
            return false;
        }
        *sender = cairn_address_covers(&other->own, from) ? i : *sender;
    }
    return *sender != FD_NONE;
}

static cairn_status add_message(walk *w, const peeked *found)
{
    const cairn_descriptors *model = w->scan->model;
    fd_message message = {
        .sender = FD_NONE, .slot_count = found->right_count, .data = found->data, .bytes = (size_t)found->bytes};
    char from[FD_ADDRESS_TEXT_BYTES];

    if (w->socket->type == SOCK_DGRAM && !find_sender(w, &found->from, &message.sender)) {
        return cairn_fd_defer(w->entry, w->error, "a socket that holds a datagram from %s; read it",
                              cairn_address_is_named(&found->from) ? cairn_address_text(&found->from, from)
                                                                   : "an earlier peer");
    }
    for (uint32_t i = 0; i < found->right_count; i++) {
        const uint32_t slot = message.slots[i] = slot_of_transit(w->scan, w->entry->inode, w->rights_seen++);

        if (slot == FD_NONE || is_opened_late(cairn_fd_object_of(model, slot))) {
            return cairn_fd_defer(
                w->entry, w->error,
                "a socket with a directory, a pidfd or a file of a process in transit; receive that descriptor");
        }
    }
    cairn_socket_pack_message(w->socket, &message);
    return CAIRN_OK;
}

cairn_status cairn_socket_save_queue(fd_scan *scan, uint32_t index, cairn_error *error)
{
    const fd_object *object = &scan->model->objects[index];

    return walk_queue(&(walk){.entry = object->socket->entry,
                              .fd = object->fd,
                              .visit = add_message,
                              .error = error,
                              .scan = scan,
                              .socket = object->socket,
                              .index = index});
}
