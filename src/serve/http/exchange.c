/* A request from its first line to its answer, whichever way it has come: by libmicrohttpd
 * (http.c), or as a plain one (front.c). So rules and answers are the same. */
#include "serve/parts.h"
#include "trace/export/page.h"

#include <microhttpd.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define LINK_BYTES      400
#define AUTHORITY_BYTES 272
#define KEEP_BYTES      4096u /* of the memory of an answer, for the next one */

/* ---------------------------------------------------------------- begin and end */

serve_request *serve_request_begin(serve_server *server, serve_request **spares)
{
    static atomic_uint_fast64_t count;
    serve_request *r = *spares;

    if (r != NULL) {
        *spares = r->next;
    } else {
        r = calloc(1, sizeof *r);
    }
    if (r != NULL) {
        cairn_pack body = r->reply.body; /* its memory is used again */

        memset(r, 0, offsetof(serve_request, headers));
        r->reply.body = body;
        r->server = server;
        r->submit = serve_links_take;
        r->folder = server->dir;
        r->number = ++count;
    }
    return r;
}

void serve_request_clear(serve_request *r)
{
    if (r->reply.fd > 0) {
        (void)close(r->reply.fd);
        r->reply.fd = 0;
    }
    json_decref(r->json);
    r->json = NULL;
    if (r->once != NULL) {
        serve_once_end(r);
    }
    if (r->arena != NULL) {
        serve_room_free(r);
        r->fields = NULL;
    }
    if (r->reply.body.room > KEEP_BYTES || r->reply.body.failed) {
        free(r->reply.body.data);
        r->reply.body = (cairn_pack){.data = NULL};
    }
    r->reply.body.bytes = 0;
}

void serve_request_end(serve_request *r, serve_request **spares)
{
    serve_request_clear(r);
    r->next = *spares;
    *spares = r;
}

void serve_requests_free(serve_request *spares)
{
    for (serve_request *r = spares, *next = NULL; r != NULL; r = next) {
        next = r->next;
        free(r->reply.body.data);
        free(r);
    }
}

/* ---------------------------------------------------------------- who may ask what */

/* "host:80" and "[::1]:80" are that host, whatever the port. */
static bool is_host(const char *given, const char *host)
{
    size_t bytes = strlen(host);

    if (strncasecmp(given, host, bytes) != 0) {
        return false;
    }
    const char *port = given + bytes;
    return *port == '\0' || (*port == ':' && port[1 + strspn(port + 1, "0123456789")] == '\0');
}

/* Cuts scheme and authority off a target in absolute form (RFC 9112, section 3.2.2). Returns the
 * authority, which takes the place of Host; or Host if the target has another form. */
static const char *take_authority(serve_request *r, char authority[AUTHORITY_BYTES])
{
    size_t scheme = strncasecmp(r->target, "http://", 7) == 0 ? 7 : strncasecmp(r->target, "https://", 8) == 0 ? 8 : 0;

    if (scheme == 0) {
        return serve_asked(r, "Host");
    }
    size_t bytes = strcspn(r->target + scheme, "/?");
    const char *path = r->target + scheme + bytes;
    (void)snprintf(authority, AUTHORITY_BYTES, "%.*s", bytes < AUTHORITY_BYTES ? (int)bytes : 0, r->target + scheme);
    r->target[0] = '/';
    memmove(r->target + (*path == '/' ? 0 : 1), path, strlen(path) + 1);
    return authority;
}

static bool host_is_known(const serve_request *r, const char *given)
{
    for (const char *const *host = r->server->hosts; given != NULL && *host != NULL; host++) {
        if (is_host(given, *host)) {
            return true;
        }
    }
    return false;
}

serve_peer serve_peer_of(int fd, bool local)
{
    struct ucred peer = {.uid = (uid_t)-1};
    socklen_t bytes = sizeof peer;

    if (!local) {
        return SERVE_REMOTE;
    }
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) == 0 && (peer.uid == geteuid() || peer.uid == 0)
               ? SERVE_OWN
               : SERVE_LOCAL;
}

