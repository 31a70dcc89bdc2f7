/* Files as responses, and ranges of them (RFC 9110, section 14). */
#include "serve/parts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

/* "bytes=100-", "bytes=100-199", "bytes=-100": the last ones. What is anything else counts as none, as RFC 9110 has
 * it. */
static bool range_of(const char *text, uint64_t size, uint64_t *first, uint64_t *last)
{
    const char *dash = text == NULL || strncasecmp(text, "bytes=", 6) != 0 ? NULL : strchr(text + 6, '-');
    uint64_t bytes = 0;

    *last = size - 1;
    if (dash != NULL && dash == text + 6 && serve_number(dash + 1, strlen(dash + 1), &bytes)) {
        *first = bytes < size ? size - bytes : 0;
        return true;
    }
    return dash != NULL && serve_number(text + 6, (size_t)(dash - text - 6), first) &&
           (dash[1] == '\0' || (serve_number(dash + 1, strlen(dash + 1), last) && *last >= *first));
}

void serve_file(serve_request *r, const char *type, int fd, uint64_t size, const char *tag)
{
    const char *known = serve_asked(r, "If-Range");
    char quoted[80] = "";
    uint64_t first = 0;
    uint64_t last = 0;

    if (tag == NULL && !serve_conditions_hold(r)) { /* with a tag the caller has evaluated them */
        (void)close(fd);
        return;
    }
    if (tag != NULL) {
        (void)snprintf(quoted, sizeof quoted, "\"%s\"", tag);
    }
    /* A part fits to what the client has only if that is the same file. */
    bool same = known == NULL || (tag != NULL && strcmp(known, quoted) == 0);
    bool part = same && !r->head && range_of(serve_asked(r, "Range"), size, &first, &last);

    if (part && first >= size) {
        (void)close(fd);
        serve_refuse(r, "no-such-range", NULL, "there are %" PRIu64 " bytes", size);
        serve_header_add(r, "Content-Range", "bytes */%" PRIu64, size);
        return;
    }
    last = part && last < size ? last : size - 1;
    serve_bytes(r, part ? 206 : 200, type, NULL, 0);
    serve_header_add(r, "Accept-Ranges", "bytes");
    if (tag != NULL) {
        serve_header_add(r, "ETag", "%s", quoted);
    }
    serve_header_add(r, "Vary", "Accept, Authorization");
    serve_header_add(r, "Cache-Control", tag != NULL ? "private, no-cache" : "no-store");
    if (part) {
        serve_header_add(r, "Content-Range", "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, first, last, size);
    }
    r->reply.fd = fd;
    r->reply.offset = first;
    r->reply.bytes = size == 0 ? 0 : last - first + 1;
}
