/* Names of columns: in what is asked for, and in the header. */
#include "extras/scan/query/expr.h"
#include "extras/scan/query/query.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

const char *cairn_read_name(const char *at, const char *stops, char name[CAIRN_NAME_BYTES])
{
    size_t length = 0;
    bool quoted = false, was_quoted = false;

    while (*at == ' ') {
        at++;
    }
    for (; *at != '\0' && (quoted || strchr(stops, *at) == NULL); at++) {
        if (*at == '"' && quoted && at[1] == '"') {
            at++;
        } else if (*at == '"' && (quoted || length == 0)) {
            quoted = !quoted;
            was_quoted = true;
            continue;
        }
        if (length + 1 < CAIRN_NAME_BYTES) {
            name[length++] = *at;
        }
    }
    while (!was_quoted && length > 0 && name[length - 1] == ' ') {
        length--;
    }
    name[length] = '\0';
    return at;
}

/* "# x" as NumPy writes it, and "#chrom", are x and chrom. */
static size_t trimmed(const char **name)
{
    *name += strspn(*name, " \t");
    if ((*name)[0] == '#' && (*name)[1] != '\0') {
        *name += 1 + strspn(*name + 1, " \t");
    }
    size_t bytes = strlen(*name);

    while (bytes > 0 && ((*name)[bytes - 1] == ' ' || (*name)[bytes - 1] == '\t')) {
        bytes--;
    }
    return bytes;
}

bool cairn_same_name(const char *a, const char *b)
{
    size_t bytes = trimmed(&a);

    return bytes == trimmed(&b) && strncasecmp(a, b, bytes) == 0;
}

bool cairn_is_named(const char *column, const char *name, bool loosely)
{
    return loosely ? cairn_same_name(column, name) : strcmp(column, name) == 0;
}

bool cairn_has_name(const cairn_columns *columns, const char *name)
{
    bool has = false;

    for (uint32_t i = 0; i < columns->count && !has; i++) {
        has = cairn_is_named(columns->name[i], name, false);
    }
    return has;
}

cairn_status cairn_find_column(const cairn_columns *columns, const char *name, uint32_t *column, cairn_error *error)
{
    uint32_t found = UINT32_MAX;
    char list[360];
    size_t length = 0;
    bool loosely = !cairn_has_name(columns, name);

    for (uint32_t i = 0; i < columns->count; i++) {
        if (cairn_is_named(columns->name[i], name, loosely)) {
            if (found != UINT32_MAX) {
                return cairn_fail(error, CAIRN_E_INVALID, "the header has two columns named %s", name);
            }
            found = i;
        }
    }
    if (found != UINT32_MAX) {
        *column = found;
        return CAIRN_OK;
    }
    list[0] = '\0';
    for (uint32_t i = 0; i < columns->count && length < sizeof list - 8; i++) {
        int written = snprintf(list + length, sizeof list - length, "%s%s", i == 0 ? "" : ", ", columns->name[i]);
        length += written > 0 ? (size_t)written : 0;
    }
    if (length >= sizeof list) {
        memcpy(list + sizeof list - 4, "...", 4);
    }
    return cairn_fail(error, CAIRN_E_INVALID, "no column named %s; the columns are: %s", name, list);
}
