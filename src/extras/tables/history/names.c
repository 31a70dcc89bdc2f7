/* Numbers for texts. */
#include "extras/tables/history/parts.h"

#include "foundation/base/array.h"

#include <stdlib.h>
#include <string.h>

/* Fowler, Noll, Vo. */
static size_t hash_of(const char *text)
{
    uint64_t hash = 1469598103934665603U;

    for (; *text != '\0'; text++) {
        hash = (hash ^ (uint8_t)*text) * 1099511628211U;
    }
    return (size_t)(hash ^ hash >> 29);
}

/* Where the text is in the table, or the empty place for it. */
static size_t place_of(const names *list, const char *text)
{
    size_t at = hash_of(text) & (list->table_room - 1);

    while (list->table[at] != 0 && strcmp(list->texts[list->table[at] - 1], text) != 0) {
        at = (at + 1) & (list->table_room - 1);
    }
    return at;
}

static bool grow_table(names *list)
{
    size_t room = list->table_room == 0 ? 64 : list->table_room * 2;
    uint32_t *table = calloc(room, sizeof *table);

    if (table == NULL) {
        return false;
    }
    free(list->table);
    list->table = table;
    list->table_room = room;
    for (size_t i = 0; i < list->count; i++) {
        table[place_of(list, list->texts[i])] = (uint32_t)i + 1;
    }
    return true;
}

bool names_number(names *list, const char *text, uint32_t *number)
{
    if (list->count * 2 >= list->table_room && !grow_table(list)) {
        return false;
    }
    size_t at = place_of(list, text);

    if (list->table[at] == 0) {
        char *copy = CAIRN_RESERVE(list->texts, list->room, list->count + 1) ? strdup(text) : NULL;

        if (copy == NULL) {
            return false;
        }
        list->text_bytes += strlen(copy);
        list->texts[list->count++] = copy;
        list->table[at] = (uint32_t)list->count;
    }
    *number = list->table[at] - 1;
    return true;
}

void names_free(names *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->texts[i]);
    }
    free((void *)list->texts);
    free(list->table);
}
