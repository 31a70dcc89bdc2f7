/* A list of strings that it owns, such as the arguments of a command. All zeros is an empty one. A
 * lack of memory is remembered, so that the caller checks only once. */
#ifndef CAIRN_BASE_STRING_LIST_H
#define CAIRN_BASE_STRING_LIST_H

#include "foundation/base/pack.h"

#include <cairn/status.h>
#include <stdarg.h>

typedef struct cairn_strings {
    char **items; /* ends with NULL; is NULL until something is added */
    size_t count, capacity;
    bool has_failed;
} cairn_strings;

void cairn_strings_add(cairn_strings *list, const char *format, ...) CAIRN_PRINTF(2, 3);
/* Appends the text in a pack, and takes over its memory. */
void cairn_strings_take(cairn_strings *list, cairn_pack *text);
void cairn_strings_free(cairn_strings *list);

/* For lists of "NAME" and "NAME=VALUE". The name that is passed may have either form too. */
/* Returns the first such item, or NULL. */
const char *cairn_strings_find(const cairn_strings *list, const char *name);
/* Sorts by names. cairn_strings_search then finds an item in logarithmic time. */
void cairn_strings_sort(cairn_strings *list);
const char *cairn_strings_search(const cairn_strings *sorted, const char *name);
void cairn_strings_remove(cairn_strings *list, const char *name);
/* Replaces the items of this name by one with the formatted value. */
void cairn_strings_vset(cairn_strings *list, const char *name, const char *format, va_list arguments)
    CAIRN_PRINTF(3, 0);

#endif
