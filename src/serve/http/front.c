/* Connections are accepted here, with one thread for each address, and plain requests are read
 * here, many from one connection. The same thread asks the job of the folder that is served, and
 * writes the answers: what all clients ask at the same time travels by one message. Every other one gets its connection to libmicrohttpd (http.c),
 * with the request still unread in it, and so do the later requests.
 *
 * So nothing here judges a request, or refuses one by its head: what is not admitted goes to
 * libmicrohttpd, too. It is a matter of speed alone: libmicrohttpd takes some ten system calls for
 * an answer that waits for the job. */
#include "client/socket_client.h"
#include "serve/http/visit.h"

#include <errno.h>
#include <math.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define EVENTS_MAX   64
#define ACCEPTS_MAX  32  /* at once: others wait as well */
#define FULL_SECONDS 0.1 /* between two looks for a free place */
#define TURNS        4   /* whose questions travel together at most */

/* ---------------------------------------------------------------- connections */

/* Clients wait in the socket's queue while there are too many. */
static void listen_unless(serve_front *f, bool full)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = &f->listening};

    if (full != f->full && epoll_ctl(f->set, full ? EPOLL_CTL_DEL : EPOLL_CTL_ADD, f->listening, &event) == 0) {
        f->full = full;
    }
    if (f->full) {
        serve_visits_by(f, f->now + FULL_SECONDS);
    }
}

