/* Labels of several processes: the same text gets the same number. */
#include "extras/viewers/read/read.h"

#include <stdlib.h>
#include <string.h>

typedef struct labelled {
    const char *text;
    size_t at;
} labelled;

static int by_text(const void *left, const void *right)
{
    return strcmp(((const labelled *)left)->text, ((const labelled *)right)->text);
}

bool cairn_trace_find_keys(cairn_trace_set *set)
{
    size_t count = (size_t)set->line_count * TRACE_LABELS;
    labelled *all = malloc((count + 1) * sizeof *all);
    uint32_t *keys = calloc(count + 1, sizeof *keys);
    size_t used = 0;
    uint32_t number = 0;

    for (size_t i = 0; i < count && all != NULL; i++) {
        const char *text = set->labels[i / TRACE_LABELS][i % TRACE_LABELS];

        if (text[0] != '\0') {
            all[used++] = (labelled){text, i};
        }
    }
    if (all != NULL && keys != NULL) {
        qsort(all, used, sizeof *all, by_text);
    }
    for (size_t i = 0; i < used && keys != NULL; i++) {
        number += i == 0 || strcmp(all[i - 1].text, all[i].text) != 0;
        keys[all[i].at] = number;
    }
    free(all);
    if (all == NULL) {
        free(keys);
        return false;
    }
    for (uint32_t line = 0; line < set->line_count && keys != NULL; line++) {
        set->lines[line].keys = keys + ((size_t)line * TRACE_LABELS);
    }
    set->keys = keys;
    return keys != NULL;
}
