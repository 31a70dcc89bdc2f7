/* The data that a TCP socket has yet to send. Without privilege it can be seen only at the other
 * end, so a capture reads the whole stream there, and sends it again while the program is still
 * stopped. A sender that has closed its output cannot send again; its receiver gets a buffer that
 * holds the rest.
 *
 * The same bytes need not fit into the same buffers twice, and a restore begins with small ones. So
 * the buffers grow while the data does not fit.
 *
 * A connection that waits for a listener has no other end to read until it is accepted, and that
 * cannot be undone. So a capture accepts it, and connects the client's socket anew. */
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <errno.h>
#include <limits.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <poll.h>
#include <signal.h>
#include <sys/param.h>

#define PAUSE_SECONDS 0.001
#define STALL_PAUSES  20    /* without progress, after which the buffers count as full */
#define LOST_PAUSES   30000 /* the same, after which the connection counts as broken */
#define MAX_ROUNDS    100
#define PLAIN_ROUNDS  20 /* of a capture */
#define STEP_BYTES    (16 << 10)
#define SLACK_BYTES   (256 << 10)
#define TUNED_BYTES   (5U << 20) /* tuning follows the bytes read in a round trip, and may stop here */
#define NO_MARK       SIZE_MAX
#define URGENT_DATA   "a socket that holds urgent data (MSG_OOB); read that data"

#define LOCAL_PORT_RANGE 51 /* IP_LOCAL_PORT_RANGE, which older headers lack */

typedef struct stream {
    int from, to;
    cairn_pack data; /* what has been taken out of the connection */
    size_t mark;     /* the place of an urgent byte in it, or NO_MARK */
} stream;

/* ---------------------------------------------------------------- the buffers */

/* The largest size to which the kernel tunes a receive buffer, or 0 if that is unknown. */
static uint64_t largest_tuned(void)
{
    char line[80] = "";

    (void)cairn_file_read_line("/proc/sys/net/ipv4/tcp_rmem", line, sizeof line);
    const char *const last = strrchr(line, '\t');
    return last != NULL ? cairn_leading_u64(last + 1, 0) : 0;
}

/* The largest size that SO_SNDBUF or SO_RCVBUF can give. */
static int settable(int name)
{
    int fresh = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int bytes = cairn_socket_set(fresh, name, INT_MAX / 2) ? cairn_socket_get(fresh, name) : 0;

    cairn_close(&fresh);
    return bytes;
}

static void enlarge(int fd, int name)
{
    if (cairn_socket_get(fd, name) < settable(name)) {
        (void)cairn_socket_set(fd, name, INT_MAX / 2);
    }
}

static void allow_tuning(int fd, bool is_allowed)
{
    const int others = cairn_socket_get(fd, FD_BUFFER_LOCKS) & FD_SEND_BUFFER_IS_SET;

    (void)cairn_socket_set(fd, FD_BUFFER_LOCKS, is_allowed ? others : others | FD_RECEIVE_BUFFER_IS_SET);
}

/* Enlarges the receive buffer, at most to half of the size that tuning can reach. */
static void make_room(int fd, size_t bytes)
{
    const int locks = cairn_socket_get(fd, FD_BUFFER_LOCKS);

    allow_tuning(fd, true);
    (void)cairn_socket_set(fd, SO_RCVLOWAT, bytes < INT_MAX ? (int)bytes : INT_MAX);
    (void)cairn_socket_set(fd, SO_RCVLOWAT, 1);
    (void)cairn_socket_set(fd, FD_BUFFER_LOCKS, locks);
}

/* Makes the receiver acknowledge what it has, and announce its window. */
static void prompt(int fd)
{
    char byte = 0;

    cairn_socket_send_delayed_ack(fd);
    (void)recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    cairn_sleep(PAUSE_SECONDS);
}

/* What a connection can be relied on to take. A receiver closes its window before it is full, and
 * segments have an overhead. Before Linux 5.14, a buffer that was set cannot be tuned again. */