static void accept_some(serve_front *f)
{
    for (unsigned i = 0; i < ACCEPTS_MAX; i++) {
        int fd = -1;

        if (f->count + serve_http_count(f->http) < SERVE_CONNECTIONS) {
            fd = accept4(f->listening, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
            if (fd < 0 && (errno == EAGAIN || errno == EINTR || errno == ECONNABORTED)) {
                return;
            }
        }
        if (fd < 0) { /* or no more files can be open */
            listen_unless(f, true);
            return;
        }
        serve_visit_begin(f, fd);
    }
}

/* Its last answer is written, but perhaps the socket has not taken all of it. */
static void go_on(serve_front *f, serve_visit *v)
{
    serve_visit_take_back(v);
    if (v->out.bytes > 0) {
        v->at = f->now;
        if (!serve_visit_send(v)) {
            serve_visit_end(v);
            return;
        }
    }
    serve_take(v);
}

/* Its socket has events. */
static void serve(serve_front *f, serve_visit *v, uint32_t events)
{
    if (v->drains) {
        serve_visit_go_on_draining(v);
        return;
    }
    v->ended = v->ended || (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    v->more = true;
    if (v->asked == NULL || serve_visit_is_back(v)) {
        go_on(f, v);
    }
}

/* Those that had events before they were back: that there was room for the rest of an answer, too.
 * And those that libmicrohttpd has answered too soon. */
static void look_at_answered(serve_front *f)
{
    serve_visit *v = atomic_exchange(&f->back, NULL);

    while (v != NULL) {
        serve_visit *other = v->other;

        if (v->drains) {
            serve_visit_begin_draining(v);
        } else {
            v->more = true;
            go_on(f, v);
        }
        v = other;
    }
}

/* ---------------------------------------------------------------- time */

/* Those that have said nothing for long are ended, and what comes in parts is passed on. */
static void look_at_all(serve_front *f)
{
    const double idle = f->server->options->idle;
    serve_visit *v = f->all;

    f->look_at = f->now + idle;
    for (unsigned left = f->count; left > 0; left--) {
        serve_visit *next = v->next;
        bool rests = v->asked == NULL || serve_visit_rests(v);
        double until = v->drains ? v->at + SERVE_DRAIN_SECONDS : rests ? v->at + idle : f->look_at;

        if (v->part_since > 0.0 && v->part_since + SERVE_PART_SECONDS <= f->now) {
            serve_visit_pass_on(v);
        } else if (until <= f->now) {
            serve_visit_end(v);
        } else {
            serve_visits_by(f, v->part_since > 0.0 ? v->part_since + SERVE_PART_SECONDS : until);
        }
        v = next;
    }
    serve_http_end_slow(f->http, f->now - idle);
    listen_unless(f, f->count + serve_http_count(f->http) >= SERVE_CONNECTIONS);
}

/* Milliseconds until then; -1: there is nothing to look at. */
static int rest_of(const serve_front *f)
{
    bool alone = f->count + serve_http_count(f->http) == 0;
    double due = fmin(alone && !f->full ? INFINITY : f->look_at, serve_link_due(f->link));
    double rest = f->asks != NULL ? 0.0 : due - f->now;

    return rest <= 0.0 ? 0 : rest < 3600.0 ? (int)(rest * 1000.0) + 1 : -1;
}

static void *run(void *context)
{
    serve_front *f = context;
    unsigned turns = 0;

    while (!f->stop) {
        struct epoll_event events[EVENTS_MAX];
        int count = epoll_wait(f->set, events, EVENTS_MAX, rest_of(f));
        bool woken = false;
        bool answered = false;

        f->now = cairn_client_now();
        for (int i = 0; i < count; i++) {
            if (events[i].data.ptr == &f->listening) {
                accept_some(f);
            } else if (events[i].data.ptr == &f->wake) {
                woken = true;
            } else if (events[i].data.ptr == f->link) {
                answered = true;
            } else {
                serve(f, events[i].data.ptr, events[i].events);
            }
        }
        if (woken) { /* behind the others: it may end connections that had events */
            uint64_t times = 0;

            (void)!read(f->wake, &times, sizeof times);
            look_at_answered(f);
        }
        if (count == 0 || ++turns % TURNS == 0) { /* else more may be there already */
            serve_take_end(f);
        }
        if (answered || f->now >= serve_link_due(f->link)) {
            serve_link_turn(f->link, answered);
        }
        if (f->now >= f->look_at) {
            look_at_all(f);
        }
    }
    serve_take_end(f); /* refused by now */
    serve_link_end(f->link);
    return NULL;
}

/* ---------------------------------------------------------------- begin and end */

static void free_front(serve_front *f)
{
    const int fds[] = {f->listening, f->wake, f->set};

    for (size_t i = 0; i < sizeof fds / sizeof fds[0]; i++) {
        if (fds[i] >= 0) {
            (void)close(fds[i]);
        }
    }
    serve_link_close(f->link);
    serve_http_close(f->http);
    serve_visits_drop_drained(f);
    serve_requests_free(f->spares);
    free(f);
}

cairn_status serve_front_open(serve_front **out, serve_server *server, int listening, bool local, cairn_error *error)
{
    serve_front *f = calloc(1, sizeof *f);
    struct epoll_event event = {.events = EPOLLIN};
    cairn_status status;

    if (f == NULL) {
        (void)close(listening);
        return cairn_fail(error, CAIRN_E_NOMEM, "serving");
    }
    f->server = server;
    f->listening = listening;
    f->local = local;
    f->asks_end = &f->asks;
    f->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    f->set = epoll_create1(EPOLL_CLOEXEC);
    event.data.ptr = &f->wake;
    bool ready = f->wake >= 0 && f->set >= 0 && epoll_ctl(f->set, EPOLL_CTL_ADD, f->wake, &event) == 0;
    event.data.ptr = &f->listening;
    ready = ready && epoll_ctl(f->set, EPOLL_CTL_ADD, listening, &event) == 0;
    status = ready ? serve_link_open_in(&f->link, server->dir, f->set, error)
                   : cairn_fail(error, CAIRN_E_IO, "serving: %s", strerror(errno));
    if (status == CAIRN_OK) {
        status = serve_http_open(&f->http, f, serve_visit_drain, error);
    }
    if (status == CAIRN_OK && pthread_create(&f->thread, NULL, run, f) != 0) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "a thread: %s", strerror(errno));
    }
    if (status != CAIRN_OK) {
        free_front(f);
        return status;
    }
    *out = f;
    return CAIRN_OK;
}

void serve_front_close(serve_front *f)
{
    const uint64_t one = 1;

    if (f == NULL) {
        return;
    }
    f->stop = true;
    while (write(f->wake, &one, sizeof one) < 0 && errno == EINTR) {
    }
    (void)pthread_join(f->thread, NULL);
    serve_visits_drop_drained(f);
    while (f->all != NULL) {
        serve_visit_end(f->all);
    }
    free_front(f);
}
