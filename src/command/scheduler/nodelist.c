#include "command/scheduler/nodelist.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"

#include <stdio.h>

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."
#define DIGITS_MAX      9

bool cairn_nodelist_add(cairn_nodelist *list, const char *name)
{
    if (!CAIRN_RESERVE(list->names, list->capacity, list->count + 1)) {
        return false;
    }
    (void)snprintf(list->names[list->count++], sizeof list->names[0], "%s", name);
    return true;
}

void cairn_nodelist_free(cairn_nodelist *list)
{
    free(list->names);
    *list = (cairn_nodelist){0};
}

/* Returns the number of digits read, or 0. */
static int take_number(const char **at, uint32_t *number)
{
    const char *const start = *at;

    return cairn_take_u32(at, number) && *at - start <= DIGITS_MAX ? (int)(*at - start) : 0;
}

static cairn_status fail_malformed(cairn_error *error, const char *text)
{
    return cairn_fail(error, CAIRN_E_INVALID, "'%.80s' is not a list of hosts", text);
}

/* Adds all names that begin with the `length` bytes in `name` and continue with the pattern `rest`.
 * Recurses once for each bracket of the pattern. */
static cairn_status expand(cairn_nodelist *list, char name[CAIRN_HOST_NAME_BYTES], size_t length, const char *rest,
                           cairn_error *error)
{
    const size_t literal = strspn(rest, NAME_CHARACTERS);

    if (length + literal >= CAIRN_HOST_NAME_BYTES) {
        return cairn_fail(error, CAIRN_E_INVALID, "a host name is too long: %.*s%.40s...", (int)length, name, rest);
    }
    memcpy(name + length, rest, literal);
    length += literal;
    name[length] = '\0';
    rest += literal;
    if (*rest == '\0' && length > 0) {
        if (list->count == CAIRN_NODES_MAX) {
            return cairn_fail(error, CAIRN_E_INVALID, "more than %d hosts", CAIRN_NODES_MAX);
        }
        return cairn_nodelist_add(list, name) ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "the list of hosts");
    }

    const char *const close = strchr(rest, ']');
    cairn_status status = *rest == '[' && close != NULL ? CAIRN_OK : fail_malformed(error, rest);
    while (status == CAIRN_OK && rest != close) {
        uint32_t first = 0;

        rest++; /* the bracket, or a comma */
        const int width = take_number(&rest, &first);
        uint32_t last = first;
        if (width == 0 || (cairn_take_text(&rest, "-") && take_number(&rest, &last) == 0) || first > last ||
            (*rest != ',' && rest != close)) {
            return fail_malformed(error, rest);
        }
        for (uint32_t number = first; status == CAIRN_OK && number <= last; number++) {
            const size_t longer =
                length + (size_t)snprintf(name + length, CAIRN_HOST_NAME_BYTES - length, "%0*u", width, number);

            status = longer < CAIRN_HOST_NAME_BYTES ? expand(list, name, longer, close + 1, error)
                                                    : fail_malformed(error, name);
        }
    }
    return status;
}

/* The length of a pattern, up to the first comma outside brackets. */
static size_t pattern_length(const char *text)
{
    size_t length = 0;

    for (bool in_bracket = false; text[length] != '\0' && (in_bracket || text[length] != ','); length++) {
        in_bracket = text[length] == '[' || (in_bracket && text[length] != ']');
    }
    return length;
}

cairn_status cairn_nodelist_parse(cairn_nodelist *list, const char *text, cairn_error *error)
{
    char *const copy = strdup(text);
    cairn_status status = copy == NULL ? cairn_fail(error, CAIRN_E_NOMEM, "the list of hosts") : CAIRN_OK;

    *list = (cairn_nodelist){0};
    for (char *pattern = copy, *next; status == CAIRN_OK && pattern != NULL; pattern = next) {
        char name[CAIRN_HOST_NAME_BYTES] = "";
        const size_t length = pattern_length(pattern);

        next = pattern[length] == ',' ? pattern + length + 1 : NULL;
        pattern[length] = '\0';
        status = expand(list, name, 0, pattern, error);
    }
    free(copy);
    if (status != CAIRN_OK) {
        cairn_nodelist_free(list);
    }
    return status;
}

cairn_status cairn_tasks_parse(uint32_t *tasks, uint32_t count, const char *text, cairn_error *error)
{
    const char *at = text;
    uint32_t filled = 0;
    bool is_valid;

    do {
        uint32_t value = 0;
        uint32_t repeats = 1;

        is_valid = take_number(&at, &value) > 0 &&
                   (!cairn_take_text(&at, "(x") || (take_number(&at, &repeats) > 0 && cairn_take_text(&at, ")"))) &&
                   repeats <= count - filled;
        while (is_valid && repeats-- > 0) {
            tasks[filled++] = value;
        }
    } while (is_valid && cairn_take_text(&at, ","));
    if (!is_valid || *at != '\0' || filled != count) {
        return cairn_fail(error, CAIRN_E_INVALID, "'%.80s' does not give the tasks of %u hosts", text, count);
    }
    return CAIRN_OK;
}