static uint64_t capacity_of(const stream *s)
{
    const uint64_t sender = (uint64_t)MAX(cairn_socket_get(s->from, SO_SNDBUF), settable(SO_SNDBUF));
    const uint64_t tuned = largest_tuned();
    const int largest = settable(SO_RCVBUF);
    const bool is_fixed = cairn_socket_get(s->to, FD_BUFFER_LOCKS) < 0 && cairn_socket_get(s->to, SO_RCVBUF) == largest;
    const uint64_t by_tuning = is_fixed ? 0 : MAX(tuned / 2, MIN(tuned / 8 * 7, TUNED_BYTES));

    return MAX(by_tuning, (uint64_t)largest / 8 * 7) + (sender / 32 * 31);
}

/* ---------------------------------------------------------------- the program's settings */

/* These options would disturb the exchange, and have this value meanwhile. */
static const struct {
    int level, name, meanwhile;
} suspended[] = {{SOL_SOCKET, SO_RCVLOWAT, 1},  {SOL_SOCKET, SO_PEEK_OFF, -1},
                 {SOL_SOCKET, SO_OOBINLINE, 1}, {IPPROTO_TCP, TCP_CORK, 0},
                 {IPPROTO_TCP, TCP_NODELAY, 1}, {IPPROTO_TCP, TCP_NOTSENT_LOWAT, INT_MAX}};

typedef struct settings {
    int fd, name; /* SO_SNDBUF or SO_RCVBUF */
    int bytes, locks;
    int options[sizeof suspended / sizeof *suspended];
} settings;

static settings suspend(int fd, int name)
{
    settings old = {fd, name, cairn_socket_get(fd, name), cairn_socket_get(fd, FD_BUFFER_LOCKS), {0}};

    for (size_t i = 0; i < sizeof suspended / sizeof *suspended; i++) {
        (void)getsockopt(fd, suspended[i].level, suspended[i].name, &old.options[i], &(socklen_t){sizeof(int)});
        (void)setsockopt(fd, suspended[i].level, suspended[i].name, &suspended[i].meanwhile, sizeof(int));
    }
    return old;
}

/* A buffer gets its size back where that is possible. Otherwise the program would fill the new
 * room, and each capture would need more. */
static void put_back(const settings *old)
{
    const int bytes = cairn_socket_get(old->fd, old->name);
    const int largest = settable(old->name);

    if (bytes != old->bytes && old->bytes <= largest && (old->locks >= 0 || bytes == largest)) {
        (void)cairn_socket_set(old->fd, old->name, old->bytes / 2);
    }
    if (old->locks >= 0) {
        (void)cairn_socket_set(old->fd, FD_BUFFER_LOCKS, old->locks);
    }
    for (size_t i = 0; i < sizeof suspended / sizeof *suspended; i++) {
        (void)setsockopt(old->fd, suspended[i].level, suspended[i].name, &old->options[i], sizeof(int));
    }
}

/* ---------------------------------------------------------------- the exchange */

/* Empties the connection into the start of the data, which has room for that. Returns the number of
 * bytes, or -1 with errno set. */
static ssize_t take_all(stream *s)
{
    size_t done = 0;

    for (int pauses = 0; pauses < LOST_PAUSES;) {
        const bool has_sent_all = cairn_socket_queued(s->from, SIOCOUTQ) == 0;

        if (cairn_socket_queued(s->to, SIOCINQ) > 0) {
            s->mark = sockatmark(s->to) == 1 ? done : s->mark; /* a read ends before that byte */
            const ssize_t got = recv(s->to, s->data.data + done, s->data.bytes - done, MSG_DONTWAIT);

            if (got <= 0) {
                return -1;
            }
            done += (size_t)got;
            pauses = 0;
        } else if (has_sent_all) {
            return (ssize_t)done;
        } else {
            if (++pauses == STALL_PAUSES) { /* a sender waits long for a window below its segment size */
                make_room(s->to, SLACK_BYTES);
                enlarge(s->to, SO_RCVBUF);
            }
            prompt(s->to);
        }
    }
    errno = ETIMEDOUT;
    return -1;
}

