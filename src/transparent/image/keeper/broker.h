/* Does for a process in namespaces, after a restore or in a container, what it cannot do there. It
 * cannot inspect the owner and its peers, and in a user namespace it can name no other user and no
 * other group.
 *
 * A request and its reply are datagrams, each with at most one descriptor. */
#ifndef CAIRN_IMAGE_KEEPER_BROKER_H
#define CAIRN_IMAGE_KEEPER_BROKER_H

#include "transparent/image/control.h"

typedef enum cairn_broker_operation {
    CAIRN_BROKER_OPEN_MEMFD, /* by a process id and its descriptor; the reply has a descriptor */
    CAIRN_BROKER_GET_OWNER,  /* of the request's descriptor; the reply has the user and the group */
    CAIRN_BROKER_SET_OWNER,  /* of the request's descriptor, to a user and a group */
    CAIRN_BROKER_COMPARE     /* succeeds if that descriptor has the same file as a process's one */
} cairn_broker_operation;

typedef struct cairn_broker_message {
    int32_t code; /* the operation, and in a reply 0 or an errno */
    int32_t values[2];
} cairn_broker_message;

/* Returns a socket and publishes its address, or returns -1 with the cause in `shared`. */
int cairn_broker_open(cairn_tree_control_namespace *shared);
/* Answers one request, if there is one. It never waits. */
void cairn_broker_serve(int broker);

#endif
