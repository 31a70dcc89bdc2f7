/* A response of server-sent events, which stays open. It ends, and is freed, with its request. */
#ifndef CAIRN_SERVE_HTTP_STREAM_H
#define CAIRN_SERVE_HTTP_STREAM_H

#include "extras/serve/http/request.h"

typedef struct serve_stream serve_stream;

/* Sets the response. Returns NULL if that needs no stream: for an error, a 304 or a HEAD.
 * `on_heartbeat` is called with `state` each time that the stream sends its periodic comment. */
serve_stream *serve_stream_open(serve_request *r, serve_step *on_heartbeat, void *state);
/* Ends the stream if its client has fallen too far behind. */
void serve_stream_printf(serve_stream *stream, const char *format, ...) CAIRN_PRINTF(2, 3);
/* What has been written is still sent. */
void serve_stream_end(serve_stream *stream);

/* For libmicrohttpd. Returns -1 at the end, and 0 after suspending the connection. */
ssize_t serve_stream_read(serve_stream *stream, char *buffer, size_t capacity);
/* Sends the heartbeats that are due. */
void serve_streams_progress(serve_server *server, double now);

#endif