/* Sends from *done on, until all is sent or the buffers are full. False sets errno. */
static bool send_some(const stream *s, size_t *done)
{
    for (int pauses = 0; *done < s->data.bytes && pauses < STALL_PAUSES;) {
        const bool is_urgent = *done == s->mark;
        const size_t end = *done < s->mark && s->mark != NO_MARK ? s->mark : s->data.bytes;
        const ssize_t sent = send(s->from, s->data.data + *done, is_urgent ? 1 : end - *done,
                                  MSG_DONTWAIT | MSG_NOSIGNAL | (is_urgent ? MSG_OOB : 0));

        if (sent > 0) {
            *done += (size_t)sent;
            pauses = 0;
        } else if (errno == EAGAIN) {
            /* The wait is short if only room is lacking, and no acknowledgement. */
            const bool is_idle = cairn_socket_queued(s->from, SIOCOUTQNSD) == cairn_socket_queued(s->from, SIOCOUTQ);

            pauses += is_idle ? STALL_PAUSES / 2 : 1;
            prompt(s->to);
        } else {
            return false;
        }
    }
    return true;
}

/* The program fills whatever room is left over, and the next capture then needs more. So the
 * receiver's buffer grows in small steps, as far as SO_RCVLOWAT can take it. */
static bool send_in_steps(const stream *s, size_t *done)
{
    const uint64_t limit = largest_tuned() / 2;
    size_t room = 0;

    while (send_some(s, done)) {
        const size_t held = (size_t)cairn_socket_queued(s->to, SIOCINQ);

        if (*done == s->data.bytes || room > limit || room > s->data.bytes + SLACK_BYTES) {
            return true;
        }
        if (room == 0) {
            enlarge(s->from, SO_SNDBUF);
            room = 1;
            continue;
        }
        room = (room > held ? room : held) + ((s->data.bytes - *done) / 4) + STEP_BYTES;
        make_room(s->to, room);
    }
    return false;
}

/* The connection is empty at first. The kernel gives its largest buffers only to a connection whose
 * receiver reads quickly, so the last means is to take the data out and to begin again. Tuning
 * doubles the buffer for good, so it is not allowed in the first `plain_rounds`. */
static bool send_all(stream *s, int plain_rounds)
{
    for (int round = 0; round < MAX_ROUNDS; round++) {
        size_t done = 0;

        if (!send_in_steps(s, &done)) {
            return false;
        }
        if (done == s->data.bytes) {
            return true;
        }
        enlarge(s->to, SO_RCVBUF);
        allow_tuning(s->to, round >= plain_rounds);
        if (take_all(s) != (ssize_t)done) {
            return false;
        }
    }
    errno = ENOBUFS;
    return false;
}

/* The data has once fitted into the buffer of an end that nobody has accepted. */
static bool send_to_listener(const stream *s)
{
    size_t done = 0;

    enlarge(s->from, SO_SNDBUF);
    for (int round = 0; round < MAX_ROUNDS && done < s->data.bytes; round++) {
        if (!send_some(s, &done)) {
            return false;
        }
    }
    errno = ENOBUFS;
    return done == s->data.bytes;
}

bool cairn_socket_send_stream(int from, int to, const fd_socket *socket)
{
    cairn_unpack in = {.data = socket->messages.data, .bytes = socket->messages.bytes};
    stream s = {.from = from, .to = to, .mark = NO_MARK};

    for (fd_message message; cairn_socket_take_message(&in, &message);) {
        if (s.data.bytes == 0) { /* the first message had arrived, and any other was unsent */
            make_room(to, message.bytes);
        }
        cairn_pack_bytes(&s.data, message.data, message.bytes);
    }
    errno = ENOMEM;
    const bool ok = !s.data.failed && (to >= 0 ? send_all(&s, 0) : send_to_listener(&s));

    /* The program's own settings follow. */
    (void)cairn_socket_set(from, FD_BUFFER_LOCKS, 0);
    (void)cairn_socket_set(to, FD_BUFFER_LOCKS, 0);
    free(s.data.data);
    return ok;
}

