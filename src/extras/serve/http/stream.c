#include "extras/serve/http/stream.h"

#include "extras/serve/http/conditional.h"
#include "extras/serve/http/connection.h"
#include "extras/serve/http/response.h"
#include "foundation/base/text.h"
#include "foundation/os/time.h"

#define STREAMS_MAX       64
#define BACKLOG_BYTES_MAX (4u << 20)
#define HEARTBEAT_SECONDS 15.0

struct serve_stream {
    serve_stream *next;
    serve_request *request;
    cairn_pack out;
    size_t sent;
    bool ended;
    double next_heartbeat;
    serve_step *on_heartbeat;
    void *state;
};

static void free_stream(void *resource)
{
    serve_stream *stream = resource;
    serve_stream **link = &stream->request->server->streams;

    while (*link != stream) {
        link = &(*link)->next;
    }
    *link = stream->next;
    free(stream->out.data);
}

/* A client that has left is otherwise noticed only when a write fails. So at the limit, streams
 * whose clients have closed their side are ended, and do not count. */
static bool has_capacity(const serve_server *server)
{
    unsigned count = 0;

    for (const serve_stream *stream = server->streams; stream != NULL; stream = stream->next) {
        count++;
    }
    if (count < STREAMS_MAX) {
        return true;
    }
    for (serve_stream *stream = server->streams; stream != NULL; stream = stream->next) {
        if (serve_connection_at_eof(stream->request->connection)) {
            serve_stream_end(stream);
            count--;
        }
    }
    return count < STREAMS_MAX;
}

serve_stream *serve_stream_open(serve_request *r, serve_step *on_heartbeat, void *state)
{
    r->response.status = 200;
    r->response.type = "text/event-stream";
    r->response.kind = SERVE_BODY_UNSIZED;
    serve_set_header(r, "Cache-Control", "no-store");
    serve_set_header(r, "X-Accel-Buffering", "no"); /* nginx is to forward each event at once */
    if (!serve_preconditions_hold(r) || serve_method_is(r, "HEAD")) {
        return NULL;
    }
    if (!has_capacity(r->server)) {
        serve_fail(r, SERVE_TOO_MANY, "%d event streams are open already", STREAMS_MAX);
        return NULL;
    }
    serve_stream *stream = serve_alloc(r, sizeof *stream);
    if (stream == NULL) {
        return NULL;
    }
    *stream = (serve_stream){.next = r->server->streams,
                             .request = r,
                             .next_heartbeat = cairn_monotonic() + HEARTBEAT_SECONDS,
                             .on_heartbeat = on_heartbeat,
                             .state = state};
    r->server->streams = stream;
    r->response.kind = SERVE_BODY_STREAM;
    r->response.stream = stream;
    return serve_on_free(r, free_stream, stream) ? stream : NULL;
}

static void wake(const serve_stream *stream)
{
    if (stream->request->holds == 0) {
        serve_connection_resume(stream->request->connection);
    }
}

void serve_stream_printf(serve_stream *stream, const char *format, ...)
{
    va_list arguments;

    if (stream->ended) {
        return;
    }
    va_start(arguments, format);
    cairn_pack_vprintf(&stream->out, format, arguments);
    va_end(arguments);
    stream->ended = stream->out.failed || stream->out.bytes - stream->sent > BACKLOG_BYTES_MAX;
    wake(stream);
}

void serve_stream_end(serve_stream *stream)
{
    stream->ended = true;
    wake(stream);
}

ssize_t serve_stream_read(serve_stream *stream, char *buffer, size_t capacity)
{
    const size_t backlog = stream->out.bytes - stream->sent;
    const size_t bytes = backlog < capacity ? backlog : capacity;

    if (backlog == 0 && stream->ended) {
        return -1;
    }
    if (backlog == 0) {
        serve_connection_suspend(stream->request->connection);
        return 0;
    }
    memcpy(buffer, stream->out.data + stream->sent, bytes);
    stream->sent += bytes;
    if (stream->sent >= stream->out.bytes / 2) { /* or a client that never catches up would make it grow */
        stream->out.bytes -= stream->sent;
        memmove(stream->out.data, stream->out.data + stream->sent, stream->out.bytes);
        stream->sent = 0;
    }
    return (ssize_t)bytes;
}

void serve_streams_progress(serve_server *server, double now)
{
    for (serve_stream *stream = server->streams; stream != NULL; stream = stream->next) {
        if (now >= stream->next_heartbeat) {
            stream->next_heartbeat = now + HEARTBEAT_SECONDS;
            serve_stream_printf(stream, ": still here\n\n");
            stream->on_heartbeat(stream->request, stream->state);
        }
    }
}
