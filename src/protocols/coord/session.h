/* A client's session with the coordination service: opens it and keeps it alive. This is only the
 * state machine. Its owner sends the requests, by whatever transport it has, and reads the clock.
 * Times are in seconds. */
#ifndef CAIRN_COORD_SESSION_H
#define CAIRN_COORD_SESSION_H

#include "protocols/coord/command.h"

/* Begins as zeros but for `ttl` and `interval`. */
typedef struct cairn_session {
    double ttl;        /* the service ends the session after this long without a keep-alive */
    double interval;   /* between keep-alives */
    uint64_t id;       /* 0: not open */
    uint64_t sequence; /* of the last command; the owner counts it up */
    uint64_t nonce;    /* makes a repeated OPEN return the same session */
    bool pending;      /* a request awaits its response */
    double due;        /* time of the next request */
    double sent;       /* time of the last request */
    double renewed;    /* time of the last request that succeeded: the session lasts `ttl` beyond it */
} cairn_session;

typedef enum cairn_session_event {
    CAIRN_SESSION_OPENED,
    CAIRN_SESSION_RENEWED,
    CAIRN_SESSION_EXPIRED, /* it has been reset, so the next poll opens another one */
    CAIRN_SESSION_REFUSED  /* the request is repeated soon */
} cairn_session_event;

/* Returns true if *request, an OPEN or a KEEPALIVE, is to be sent now. Then no other one is due before
 * cairn_session_receive or, if it cannot be sent, cairn_session_retry. */
bool cairn_session_poll(cairn_session *session, double now, cairn_question *request);
cairn_session_event cairn_session_receive(cairn_session *session, const cairn_response *response, double now);
void cairn_session_retry(cairn_session *session, double now);
/* Forgets the session and its pending request. */
void cairn_session_reset(cairn_session *session);

#endif
