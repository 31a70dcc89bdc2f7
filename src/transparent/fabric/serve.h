/* The functions of the guest cairn-fabric. */
#ifndef CAIRN_FABRIC_SERVE_H
#define CAIRN_FABRIC_SERVE_H

#include <cairn/status.h>

/* Loads libfabric. The guest does so during its start, which survives a crash of a constructor. */
cairn_status endpoint_load(cairn_error *error);
/* Carries out an endpoint_request (endpoint.h), after endpoint_load has succeeded. */
void endpoint_serve(void *argument);

#endif
