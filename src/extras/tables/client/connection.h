/* A connection to a job's coordination service, through one rank at a time. It fails over.
 *
 * Each request occupies a slot until its response arrives or it is cancelled. If the rank fails or is
 * silent (paused, or partitioned from the others), the request is sent again, unchanged, to the next
 * rank. A command that must not be applied twice therefore needs a session and a sequence number.
 *
 * A connection belongs to one thread. Most callers want client/core/client.h, which is built on it. */
#ifndef CAIRN_CLIENT_CONNECTION_H
#define CAIRN_CLIENT_CONNECTION_H

#include "extras/tables/client/core/client.h"

#define CAIRN_CONNECTION_OTHERS_MAX 7

/* A blocking client on a new connection, which does not connect yet. timeout: seconds, may be infinite. */
cairn_status cairn_client_open(cairn_client *client, const char *target, double timeout, cairn_error *error);

/* Does not connect yet. target: the job's DIR, or a URL (client/remote.h). reports_end: a job that has
 * ended is reported like one that never ran; otherwise the connection waits for its next launch. */
cairn_status cairn_connection_open(cairn_connection **out, const char *target, unsigned slots, bool reports_end,
                                   cairn_error *error);
void cairn_connection_close(cairn_connection *connection); /* accepts NULL */

/* Queues a request, and cancels the slot's previous one. may_block: the response can take any time,
 * as for a lock or a watch, so its absence does not show that the rank is silent. These three
 * functions fail only with CAIRN_E_NOMEM. */
cairn_status cairn_connection_submit(cairn_connection *connection, unsigned slot, const cairn_question *request,
                                     bool may_block);
/* Queues the slot's last request again. */
cairn_status cairn_connection_resubmit(cairn_connection *connection, unsigned slot);
/* Replaces what would be sent again, and sends nothing. A watch continues so from its last change. */
cairn_status cairn_connection_amend(cairn_connection *connection, unsigned slot, const cairn_question *request);
void cairn_connection_cancel(cairn_connection *connection, unsigned slot);
/* The slot has a request of which no byte has been sent. */
bool cairn_connection_is_unsent(const cairn_connection *connection, unsigned slot);

/* Waits for the next response until `deadline` (of cairn_monotonic; may be infinite). *response is valid
 * until the next call. Its slot is free then, except that of a watch that continues.
 *
 * CAIRN_E_AGAIN      one of the `count` descriptors in `others` has events
 * CAIRN_E_TIMEOUT    the deadline has passed
 * CAIRN_E_NOT_FOUND  no job is running, or the server refuses this client; requests stay queued */
cairn_status cairn_connection_wait(cairn_connection *connection, double deadline, struct pollfd *others, size_t count,
                                   unsigned *slot, cairn_response *response);

/* In an event loop, instead of waiting; only for a DIR. Each socket of the connection joins the epoll
 * set, edge-triggered, with `data`. Report its events with cairn_connection_notify, and call
 * cairn_connection_progress until it returns something other than CAIRN_OK:
 *
 * CAIRN_E_AGAIN      no further response. While a request is open, call again within 0.25 s, so that
 *                    a silent rank is noticed
 * CAIRN_E_TIMEOUT    no rank can be reached: call again soon
 * CAIRN_E_NOT_FOUND  as above */
void cairn_connection_attach(cairn_connection *connection, int epoll_set, void *data);
void cairn_connection_notify(cairn_connection *connection);
cairn_status cairn_connection_progress(cairn_connection *connection, unsigned *slot, cairn_response *response);
/* Makes it move to the leader whenever that is on this host: any other rank must forward to it. */
void cairn_connection_prefer_leader(cairn_connection *connection);

/* The last failure, such as "rank 2 does not respond", or "". */
const char *cairn_connection_problem(const cairn_connection *connection);

#endif
