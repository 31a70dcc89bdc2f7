#include "foundation/usage/usage.h"

#include <stdio.h>
#include <string.h>

#define NAME_MAX_BYTES 32

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Letters to put in, take out, change, or exchange with the next one (optimal string alignment). */
static size_t distance(const char *a, const char *b)
{
    size_t rows[3][NAME_MAX_BYTES + 1] = {{0}};
    size_t *before = rows[0], *last = rows[1], *row = rows[2];
    size_t length_a = strlen(a), length_b = strlen(b);

    if (length_a > NAME_MAX_BYTES || length_b > NAME_MAX_BYTES) {
        return NAME_MAX_BYTES;
    }
    for (size_t j = 0; j <= length_b; j++) {
        last[j] = j;
    }
    for (size_t i = 1; i <= length_a; i++) {
        row[0] = i;
        for (size_t j = 1; j <= length_b; j++) {
            row[j] = least(last[j - 1] + (a[i - 1] != b[j - 1]), least(last[j], row[j - 1]) + 1);
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
                row[j] = least(row[j], before[j - 2] + 1);
            }
        }
        size_t *free_row = before;
        before = last;
        last = row;
        row = free_row;
    }
    return last[length_b];
}

const char *cairn_usage_nearest(const char *word, const char *const *names, size_t count)
{
    const char *found = NULL;
    size_t length = strlen(word), best = 1 + length / 3; /* more than that is another word */

    for (size_t i = 0; i < count; i++) {
        /* The beginning of a name counts as close: --proc for --processes. */
        bool begins = length >= 3 && strncmp(names[i], word, length) == 0;
        size_t changes = begins ? 0 : distance(word, names[i]);
        if (changes < length && (changes < best || (found == NULL && changes == best))) {
            best = changes;
            found = names[i];
        }
    }
    return found;
}

const char *cairn_usage_near_option(const struct option *options, const char *word)
{
    const char *names[CAIRN_USAGE_OPTIONS_MAX];
    char name[NAME_MAX_BYTES + 1];
    size_t count = 0;

    (void)snprintf(name, sizeof name, "%s", word + strspn(word, "-"));
    name[strcspn(name, "=")] = '\0';
    for (; options[count].name != NULL && count < CAIRN_USAGE_OPTIONS_MAX; count++) {
        names[count] = options[count].name;
    }
    return cairn_usage_nearest(name, names, count);
}
