/* The program's endpoint (transparent/fabric/endpoint.h), and the buffers in which its frames
 * arrive. The buffers are ordinary memory, so a frame that is being read outlasts a restore; the
 * endpoint does not. */
#ifndef CAIRN_MPI_REMOTE_FABRIC_H
#define CAIRN_MPI_REMOTE_FABRIC_H

#include "transparent/fabric/endpoint.h"
#include "transparent/port/kept.h"
#include "transparent/port/port.h"

/* A frame is `head` alone, or all of this and the piece's body, unless that follows as a bulk. */
typedef struct fabric_frame {
    kept_frame head;
    uint32_t bytes; /* of the body */
    uint32_t unused;
    port_piece piece;
} fabric_frame;

static inline bool fabric_is_bulk(uint32_t body_bytes)
{
    return body_bytes > ENDPOINT_FRAME_MAX - sizeof(fabric_frame);
}

typedef enum arrival_state {
    ARRIVAL_FREE,
    ARRIVAL_POSTED,
    ARRIVAL_UNREAD,
    ARRIVAL_READ, /* its piece is not taken yet */
    ARRIVAL_LANDING,
    ARRIVAL_LANDED
} arrival_state;

typedef struct fabric_arrival {
    struct fabric_arrival *next;
    arrival_state state;
    uint32_t bytes;
    fabric_frame *frame;
    char *place; /* of its bulk */
} fabric_arrival;

/* Those that have a frame, oldest first. */
extern fabric_arrival *fabric_arrivals;

/* A message to or from this rank is lost, or its address is refused. The endpoint still works. */
typedef void fabric_loss(uint32_t rank, const char *cause);

/* Starts the endpoint with the environment that the companion offers. It reuses all buffers, so no
 * frame may be in use. Any later call may call `on_loss`. false: it has failed. */
bool fabric_open(fabric_loss *on_loss);
/* Afterwards there are no arrivals, and nothing touches the program's memory. */
void fabric_close(void);
bool fabric_is_open(void);
const endpoint_address *fabric_address(void);
/* The provider and the device, while the endpoint is open and has not failed. */
const char *fabric_device(void);
/* The cause of a failure since fabric_open, after which all calls fail; or NULL. */
const char *fabric_failure(void);

/* false: the address is refused, or the endpoint has failed. */
bool fabric_add(uint32_t rank, const endpoint_address *address);
/* These return false if the endpoint is busy or has failed. A lost message counts as sent. */
bool fabric_send(uint32_t to, const void *frame, size_t bytes);
bool fabric_send_bulk(uint32_t to, const fabric_frame *frame, const void *body);
/* Begins to receive the bulk of an arrival that is read. */
bool fabric_land(fabric_arrival *arrival, char *place);

/* Returns whether a frame or a bulk has arrived. */
bool fabric_poll(void);
/* Whether a send needs further polls. */
bool fabric_is_sending(void);
/* Does nothing if the endpoint has been closed since the arrival. */
void fabric_release(fabric_arrival *arrival);

#endif
