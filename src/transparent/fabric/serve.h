/* The function of the guest cairn-fabric. */
#ifndef CAIRN_FABRIC_SERVE_H
#define CAIRN_FABRIC_SERVE_H

/* Carries out an endpoint_request (endpoint.h). */
void endpoint_serve(void *argument);

#endif
