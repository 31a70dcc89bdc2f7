/* The server's connection to the store of one job. All HTTP clients share it, so the job can put
 * requests that arrive together into one slot of its log. */
#ifndef CAIRN_SERVE_KV_LINK_H
#define CAIRN_SERVE_KV_LINK_H

#include "extras/serve/server.h"
#include "extras/tables/client/connection.h"
#include "protocols/coord/session.h"

#define SERVE_LINK_SLOTS   1024 /* slot 0 is the session's */
#define SERVE_READ_BUCKETS 64

typedef enum serve_call_failure {
    SERVE_CALL_TIMEOUT,
    SERVE_CALL_NO_JOB,
    SERVE_CALL_NO_SLOT,
    SERVE_CALL_NO_MEMORY,
    SERVE_CALL_SHUTDOWN,
} serve_call_failure;

/* One request to a store. Exactly one of the callbacks ends it; they may submit it again. A command
 * without a session gets the link's, so that it is applied once however often a rank fails. */
typedef struct serve_call {
    cairn_question request; /* what it points to must outlive the call */
    double deadline;
    /* The request is a watch that continues after each successful response. It has no deadline, and
     * waits for the job's next launch. */
    bool subscribes;
    void (*on_response)(struct serve_call *call, const cairn_response *response);
    void (*on_failure)(struct serve_call *call, serve_call_failure failure);

    /* Of link.c; zero at first. */
    struct serve_link *link;
    unsigned slot; /* 0: none */
    bool uses_link_session;
    struct serve_call *next;
    struct serve_call *sharers; /* reads of the same key, which get the same response */
} serve_call;

typedef struct serve_link {
    cairn_connection *connection; /* NULL: the link is closed */
    bool ready;
    bool progressing;
    double due; /* when serve_link_progress must be called, even without events */
    double next_expiry;

    serve_call *calls[SERVE_LINK_SLOTS];
    unsigned call_count;
    unsigned last_read[SERVE_READ_BUCKETS]; /* the slot of a key's last read, by its hash */

    cairn_session session;
    serve_call *parked;  /* commands that wait for the session */
    bool monitored;      /* keep-alives are frequent, to show whether the job is alive */
    double last_contact; /* when the last keep-alive that succeeded was sent; 0: none has */
} serve_link;

cairn_status serve_link_open(serve_link *link, const serve_server *server, const char *dir);
/* Fails the calls that are left with SERVE_CALL_SHUTDOWN. */
void serve_link_close(serve_link *link);
/* Sends requests, delivers responses and enforces deadlines. */
void serve_link_progress(serve_link *link, double now);

/* on_failure may be called before this returns. */
void serve_link_submit(serve_link *link, serve_call *call);
/* Ends a subscription without a callback. Does nothing if it has ended. */
void serve_link_unsubscribe(serve_call *call);

/* Whether the request changes the store, and so needs a session and a sequence number. */
static inline bool serve_is_command(const cairn_question *request)
{
    return request->op < CAIRN_OP_READ && request->op != CAIRN_OP_OPEN;
}

#endif
