#include "extras/tables/client/connection.h"

#include "command/client/remote.h"
#include "extras/tables/client/local.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/time.h"
#include "foundation/rundir/state.h"
#include "protocols/coord/socket.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define SILENCE_SECONDS   0.7 /* longer than an election; doubles with each silent rank in a row */
#define DOUBLINGS_MAX     2u
#define RECONNECT_SECONDS 0.05
#define LEADER_SECONDS    1.0 /* between requests for the leader */
#define LEADER_ID         0u  /* of that request; no slot has this id */
#define READ_BYTES        (64u * 1024)
#define EPOLL_EVENTS      (EPOLLIN | EPOLLRDHUP | EPOLLET)

typedef struct request_slot {
    bool open, may_block, is_watch;
    uint64_t id; /* of its frames; modulo the number of slots it is the slot's index */
    double queued_at;
    uint64_t sends; /* the connection's count when it was queued */
    cairn_pack encoded;
} request_slot;

struct cairn_connection {
    char *target;
    bool reports_end;
    request_slot *slots;
    unsigned slot_count;
    uint64_t serial; /* counts requests */
    uint64_t sends;  /* counts attempts to send */

    int fd;               /* -1: not connected */
    cairn_tunnel *tunnel; /* owns fd if the target is a URL */
    uint32_t rank;        /* of the last socket; CAIRN_NO_RANK before the first one, and for a URL */
    bool was_connected;
    double reconnect_at;
    cairn_pack in, out;
    size_t consumed, sent; /* bytes of `in` and of `out` */
    cairn_storage storage; /* of the last response */

    double received_at;
    double silence_check_at; /* no request is overdue before this time */
    unsigned silent_ranks;   /* in a row */
    double leader_check_at;  /* INFINITY: any rank will do */
    uint32_t leader;         /* to move to, or CAIRN_NO_RANK */
    cairn_error problem;

    int epoll_set; /* -1: none */
    void *epoll_data;
    bool readable, awaits_output; /* the socket may have more; the set reports EPOLLOUT too */
};

/* --- Requests --- */

/* A frame without an encoding cancels the request of its id. */
static void queue_frame(cairn_connection *c, uint64_t id, const void *encoding, size_t bytes)
{
    if (c->fd >= 0) {
        cairn_pack_u32(&c->out, (uint32_t)(CAIRN_SOCKET_ID + bytes));
        cairn_pack_u64(&c->out, id);
        cairn_pack_bytes(&c->out, encoding, bytes);
    }
}

static void queue_leader_request(cairn_connection *c)
{
    cairn_pack pack = {0};

    cairn_request_encode(&pack, &(cairn_question){.op = CAIRN_OP_STATUS});
    if (cairn_pack_ok(&pack)) {
        queue_frame(c, LEADER_ID, pack.data, pack.bytes);
    }
    free(pack.data);
}

static void queue_request(cairn_connection *c, request_slot *s)
{
    s->queued_at = cairn_monotonic();
    s->sends = c->sends;
    if (c->fd >= 0 && s->queued_at >= c->leader_check_at) {
        c->leader_check_at = s->queued_at + LEADER_SECONDS;
        queue_leader_request(c);
    }
    if (!s->may_block) {
        c->silence_check_at = fmin(c->silence_check_at, s->queued_at + SILENCE_SECONDS);
    }
    queue_frame(c, s->id, s->encoded.data, s->encoded.bytes);
}

void cairn_connection_cancel(cairn_connection *c, unsigned slot)
{
    if (c->slots[slot].open) {
        c->slots[slot].open = false;
        queue_frame(c, c->slots[slot].id, NULL, 0);
    }
}

cairn_status cairn_connection_amend(cairn_connection *c, unsigned slot, const cairn_question *request)
{
    cairn_pack *encoded = &c->slots[slot].encoded;

    encoded->bytes = 0;
    cairn_request_encode(encoded, request);
    return cairn_pack_ok(encoded) ? CAIRN_OK : CAIRN_E_NOMEM;
}

cairn_status cairn_connection_resubmit(cairn_connection *c, unsigned slot)
{
    request_slot *s = &c->slots[slot];

    cairn_connection_cancel(c, slot);
    if (!cairn_pack_ok(&s->encoded)) {
        return CAIRN_E_NOMEM;
    }
    s->open = true;
    s->id = ++c->serial * c->slot_count + slot;
    queue_request(c, s);
    return cairn_pack_ok(&c->out) ? CAIRN_OK : CAIRN_E_NOMEM;
}

cairn_status cairn_connection_submit(cairn_connection *c, unsigned slot, const cairn_question *request, bool may_block)
{
    c->slots[slot].may_block = may_block;
    c->slots[slot].is_watch = request->op == CAIRN_OP_WATCH;
    (void)cairn_connection_amend(c, slot, request); /* a failure stays in the pack */
    return cairn_connection_resubmit(c, slot);
}

