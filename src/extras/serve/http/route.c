#include "extras/serve/http/route.h"

#include "extras/serve/http/response.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <ctype.h>

#define BAD_ESCAPE "a percent sign must be followed by two hexadecimal digits other than 00; write %%25 for the sign"

bool serve_route_is_api(const serve_route *route)
{
    return strncmp(route->path, SERVE_API, strlen(SERVE_API)) == 0;
}

bool serve_route_is_live(const serve_route *route)
{
    return strstr(route->path, "{service}/live/") != NULL;
}

void serve_percent_encode(cairn_pack *out, const char *text)
{
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        if (isalnum(*c) || strchr("-._~/", *c) != NULL) {
            cairn_pack_u8(out, *c);
        } else {
            cairn_pack_printf(out, "%%%02X", *c);
        }
    }
}

/* Returns a decoded copy of `length` bytes. In the values of a query, a plus sign is a space. */
static const char *decode(serve_request *r, const char *text, size_t length, bool plus_is_space)
{
    char *copy = serve_alloc(r, length + 1);

    for (size_t i = 0, used = 0; copy != NULL && i < length; i++) {
        uint64_t byte = text[i] == '+' && plus_is_space ? ' ' : (unsigned char)text[i];

        if (byte == '%') {
            char digits[3] = "";
            const char *at = digits;

            memcpy(digits, text + i + 1, length - i > 2 ? 2 : 0);
            if (!cairn_take_hex(&at, &byte) || at != digits + 2 || byte == 0) {
                serve_fail(r, SERVE_BAD_REQUEST, BAD_ESCAPE);
                return NULL;
            }
            i += 2;
        }
        copy[used++] = (char)byte;
    }
    return copy;
}

/* Compares a path with a route's pattern. If `r` is not NULL, it receives the parameters. These are
 * decoded after they have been cut out, so that "%2F" separates no segments. */
static bool match_path(const char *pattern, const char *path, serve_request *r)
{
    while (*pattern != '\0') {
        if (*pattern != '{') {
            if (*pattern++ != *path++) {
                return false;
            }
            continue;
        }
        const size_t name_length = strcspn(++pattern, "*}");
        const size_t length = pattern[name_length] == '*' ? strlen(path) : strcspn(path, "/");

        if (length == 0) {
            return false;
        }
        if (r != NULL) {
            const serve_pair pair = {decode(r, pattern, name_length, false), decode(r, path, length, false)};

            if (pair.name == NULL || pair.value == NULL || r->path_count == SERVE_PATH_PARAMETERS_MAX) {
                return false;
            }
            r->path[r->path_count++] = pair;
        }
        path += length;
        pattern = strchr(pattern, '}') + 1;
    }
    return *path == '\0';
}

/* An unknown parameter is an error: a misspelt `?prefix=` would otherwise select all keys. */
static bool add_query_parameter(serve_request *r, const char *name, const char *value)
{
    const serve_parameter *known = r->route->query;

    while (known != NULL && known->name != NULL && strcmp(known->name, name) != 0) {
        known++;
    }
    if (known == NULL || known->name == NULL) {
        return serve_fail(r, SERVE_BAD_REQUEST, "unknown query parameter `%.60s`; see " SERVE_API "/openapi.json",
                          name);
    }
    if (serve_query(r, name) != NULL) {
        return serve_fail(r, SERVE_BAD_REQUEST, "the query parameter `%s` is given twice", name);
    }
    if (r->query_count == SERVE_QUERY_PARAMETERS_MAX) {
        return serve_fail(r, SERVE_BAD_REQUEST, "the query has more than %d parameters", SERVE_QUERY_PARAMETERS_MAX);
    }
    r->query[r->query_count++] = (serve_pair){name, value};
    return true;
}

static bool parse_query(serve_request *r, const char *query)
{
    while (*query != '\0') {
        const size_t length = strcspn(query, "&");
        const size_t name_length = strcspn(query, "=&");
        const size_t value_start = name_length + (name_length < length);
        const char *name = decode(r, query, name_length, false);
        const char *value = decode(r, query + value_start, length - value_start, true);

        if (name == NULL || value == NULL || !add_query_parameter(r, name, value)) {
            return false;
        }
        query += length + (query[length] == '&');
    }
    return true;
}

/* Responds to OPTIONS, or to a method that the path does not have. */
static void respond_allowed(serve_request *r, const char *pattern)
{
    char methods[80] = "";

    for (const serve_route *route = r->server->routes; route->method != NULL; route++) {
        if (strcmp(route->path, pattern) == 0) {
            (void)cairn_text_append(methods, sizeof methods, "%s, %s", route->method,
                                    strcmp(route->method, "GET") == 0 ? "HEAD, " : "");
        }
    }
    if (serve_method_is(r, "OPTIONS")) {
        serve_respond(r, 204, NULL, NULL, 0);
    } else {
        serve_fail(r, SERVE_METHOD_NOT_ALLOWED, "the methods of this resource are %sOPTIONS", methods);
    }
    serve_set_header(r, "Allow", "%sOPTIONS", methods);
}

static void strip_prefix(char *path, const char *prefix)
{
    size_t length = prefix == NULL ? 0 : strlen(prefix);

    while (length > 0 && prefix[length - 1] == '/') {
        length--;
    }
    if (length > 0 && strncmp(path, prefix, length) == 0 && path[length] == '/') {
        memmove(path, path + length, strlen(path + length) + 1);
    }
}

bool serve_route_match(serve_request *r)
{
    const char *method = serve_is_read(r) ? "GET" : r->method;
    const char *other_method = NULL; /* the pattern of a route that differs only in its method */
    char *query = r->target + strcspn(r->target, "?");

    if (*query == '?') {
        *query++ = '\0';
    }
    strip_prefix(r->target, r->server->options->prefix);
    const char *path = strcmp(r->target, SERVE_API) == 0 ? SERVE_API "/" : r->target;

    for (const serve_route *route = r->server->routes; route->method != NULL; route++) {
        if (!match_path(route->path, path, NULL)) {
            continue;
        }
        if (strcmp(route->method, method) == 0) {
            r->route = route;
            /* The query of the web UI is for its scripts. */
            return match_path(route->path, path, r) && (!serve_route_is_api(route) || parse_query(r, query));
        }
        other_method = route->path;
    }
    if (other_method == NULL) {
        return serve_fail(r, SERVE_NO_SUCH_PATH, "GET " SERVE_API " lists the valid paths");
    }
    respond_allowed(r, other_method);
    return false;
}