/* The program must not continue with a gap in its stream. Its death makes the rank roll back. */
static cairn_status abandon(const fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    const cairn_status status = cairn_fd_fail(entry, "put its data back", error);

    for (size_t i = 0; i < scan->tree->count; i++) {
        (void)kill(scan->tree->processes[i].pid, SIGKILL);
    }
    return status;
}

static cairn_status exchange(const fd_scan *scan, fd_socket *receiver, stream *s, cairn_error *error)
{
    const size_t unread = (size_t)cairn_socket_queued(s->to, SIOCINQ);
    /* Bytes may arrive between the two queries, so only this order never counts too few. */
    const size_t unsent = (size_t)cairn_socket_queued(s->from, SIOCOUTQ);
    const size_t bytes = unsent + (size_t)cairn_socket_queued(s->to, SIOCINQ);

    if (bytes > capacity_of(s)) {
        return cairn_fd_defer(
            receiver->entry, error,
            "a TCP socket whose data fills the largest buffers of this host; use a Unix socket instead");
    }
    if (cairn_pack_extend(&s->data, bytes + 1) == NULL) {
        return cairn_fd_no_memory(error);
    }
    /* This keeps the kernel from enlarging the buffer for so quick a reader. */
    allow_tuning(s->to, false);
    const ssize_t taken = take_all(s);

    s->data.bytes = taken < 0 ? 0 : (size_t)taken;
    if (taken < 0 || !send_all(s, PLAIN_ROUNDS)) {
        return abandon(scan, receiver->entry, error);
    }
    if (s->mark != NO_MARK) {
        return cairn_fd_defer(receiver->entry, error, URGENT_DATA);
    }
    fd_message message = {.sender = FD_NONE, .data = s->data.data, .bytes = unread};

    cairn_socket_pack_message(receiver, &message);
    message.data += unread;
    message.bytes = s->data.bytes - unread;
    cairn_socket_pack_message(receiver, &message);
    return CAIRN_OK;
}

cairn_status cairn_socket_save_stream(const fd_scan *scan, uint32_t index, cairn_error *error)
{
    const fd_object *object = &scan->model->objects[index];
    stream s = {.from = scan->model->objects[object->socket->peer].fd, .to = object->fd, .mark = NO_MARK};
    const settings old[] = {suspend(s.from, SO_SNDBUF), suspend(s.to, SO_RCVBUF)};
    const cairn_status status = exchange(scan, object->socket, &s, error);

    put_back(&old[0]);
    put_back(&old[1]);
    free(s.data.data);
    return status;
}

void cairn_socket_receive_rest(int fd, size_t bytes)
{
    const settings old = suspend(fd, SO_RCVBUF);
    int arrived = cairn_socket_queued(fd, SIOCINQ);

    enlarge(fd, SO_RCVBUF);
    make_room(fd, (size_t)arrived + bytes + SLACK_BYTES);
    for (int pauses = 0; pauses < 10 * STALL_PAUSES && (cairn_socket_events(fd) & POLLRDHUP) == 0; pauses++) {
        const int before = arrived;

        prompt(fd);
        arrived = cairn_socket_queued(fd, SIOCINQ);
        pauses = arrived > before ? 0 : pauses;
    }
    put_back(&old);
}

/* ---------------------------------------------------------------- a listener's queue */

/* Clients of different servers may have the same port, so both addresses must fit. */
static fd_object *find_client(const cairn_descriptors *model, int accepted)
{
    const fd_address client = cairn_address_of(accepted, true);
    const fd_address server = cairn_address_of(accepted, false);

    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *socket = cairn_fd_socket(model, i);

        if (socket != NULL && cairn_fd_is_tcp(socket) && socket->state == FD_WAITING &&
            cairn_address_equal(&socket->own, &client) && cairn_address_equal(&socket->remote, &server)) {
            return &model->objects[i];
        }
    }
    errno = ENOTCONN;
    return NULL;
}

/* Connects from the socket's old port, by leaving the kernel no other choice. Unlike a bind, that
 * works if a connection to another address shares the port. It needs Linux 6.3. */
