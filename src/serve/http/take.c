/* Plain requests are taken from a connection, and handled. */
#include "serve/http/visit.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#define KEPT_MAX  4096 /* bytes that are left in a socket */
#define TURNS_MAX 64   /* requests that one client has answered while others wait */

/* What all clients ask at the same time goes to a job together. The one whose folder is served is
 * asked from here, without another thread. */
static void submit(serve_request *r)
{
    serve_front *f = r->front;

    r->submit = serve_links_take;
    if (r->folder == f->server->dir) {
        serve_link_ask(f->link, r);
        return;
    }
    r->next = NULL;
    *f->asks_end = r;
    f->asks_end = &r->next;
}

void serve_take_end(serve_front *f)
{
    serve_request *r = f->asks;

    f->asks = NULL;
    f->asks_end = &f->asks;
    while (r != NULL) {
        serve_request *next = r->next;

        serve_links_take(r);
        r = next;
    }
}

/* NULL: it is not for here. */
static serve_request *begin_request(serve_visit *v)
{
    serve_front *f = v->front;
    serve_request *r = serve_request_begin(f->server, &f->spares);

    if (r == NULL) {
        return NULL;
    }
    r->front = f;
    r->visit = v;
    r->plain = &v->plain;
    r->method = v->plain.method;
    r->head = strcmp(r->method, "HEAD") == 0;
    r->target = v->plain.target;
    r->resume = serve_visit_answer;
    r->submit = submit;
    if (!serve_admit(r, v->peer) || !serve_route_is_short(r->route)) {
        serve_request_end(r, &f->spares);
        return NULL;
    }
    /* It points into the text, and is not freed. */
    r->body = (cairn_pack){.data = (uint8_t *)v->text + v->plain.head, .bytes = v->plain.body};
    return r;
}

/* The next look begins behind what was handled: the system goes on behind what was seen. */
static void look_again(const serve_visit *v)
{
    if (v->skips) {
        (void)setsockopt(v->fd, SOL_SOCKET, SO_PEEK_OFF, &(int){(int)v->kept}, sizeof(int));
    }
}

/* This request, of all the bytes that were seen, is about to be handled. false: the client is gone. */
static bool pass(serve_visit *v, size_t seen)
{
    size_t bytes = v->plain.head + v->plain.body;

    v->kept += bytes;
    if ((v->kept > KEPT_MAX || !v->skips) && !serve_visit_take_out(v)) {
        return false;
    }
    if (seen > bytes) {
        look_again(v);
    }
    return true;
}

static void handle(serve_visit *v)
{
    serve_request *r = v->asked;

    serve_dispatch(r);
    if (r->reply.status == 0) {
        serve_visit_lend(v, v->more);
        serve_go_on(r);
    } else {
        serve_visit_write(v);
        serve_visit_take_back(v);
        v->at = v->front->now;
    }
}

/* One request, or what there is of it. false: the connection is not here any more. */
static bool take_one(serve_visit *v)
{
    serve_front *f = v->front;
    ssize_t got = recv(v->fd, v->text, SERVE_HEAD_MAX, MSG_PEEK);

    v->more = false;
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return true;
    }
    if (got <= 0) {
        serve_visit_end(v);
        return false;
    }
    v->text[got] = '\0';
    serve_plainness plainness = serve_plain_read(&v->plain, v->text, (size_t)got, SERVE_HEAD_MAX);
    if (plainness == SERVE_PLAIN_PART && !v->ended) {
        v->part_since = v->part_since > 0.0 ? v->part_since : f->now;
        serve_visits_by(f, v->part_since + SERVE_PART_SECONDS);
        look_again(v);
        return true;
    }
    v->part_since = 0.0;
    v->asked = plainness == SERVE_PLAIN ? begin_request(v) : NULL;
    if (v->asked == NULL) {
        serve_visit_pass_on(v);
        return false;
    }
    if (!pass(v, (size_t)got)) {
        serve_visit_end(v);
        return false;
    }
    v->more = (size_t)got > v->plain.head + v->plain.body || v->ended;
    handle(v);
    return true;
}

/* Who sends very many requests without a pause is libmicrohttpd's, which lets others have their
 * turn. */
void serve_take(serve_visit *v)
{
    for (unsigned i = 0; v->more && v->asked == NULL && v->out.bytes == 0; i++) {
        if (i == TURNS_MAX) {
            serve_visit_pass_on(v);
            return;
        }
        if (!take_one(v)) {
            return;
        }
    }
}
