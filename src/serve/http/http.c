/* libmicrohttpd's way: requests that are not plain, with one thread for each address. Its
 * connections come from front.c.
 *
 * It lets some requests through that a proxy before it may have understood otherwise (two lengths,
 * or a length and chunks). Whoever can hide a second request in a first one gets past the proxy's
 * rules, so these are refused. */
#include "client/socket_client.h"
#include "serve/http/heard.h"
#include "serve/http/stream.h"
#include "serve/http/visit.h"

#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define BEGIN_SECONDS 1.0
#define ENTRIES_MAX   256 /* header fields, cookies and query parameters */
/* Of a connection. libmicrohttpd keeps the head of the request, its entries and the head of the
 * response in it, and closes the connection without a response if they do not fit. */
#define POOL_BYTES ((size_t)4 * SERVE_HEAD_MAX)

struct serve_http {
    struct MHD_Daemon *daemon;
    serve_front *front;
    void (*drain)(serve_front *front, int fd);
    serve_server *server;
    serve_request *spares;
    serve_hearing hearing; /* of all connections */
    atomic_uint open;      /* connections */
    atomic_uint coming;    /* those that were given, and have not begun */
    double given;          /* when the last one was */
};

static serve_heard *heard_of(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);

    return info == NULL ? NULL : info->socket_context;
}

static void has_heard(struct MHD_Connection *connection, bool all)
{
    serve_heard *h = heard_of(connection);

    if (h != NULL) {
        h->all = all;
        h->since = all ? 0.0 : h->since;
    }
}

static void waits_for_more(struct MHD_Connection *connection)
{
    serve_heard *h = heard_of(connection);

    if (h != NULL) {
        h->since = cairn_client_now();
    }
}

static void resume(serve_request *r)
{
    MHD_resume_connection(r->connection);
}

/* ---------------------------------------------------------------- the head */

typedef struct heads {
    unsigned lengths, encodings, hosts;
    bool bad;
} heads;

static enum MHD_Result look_at_head(void *context, enum MHD_ValueKind kind, const char *key, const char *value)
{
    heads *h = context;

    (void)kind;
    h->lengths += strcasecmp(key, "Content-Length") == 0;
    h->hosts += strcasecmp(key, "Host") == 0;
    if (strcasecmp(key, "Transfer-Encoding") == 0) {
        h->encodings++;
        h->bad = h->bad || value == NULL || strcasecmp(value, "chunked") != 0;
    }
    h->bad =
        h->bad || key[0] == '\0' || strpbrk(key, " \t\r") != NULL || (value != NULL && strchr(value, '\r') != NULL);
    return MHD_YES;
}

static bool is_list(const char *name)
{
    static const char *const lists[] = {"Accept", "Content-Encoding", "If-Match", "If-None-Match"};

    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        if (strcasecmp(name, lists[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Joins the lines of a list, and drops trailing spaces (RFC 9110, sections 5.3 and 5.5). */
static enum MHD_Result clean_field(void *context, enum MHD_ValueKind kind, const char *key, const char *value)
{
    serve_request *r = context;
    bool first = MHD_lookup_connection_value(r->connection, kind, key) == value;
    size_t bytes = value == NULL ? 0 : strlen(value);

    while (bytes > 0 && (value[bytes - 1] == ' ' || value[bytes - 1] == '\t')) {
        bytes--;
    }
    if (value == NULL || (first ? value[bytes] == '\0' : !is_list(key))) {
        return MHD_YES;
    }
    const char *before = first ? "" : serve_asked(r, key);
    size_t size = strlen(before) + bytes + sizeof ", ";
    serve_field *field = serve_room(r, sizeof *field + size);
    if (field == NULL) {
        return MHD_NO;
    }
    (void)snprintf(field->value, size, "%s%s%.*s", before, first ? "" : ", ", (int)bytes, value);
    field->name = key;
    field->next = r->fields;
    r->fields = field;
    return MHD_YES;
}

/* false: refused. */
static bool head_fits(serve_request *r)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    const enum MHD_ValueKind kinds[] = {MHD_HEADER_KIND, MHD_COOKIE_KIND, MHD_GET_ARGUMENT_KIND};
    int entries = 0;

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        entries += MHD_get_connection_values(r->connection, kinds[i], NULL, NULL);
    }
    if (strlen(r->target) > SERVE_HEAD_MAX) {
        serve_refuse(r, "target-too-long", NULL, "the target has more than %u bytes", SERVE_HEAD_MAX);
    } else if ((info != NULL && info->header_size > SERVE_HEAD_MAX) || entries > ENTRIES_MAX) {
        serve_refuse(r, "head-too-large", NULL, "a head has at most %u bytes and %d fields", SERVE_HEAD_MAX,
                     ENTRIES_MAX);
    }
    return r->reply.status == 0;
}

/* false: refused. */
static bool begin(const serve_http *http, serve_request *r, const char *version)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    heads h = {.bad = false};

    (void)MHD_get_connection_values(r->connection, MHD_HEADER_KIND, look_at_head, &h);
    has_heard(r->connection, h.lengths + h.encodings == 0);
    if (h.bad || h.lengths + h.encodings > 1 || h.hosts > 1 ||
        (h.encodings > 0 && strcmp(version, MHD_HTTP_VERSION_1_0) == 0)) {
        r->closes = true;
        serve_refuse(r, "bad-request", NULL,
                     "the length of the body is said in more than one way, or a header is torn");
        return false;
    }
    (void)MHD_get_connection_values(r->connection, MHD_HEADER_KIND, clean_field, r);
    return r->reply.status == 0 &&
           serve_admit(r, serve_peer_of(info == NULL ? -1 : info->connect_fd, http->front->local));
}

/* ---------------------------------------------------------------- answers */

static ssize_t read_stream(void *context, uint64_t position, char *to, size_t most)
{
    serve_request *r = context;
    serve_stream *s = r->stream;
    ssize_t got = 0;

    (void)position;
    (void)pthread_mutex_lock(&s->mutex);
    size_t left = s->out.bytes - s->sent;
    if (left > 0) {
        got = (ssize_t)(left < most ? left : most);
        memcpy(to, s->out.data + s->sent, (size_t)got);
        s->sent += (size_t)got;
        if (s->sent == s->out.bytes) {
            s->out.bytes = s->sent = 0;
        }
    } else if (s->ended) {
        got = MHD_CONTENT_READER_END_OF_STREAM;
    } else { /* or it would be asked again at once */
        s->waits = true;
        MHD_suspend_connection(r->connection);
    }
    (void)pthread_mutex_unlock(&s->mutex);
    return got;
}

static void put_header(void *to, const char *name, const char *value)
{
    (void)MHD_add_response_header(to, name, value);
}

/* Sends a refusal where libmicrohttpd cannot: in the middle of a body, or with its pool used up by
 * the head. The result has it close the connection, and let_go drains that. */
static enum MHD_Result refuse_at_once(serve_request *r)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    cairn_pack out = {.data = NULL};

    r->closes = true;
    serve_reply_write(r, &out);
    if (info != NULL && !out.failed) {
        (void)send(info->connect_fd, out.data, out.bytes, MSG_NOSIGNAL | MSG_DONTWAIT);
    }
    free(out.data);
    return MHD_NO;
}

