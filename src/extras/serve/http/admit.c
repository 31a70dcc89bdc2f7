#include "extras/serve/http/admit.h"

#include "extras/serve/http/content.h"
#include "extras/serve/http/peer.h"
#include "extras/serve/http/response.h"
#include "extras/serve/http/route.h"

#include <cairn/coord.h>
#include <strings.h>

#define DIGITS        "0123456789"
#define LOOPBACK      "localhost,127.0.0.1,[::1]"
#define JSON_BODY_MAX (512u << 10) /* fits the longest command of the store, with each byte as \u0001 */

/* libmicrohttpd accepts some requests that a proxy may have framed differently, such as one with
 * two lengths. A second request could be smuggled past the proxy inside of such a one. */
static bool check_framing(serve_request *r, bool http_1_0)
{
    unsigned lengths = 0;
    unsigned hosts = 0;
    bool valid = true;

    for (size_t i = 0; i < r->header_count && valid; i++) {
        const char *name = r->headers[i].name;
        const char *value = r->headers[i].value;

        if (strcasecmp(name, "Content-Length") == 0) {
            valid = ++lengths == 1 && value[strspn(value, DIGITS)] == '\0';
        } else if (strcasecmp(name, "Transfer-Encoding") == 0) {
            valid = ++lengths == 1 && strcasecmp(value, "chunked") == 0 && !http_1_0;
        } else if (strcasecmp(name, "Host") == 0) {
            valid = ++hosts == 1;
        }
        valid = valid && name[0] != '\0' && strpbrk(name, " \t\r") == NULL && strchr(value, '\r') == NULL;
    }
    r->close = !valid;
    return valid || serve_fail(r, SERVE_BAD_REQUEST, "a header is malformed, or the length of the body is ambiguous");
}

/* Cuts the scheme and the authority off a target in absolute form (RFC 9112, section 3.2.2), and
 * returns the authority. Returns the Host header for any other target. */
static const char *take_authority(serve_request *r)
{
    if (strncasecmp(r->target, "http://", 7) != 0 && strncasecmp(r->target, "https://", 8) != 0) {
        return serve_header(r, "Host");
    }
    const char *start = strchr(r->target, '/') + 2;
    const char *path = start + strcspn(start, "/?");
    const char *authority = serve_printf(r, "%.*s", (int)(path - start), start);

    r->target[0] = '/';
    memmove(r->target + (*path != '/'), path, strlen(path) + 1);
    return authority;
}

/* Whether `authority` is one of the comma-separated names, with any port. */
static bool is_listed_host(const char *authority, const char *names)
{
    while (authority != NULL && names != NULL && *names != '\0') {
        const size_t length = strcspn(names, ",");

        if (length > 0 && strncasecmp(authority, names, length) == 0) {
            const char *port = authority + length;

            if (*port == '\0' || (*port == ':' && port[1 + strspn(port + 1, DIGITS)] == '\0')) {
                return true;
            }
        }
        names += length + (names[length] == ',');
    }
    return false;
}

static bool authorize(serve_request *r, serve_peer peer)
{
    bool is_key = false;
    const serve_role role = peer == SERVE_PEER_OWNER
                                ? SERVE_RUN
                                : serve_tokens_role(r->server->tokens, serve_header(r, "Authorization"), &is_key);

    if (role >= r->route->role || (is_key && serve_peer_is_own(r->connection->fd))) {
        return true;
    }
    if (role != SERVE_ANONYMOUS) {
        return serve_fail(r, SERVE_FORBIDDEN, "this request needs the role `%s`, and the token has `%s`",
                          serve_role_names[r->route->role], serve_role_names[role]);
    }
    serve_fail(r, SERVE_UNAUTHORIZED, "%s",
               is_key ? "this address signs in only the user who started the server, on its host or through ssh -L"
                      : "send `Authorization: Bearer TOKEN` with a valid token");
    serve_set_header(r, "WWW-Authenticate", "Bearer realm=\"cairn\"");
    return false;
}

bool serve_admit_body(serve_request *r, uint64_t bytes)
{
    const serve_body_schema *schema = r->route->body;
    const size_t max = schema != NULL && schema->members != NULL ? JSON_BODY_MAX : CAIRN_VALUE_MAX;

    r->close = r->close || bytes > max;
    return bytes <= max || serve_fail(r, SERVE_BODY_TOO_LARGE, "the body is limited to %zu bytes", max);
}

/* A compressed value would be stored as it came, and later be served as if it were not. */
static bool check_encoding(serve_request *r)
{
    const char *encoding = serve_header(r, "Content-Encoding");

    if (r->route->body == NULL || encoding == NULL || encoding[0] == '\0' || strcasecmp(encoding, "identity") == 0) {
        return true;
    }
    serve_fail(r, SERVE_UNSUPPORTED_ENCODING, "`Content-Encoding: %.60s` is not supported", encoding);
    serve_set_header(r, "Accept-Encoding", "identity");
    return false;
}

bool serve_admit(serve_request *r, serve_peer peer, bool http_1_0)
{
    const char *length = serve_header(r, "Content-Length");
    const char *host = take_authority(r);
    uint64_t bytes = 0;

    if (!check_framing(r, http_1_0)) {
        return false;
    }
    /* A web page could otherwise reach a server on loopback through a DNS name of its own. */
    if (peer == SERVE_PEER_TCP && !is_listed_host(host, LOOPBACK) && !is_listed_host(host, r->server->options->hosts)) {
        return serve_fail(r, SERVE_UNKNOWN_HOST, "the server does not accept this host name; add it with --hosts");
    }
    if (strcmp(r->target, "*") == 0 && serve_method_is(r, "OPTIONS")) {
        serve_respond(r, 204, NULL, NULL, 0);
        return false;
    }
    if (length != NULL && !serve_parse_number(length, &bytes)) {
        bytes = UINT64_MAX;
    }
    return serve_route_match(r) && authorize(r, peer) && serve_admit_body(r, bytes) && check_encoding(r);
}
