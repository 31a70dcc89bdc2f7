#include "extras/serve/http/send.h"

#include "extras/serve/http/conditional.h"
#include "extras/serve/http/connection.h"
#include "extras/serve/http/response.h"
#include "extras/serve/http/route.h"
#include "extras/serve/http/stream.h"
#include "foundation/base/text.h"

#include <fcntl.h>
#include <inttypes.h>
#include <microhttpd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define STREAM_BLOCK_BYTES 16384

/* Returns the "../" steps that lead from the request's path to the root, or NULL. */
static const char *path_to_root(serve_request *r)
{
    cairn_pack steps = {0};

    for (const char *slash = strchr(r->target + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        cairn_pack_bytes(&steps, "../", 3);
    }
    return serve_own_pack(r, &steps);
}

/* Links are relative, because a proxy may serve the API below any path. */
static void set_links(serve_request *r)
{
    static const char *const names[] = {"Location", "Content-Location"};
    const char *root = NULL;

    for (size_t i = 0; i < 2; i++) {
        const char *path = serve_response_header(r, names[i]);

        if (path != NULL && path[0] == '/' && (root = path_to_root(r)) != NULL) {
            serve_set_header(r, names[i], "%s%s", root, path + 1);
        }
    }
    if (r->route != NULL && r->route->viewer != NULL && r->response.status < 300 && (root = path_to_root(r)) != NULL) {
        serve_set_header(r, "Link", "<%sui/%s>; rel=\"viewer\"", root, r->route->viewer);
    }
}

static void finish_response(serve_request *r)
{
    const serve_response *response = &r->response;

    if (response->status == 0) {
        serve_fail(r, SERVE_INTERNAL, "the handler set no response");
    }
    if (response->status == 200 && response->kind == SERVE_BODY_MEMORY && serve_is_read(r)) {
        (void)serve_preconditions_hold(r);
    }
    if (response->revision != 0 && response->status < 500) {
        serve_set_header(r, "Cairn-Token", "%" PRIu64, response->revision);
    }
    set_links(r);
    if (r->out_of_memory) {
        (void)serve_out_of_memory(r); /* undoes what was set since; the headers below need no memory */
    }
    /* A stored value must never run as a page in a browser. A 304 leaves the client's copy as it
     * is. */
    if (response->status != 304) {
        serve_set_header(r, "X-Content-Type-Options", "nosniff");
        if (serve_response_header(r, "Content-Security-Policy") == NULL) {
            serve_set_header(r, "Content-Security-Policy", "default-src 'none'; sandbox");
        }
    }
    if (r->close || r->server->stopping) {
        serve_set_header(r, "Connection", "close");
    }
}

/* The callback for a stream, or without one for a body that is empty. */
static ssize_t read_body(void *stream, uint64_t position, char *buffer, size_t capacity)
{
    const ssize_t bytes = stream == NULL ? -1 : serve_stream_read(stream, buffer, capacity);

    (void)position;
    return bytes < 0 ? MHD_CONTENT_READER_END_OF_STREAM : bytes;
}

/* libmicrohttpd 0.9.75 would state a length of 0, or send a last chunk as a body. It does neither
 * if it closes the connection. */
static struct MHD_Response *create_unsized(void)
{
    struct MHD_Response *created = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 1, read_body, NULL, NULL);

    if (created != NULL) {
        (void)MHD_set_response_options(created, MHD_RF_HTTP_VERSION_1_0_ONLY, MHD_RO_END);
    }
    return created;
}

/* libmicrohttpd closes the descriptor that it is given. */
static struct MHD_Response *create_from_file(const serve_response *response)
{
    const int fd = fcntl(response->fd, F_DUPFD_CLOEXEC, 0);
    struct MHD_Response *created =
        fd < 0 ? NULL : MHD_create_response_from_fd_at_offset64(response->bytes, fd, response->offset);

    if (created == NULL && fd >= 0) {
        (void)close(fd);
    }
    return created;
}

static struct MHD_Response *create(const serve_response *response)
{
    switch (response->kind) {
    case SERVE_BODY_FILE:
        return create_from_file(response);
    case SERVE_BODY_STREAM:
        return MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, STREAM_BLOCK_BYTES, read_body, response->stream,
                                                 NULL);
    case SERVE_BODY_UPGRADE:
        return MHD_create_response_for_upgrade(response->on_upgrade, response->upgrade_context);
    case SERVE_BODY_UNSIZED:
        return create_unsized();
    default:
        return MHD_create_response_from_buffer(response->bytes, (void *)response->data, MHD_RESPMEM_PERSISTENT);
    }
}

bool serve_send(serve_request *r)
{
    const serve_response *response = &r->response;

    finish_response(r);
    struct MHD_Response *created = create(response);
    if (created == NULL) {
        return false;
    }
    if (response->type != NULL) {
        (void)MHD_add_response_header(created, "Content-Type", response->type);
    }
    for (size_t i = 0; i < response->header_count; i++) {
        (void)MHD_add_response_header(created, response->headers[i].name, response->headers[i].value);
    }
    const bool queued = MHD_queue_response(r->connection->library, response->status, created) == MHD_YES;
    MHD_destroy_response(created);
    return queued;
}

void serve_send_directly(serve_request *r)
{
    const serve_response *response = &r->response;
    const time_t now = time(NULL);
    cairn_pack out = {0};
    char date[40] = "";
    struct tm utc;

    r->close = true;
    finish_response(r);
    if (gmtime_r(&now, &utc) != NULL) { /* in English, because no locale is set */
        (void)strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S GMT", &utc);
    }
    cairn_pack_printf(&out, "HTTP/1.1 %u %s\r\nDate: %s\r\nContent-Type: %s\r\nContent-Length: %" PRIu64 "\r\n",
                      response->status, MHD_get_reason_phrase_for(response->status), date, response->type,
                      response->bytes);
    for (size_t i = 0; i < response->header_count; i++) {
        cairn_pack_printf(&out, "%s: %s\r\n", response->headers[i].name, response->headers[i].value);
    }
    cairn_pack_bytes(&out, "\r\n", 2);
    cairn_pack_bytes(&out, response->data, serve_method_is(r, "HEAD") ? 0 : response->bytes);
    if (!out.failed) {
        (void)send(r->connection->fd, out.data, out.bytes, MSG_NOSIGNAL | MSG_DONTWAIT);
    }
    free(out.data);
}