bool cairn_connection_is_unsent(const cairn_connection *c, unsigned slot)
{
    return c->slots[slot].open && c->slots[slot].sends == c->sends;
}

/* --- Connecting and failing over --- */

static void disconnect(cairn_connection *c)
{
    if (c->tunnel != NULL) {
        cairn_tunnel_close(c->tunnel);
    } else if (c->fd >= 0) {
        (void)close(c->fd);
    }
    c->tunnel = NULL;
    c->fd = -1;
    c->in.bytes = c->out.bytes = c->consumed = c->sent = 0;
}

static void abandon_rank(cairn_connection *c, const char *reason)
{
    if (c->tunnel != NULL) {
        (void)cairn_fail(&c->problem, CAIRN_E_PEER, "the rank behind the server %s", reason);
    } else {
        (void)cairn_fail(&c->problem, CAIRN_E_PEER, "rank %u %s", c->rank, reason);
    }
    disconnect(c);
}

static void use_socket(cairn_connection *c, int fd)
{
    struct epoll_event event = {.events = EPOLL_EVENTS, .data.ptr = c->epoll_data};

    c->fd = fd;
    if (c->epoll_set >= 0 && epoll_ctl(c->epoll_set, EPOLL_CTL_ADD, fd, &event) != 0) {
        (void)cairn_fail_errno(&c->problem, errno, c->target, "epoll_ctl");
        disconnect(c);
        return;
    }
    c->was_connected = c->readable = true;
    c->awaits_output = false;
    for (unsigned i = 0; i < c->slot_count; i++) {
        if (c->slots[i].open) {
            queue_request(c, &c->slots[i]);
        }
    }
}

static void move_to_leader(cairn_connection *c)
{
    const int fd = c->leader == c->rank ? -1 : cairn_local_connect_rank(c->target, c->leader, NULL);

    if (fd >= 0) {
        disconnect(c);
        c->rank = c->leader;
        use_socket(c, fd);
    }
    c->leader = CAIRN_NO_RANK;
}

/* A job that holds DIR but does not listen is starting or restarting. */
static bool is_dir_held(cairn_connection *c)
{
    cairn_rundir_holder holder;
    const bool held = cairn_rundir_is_held(c->target, false, &holder);

    if (held && !c->was_connected && holder.text[0] != '\0') {
        (void)cairn_fail(&c->problem, CAIRN_E_BUSY, "held by %s, but no rank listens on this host", holder.text);
    }
    return held;
}

/* Tries to connect once. Returns false if there is no job to wait for. */
static bool reconnect(cairn_connection *c)
{
    const bool keeps_waiting = c->was_connected && !c->reports_end;

    if (cairn_monotonic() < c->reconnect_at) {
        return true;
    }
    if (cairn_is_url(c->target)) {
        const cairn_status status = cairn_tunnel_open(&c->tunnel, c->target, &c->problem);

        if (status == CAIRN_OK) {
            use_socket(c, cairn_tunnel_fd(c->tunnel));
        }
        return status == CAIRN_OK || status == CAIRN_E_AGAIN || keeps_waiting;
    }
    /* The seed spreads clients over the ranks. Commands of one shell get the same rank, so that each
     * sees what the previous one wrote to a lazy table. A failed rank is worth reporting only if no
     * other one was ever reached. */
    const int fd = cairn_local_connect(c->target, &c->rank, (size_t)getsid(0), c->was_connected ? NULL : &c->problem);

    if (fd >= 0) {
        use_socket(c, fd);
    }
    return fd >= 0 || keeps_waiting || is_dir_held(c);
}

/* The time at which the rank counts as silent; infinite if all open requests may block. */
static double silent_at(cairn_connection *c, double now)
{
    if (now < c->silence_check_at) {
        return c->silence_check_at;
    }
    const double limit = SILENCE_SECONDS * (1u << (c->silent_ranks < DOUBLINGS_MAX ? c->silent_ranks : DOUBLINGS_MAX));
    const double active_at = c->in.bytes > c->consumed ? c->received_at : 0.0; /* a long response is arriving */

    c->silence_check_at = INFINITY;
    for (unsigned i = 0; i < c->slot_count; i++) {
        if (c->slots[i].open && !c->slots[i].may_block) {
            c->silence_check_at = fmin(c->silence_check_at, fmax(c->slots[i].queued_at, active_at) + limit);
        }
    }
    return c->silence_check_at;
}

static void check_silence(cairn_connection *c, double now)
{
    if (c->fd >= 0 && now >= silent_at(c, now)) {
        c->silent_ranks++;
        abandon_rank(c, "does not respond");
    }
}

/* --- Sending and receiving --- */