void serve_refuse_large(serve_request *r)
{
    r->closes = true;
    serve_refuse(r, "too-large", NULL, "a body has at most %zu bytes here", serve_route_most(r->route));
    free(r->body.data);
    r->body = (cairn_pack){.data = NULL};
}

/* A compressed value would be stored as it came, and served as if it were plain. false: refused. */
static bool is_unencoded(serve_request *r)
{
    const char *encoding = serve_asked(r, "Content-Encoding");

    if (r->route->takes == NULL || encoding == NULL || encoding[0] == '\0' || strcasecmp(encoding, "identity") == 0) {
        return true;
    }
    serve_refuse(r, "wrong-encoding", NULL, "`Content-Encoding: %.60s` is not supported", encoding);
    serve_header_add(r, "Accept-Encoding", "identity");
    return false;
}

bool serve_admit(serve_request *r, serve_peer peer)
{
    const char *length = serve_asked(r, "Content-Length");
    char authority[AUTHORITY_BYTES];
    const char *host = take_authority(r, authority);
    uint64_t bytes = 0;

    if (length != NULL && strspn(length, "0123456789") != strlen(length)) {
        r->closes = true;
        serve_refuse(r, "bad-request", NULL, "`Content-Length` is no number");
        return false;
    }
    if (peer == SERVE_REMOTE && !host_is_known(r, host)) {
        serve_refuse(r, "not-allowed-here", NULL, "this server has another name; --hosts sets its names");
        return false;
    }
    if (strcmp(r->target, "*") == 0 && strcmp(r->method, "OPTIONS") == 0) {
        serve_empty(r, 204);
        return false;
    }
    if (!serve_target_read(r)) {
        return false;
    }
    r->right = peer == SERVE_OWN ? SERVE_RUN : serve_tokens_right(r->server->tokens, serve_asked(r, "Authorization"));
    if (r->right < r->route->right) {
        if (r->right == SERVE_ANYBODY) {
            serve_refuse(r, "no-token", NULL, "send `Authorization: Bearer TOKEN`");
            serve_header_add(r, "WWW-Authenticate", "Bearer realm=\"cairn\"");
        } else {
            serve_refuse(r, "right-missing", NULL, "this token may not %s",
                         r->route->right == SERVE_RUN ? "start or stop jobs" : "change anything");
        }
        return false;
    }
    if (length != NULL && (!serve_number(length, strlen(length), &bytes) || bytes > serve_route_most(r->route))) {
        serve_refuse_large(r);
        return false;
    }
    return is_unencoded(r);
}

/* ---------------------------------------------------------------- dispatch */

bool serve_route_is_short(const serve_route *route)
{
    return !serve_route_reads(route) && route->handle != serve_events && route->handle != serve_tunnel;
}

/* A precondition that nobody looks at would not hold anybody back. */
static bool heeds_conditions(serve_request *r)
{
    static serve_handler *const who[] = {serve_key_put, serve_key_delete, serve_keys_put, serve_keys_delete,
                                         serve_lock_free};

    if (r->head || strcmp(r->method, "GET") == 0) {
        return true;
    }
    if (serve_asked(r, "Content-Range") != NULL) {
        serve_refuse(r, "bad-request", NULL, "a part would replace the whole: send all of it, without `Content-Range`");
        return false;
    }
    for (size_t i = 0; i < sizeof who / sizeof who[0]; i++) {
        if (r->route->handle == who[i]) {
            return true;
        }
    }
    if (serve_asked(r, "If-Match") == NULL && serve_asked(r, "If-None-Match") == NULL) {
        return true;
    }
    serve_refuse(r, "bad-request", NULL, "preconditions are for changing a key, and for freeing a lock");
    return false;
}

void serve_dispatch(serve_request *r)
{
    if (!heeds_conditions(r)) {
        return;
    }
    if (serve_route_is_live(r->route)) {
        serve_live(r);
    } else if (r->job.text == NULL || strstr(r->route->path, "{job}/") == NULL || serve_job_find(r)) {
        serve_once_or_more(r);
    }
}

/* ---------------------------------------------------------------- the headers of an answer */

/* A stored value must not run in anybody's browser. The page runs what is its own; the diagram that it shows in a
 * frame is one text with its script. */
