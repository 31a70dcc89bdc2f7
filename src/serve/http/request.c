/* What a request says: its path, query, headers and body. */
#include "serve/http/plain.h"
#include "serve/parts.h"

#include <ctype.h>
#include <microhttpd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

typedef struct serve_arena {
    struct serve_arena *next;
    max_align_t room[];
} serve_arena;

void *serve_room(serve_request *r, size_t bytes)
{
    serve_arena *piece = calloc(1, sizeof *piece + bytes);

    if (piece == NULL) {
        serve_refuse(r, "internal", NULL, "no memory");
        return NULL;
    }
    piece->next = r->arena;
    r->arena = piece;
    return piece->room;
}

void serve_room_free(serve_request *r)
{
    for (serve_arena *piece = r->arena, *next = NULL; piece != NULL; piece = next) {
        next = piece->next;
        free(piece);
    }
    r->arena = NULL;
}

static int digit(char c)
{
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    c = (char)(c | 0x20);
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

bool serve_decode(serve_text *text)
{
    char *to = text->text;

    for (size_t i = 0; i < text->bytes; i++) {
        if (text->text[i] != '%') {
            *to++ = text->text[i];
            continue;
        }
        int high = text->bytes - i < 3 ? -1 : digit(text->text[i + 1]);
        int low = high < 0 ? -1 : digit(text->text[i + 2]);
        if (low < 0) {
            return false;
        }
        *to++ = (char)(high * 16 + low);
        i += 2;
    }
    *to = '\0';
    text->bytes = (size_t)(to - text->text);
    return true;
}

void serve_encode(cairn_pack *pack, const char *name, const char *text)
{
    cairn_pack_bytes(pack, name, strlen(name));
    for (; *text != '\0'; text++) {
        char code[4];
        bool plain = isalnum((unsigned char)*text) || strchr("-._~/", *text) != NULL;

        (void)snprintf(code, sizeof code, plain ? "%c" : "%%%02X", (unsigned char)*text);
        cairn_pack_bytes(pack, code, strlen(code));
    }
}

/* "a=1&b=2"; a plus is a blank, as forms have it. */
bool serve_query_read(serve_request *r, char *query)
{
    while (query != NULL && *query != '\0') {
        char *end = strchr(query, '&');
        char *value = strchr(query, '=');
        serve_text name = {.text = query};

        if (end != NULL) {
            *end++ = '\0';
        }
        if (value == NULL || (end != NULL && value >= end)) {
            value = query + strlen(query);
        } else {
            *value++ = '\0';
        }
        if (r->query_count == sizeof r->query / sizeof *r->query) {
            return false;
        }
        for (char *c = value; *c != '\0'; c++) {
            *c = (char)(*c == '+' ? ' ' : *c);
        }
        serve_text text = {.text = value, .bytes = strlen(value)};
        name.bytes = strlen(name.text);
        if (!serve_decode(&name) || !serve_decode(&text)) {
            return false;
        }
        r->query[r->query_count].name = name.text;
        r->query[r->query_count++].value = text;
        query = end;
    }
    return true;
}

const serve_text *serve_query(serve_request *r, const char *name)
{
    for (unsigned i = 0; i < r->query_count; i++) {
        if (strcmp(r->query[i].name, name) == 0) {
            return &r->query[i].value;
        }
    }
    return NULL;
}

bool serve_number(const char *text, size_t bytes, uint64_t *number)
{
    *number = 0;
    for (size_t i = 0; i < bytes; i++) {
        unsigned next = (unsigned)(text[i] - '0');

        if (next > 9 || *number > (UINT64_MAX - next) / 10) {
            return false;
        }
        *number = *number * 10 + next;
    }
    return bytes > 0;
}

const char *serve_asked(const serve_request *r, const char *name)
{
    for (const serve_field *field = r->fields; field != NULL; field = field->next) {
        if (strcasecmp(field->name, name) == 0) {
            return field->value;
        }
    }
    return r->plain != NULL ? serve_plain_field(r->plain, name)
                            : MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, name);
}

/* ---------------------------------------------------------------- Accept */

/* Thousandths; 1000 without one, or with one that is no number. */
static unsigned quality_of(const char *parameters, const char *end)
{
    for (const char *at = parameters; at < end; at++) {
        if (*at == ';' && (at += 1 + strspn(at + 1, " \t")) + 2 < end && strncasecmp(at, "q=", 2) == 0) {
            double value = strtod(at + 2, NULL);

            return value >= 0.0 && value <= 1.0 ? (unsigned)(value * 1000.0 + 0.5) : 1000;
        }
    }
    return 1000;
}

