#include "foundation/base/string_list.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"

void cairn_strings_take(cairn_strings *list, cairn_pack *text)
{
    if (cairn_pack_string(text) == NULL || !CAIRN_RESERVE_ZEROED(list->items, list->capacity, list->count + 2)) {
        list->has_failed = true;
        free(text->data);
        return;
    }
    list->items[list->count++] = (char *)text->data;
}

void cairn_strings_add(cairn_strings *list, const char *format, ...)
{
    cairn_pack text = {0};
    va_list arguments;

    va_start(arguments, format);
    cairn_pack_vprintf(&text, format, arguments);
    va_end(arguments);
    cairn_strings_take(list, &text);
}

void cairn_strings_free(cairn_strings *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->items[i]);
    }
    free((void *)list->items);
    *list = (cairn_strings){0};
}

static int compare_names(const char *a, const char *b)
{
    const size_t a_length = strcspn(a, "=");
    const size_t b_length = strcspn(b, "=");
    const int order = memcmp(a, b, a_length < b_length ? a_length : b_length);

    return order != 0 ? order : (a_length > b_length) - (a_length < b_length);
}

static bool has_name(const char *item, const char *name)
{
    return compare_names(item, name) == 0;
}

static int by_name(const void *left, const void *right)
{
    return compare_names(*(const char *const *)left, *(const char *const *)right);
}

void cairn_strings_sort(cairn_strings *list)
{
    if (list->count > 0) {
        qsort((void *)list->items, list->count, sizeof *list->items, by_name);
    }
}

const char *cairn_strings_search(const cairn_strings *sorted, const char *name)
{
    char *const *const found = sorted->count > 0
                                   ? (char *const *)bsearch((const void *)&name, (const void *)sorted->items,
                                                            sorted->count, sizeof *sorted->items, by_name)
                                   : NULL;

    return found != NULL ? *found : NULL;
}

const char *cairn_strings_find(const cairn_strings *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++) {
        if (has_name(list->items[i], name)) {
            return list->items[i];
        }
    }
    return NULL;
}

void cairn_strings_remove(cairn_strings *list, const char *name)
{
    size_t kept = 0;

    for (size_t i = 0; i < list->count; i++) {
        char *const item = list->items[i];

        list->items[i] = NULL;
        if (has_name(item, name)) {
            free(item);
        } else {
            list->items[kept++] = item;
        }
    }
    list->count = kept;
}

void cairn_strings_vset(cairn_strings *list, const char *name, const char *format, va_list arguments)
{
    cairn_pack item = {0};

    cairn_pack_printf(&item, "%s=", name);
    cairn_pack_vprintf(&item, format, arguments);
    cairn_strings_remove(list, name);
    cairn_strings_take(list, &item);
}
