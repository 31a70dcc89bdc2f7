/* What a front exports to the chooser, beside MPI's functions. A process image holds the chooser of
 * its release, and may load a later front, so these functions do not change. */
#ifndef CAIRN_CHOOSER_FRONT_H
#define CAIRN_CHOOSER_FRONT_H

#include <link.h>
#include <stdint.h>

#pragma GCC visibility push(default)

/* Gives a newly loaded object the functions that the front has for MPI's language bindings. */
void cairn_front_rebind(const struct dl_phdr_info *object);
/* Ends the job: the program has called this function of MPI, which the front does not have. */
_Noreturn void cairn_front_lacks(const char *function);

/* For the trial of `cairn check`: the way of this rank's messages to another one. With
 * CAIRN_ROUTE_FABRIC, *device is set to the names of the provider and the device. */
typedef enum cairn_route {
    CAIRN_ROUTE_HOST,
    CAIRN_ROUTE_FABRIC,
    CAIRN_ROUTE_PENDING, /* through the companions, until the handshake on the fabric succeeds */
    CAIRN_ROUTE_COMPANIONS
} cairn_route;
cairn_route cairn_front_route(uint32_t rank, const char **device);

#pragma GCC visibility pop

#endif
