/* Handing a finished response to libmicrohttpd, with the headers that all responses have. */
#ifndef CAIRN_SERVE_HTTP_SEND_H
#define CAIRN_SERVE_HTTP_SEND_H

#include "extras/serve/http/request.h"

/* Returns false if the connection must be closed instead. */
bool serve_send(serve_request *r);

/* Writes an error straight to the socket, where libmicrohttpd cannot send one: in the middle of a
 * body, or after headers that have used up the connection's memory. Close the connection next. */
void serve_send_directly(serve_request *r);

#endif
