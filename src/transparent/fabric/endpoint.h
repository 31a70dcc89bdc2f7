/* An endpoint of libfabric, as the guest cairn-fabric (transparent/guest) offers it to a program's
 * back. All calls are made through guest_call, one at a time, and none of them waits.
 *
 * It carries frames, which any posted buffer takes in the order of their sending, and bulks, which
 * are matched by a tag. Nothing moves except during calls. An image has the caller's code but not
 * the guest's, so ENDPOINT_VERSION covers this file. Callers of version 1 are served too: they get
 * ENDPOINT_FAILED in place of ENDPOINT_LOST. */
#ifndef CAIRN_FABRIC_ENDPOINT_H
#define CAIRN_FABRIC_ENDPOINT_H

#include <stddef.h>
#include <stdint.h>

#define ENDPOINT_VERSION       2U
#define ENDPOINT_PROGRAM       "cairn-fabric" /* in the directory of Cairn's libraries */
#define ENDPOINT_ADDRESS_BYTES 256U
#define ENDPOINT_TEXT_BYTES    256U
#define ENDPOINT_FRAME_MAX     (65U << 10) /* 64 KiB and headers: Open MPI's eager limit over TCP */
#define ENDPOINT_COPIED_MAX    128U        /* a frame up to this size is copied during the call */
#define ENDPOINT_TAG_BITS      44U
#define ENDPOINT_FRAMES        32U /* the buffers for frames that a caller is expected to post */
#define ENDPOINT_NO_RANK       UINT32_MAX

typedef enum endpoint_operation {
    ENDPOINT_OPEN,         /* `rank` is the number of ranks; fills `data`, an endpoint_address */
    ENDPOINT_ADD,          /* `data` is the endpoint_address of `rank` */
    ENDPOINT_SEND,         /* a frame to `rank` */
    ENDPOINT_SEND_BULK,    /* with `tag` */
    ENDPOINT_RECEIVE,      /* posts a buffer for a frame of any rank; its event has `id` */
    ENDPOINT_RECEIVE_BULK, /* the same for the bulk with `tag`, which `rank` sends */
    ENDPOINT_POLL,         /* `data` is `bytes` of endpoint_event; sets `count` and `open_sends` */
    ENDPOINT_CLOSE         /* afterwards no buffer of the caller is read or written */
} endpoint_operation;

typedef enum endpoint_outcome {
    ENDPOINT_DONE,
    ENDPOINT_BUSY,   /* nothing was done: try again after a poll */
    ENDPOINT_FAILED, /* `text` has the cause, and only ENDPOINT_CLOSE may follow */
    /* A message to or from `rank`, which may be ENDPOINT_NO_RANK, is lost for the cause in `text`.
     * The endpoint still works, and the events of a poll are valid. */
    ENDPOINT_LOST
} endpoint_outcome;

/* Opaque. ENDPOINT_ADD returns ENDPOINT_LOST for that of another provider. */
typedef struct endpoint_address {
    char bytes[ENDPOINT_ADDRESS_BYTES];
} endpoint_address;

/* A receive is complete. Sends have no events: their buffers are free once the receiver has
 * them. Neither has a bulk that is lost. */
typedef struct endpoint_event {
    uint64_t id;
    uint64_t bytes; /* 0 also if the message was too long for the buffer, or a frame is lost */
} endpoint_event;

typedef struct endpoint_request {
    uint32_t version;   /* ENDPOINT_VERSION */
    uint32_t operation; /* endpoint_operation */
    uint32_t rank;
    uint32_t outcome; /* endpoint_outcome */
    uint64_t tag, id;
    void *data;
    size_t bytes;
    uint32_t count;
    uint32_t open_sends; /* that need further polls to leave this host */
    char *text;          /* ENDPOINT_TEXT_BYTES. ENDPOINT_OPEN names the provider and the device there. */
} endpoint_request;

#endif
