#include "extras/serve/http/content.h"

#include "extras/serve/http/response.h"
#include "extras/serve/http/route.h"
#include "foundation/base/base64.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

/* The `q` among the parameters of a media range; 1 if it is missing or invalid. */
static double range_quality(const char *at, const char *end)
{
    while ((at = memchr(at, ';', (size_t)(end - at))) != NULL) {
        at += 1 + strspn(at + 1, " \t");
        if (at + 2 < end && strncasecmp(at, "q=", 2) == 0) {
            const double quality = cairn_leading_real(at + 2, 1.0);

            return quality >= 0.0 && quality <= 1.0 ? quality : 1.0;
        }
    }
    return 1.0;
}

/* How specific a media range is for `type`: 3 if it is that type, 2 if it has only its first half,
 * 1 if it is for all types, and 0 if it does not match. */
static int range_precedence(const char *range, size_t length, const char *type)
{
    const size_t half = strcspn(type, "/") + 1;

    if (length == strcspn(type, ";") && strncasecmp(range, type, length) == 0) {
        return 3;
    }
    if (length == half + 1 && range[half] == '*' && strncasecmp(range, type, half) == 0) {
        return 2;
    }
    return length == 3 && strncmp(range, "*/*", 3) == 0;
}

/* The quality of the most specific range that matches (RFC 9110, section 12.5.1). */
static double type_quality(const char *accept, const char *type)
{
    double quality = 0.0;
    int best = 0;

    while (*accept != '\0') {
        const char *range = accept + strspn(accept, " \t");
        const char *end = range + strcspn(range, ",");
        const int precedence = range_precedence(range, strcspn(range, ",; \t"), type);

        if (precedence > best) {
            best = precedence;
            quality = range_quality(range, end);
        }
        accept = end + (*end == ',');
    }
    return quality;
}

int serve_negotiate(serve_request *r, const char *const *types)
{
    const char *accept = serve_header(r, "Accept");
    double best_quality = 0.0;
    int best = -1;

    for (int i = 0; types[i] != NULL; i++) {
        const double quality = accept == NULL || accept[0] == '\0' ? 1.0 : type_quality(accept, types[i]);

        if (quality > best_quality) {
            best_quality = quality;
            best = i;
        }
    }
    if (best < 0) {
        serve_fail(r, SERVE_NOT_ACCEPTABLE, "`Accept` lists no type of this resource; try %s", types[0]);
    }
    return best;
}

/* An unknown member is an error: a transaction with a misspelt `if` would be unconditional. */
static bool check_member(serve_request *r, const char *name)
{
    const serve_body_schema *schema = r->route->body;
    char valid[200] = "";

    for (const serve_member *member = schema->members; member->name != NULL; member++) {
        if (strcmp(member->name, name) == 0) {
            return true;
        }
        (void)cairn_text_append(valid, sizeof valid, "%s`%s`", valid[0] == '\0' ? "" : ", ", member->name);
    }
    for (const serve_parameter *member = schema->strings; member != NULL && member->name != NULL; member++) {
        if (strcmp(member->name, name) == 0) {
            return true;
        }
    }
    return serve_fail(r, SERVE_BAD_REQUEST, "unknown member `%.60s`; the body may have %s%s", name, valid,
                      schema->strings == NULL ? "" : ", and others that " SERVE_API "/openapi.json lists");
}

json_t *serve_json_body(serve_request *r)
{
    const char *type = serve_header(r, "Content-Type");
    json_error_t error;

    if (type != NULL && strncasecmp(type, SERVE_JSON, strlen(SERVE_JSON)) != 0) {
        serve_fail(r, SERVE_UNSUPPORTED_TYPE, "the body must be " SERVE_JSON ", not %.100s", type);
        return NULL;
    }
    json_t *body = json_loadb(r->body.data == NULL ? "" : (const char *)r->body.data, r->body.bytes,
                              JSON_REJECT_DUPLICATES, &error);
    if (body == NULL) {
        serve_fail(r, SERVE_BAD_REQUEST, "invalid JSON at line %d, column %d: %s", error.line, error.column,
                   error.text);
        return NULL;
    }
    if (serve_own_json(r, body) == NULL) {
        return NULL;
    }
    bool valid = json_is_object(body) || serve_fail(r, SERVE_BAD_REQUEST, "the body must be a JSON object");
    for (void *member = json_object_iter(body); member != NULL && valid; member = json_object_iter_next(body, member)) {
        valid = check_member(r, json_object_iter_key(member));
    }
    return valid ? body : NULL;
}

bool serve_parse_number(const char *text, uint64_t *number)
{
    return cairn_take_u64(&text, number) && *text == '\0';
}

json_t *serve_json_number(uint64_t number)
{
    char text[sizeof "18446744073709551615"];

    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    return json_string_nocheck(text);
}

bool serve_json_get_number(const json_t *object, const char *name, uint64_t *number)
{
    const json_t *value = json_object_get(object, name);

    if (json_is_integer(value) && json_integer_value(value) >= 0) {
        *number = (uint64_t)json_integer_value(value);
        return true;
    }
    return serve_parse_number(json_string_value(value), number);
}

const char *serve_json_get_string(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

void serve_json_set_bytes(json_t *object, const char *name, const void *data, size_t bytes)
{
    json_t *value = json_stringn(bytes == 0 ? "" : data, bytes);

    if (value == NULL) {
        char *text = malloc(CAIRN_BASE64_LENGTH(bytes) + 1);
        char encoding[40];

        value = text == NULL ? NULL : json_stringn(text, cairn_base64_encode(text, data, bytes));
        free(text);
        (void)snprintf(encoding, sizeof encoding, "%s_encoding", name);
        (void)json_object_set_new(object, encoding, json_string("base64"));
    }
    (void)json_object_set_new(object, name, value);
}
