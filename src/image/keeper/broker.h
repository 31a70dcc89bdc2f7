/* Opens the memfds of the owner and of its peers for a tree in namespaces, which can neither see nor
 * inspect those processes.
 *
 * A request is a datagram with a cairn_broker_request. The reply has an int32_t: 0 with the
 * descriptor, or an errno. */
#ifndef CAIRN_IMAGE_KEEPER_BROKER_H
#define CAIRN_IMAGE_KEEPER_BROKER_H

#include "image/control.h"

typedef struct cairn_broker_request {
    int32_t pid, fd;
} cairn_broker_request;

/* Returns a socket and publishes its address, or returns -1 with the cause in `shared`. */
int cairn_broker_open(cairn_control_namespace *shared);
/* Answers one request, if there is one. It never waits. */
void cairn_broker_serve(int broker);

#endif
