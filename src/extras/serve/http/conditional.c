#include "extras/serve/http/conditional.h"

#include "extras/serve/http/content.h"
#include "extras/serve/http/response.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>

typedef struct entity_tag {
    const char *text; /* without quotes, not terminated */
    size_t length;
    bool weak;
} entity_tag;

/* Returns false at the end of the list, or where it is malformed. */
static bool take_tag(const char **list, entity_tag *tag)
{
    const char *at = *list += strspn(*list, ", \t");

    tag->weak = cairn_take_text(&at, "W/");
    if (!cairn_take_text(&at, "\"") || strchr(at, '"') == NULL) {
        return false;
    }
    tag->text = at;
    tag->length = strcspn(at, "\"");
    *list = at + tag->length + 1;
    return true;
}

bool serve_is_etag_list(const char *list)
{
    entity_tag tag = {0};

    while (take_tag(&list, &tag)) {
    }
    return tag.text != NULL && *list == '\0';
}

/* `tag` ends at a quote or a NUL. NULL stands for a resource without one. */
bool serve_etag_matches(const char *list, const char *tag, bool strong)
{
    entity_tag listed;

    if (strcmp(list, "*") == 0) {
        return true;
    }
    while (tag != NULL && take_tag(&list, &listed)) {
        if (!(listed.weak && strong) && strcspn(tag, "\"") == listed.length &&
            memcmp(listed.text, tag, listed.length) == 0) {
            return true;
        }
    }
    return false;
}

void serve_set_etag(serve_request *r, const char *tag)
{
    serve_set_header(r, "ETag", "\"%s\"", tag);
    serve_set_header(r, "Cache-Control", "private, no-cache");
    serve_set_header(r, "Vary", "Accept, Authorization, Cairn-Read, Cairn-Token");
}

bool serve_preconditions_hold(serve_request *r)
{
    const char *match = serve_header(r, "If-Match");
    const char *none_match = serve_header(r, "If-None-Match");
    const char *quoted = serve_response_header(r, "ETag");
    const char *tag = quoted == NULL ? NULL : quoted + 1;

    if (match != NULL && !serve_etag_matches(match, tag, true)) {
        return serve_fail(r, SERVE_PRECONDITION_FAILED, "`If-Match` does not list the current ETag");
    }
    if (none_match == NULL || !serve_etag_matches(none_match, tag, false)) {
        return true;
    }
    /* A body that exists is kept. It is not sent, but a Content-Length must be its length. */
    if (r->response.status != 200) {
        r->response.kind = SERVE_BODY_UNSIZED;
    }
    r->response.status = 304;
    r->response.type = NULL;
    return false;
}

void serve_respond_tagged_json(serve_request *r, json_t *value)
{
    char tag[17];

    serve_respond_json(r, 200, value);
    (void)snprintf(tag, sizeof tag, "%016" PRIx64, cairn_digest_of(r->response.data, r->response.bytes).low);
    serve_set_etag(r, tag);
}

/* Reads "bytes=100-", "bytes=100-199" or "bytes=-100". RFC 9110 lets a server ignore other
 * forms. */
static bool parse_range(const char *range, uint64_t size, uint64_t *first, uint64_t *last)
{
    uint64_t suffix = 0;

    if (range == NULL || strncasecmp(range, "bytes=", 6) != 0) {
        return false;
    }
    range += 6;
    *last = UINT64_MAX;
    if (cairn_take_text(&range, "-")) {
        const bool valid = serve_parse_number(range, &suffix);

        *first = suffix < size ? size - suffix : 0;
        return valid;
    }
    return cairn_take_u64(&range, first) && cairn_take_text(&range, "-") &&
           (*range == '\0' || (serve_parse_number(range, last) && *last >= *first));
}

/* A range continues the client's copy only if that is of the same file. */
static bool range_applies(const serve_request *r)
{
    const char *known = serve_header(r, "If-Range");
    const char *current = serve_response_header(r, "ETag");

    return serve_method_is(r, "GET") && (known == NULL || (current != NULL && strcmp(known, current) == 0));
}

void serve_respond_file(serve_request *r, const char *type, int fd, const char *tag)
{
    serve_response *response = &r->response;
    struct stat file;
    uint64_t first = 0;
    uint64_t last = 0;

    if (fstat(fd, &file) != 0) {
        serve_fail(r, SERVE_INTERNAL, "cannot read the file: %s", strerror(errno));
        return;
    }
    response->header_count = 0;
    if (tag != NULL) {
        serve_set_header(r, "ETag", "\"%s\"", tag);
    }
    serve_set_header(r, "Cache-Control", "%s", tag != NULL ? "private, no-cache" : "no-store");
    serve_set_header(r, "Vary", "Accept, Authorization");
    serve_set_header(r, "Accept-Ranges", "bytes");
    if (!serve_preconditions_hold(r)) {
        return;
    }
    const uint64_t size = (uint64_t)file.st_size;
    const bool partial = range_applies(r) && parse_range(serve_header(r, "Range"), size, &first, &last);

    if (partial && first >= size) {
        serve_fail(r, SERVE_BAD_RANGE, "the size of the file is %" PRIu64, size);
        serve_set_header(r, "Content-Range", "bytes */%" PRIu64, size);
        return;
    }
    response->status = partial ? 206 : 200;
    response->type = type;
    response->kind = SERVE_BODY_FILE;
    response->fd = fd;
    response->offset = partial ? first : 0;
    response->bytes = (partial && last < size ? last + 1 : size) - response->offset;
    if (partial) {
        serve_set_header(r, "Content-Range", "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, first,
                         first + response->bytes - 1, size);
    }
}
