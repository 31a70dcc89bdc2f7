/* The functions of the guest cairn-fabric. */
#ifndef CAIRN_FABRIC_SERVE_H
#define CAIRN_FABRIC_SERVE_H

#include <cairn/status.h>

/* As a process of its own, `cairn-fabric [RANKS]` opens an endpoint as for a job of that size, and
 * prints its provider and device, or why it has failed. `cairn-fabric --version` prints the release
 * of libfabric. */
enum { ENDPOINT_EXIT_NO_LIBRARY = 69 };
#define ENDPOINT_NO_PROVIDER " has no suitable provider" /* is part of that cause */

/* Loads libfabric. The guest does so during its start, which survives a crash of a constructor. */
cairn_status endpoint_load(cairn_error *error);
/* Such as "libfabric 1.17", after endpoint_load has succeeded. */
const char *endpoint_library(void);
/* Carries out an endpoint_request (endpoint.h), after endpoint_load has succeeded. */
void endpoint_serve(void *argument);

#endif