static void flush(cairn_connection *c)
{
    if (c->fd < 0 || c->sent == c->out.bytes) {
        return;
    }
    const uint8_t *data = c->out.data + c->sent;
    const size_t bytes = c->out.bytes - c->sent;
    const ssize_t sent =
        c->tunnel != NULL ? cairn_tunnel_send(c->tunnel, data, bytes) : send(c->fd, data, bytes, MSG_NOSIGNAL);

    c->sends++;
    if (sent == (ssize_t)bytes) {
        c->sent = c->out.bytes = 0;
    } else if (sent >= 0) {
        c->sent += (size_t)sent;
    } else if (errno != EAGAIN && errno != EINTR) {
        abandon_rank(c, "closed the connection");
    }
    /* Only while needed: a Unix socket reports EPOLLOUT whenever its peer has read. */
    if (c->fd >= 0 && c->epoll_set >= 0 && c->awaits_output != (c->out.bytes > 0)) {
        c->awaits_output = !c->awaits_output;
        struct epoll_event event = {.events = EPOLL_EVENTS | (c->awaits_output ? EPOLLOUT : 0),
                                    .data.ptr = c->epoll_data};

        (void)epoll_ctl(c->epoll_set, EPOLL_CTL_MOD, c->fd, &event);
    }
}

static void receive(cairn_connection *c)
{
    if (c->consumed > 0) {
        memmove(c->in.data, c->in.data + c->consumed, c->in.bytes - c->consumed);
        c->in.bytes -= c->consumed;
        c->consumed = 0;
    }
    uint8_t *at = cairn_pack_extend(&c->in, READ_BYTES);
    if (at == NULL) {
        return;
    }
    const ssize_t got =
        c->tunnel != NULL ? cairn_tunnel_receive(c->tunnel, at, READ_BYTES) : recv(c->fd, at, READ_BYTES, 0);

    c->in.bytes -= READ_BYTES - (got > 0 ? (size_t)got : 0);
    c->readable = got == READ_BYTES || (got < 0 && errno == EINTR);
    if (got > 0) {
        c->received_at = cairn_monotonic();
    } else if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
        abandon_rank(c, "closed the connection");
    }
}

static void note_leader(cairn_connection *c, const cairn_response *status)
{
    for (size_t i = 0; i < status->kv_count; i++) {
        if (strcmp(status->kvs[i].key, "leader") == 0) {
            (void)cairn_parse_u32(status->kvs[i].value, 0, CAIRN_NO_RANK, &c->leader);
        }
    }
}

/* Takes the next response to an open request out of what has been received. */
static bool take_response(cairn_connection *c, unsigned *slot, cairn_response *response)
{
    while (c->in.bytes - c->consumed >= CAIRN_SOCKET_HEAD) {
        cairn_unpack from = {.data = c->in.data + c->consumed, .bytes = c->in.bytes - c->consumed};
        const uint32_t length = cairn_unpack_u32(&from);
        cairn_error ignored;

        if (length < CAIRN_SOCKET_ID || length > CAIRN_SOCKET_ANSWER_MAX) {
            abandon_rank(c, "uses an unknown protocol");
            return false;
        }
        if (cairn_unpack_left(&from) < length) {
            return false;
        }
        const uint64_t id = cairn_unpack_u64(&from);
        request_slot *s = &c->slots[id % c->slot_count];

        c->consumed += CAIRN_SOCKET_HEAD + length;
        if (id != LEADER_ID && (!s->open || s->id != id)) {
            continue; /* cancelled */
        }
        if (cairn_response_decode(from.data + from.at, length - CAIRN_SOCKET_ID, response, &c->storage, &ignored) !=
            CAIRN_OK) {
            abandon_rank(c, "uses an unknown protocol");
        } else if (response->status == CAIRN_E_IO) { /* the disk of its log has failed, for example */
            abandon_rank(c, "has left the service");
            c->reconnect_at = cairn_monotonic() + RECONNECT_SECONDS; /* all ranks may have */
        } else if (id == LEADER_ID) {
            note_leader(c, response);
        } else {
            s->open = s->is_watch && response->status == CAIRN_OK;
            c->silence_check_at = c->silent_ranks > 0 ? 0.0 : c->silence_check_at; /* the limit is short again */
            c->silent_ranks = 0;
            *slot = (unsigned)(s - c->slots);
            return true;
        }
    }
    return false;
}

/* CAIRN_E_AGAIN: there is no response yet. */
static cairn_status next_response(cairn_connection *c, unsigned *slot, cairn_response *response)
{
    if (c->fd < 0 && !reconnect(c)) {
        return CAIRN_E_NOT_FOUND;
    }
    if (c->in.failed || c->out.failed) {
        return CAIRN_E_NOMEM;
    }
    return take_response(c, slot, response) ? CAIRN_OK : CAIRN_E_AGAIN;
}

