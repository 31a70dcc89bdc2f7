/* Places are sorted by their ranks, a byte at a time, without a look at what is there (Knuth, The Art
 * of Computer Programming 3, 5.2.5). Those of the same rank are compared. */
#include "extras/scan/answer/answer_parts.h"

#include <stdlib.h>

enum { DIGITS = 8, DIGIT_VALUES = 256 };

/* One byte of the ranks decides; equal ones stay as they were. counts: how often it has each
 * value. */
static void sort_by_digit(const place *from, place *to, uint32_t count, uint32_t digit, const uint32_t *counts)
{
    uint32_t start[DIGIT_VALUES];

    for (uint32_t i = 0, at = 0; i < DIGIT_VALUES; i++) {
        start[i] = at;
        at += counts[i];
    }
    for (uint32_t i = 0; i < count; i++) {
        to[start[from[i].rank >> (8 * digit) & 0xff]++] = from[i];
    }
}

static bool sort_by_rank(place **places, uint32_t count)
{
    uint32_t(*counts)[DIGIT_VALUES] = calloc(DIGITS, sizeof *counts);
    place *from = *places, *to = malloc(count * sizeof *to);

    if (counts == NULL || to == NULL) {
        free(counts);
        free(to);
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t digit = 0; digit < DIGITS; digit++) {
            counts[digit][from[i].rank >> (8 * digit) & 0xff]++;
        }
    }
    for (uint32_t digit = 0; digit < DIGITS; digit++) {
        if (counts[digit][from[0].rank >> (8 * digit) & 0xff] < count) { /* not all have the same */
            place *other = from;
            sort_by_digit(from, to, count, digit, counts[digit]);
            from = to;
            to = other;
        }
    }
    *places = from;
    free(to);
    free(counts);
    return true;
}

bool answer_sort_places(place **places, uint32_t count, int (*compare)(const void *, const void *, void *),
                        void *context)
{
    if (count > 1 && !sort_by_rank(places, count)) {
        return false;
    }
    for (uint32_t from = 0, to; from < count; from = to) {
        for (to = from + 1; to < count && (*places)[to].rank == (*places)[from].rank; to++) {
        }
        if (to - from > 1) {
            qsort_r(*places + from, to - from, sizeof **places, compare, context);
        }
    }
    return true;
}