static ssize_t read_nothing(void *context, uint64_t position, char *to,
                            size_t most) // NOLINT(readability-non-const-parameter): libmicrohttpd's type
{
    (void)context;
    (void)position;
    (void)to;
    (void)most;
    return MHD_CONTENT_READER_END_OF_STREAM;
}

/* libmicrohttpd 0.9.75 would state a length of 0, or send a last chunk as a body. It does neither
 * if it closes the connection. */
static struct MHD_Response *create_unsized(void)
{
    struct MHD_Response *response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 1, read_nothing, NULL, NULL);

    if (response != NULL) {
        (void)MHD_set_response_options(response, MHD_RF_HTTP_VERSION_1_0_ONLY, MHD_RO_END);
    }
    return response;
}

static enum MHD_Result send_reply(serve_request *r)
{
    serve_reply *reply = &r->reply;
    struct MHD_Response *response;
    enum MHD_Result result;

    serve_conditions_apply(r);
    if (r->upgrade != NULL) {
        response = r->upgrade;
        r->upgrade = NULL;
    } else if (reply->unsized) {
        response = create_unsized();
    } else if (reply->fd > 0) {
        response = MHD_create_response_from_fd_at_offset64(reply->bytes, reply->fd, reply->offset);
        reply->fd = response == NULL ? reply->fd : 0;
    } else if (r->stream != NULL) {
        response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 16384, read_stream, r, NULL);
    } else {
        response = MHD_create_response_from_buffer(reply->body.bytes, reply->body.data, MHD_RESPMEM_PERSISTENT);
    }
    if (response == NULL) {
        return MHD_NO;
    }
    serve_headers(r, put_header, response);
    result = MHD_queue_response(r->connection, reply->status, response);
    MHD_destroy_response(response);
    return result;
}

/* ---------------------------------------------------------------- requests */

static void *first_line(void *context, const char *target, struct MHD_Connection *connection)
{
    serve_http *http = context;
    serve_request *r = serve_request_begin(http->server, &http->spares);

    has_heard(connection, false);
    waits_for_more(connection);
    if (r != NULL) {
        r->connection = connection;
        r->target = strdup(target);
        r->resume = resume;
    }
    return r;
}

static enum MHD_Result handle(void *context, struct MHD_Connection *connection, const char *path, const char *method,
                              const char *version, const char *data, size_t *bytes, void **own)
{
    serve_http *http = context;
    serve_request *r = *own;

    (void)path;
    if (r == NULL || r->target == NULL) {
        return MHD_NO; /* no memory */
    }
    if (r->method == NULL) {
        r->method = method;
        r->head = strcmp(method, "HEAD") == 0;
        r->connection = connection;
        if (!head_fits(r)) {
            return refuse_at_once(r);
        }
        return begin(http, r, version) ? MHD_YES : send_reply(r);
    }
    if (*bytes > 0) {
        if (r->body.bytes + *bytes > serve_route_most(r->route)) {
            serve_refuse_large(r);
            return refuse_at_once(r);
        }
        cairn_pack_bytes(&r->body, data, *bytes);
        *bytes = 0;
        return r->body.failed ? MHD_NO : MHD_YES;
    }
    has_heard(connection, true);
    if (r->reply.status == 0 && serve_route_reads(r->route)) {
        r->todo = serve_dispatch;
        MHD_suspend_connection(connection);
        serve_work_take(r);
        return MHD_YES;
    }
    if (r->reply.status == 0) {
        serve_dispatch(r);
    }
    if (r->reply.status == 0) {
        MHD_suspend_connection(connection);
        serve_go_on(r);
        return MHD_YES;
    }
    return send_reply(r);
}

