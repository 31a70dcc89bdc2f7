/* Connections that lead out of the job. They are saved as closed by their peers (outside.c), and
 * after a restore the owner watches what the program does with them (closed.c). Both hold for all
 * trees of this process. docs/internals/connections.md has the reasons. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_SOCKETS_CLOSED_H
#define CAIRN_IMAGE_DESCRIPTORS_SOCKETS_CLOSED_H

#include "transparent/image/connects.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <sys/types.h>

/* In ascending order of gravity. */
typedef enum cairn_connection_kind {
    CAIRN_CONNECTION_NONE,
    CAIRN_CONNECTION_CLOSED, /* an earlier restore has closed it */
    CAIRN_CONNECTION_IDLE,   /* the image has it as closed */
    CAIRN_CONNECTION_BUSY    /* the image has it as reset */
} cairn_connection_kind;

/* What only the owner knows. Without it, every connection out of the tree is refused. */
typedef struct cairn_outside {
    /* Whether a peer is outside the job: the socket of this host with that inode, or with inode 0
     * any socket of another host. */
    bool (*has_peer)(void *context, uint64_t inode, const struct in6_addr *host);
    /* Whether a process of the job has called this port of the job. */
    bool (*was_called)(void *context, uint16_t port);
    /* Whether it does no harm to repeat what this process says to this port. */
    bool (*is_exempt)(pid_t process, uint16_t port);
    /* Whether a thread was waiting to read from this socket when the tree was stopped. */
    bool (*is_awaited)(void *context, uint64_t inode);
    /* A capture has met a connection, which `text` describes with its descriptor. */
    void (*found)(void *context, cairn_connection_kind kind, const char *server, const char *text);
    void *context;
} cairn_outside;

void cairn_outside_set(const cairn_outside *outside);
/* Whether a call of this IP address or whole sockaddr_un would reach a server outside the job, and
 * is not exempt. It then writes the server's name. Any thread may ask. */
bool cairn_outside_has_server(pid_t process, const struct sockaddr *address, char *name, size_t capacity);
/* The same for the client of the TCP socket with this inode, or for one that waits to be accepted
 * by it. It leaves `name` as it is if the kernel does not show its sockets. */
bool cairn_outside_has_client(pid_t process, uint64_t inode, char *name, size_t capacity);

typedef enum cairn_closed_use {
    CAIRN_CLOSED_HARMLESS,   /* all are unused, or were replaced after a request had failed */
    CAIRN_CLOSED_UNREPLACED, /* the program has sent data, and has not recovered from that so far */
    CAIRN_CLOSED_NEEDED      /* data may be lost. That connection is not watched any more */
} cairn_closed_use;

/* Returns the gravest use of a restored connection, and describes it unless it is harmless. With
 * `is_final` the program has no more time to recover. */
cairn_closed_use cairn_closed_review(const cairn_connects *connects, bool is_final, cairn_error *why);
/* The restored tree is gone. */
void cairn_closed_forget(void);

#endif
