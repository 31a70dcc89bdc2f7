/* Channels: one reliable FIFO message queue from every rank to every rank, including itself.
 *
 * A channel never merges or splits messages, and buffers without bound. A send does not wait for
 * the matching receive (a long one waits only for the receiver's runtime), so two ranks may both
 * send first. The tag is delivered with the message, but is not used for matching. Every send and
 * every receive is an event that advances the logical clock. */
#ifndef CAIRN_CHANNEL_H
#define CAIRN_CHANNEL_H

#include <cairn/api.h>
#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

CAIRN_API_BEGIN

typedef struct cairn_process cairn_process;
typedef struct cairn_request cairn_request;

#define CAIRN_ANY UINT32_MAX /* as `from`: any channel with a message, round robin */

/* The envelope of a message. */
typedef struct cairn_message {
    uint32_t from;     /* the sender's rank                                   */
    uint32_t tag;      /* as given to the send                                */
    uint64_t bytes;    /* length of the payload                               */
    uint64_t lamport;  /* the sender's clock at the send                      */
    uint64_t sequence; /* 1 for the first message of a channel, without gaps  */
} cairn_message;

/* Send `bytes` bytes to rank `to`; data may be NULL for 0 bytes, and may be reused on return.
 * CAIRN_E_RANGE: no such rank. CAIRN_E_TIMEOUT: the receiver did not accept the data. */
CAIRN_MUST_CHECK cairn_status cairn_send(cairn_process *process, uint32_t to, uint32_t tag, const void *data,
                                         size_t bytes);

/* Receive the next message from rank `from` (or CAIRN_ANY) into a buffer of `capacity` bytes.
 * message may be NULL. CAIRN_E_TRUNCATED: the message is longer, and stays first in its channel;
 * *message has its length. */
CAIRN_MUST_CHECK cairn_status cairn_recv(cairn_process *process, uint32_t from, void *data, size_t capacity,
                                         cairn_message *message);

/* The same, but returns CAIRN_E_AGAIN instead of waiting. */
CAIRN_MUST_CHECK cairn_status cairn_try_recv(cairn_process *process, uint32_t from, void *data, size_t capacity,
                                             cairn_message *message);

/* Inspect the next message without receiving it. cairn_try_probe may return CAIRN_E_AGAIN. */
CAIRN_MUST_CHECK cairn_status cairn_probe(cairn_process *process, uint32_t from, cairn_message *message);
CAIRN_MUST_CHECK cairn_status cairn_try_probe(cairn_process *process, uint32_t from, cairn_message *message);

/* Start a send or a receive. data must stay valid until cairn_wait or cairn_test completes it.
 * Receives from one channel complete in the order in which they were started. A receive counts as
 * an event when it is completed. */
CAIRN_MUST_CHECK cairn_status cairn_isend(cairn_process *process, uint32_t to, uint32_t tag, const void *data,
                                          size_t bytes, cairn_request **request);
CAIRN_MUST_CHECK cairn_status cairn_irecv(cairn_process *process, uint32_t from, void *data, size_t capacity,
                                          cairn_request **request);
/* Complete *request, free it and set it to NULL. message may be NULL, and is set only for receives.
 * cairn_test returns CAIRN_E_AGAIN if the request is still pending; any other error frees it. */
CAIRN_MUST_CHECK cairn_status cairn_wait(cairn_process *process, cairn_request **request, cairn_message *message);
CAIRN_MUST_CHECK cairn_status cairn_test(cairn_process *process, cairn_request **request, cairn_message *message);
/* Complete and free requests[0..count); entries may be NULL. Returns the first error. */
CAIRN_MUST_CHECK cairn_status cairn_wait_all(cairn_process *process, cairn_request **requests, size_t count);

CAIRN_API_END

#endif
