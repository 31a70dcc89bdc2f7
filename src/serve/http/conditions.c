/* Entity tags, and the preconditions of GET and HEAD (RFC 9110, section 13). */
#include "serve/parts.h"

#include <string.h>

/* Moves *list behind its next entity tag. Returns the tag with its quotes and its length in *bytes;
 * NULL at the end of the list, or where the list is malformed. */
static const char *next_tag(const char **list, size_t *bytes, bool *weak)
{
    *list += strspn(*list, ", \t");
    *weak = strncmp(*list, "W/", 2) == 0;

    const char *tag = *list + (*weak ? 2 : 0);
    const char *end = *tag == '"' ? strchr(tag + 1, '"') : NULL;
    if (end == NULL) {
        return NULL;
    }
    *list = end + 1;
    *bytes = (size_t)(*list - tag);
    return tag;
}

bool serve_is_tag_list(const char *list)
{
    size_t bytes = 0;
    bool weak = false;

    while (next_tag(&list, &bytes, &weak) != NULL) {
    }
    return bytes > 0 && *list == '\0';
}

bool serve_tag_matches(const char *list, const char *quoted, bool strong)
{
    size_t bytes = 0;
    bool weak = false;

    if (strcmp(list, "*") == 0) {
        return true;
    }
    for (const char *tag; (tag = next_tag(&list, &bytes, &weak)) != NULL;) {
        if (!(weak && strong) && strlen(quoted) == bytes && memcmp(tag, quoted, bytes) == 0) {
            return true;
        }
    }
    return false;
}

void serve_tag(serve_request *r, const char *tag)
{
    serve_header_join(r, "ETag", "\"", tag, "\"");
    if (r->weak) { /* only for clients with the same token, by Vary */
        char digits[SERVE_DIGITS_MAX];

        serve_header_join(r, "Cache-Control", "public, max-age=", serve_digits(digits, r->server->options->max_age),
                          "");
    } else {
        serve_header_add(r, "Cache-Control", "private, no-cache");
    }
    serve_header_add(r, "Vary", "Accept, Authorization, Cairn-Read, Cairn-Token");
}

/* "" if the response has none. */
static const char *tag_of_reply(const serve_request *r)
{
    for (unsigned i = 0; i < r->reply.header_count; i++) {
        if (strcmp(r->headers[i].name, "ETag") == 0) {
            return r->headers[i].value;
        }
    }
    return "";
}

bool serve_conditions_hold(serve_request *r)
{
    const char *match = serve_asked(r, "If-Match");
    const char *none = serve_asked(r, "If-None-Match");

    if (match != NULL && !serve_tag_matches(match, tag_of_reply(r), true)) {
        r->reply.unsized = false;
        serve_refuse(r, "changed", NULL, "`If-Match` does not name the current ETag");
        return false;
    }
    if (none != NULL && serve_tag_matches(none, tag_of_reply(r), false)) {
        /* A body that exists stays: it is not sent, but a Content-Length must be its length. */
        r->reply.unsized = r->reply.unsized || r->reply.status != 200;
        r->reply.status = 304;
        r->reply.type = NULL;
        return false;
    }
    return true;
}

bool serve_unchanged(serve_request *r, const char *tag)
{
    serve_tag(r, tag);
    return !serve_conditions_hold(r);
}

void serve_conditions_apply(serve_request *r)
{
    bool reads = r->head || strcmp(r->method, "GET") == 0;

    if (reads && r->reply.status == 200 && r->reply.fd == 0 && r->stream == NULL) {
        (void)serve_conditions_hold(r);
    }
}