/* --- Waiting --- */

/* Sends, polls once, and receives. Returns true if one of `others` has events. */
static bool poll_once(cairn_connection *c, double deadline, struct pollfd *others, size_t count)
{
    struct pollfd all[1 + CAIRN_CONNECTION_OTHERS_MAX];
    const double now = cairn_monotonic();
    bool others_ready = false;

    flush(c);
    const bool buffered = c->tunnel != NULL && cairn_tunnel_may_have_data(c->tunnel);
    const double wake_at = buffered ? now : fmin(deadline, c->fd < 0 ? now + RECONNECT_SECONDS : silent_at(c, now));

    all[0] = (struct pollfd){.fd = c->fd, .events = c->sent < c->out.bytes ? POLLIN | POLLOUT : POLLIN};
    for (size_t i = 0; i < count; i++) {
        all[i + 1] = (struct pollfd){.fd = others[i].fd, .events = others[i].events};
    }
    (void)poll(all, count + 1, cairn_ms_until(wake_at));
    for (size_t i = 0; i < count; i++) {
        others[i].revents = all[i + 1].revents;
        others_ready = others_ready || others[i].revents != 0;
    }
    if (buffered || (all[0].revents & (POLLIN | POLLHUP | POLLERR)) != 0) {
        receive(c);
    }
    return others_ready;
}

cairn_status cairn_connection_wait(cairn_connection *c, double deadline, struct pollfd *others, size_t count,
                                   unsigned *slot, cairn_response *response)
{
    bool late = false;

    if (count > CAIRN_CONNECTION_OTHERS_MAX) {
        return CAIRN_E_INVALID;
    }
    for (;;) {
        const cairn_status status = next_response(c, slot, response);

        if (status != CAIRN_E_AGAIN) {
            return status;
        }
        if (late) {
            return CAIRN_E_TIMEOUT;
        }
        if (poll_once(c, deadline, others, count)) {
            return CAIRN_E_AGAIN;
        }
        const double now = cairn_monotonic();

        late = now >= deadline;
        check_silence(c, now);
    }
}

/* --- In an event loop --- */

void cairn_connection_attach(cairn_connection *c, int epoll_set, void *data)
{
    c->epoll_set = epoll_set;
    c->epoll_data = data;
}

void cairn_connection_notify(cairn_connection *c)
{
    c->readable = true;
}

void cairn_connection_prefer_leader(cairn_connection *c)
{
    c->leader_check_at = 0.0;
}

cairn_status cairn_connection_progress(cairn_connection *c, unsigned *slot, cairn_response *response)
{
    for (;;) {
        const cairn_status status = next_response(c, slot, response);

        if (status != CAIRN_E_AGAIN || c->fd < 0) {
            return status == CAIRN_E_AGAIN ? CAIRN_E_TIMEOUT : status;
        }
        if (c->readable) {
            receive(c);
            continue;
        }
        if (c->leader != CAIRN_NO_RANK) {
            move_to_leader(c);
        }
        flush(c);
        check_silence(c, cairn_monotonic());
        if (c->fd >= 0) {
            return CAIRN_E_AGAIN;
        }
    }
}

/* --- Opening and closing --- */

cairn_status cairn_connection_open(cairn_connection **out, const char *target, unsigned slots, bool reports_end,
                                   cairn_error *error)
{
    *out = NULL;
    if (!cairn_is_url(target)) {
        const int dir = open(target, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (dir < 0) {
            return cairn_fail_errno(error, errno, target, "open");
        }
        (void)close(dir);
    }
    cairn_connection *c = malloc(sizeof *c);

    if (c != NULL) {
        *c = (cairn_connection){.target = strdup(target),
                                .reports_end = reports_end,
                                .slots = calloc(slots, sizeof *c->slots),
                                .slot_count = slots,
                                .fd = -1,
                                .epoll_set = -1,
                                .rank = CAIRN_NO_RANK,
                                .leader = CAIRN_NO_RANK,
                                .leader_check_at = INFINITY};
    }
    if (c == NULL || c->target == NULL || c->slots == NULL) {
        cairn_connection_close(c);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: out of memory for a connection", target);
    }
    *out = c;
    return CAIRN_OK;
}

void cairn_connection_close(cairn_connection *c)
{
    if (c == NULL) {
        return;
    }
    disconnect(c);
    for (unsigned i = 0; c->slots != NULL && i < c->slot_count; i++) {
        free(c->slots[i].encoded.data);
    }
    cairn_storage_free(&c->storage);
    free(c->slots);
    free(c->in.data);
    free(c->out.data);
    free(c->target);
    free(c);
}

const char *cairn_connection_problem(const cairn_connection *c)
{
    return c->problem.text;
}
