#include "serve/http/plain.h"

#include <stdbool.h>
#include <string.h>
#include <strings.h>

#define DIGITS_MAX 6 /* of a length */

/* Between two names, or of one: other characters are allowed, and rare. */
static bool is_of_name(char c)
{
    char low = (char)(c | 0x20);

    return (low >= 'a' && low <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
}

static bool is_known(const char *method)
{
    static const char *const methods[] = {"GET", "PUT", "HEAD", "DELETE"};

    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
        if (strcmp(method, methods[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* "GET /path HTTP/1.1" */
static bool read_first(serve_plain *plain, char *line, const char *end)
{
    char *target = strchr(line, ' ');
    char *version = target == NULL ? NULL : strchr(target + 1, ' ');

    if (version == NULL || end - version != sizeof " HTTP/1.1" - 1 || strcmp(version, " HTTP/1.1") != 0) {
        return false;
    }
    *target++ = *version = '\0';
    for (const char *c = target; *c != '\0'; c++) {
        if (*c < '!' || *c > '~') {
            return false;
        }
    }
    plain->method = line;
    plain->target = target;
    return *target == '/' && is_known(line);
}

/* "Name: value", with a value that neither begins nor ends with more blanks. */
static bool read_field(serve_plain *plain, char *line, const char *end)
{
    char *colon = line;

    while (is_of_name(*colon)) {
        colon++;
    }
    if (colon == line || colon[0] != ':' || colon[1] != ' ' || colon[2] <= ' ' || end[-1] == ' ' || end[-1] == '\t' ||
        plain->count == SERVE_FIELDS_MAX) {
        return false;
    }
    *colon = '\0';
    for (const char *c = colon + 2; c < end; c++) {
        if ((unsigned char)*c < ' ' || *c == 0x7f) {
            return false;
        }
    }
    if (serve_plain_field(plain, line) != NULL) {
        return false;
    }
    plain->fields[plain->count].name = line;
    plain->fields[plain->count].bytes = (size_t)(colon - line);
    plain->fields[plain->count++].value = colon + 2;
    return true;
}

const char *serve_plain_field(const serve_plain *plain, const char *name)
{
    size_t bytes = strlen(name);

    for (unsigned i = 0; i < plain->count; i++) {
        if (plain->fields[i].bytes == bytes && strcasecmp(plain->fields[i].name, name) == 0) {
            return plain->fields[i].value;
        }
    }
    return NULL;
}

/* What is said of the body and of the connection. */
static bool read_frame(serve_plain *plain)
{
    static const char *const others[] = {"Transfer-Encoding", "Expect", "Upgrade", "TE", "Trailer"};
    const char *connection = serve_plain_field(plain, "Connection");
    const char *length = serve_plain_field(plain, "Content-Length");
    bool put = plain->method[0] == 'P';

    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        if (serve_plain_field(plain, others[i]) != NULL) {
            return false;
        }
    }
    plain->body = 0;
    for (const char *c = length; c != NULL && *c != '\0'; c++) {
        if (*c < '0' || *c > '9' || c - length == DIGITS_MAX) {
            return false;
        }
        plain->body = plain->body * 10 + (size_t)(*c - '0');
    }
    return (put ? length != NULL : plain->body == 0) && serve_plain_field(plain, "Host") != NULL &&
           (connection == NULL || strcasecmp(connection, "keep-alive") == 0);
}

serve_plainness serve_plain_read(serve_plain *plain, char *text, size_t bytes, size_t most)
{
    char *line = text;
    char *end = NULL;

    plain->count = 0;
    for (;;) {
        char *next = memchr(line, '\n', bytes - (size_t)(line - text));

        if (next == NULL) {
            return bytes < most ? SERVE_PLAIN_PART : SERVE_PLAIN_NOT;
        }
        end = next - 1;
        if (next == line || *end != '\r') {
            return SERVE_PLAIN_NOT;
        }
        *end = '\0';
        if (line == text ? !read_first(plain, line, end) : end > line && !read_field(plain, line, end)) {
            return SERVE_PLAIN_NOT;
        }
        if (end == line) {
            break;
        }
        line = next + 1;
    }
    plain->head = (size_t)(end + 2 - text);
    if (!read_frame(plain) || plain->head + plain->body > most) {
        return SERVE_PLAIN_NOT;
    }
    return bytes < plain->head + plain->body ? SERVE_PLAIN_PART : SERVE_PLAIN;
}