/* How much the client likes this type: what is said of it most closely counts. */
static unsigned liking(const char *accept, const char *type)
{
    size_t whole = strcspn(type, ";");
    size_t half = strcspn(type, "/") + 1;
    unsigned liked = 0;
    int closest = 0;

    while (*accept != '\0') {
        const char *range = accept + strspn(accept, " \t");
        const char *end = range + strcspn(range, ",");
        size_t bytes = strcspn(range, ",; \t");
        int close = bytes == whole && strncasecmp(range, type, whole) == 0                           ? 3
                    : bytes == half + 1 && range[half] == '*' && strncasecmp(range, type, half) == 0 ? 2
                    : bytes == 3 && strncmp(range, "*/*", 3) == 0                                    ? 1
                                                                                                     : 0;
        if (close > closest) {
            closest = close;
            liked = quality_of(range + bytes, end);
        }
        accept = *end == '\0' ? end : end + 1;
    }
    return liked;
}

int serve_accepts(serve_request *r, const char *const *types)
{
    const char *accept = serve_asked(r, "Accept");
    unsigned most = 0;
    int best = -1;

    for (int i = 0; types[i] != NULL; i++) {
        unsigned liked = accept == NULL || accept[0] == '\0' ? 1000 : liking(accept, types[i]);

        if (liked > most) {
            most = liked;
            best = i;
        }
    }
    if (best < 0) {
        serve_refuse(r, "not-acceptable", NULL, "`Accept` has no type that there is, such as %s", types[0]);
    }
    return best;
}

/* ---------------------------------------------------------------- the body */

/* A member that nobody knows may be a slip of the pen: without its `if`, a transaction changes all. */
static bool knows_members(serve_request *r, const json_t *object)
{
    const serve_taking *takes = r->route->takes;
    const char *name;
    json_t *value;

    json_object_foreach((json_t *)(uintptr_t)object, name, value)
    {
        const serve_member *member = takes->members;
        const serve_parameter *text = takes->texts;

        while (member->name != NULL && strcmp(member->name, name) != 0) {
            member++;
        }
        while (text != NULL && text->name != NULL && strcmp(text->name, name) != 0) {
            text++;
        }
        if (member->name == NULL && (text == NULL || text->name == NULL)) {
            char all[200] = "";
            size_t at = 0;

            for (member = takes->members; member->name != NULL && at < sizeof all; member++) {
                at += (size_t)snprintf(all + at, sizeof all - at, "%s`%s`", at == 0 ? "" : ", ", member->name);
            }
            serve_refuse(r, "bad-request", NULL, "nobody knows `%.60s` here; the body may have %s%s", name, all,
                         takes->texts == NULL ? "" : ", and the words of GET rows");
            return false;
        }
    }
    return true;
}

json_t *serve_body(serve_request *r)
{
    const char *type = serve_asked(r, "Content-Type");
    json_error_t error;
    json_t *value;

    if (type != NULL && strncasecmp(type, "application/json", strlen("application/json")) != 0) {
        serve_refuse(r, "wrong-type", NULL, "this resource takes application/json, not %.100s", type);
        return NULL;
    }
    value = json_loadb(r->body.data == NULL ? "" : (const char *)r->body.data, r->body.bytes, JSON_REJECT_DUPLICATES,
                       &error);
    if (value == NULL) {
        serve_refuse(r, "bad-request", NULL, "the body is no JSON: line %d, column %d: %s", error.line, error.column,
                     error.text);
    } else if (!json_is_object(value)) {
        serve_refuse(r, "bad-request", NULL, "the body is an object, as in {\"name\": ...}");
    } else if (knows_members(r, value)) {
        return value;
    }
    json_decref(value);
    return NULL;
}

bool serve_route_reads(const serve_route *route)
{
    static const char *const folders[] = {SERVE_ROOT "/jobs", SERVE_ROOT "/operations", SERVE_ROOT "/data",
                                          SERVE_ROOT "/queries", SERVE_ROOT "/programs"};

    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        if (strncmp(route->path, folders[i], strlen(folders[i])) == 0) {
            return true;
        }
    }
    return false;
}

bool serve_route_is_live(const serve_route *route)
{
    return strstr(route->path, "/live/") != NULL;
}

size_t serve_route_most(const serve_route *route)
{
    return route->takes != NULL && route->takes->members != NULL ? SERVE_JSON_MAX : CAIRN_VALUE_MAX;
}