static void completed(void *context, struct MHD_Connection *connection, void **own, enum MHD_RequestTerminationCode why)
{
    serve_http *http = context;
    serve_request *r = *own;

    (void)why;
    waits_for_more(connection);
    if (r == NULL) {
        return;
    }
    if (r->stream != NULL) {
        serve_link_drop(r->link, r);
        serve_stream_free(r->stream);
    }
    serve_tunnel_drop(r);
    free(r->body.data);
    free(r->target);
    serve_request_end(r, &http->spares);
    *own = NULL;
}

/* ---------------------------------------------------------------- connections */

/* It is about to be closed. Its client may still be sending what was refused by its head. */
static void let_go(const serve_http *http, struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    char next = 0;
    int fd = info == NULL ? -1 : fcntl(info->connect_fd, F_DUPFD_CLOEXEC, 0);

    if (fd < 0) {
        return;
    }
    ssize_t more = recv(fd, &next, 1, MSG_PEEK | MSG_DONTWAIT);
    if (more > 0 || (more < 0 && errno == EAGAIN)) {
        http->drain(http->front, fd);
    } else {
        (void)close(fd);
    }
}

static void count(void *context, struct MHD_Connection *connection, void **own,
                  enum MHD_ConnectionNotificationCode what)
{
    serve_http *http = context;
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);

    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        unsigned coming = http->coming;

        *own = info == NULL ? NULL : serve_heard_begin(&http->hearing, info->connect_fd);
        http->open++;
        while (coming > 0 && !atomic_compare_exchange_weak(&http->coming, &coming, coming - 1)) {
        }
    } else {
        if (*own != NULL && !((serve_heard *)*own)->all) {
            let_go(http, connection);
        }
        if (*own != NULL) {
            serve_heard_end(&http->hearing, *own);
        }
        http->open--;
    }
}

void serve_http_end_slow(serve_http *http, double before)
{
    serve_heard_end_slow(&http->hearing, before);
}

unsigned serve_http_count(serve_http *http)
{
    if (http->coming > 0 && cairn_client_now() > http->given + BEGIN_SECONDS) {
        http->coming = 0; /* libmicrohttpd says nothing of one that it had no memory for */
    }
    return http->open + http->coming;
}

void serve_http_take(serve_http *http, int fd)
{
    struct sockaddr_storage address = {.ss_family = AF_UNSPEC};
    socklen_t bytes = sizeof address;

    http->given = cairn_client_now();
    http->coming++;
    (void)getpeername(fd, (struct sockaddr *)&address, &bytes);
    /* If that fails, it is closed. */
    (void)MHD_add_connection(http->daemon, fd, (const struct sockaddr *)&address, bytes);
}

cairn_status serve_http_open(serve_http **out, serve_front *front, void (*drain)(serve_front *front, int fd),
                             cairn_error *error)
{
    serve_http *http = calloc(1, sizeof *http);

    if (http == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "serving");
    }
    http->front = front;
    http->drain = drain;
    http->server = front->server;
    (void)pthread_mutex_init(&http->hearing.mutex, NULL);
    /* front.c holds the limit on connections: this one is only not to be in its way. */
    http->daemon = MHD_start_daemon(
        MHD_USE_EPOLL_INTERNAL_THREAD | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME | MHD_ALLOW_UPGRADE, 0,
        NULL, NULL, handle, http, MHD_OPTION_CONNECTION_LIMIT, 2 * SERVE_CONNECTIONS, MHD_OPTION_CONNECTION_TIMEOUT,
        front->server->options->idle, MHD_OPTION_CONNECTION_MEMORY_LIMIT, POOL_BYTES, MHD_OPTION_STRICT_FOR_CLIENT, 1,
        MHD_OPTION_URI_LOG_CALLBACK, first_line, http, MHD_OPTION_NOTIFY_COMPLETED, completed, http,
        MHD_OPTION_NOTIFY_CONNECTION, count, http, MHD_OPTION_END);
    if (http->daemon == NULL) {
        (void)pthread_mutex_destroy(&http->hearing.mutex);
        free(http);
        return cairn_fail(error, CAIRN_E_IO, "libmicrohttpd does not start");
    }
    *out = http;
    return CAIRN_OK;
}

void serve_http_close(serve_http *http)
{
    if (http != NULL) {
        MHD_stop_daemon(http->daemon);
        serve_requests_free(http->spares);
        (void)pthread_mutex_destroy(&http->hearing.mutex);
        free(http);
    }
}
