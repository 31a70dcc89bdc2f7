/* A connection that front.c serves, and the answers that go to it.
 *
 * The thread of front.c reads requests, one after the other. Whoever has the answer writes it: that
 * thread, or for the jobs of other folders the one of link.c, which saves waking another one. Then
 * the connection is at rest, and the thread of front.c finds that out when the client sends more. */
#ifndef CAIRN_SERVE_VISIT_H
#define CAIRN_SERVE_VISIT_H

#include "serve/http/plain.h"
#include "serve/parts.h"

#include <pthread.h>
#include <stdatomic.h>

/* An address, and the connections to it. */
struct serve_front {
    serve_server *server;
    serve_http *http;
    pthread_t thread;
    atomic_bool stop;
    int listening, set, wake; /* set: of epoll; wake: an eventfd */
    bool local;
    bool full;                       /* nobody is accepted */
    serve_visit *all;                /* a ring; NULL: none */
    unsigned count;                  /* of them */
    double now;                      /* the time that this turn of the loop has */
    double look_at;                  /* all of them by then */
    _Atomic(serve_visit *) back;     /* answered, and the clients have sent more meanwhile */
    serve_link *link;                /* to the job of the folder that is served */
    serve_request *asks, **asks_end; /* of other jobs, together */
    serve_request *spares;
};

#define SERVE_PART_SECONDS  0.05 /* until a request that comes in parts is for libmicrohttpd */
#define SERVE_DRAIN_SECONDS 5.0  /* for the rest of a request that was refused */

struct serve_visit {
    serve_visit *next, *before; /* all of this address */
    serve_visit *other;         /* of front->back */
    serve_front *front;
    int fd;
    serve_peer peer;
    bool ended;           /* the client sends no more */
    bool drains;          /* it was answered before all of its request was read: see serve_visit_drain */
    bool more;            /* there may be something to read */
    serve_request *asked; /* is being answered, or has been */
    atomic_uint state;    /* of that: see visit.c */
    double at;            /* when it did something last */
    double part_since;    /* 0: no part of a request is there */
    bool skips;           /* what was seen, when it looks again: see serve_visit_take_out */
    size_t kept;          /* bytes of requests that were handled, and are still in the socket */
    cairn_pack out;
    size_t sent;
    serve_plain plain;
    char text[SERVE_HEAD_MAX + 1];
};

/* --- visit.c --- */

void serve_visit_begin(serve_front *f, int fd);
void serve_visit_end(serve_visit *v);
/* Give the connection to libmicrohttpd, with what is still unread in it. */
void serve_visit_pass_on(serve_visit *v);
/* A client is told no more, but may still be sending. What it sends is thrown away until it has
 * heard its answer and closes: to close first resets the connection, and a proxy would take this
 * server for dead. Any thread; fd is closed later. */
void serve_visit_drain(serve_front *f, int fd);
/* The thread of front.c has one of these in front->back. */
void serve_visit_begin_draining(serve_visit *v);
/* It has events. */
void serve_visit_go_on_draining(serve_visit *v);
/* Forget those that it has not seen. */
void serve_visits_drop_drained(serve_front *f);
/* Take out of the socket what was handled. false: the client is gone. */
bool serve_visit_take_out(serve_visit *v);
/* Look at all connections by then. */
void serve_visits_by(serve_front *f, double at);

/* Write the answer to v->asked, or as much of it as the socket takes: serve_visit_send goes on. */
void serve_visit_write(serve_visit *v);
/* false: the client is gone. */
bool serve_visit_send(serve_visit *v);

/* v->asked is about to be answered by any thread. more: it is wanted back at once. */
void serve_visit_lend(serve_visit *v, bool more);
/* What that thread does, as r->resume: the request is over with it. */
void serve_visit_answer(serve_request *r);
/* Is it back? false: it will be in front->back as soon as it is. */
bool serve_visit_is_back(serve_visit *v);
/* The same, without wanting it. */
bool serve_visit_rests(const serve_visit *v);
/* It is back: the memory of its request is free. */
void serve_visit_take_back(serve_visit *v);

/* --- take.c --- */

/* Handle what the client has sent, if it is plain. The connection may be gone then. */
void serve_take(serve_visit *v);
/* Ask the job for all that was taken: so it travels together. */
void serve_take_end(serve_front *f);

#endif
