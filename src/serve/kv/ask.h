/* What link.c and ask.c share: the link to a job. It belongs to its thread, but for what has a
 * mutex or is atomic. One that front.c has made belongs to the thread of that. */
#ifndef CAIRN_SERVE_ASK_H
#define CAIRN_SERVE_ASK_H

#include "client/socket_client.h"
#include "serve/parts.h"

#include <pthread.h>
#include <stdatomic.h>

#define SERVE_READ_PLACES 64

struct serve_link {
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t dropped;
    int wake;
    bool stop, ended;               /* under mutex; ended: nobody asks any more */
    bool gone;                      /* under mutex: a stream has lost its client */
    serve_request *incoming, **end; /* under mutex */
    cairn_client *client;
    serve_request *asked[SERVE_QUESTIONS]; /* by slot */
    uint64_t sequences[SERVE_QUESTIONS];   /* of the own session; 0: none */
    unsigned asked_count;
    unsigned reads[SERVE_READ_PLACES]; /* by a hash of the key: the slot in which it was read last */
    serve_request *parked;             /* wait for the session */
    uint64_t session, sequence;
    bool session_asked;
    double alive_at, looked_at, quiet_at;
    atomic_bool more;
    atomic_uint users;    /* requests that are not answered */
    atomic_bool keeps;    /* the session is kept alive, so that it shows whether the job is */
    _Atomic double heard; /* when a question was asked that the leader has answered */
    double session_asked_at;
    /* Of serve_link_turn: */
    bool asks;  /* there are questions since the last one */
    double due; /* the next one */
};

/* Ask for this request, once there is a session if it needs one. */
void serve_ask_begin(serve_link *link, serve_request *r);
/* An answer has come. */
void serve_ask_hear(serve_link *link, unsigned slot, const cairn_response *response);
/* Open the session or keep it alive, if it is time. */
void serve_ask_session(serve_link *link, double now);
/* No job is there, and nobody waits: the next one gets another session. */
void serve_ask_leave(serve_link *link);
/* Refuse those whose time is up at `now`. */
void serve_ask_late(serve_link *link, double now, const char *kind, const char *why);
/* End the streams whose clients are gone. quiet: tell the others that this is still here. */
void serve_ask_streams(serve_link *link, bool quiet);
/* The server ends: answer all. */
void serve_ask_end(serve_link *link);

#endif
