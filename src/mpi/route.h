/* The way of a transparent program's messages, which its front tells the trial of `cairn check`. */
#ifndef CAIRN_MPI_ROUTE_H
#define CAIRN_MPI_ROUTE_H

#include <stdint.h>

/* The companions' warning of a network card begins with the first, and has the second. */
#define ROUTE_UNUSED "a fast network is not used: "
#define ROUTE_CURE   "; cure: "
/* The warning of messages that cannot go directly has this, and then a colon and the cause. */
#define ROUTE_SLOWER "go through the companions, which is slower"
/* The note on messages that the network has lost has this. They then go directly again. */
#define ROUTE_AGAIN "are sent again"

typedef enum cairn_route {
    CAIRN_ROUTE_HOST,
    CAIRN_ROUTE_FABRIC,
    CAIRN_ROUTE_PENDING, /* through the companions, until the handshake on the fabric succeeds */
    CAIRN_ROUTE_COMPANIONS
} cairn_route;

/* With CAIRN_ROUTE_FABRIC, *device is set to the names of the provider and the device. */
__attribute__((visibility("default"))) cairn_route cairn_front_route(uint32_t rank, const char **device);

#endif