static bool connect_from_shared_port(int fd, const fd_socket *socket)
{
    const uint32_t port = cairn_address_port(&socket->own);
    const uint32_t only_port = (port << 16) | port;
    uint32_t range = 0;

    if (getsockopt(fd, IPPROTO_IP, LOCAL_PORT_RANGE, &range, &(socklen_t){sizeof range}) != 0) {
        return false;
    }
    (void)setsockopt(fd, IPPROTO_IP, LOCAL_PORT_RANGE, &only_port, sizeof only_port);
    const bool is_connected = cairn_socket_connect(fd, &socket->remote);

    (void)setsockopt(fd, IPPROTO_IP, LOCAL_PORT_RANGE, &range, sizeof range);
    return is_connected;
}

/* AF_UNSPEC resets a connection, and leaves its socket as new. The bind fails with EINVAL if the
 * socket has kept its port. If nothing can give it that port back, the kernel chooses another. */
static bool connect_anew(const fd_object *client)
{
    const fd_socket *socket = client->socket;

    if (connect(client->fd, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr)) != 0) {
        return false;
    }
    const bool is_port_shared = bind(client->fd, &socket->own.any, socket->own.bytes) != 0 && errno == EADDRINUSE;

    if (is_port_shared && connect_from_shared_port(client->fd, socket)) {
        return true;
    }
    return cairn_socket_connect(client->fd, &socket->remote);
}

/* Moves the accepted connection's data to a new one, at the end of the queue. False sets errno. */
static bool queue_again(const fd_object *client, stream *s)
{
    const size_t bytes = (size_t)cairn_socket_queued(s->to, SIOCINQ);

    errno = ENOMEM;
    const ssize_t taken = cairn_pack_extend(&s->data, bytes + 1) != NULL ? take_all(s) : -1;

    s->data.bytes = taken < 0 ? 0 : (size_t)taken;
    return taken >= 0 && connect_anew(client) && send_to_listener(s) &&
           ((client->socket->flags & FD_OUTPUT_CLOSED) == 0 || shutdown(client->fd, SHUT_WR) == 0) &&
           ((client->socket->events & POLLRDHUP) == 0 || shutdown(client->fd, SHUT_RD) == 0);
}

/* Sets *has_urgent if the connection has an urgent byte, which no image can hold. */
static bool save_first_client(const cairn_descriptors *model, int listener, uint32_t place, bool *has_urgent)
{
    stream s = {.to = (cairn_socket_events(listener) & POLLIN) != 0 ? accept4(listener, NULL, NULL, SOCK_CLOEXEC) : -1,
                .mark = NO_MARK};
    const fd_object *const client = find_client(model, s.to);

    if (client == NULL) {
        cairn_close(&s.to);
        return false;
    }
    s.from = client->fd;
    (void)suspend(s.to, SO_RCVBUF);
    const settings old = suspend(s.from, SO_SNDBUF);
    const bool is_queued = queue_again(client, &s);
    const int why = errno;

    put_back(&old);
    cairn_close(&s.to);
    client->socket->backlog = place;
    if (s.data.bytes > 0) {
        cairn_socket_pack_message(client->socket,
                                  &(fd_message){.sender = FD_NONE, .data = s.data.data, .bytes = s.data.bytes});
    }
    *has_urgent |= s.mark != NO_MARK;
    free(s.data.data);
    errno = why;
    return is_queued;
}

/* After one full turn the queue has its old order. */
cairn_status cairn_socket_save_clients(const fd_scan *scan, uint32_t listener, uint32_t count, cairn_error *error)
{
    const fd_object *const object = &scan->model->objects[listener];
    bool has_urgent = false;

    for (uint32_t place = 0; place < count; place++) {
        if (!save_first_client(scan->model, object->fd, place, &has_urgent)) {
            return abandon(scan, object->socket->entry, error);
        }
    }
    return has_urgent ? cairn_fd_defer(object->socket->entry, error, URGENT_DATA) : CAIRN_OK;
}