static const char value_policy[] = "default-src 'none'; sandbox";
static const char page_policy[] =
    "default-src 'self'; img-src blob: data:; frame-src blob:; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; ";

/* A path, relative to that of the request: so it is right behind any proxy. */
static const char *relative(const serve_request *r, const char *path, char text[LINK_BYTES])
{
    size_t at = 0;

    text[0] = '\0';
    for (unsigned i = 0; i < r->depth && at + 3 < LINK_BYTES; i++) {
        at += (size_t)snprintf(text + at, LINK_BYTES - at, "../");
    }
    (void)snprintf(text + at, LINK_BYTES - at, "%s", path + 1);
    return text;
}

void serve_headers(const serve_request *r, serve_header_put *put, void *to)
{
    char text[LINK_BYTES];
    char link[LINK_BYTES + 40];
    char policy[sizeof page_policy + 200];

    if (r->reply.type != NULL) {
        put(to, "Content-Type", r->reply.type);
    }
    if (r->seen != 0 && !r->weak && r->reply.status < 500) {
        put(to, "Cairn-Token", serve_digits(text, r->seen));
    }
    for (unsigned i = 0; i < r->reply.header_count; i++) {
        const serve_header *header = &r->headers[i];
        bool path = header->value[0] == '/' && strstr(header->name, "Location") != NULL;

        put(to, header->name, path ? relative(r, header->value, text) : header->value);
    }
    if (r->route != NULL && r->route->viewer != NULL && r->reply.status < 300) {
        (void)snprintf(link, sizeof link, "/ui/%s", r->route->viewer);
        (void)relative(r, link, text);
        (void)snprintf(link, sizeof link, "<%s>; rel=\"viewer\"", text);
        put(to, "Link", link);
    }
    if (r->reply.status != 304) { /* what the client has keeps its own */
        put(to, "X-Content-Type-Options", "nosniff");
        if (r->page) {
            (void)stpcpy(stpcpy(policy, page_policy), cairn_trace_page_sources);
        }
        put(to, "Content-Security-Policy", r->page ? policy : value_policy);
    }
    if (r->closes) {
        put(to, "Connection", "close");
    }
}

/* ---------------------------------------------------------------- a response as bytes */

static void put_text(cairn_pack *out, const char *text)
{
    cairn_pack_bytes(out, text, strlen(text));
}

static uint8_t *copy(uint8_t *to, const char *text, size_t bytes)
{
    memcpy(to, text, bytes);
    return to + bytes;
}

static void put_header(void *to, const char *name, const char *value)
{
    size_t bytes = strlen(name);
    size_t more = strlen(value);
    uint8_t *at = cairn_pack_room(to, bytes + more + 4);

    if (at != NULL) {
        (void)copy(copy(copy(copy(at, name, bytes), ": ", 2), value, more), "\r\n", 2);
    }
}

static const char *date(void)
{
    static _Thread_local char text[40];
    static _Thread_local time_t written;
    time_t now = time(NULL);
    struct tm parts;

    if (now != written && gmtime_r(&now, &parts) != NULL) { /* in English: no locale is set */
        (void)strftime(text, sizeof text, "%a, %d %b %Y %H:%M:%S GMT", &parts);
        written = now;
    }
    return text;
}

void serve_reply_write(const serve_request *r, cairn_pack *out)
{
    const serve_reply *reply = &r->reply;
    const bool bare = reply->status == 304 || reply->status == 204;
    char text[SERVE_DIGITS_MAX];

    put_text(out, "HTTP/1.1 ");
    put_text(out, serve_digits(text, reply->status));
    put_text(out, " ");
    put_text(out, MHD_get_reason_phrase_for(reply->status));
    put_text(out, "\r\n");
    put_header(out, "Date", date());
    serve_headers(r, put_header, out);
    if (!bare) {
        put_header(out, "Content-Length", serve_digits(text, reply->body.bytes));
    }
    put_text(out, "\r\n");
    if (!bare && !r->head) {
        cairn_pack_bytes(out, reply->body.data, reply->body.bytes);
    }
}
