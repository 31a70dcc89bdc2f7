/* Connections that lead out of the job. An idle one is saved as closed by its peer (outside.c), and
 * after a restore the owner watches what the program does with it (closed.c). Both hold for all
 * trees of this process. docs/internals/connections.md has the reasons. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_SOCKETS_CLOSED_H
#define CAIRN_IMAGE_DESCRIPTORS_SOCKETS_CLOSED_H

#include "transparent/image/connects.h"

#include <cairn/status.h>
#include <stdbool.h>

typedef enum cairn_connection_kind {
    CAIRN_CONNECTION_BUSY,   /* the capture fails */
    CAIRN_CONNECTION_IDLE,   /* the image has it as closed */
    CAIRN_CONNECTION_CLOSED, /* an earlier restore has closed it */
    CAIRN_CONNECTION_KINDS
} cairn_connection_kind;

/* What only the owner knows. Without it, every connection out of the tree is refused. */
typedef struct cairn_outside {
    /* Whether a peer is outside the job: the socket of this host with that inode, or with inode 0
     * any socket of another host. */
    bool (*has_peer)(void *context, uint64_t inode, const struct in6_addr *host);
    /* Whether a thread was waiting to read from this socket when the tree was stopped. */
    bool (*is_awaited)(void *context, uint64_t inode);
    /* A capture has met a connection, which `text` names with its descriptor. */
    void (*found)(void *context, cairn_connection_kind kind, const char *text);
    void *context;
} cairn_outside;

void cairn_outside_set(const cairn_outside *outside);

/* In ascending order of gravity. */
typedef enum cairn_closed_use {
    CAIRN_CLOSED_HARMLESS,   /* it is unused, or was replaced after a request had failed */
    CAIRN_CLOSED_UNREPLACED, /* the program has sent data, and has not recovered from that so far */
    CAIRN_CLOSED_OVERDUE,    /* nor for so long that it may never do so */
    CAIRN_CLOSED_MISREAD     /* it has read the end without a request, as the reader of a stream does */
} cairn_closed_use;

/* Returns the gravest use of a restored connection, and describes it unless it is harmless. */
cairn_closed_use cairn_closed_review(const cairn_connects *connects, cairn_error *why);
/* The same in any thread, for only those whose end was read. It notices no new replacement. */
cairn_closed_use cairn_closed_glance(void);
/* The restored tree is gone. */
void cairn_closed_forget(void);

#endif
