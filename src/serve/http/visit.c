#include "serve/http/visit.h"

#include "client/socket_client.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define KEEP_BYTES 16384u /* of an empty buffer */

/* Of the request that is asked. The second of the two that happens is seen by who does it. */
#define OVER   1u /* the answer is written: nobody but the thread of front.c touches the visit */
#define WANTED 2u /* that thread wants it back at once */

/* ---------------------------------------------------------------- connections */

void serve_visits_by(serve_front *f, double at)
{
    f->look_at = at < f->look_at ? at : f->look_at;
}

/* NULL: no memory, and fd is closed. */
static serve_visit *make(serve_front *f, int fd)
{
    serve_visit *v = malloc(sizeof *v);

    if (v == NULL) {
        (void)close(fd);
        return NULL;
    }
    memset(v, 0, offsetof(serve_visit, plain));
    v->front = f;
    v->fd = fd;
    return v;
}

/* One of those that are watched. false: it is gone. */
static bool join(serve_visit *v, uint32_t events, double seconds)
{
    serve_front *f = v->front;
    struct epoll_event event = {.events = events, .data.ptr = v};

    if (epoll_ctl(f->set, EPOLL_CTL_ADD, v->fd, &event) != 0) {
        (void)close(v->fd);
        free(v);
        return false;
    }
    v->at = f->now;
    v->next = f->all == NULL ? v : f->all;
    v->before = f->all == NULL ? v : f->all->before;
    v->next->before = v->before->next = f->all = v;
    f->count++;
    serve_visits_by(f, f->now + seconds);
    return true;
}

void serve_visit_begin(serve_front *f, int fd)
{
    serve_visit *v = make(f, fd);
    const int on = 1;

    if (v == NULL || !join(v, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, f->server->options->idle)) {
        return;
    }
    if (!f->local) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    }
    v->skips = setsockopt(fd, SOL_SOCKET, SO_PEEK_OFF, &(int){0}, sizeof(int)) == 0;
    v->peer = serve_peer_of(fd, f->local);
}

/* Requests are looked at while they are in the socket, since libmicrohttpd may have to read them.
 * Those that were handled are taken out together, if the system lets us look behind them (Linux
 * 6.9): that saves a system call for each. */
bool serve_visit_take_out(serve_visit *v)
{
    char waste[SERVE_HEAD_MAX];

    while (v->kept > 0) {
        size_t most = v->kept < sizeof waste ? v->kept : sizeof waste;
        ssize_t got = recv(v->fd, waste, most, MSG_TRUNC); /* TCP copies nothing then */

        if (got <= 0 && (got == 0 || errno != EINTR)) {
            v->kept = 0;
            return false;
        }
        v->kept -= got > 0 ? (size_t)got : 0;
    }
    return true;
}

void serve_visit_take_back(serve_visit *v)
{
    if (v->asked != NULL) {
        serve_request_end(v->asked, &v->front->spares);
        v->asked = NULL;
    }
}

/* Forget the connection, but leave it open. */
static void drop(serve_visit *v)
{
    serve_front *f = v->front;

    serve_visit_take_back(v);
    v->next->before = v->before;
    v->before->next = v->next;
    f->all = f->all != v ? f->all : v->next != v ? v->next : NULL;
    f->count--;
    free(v->out.data);
    free(v);
}

void serve_visit_end(serve_visit *v)
{
    (void)serve_visit_take_out(v); /* else the client might lose its last answer */
    /* libmicrohttpd may have this socket open yet, which keeps it in the set. */
    if (v->drains) {
        (void)epoll_ctl(v->front->set, EPOLL_CTL_DEL, v->fd, NULL);
    }
    (void)close(v->fd);
    drop(v);
}

void serve_visit_pass_on(serve_visit *v)
{
    serve_http *http = v->front->http;
    int fd = v->fd;

    if (!serve_visit_take_out(v)) {
        serve_visit_end(v);
        return;
    }
    if (v->skips) {
        (void)setsockopt(fd, SOL_SOCKET, SO_PEEK_OFF, &(int){-1}, sizeof(int));
    }
    (void)epoll_ctl(v->front->set, EPOLL_CTL_DEL, fd, NULL);
    drop(v);
    serve_http_take(http, fd);
}

/* ---------------------------------------------------------------- answers */

void serve_visit_write(serve_visit *v)
{
    v->out.bytes = v->sent = 0;
    serve_conditions_apply(v->asked);
    serve_reply_write(v->asked, &v->out);
    if (v->out.failed) { /* the client hears so by the end of the connection */
        (void)shutdown(v->fd, SHUT_RDWR);
        return;
    }
    (void)serve_visit_send(v); /* if it is gone, its socket has an event */
}

bool serve_visit_send(serve_visit *v)
{
    while (v->sent < v->out.bytes) {
        ssize_t sent = send(v->fd, v->out.data + v->sent, v->out.bytes - v->sent, MSG_NOSIGNAL);

        if (sent < 0 && errno == EAGAIN) {
            return true;
        }
        if (sent < 0 && errno != EINTR) {
            v->sent = v->out.bytes = 0;
            return false;
        }
        v->sent += sent > 0 ? (size_t)sent : 0;
    }
    v->sent = v->out.bytes = 0;
    if (v->out.room > KEEP_BYTES) {
        free(v->out.data);
        v->out = (cairn_pack){.data = NULL};
    }
    return true;
}

/* ---------------------------------------------------------------- between two threads */

static void give_back(serve_visit *v)
{
    serve_front *f = v->front;
    const uint64_t one = 1;

    serve_visit *other = f->back;
    do {
        v->other = other;
    } while (!atomic_compare_exchange_weak(&f->back, &other, v));
    if (other == NULL) { /* v may be gone here, too */
        while (write(f->wake, &one, sizeof one) < 0 && errno == EINTR) {
        }
    }
}

void serve_visit_answer(serve_request *r)
{
    serve_visit *v = r->visit;

    serve_visit_write(v);
    serve_request_clear(r);
    v->at = cairn_client_now();
    if ((atomic_fetch_or(&v->state, OVER) & WANTED) != 0) { /* else v may be gone by now */
        give_back(v);
    }
}

void serve_visit_lend(serve_visit *v, bool more)
{
    atomic_store(&v->state, more ? WANTED : 0);
}

bool serve_visit_is_back(serve_visit *v)
{
    return atomic_fetch_or(&v->state, WANTED) == OVER;
}

bool serve_visit_rests(const serve_visit *v)
{
    return atomic_load(&v->state) == OVER;
}

/* ---------------------------------------------------------------- answered too soon */

void serve_visit_drain(serve_front *f, int fd)
{
    serve_visit *v = NULL;

    (void)shutdown(fd, SHUT_WR);
    if (f->stop) {
        (void)close(fd);
    } else if ((v = make(f, fd)) != NULL) {
        v->drains = true;
        give_back(v);
    }
}

void serve_visit_begin_draining(serve_visit *v)
{
    (void)join(v, EPOLLIN, SERVE_DRAIN_SECONDS);
}

void serve_visit_go_on_draining(serve_visit *v)
{
    ssize_t got = recv(v->fd, v->text, SERVE_HEAD_MAX, MSG_DONTWAIT);

    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
        serve_visit_end(v);
    }
}

void serve_visits_drop_drained(serve_front *f)
{
    serve_visit *v = atomic_exchange(&f->back, NULL);

    while (v != NULL) {
        serve_visit *other = v->other;

        if (v->drains) {
            (void)close(v->fd);
            free(v);
        }
        v = other;
    }
}
