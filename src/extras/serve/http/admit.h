/* The checks that a request must pass before its body is read. */
#ifndef CAIRN_SERVE_HTTP_ADMIT_H
#define CAIRN_SERVE_HTTP_ADMIT_H

#include "extras/serve/http/connection.h"
#include "extras/serve/http/request.h"

/* Checks the framing, the host name, the route, the client's role and the size of the body, in this
 * order. Returns false if the response is set. */
bool serve_admit(serve_request *r, serve_peer peer, bool http_1_0);

/* Whether the route accepts a body of this size. */
bool serve_admit_body(serve_request *r, uint64_t bytes);

#endif
