/* A blocking client of a job's coordination service. It repeats requests that the service cannot
 * handle yet, and keeps its session alive while it waits. store.h, table.h and txn/ are built on it.
 *
 * Nothing in src/command/client prints or exits. Functions that talk to the job fail with
 *
 * CAIRN_E_NOT_FOUND  no job is running, or its server refuses this client; the text names the target
 * CAIRN_E_TIMEOUT    no final response before the deadline: a write may or may not have been applied
 * CAIRN_E_PEER       the session has expired, or the service does not know the outcome
 * CAIRN_E_INVALID    the service has refused the request */
#ifndef CAIRN_CLIENT_CORE_CLIENT_H
#define CAIRN_CLIENT_CORE_CLIENT_H

#include "extras/tables/client/core/transport.h"
#include "extras/tables/replication/common/bytes.h"
#include "protocols/coord/session.h"

#define CAIRN_CLIENT_SLOTS 1088 /* requests in flight; enough for the largest transaction */

/* Pointers in it are valid until the client's next call. */
typedef struct cairn_reply {
    unsigned slot;
    uint8_t op; /* of the request */
    cairn_response response;
    tb_answer table; /* set by cairn_client_table_next */
} cairn_reply;

typedef struct cairn_client {
    /* For callers to read. */
    const char *target; /* DIR or URL; not copied */
    double timeout;
    double deadline; /* of cairn_monotonic; for all calls together */
    cairn_session session;
    bool expired;     /* the session has */
    unsigned pending; /* requests in flight */

    /* Private to src/command/client. */
    const cairn_transport *transport;
    cairn_connection *connection;
    bool is_remote; /* the target is a URL */
    struct cairn_client_slot *slots;
    unsigned used_slots; /* no later one has ever been used */
    double probe_at;
    cairn_error refusal;        /* why a request is being repeated */
    uint64_t writer_id, writes; /* identify each write to a table */
    tb_values table_values;
} cairn_client;

/* Takes over a connection with CAIRN_CLIENT_SLOTS + 1 slots, also if it fails. timeout: seconds, may
 * be infinite. Outside a rank, call cairn_client_open (client/connection.h) instead. */
cairn_status cairn_client_begin(cairn_client *client, const cairn_transport *transport, cairn_connection *connection,
                                const char *target, double timeout, cairn_error *error);
/* Also closes the session, for which it waits briefly. Accepts a client of zeros. */
void cairn_client_close(cairn_client *client);
void cairn_client_set_timeout(cairn_client *client, double timeout); /* from now on */
/* From now on each command is applied once, however often it is sent. Locks need a session too. */
cairn_status cairn_client_open_session(cairn_client *client, double ttl, cairn_error *error);

/* Submits in slot 0, waits, and checks the reply. No other request may be in flight. */
cairn_status cairn_client_call(cairn_client *client, const cairn_question *request, cairn_response *response,
                               cairn_error *error);

/* The request is copied, and replaces the one in its slot. It is repeated while the service is busy,
 * so it must not be an attempt that fails with CAIRN_E_BUSY by design. */
cairn_status cairn_client_submit(cairn_client *client, unsigned slot, const cairn_question *request,
                                 cairn_error *error);
/* Waits for the next reply. CAIRN_E_AGAIN: one of the `count` descriptors in `others` has events. */
cairn_status cairn_client_next(cairn_client *client, double deadline, struct pollfd *others, size_t count,
                               cairn_reply *reply, cairn_error *error);
/* Fails if the reply is a refusal. A key that does not exist is none. */
cairn_status cairn_client_check(const cairn_client *client, const cairn_reply *reply, cairn_error *error);
/* Submits the slot's last request again after a pause. A timeout will report `reason`. */
void cairn_client_repeat(cairn_client *client, unsigned slot, const char *reason);
void cairn_client_cancel_all(cairn_client *client);

#endif
