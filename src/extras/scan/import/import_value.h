/* What a text can be in a column of numbers, if it is to stay the same text, or at least the same
 * number. */
#ifndef CAIRN_DATASET_IMPORT_IMPORT_VALUE_H
#define CAIRN_DATASET_IMPORT_IMPORT_VALUE_H

#include "extras/scan/number/number.h"

#define IMPORT_EXACT_END (INT64_C(1) << 53) /* below it a double is every whole number */

/* With fewer than 16 digits a number comes back from its double. */
#define IMPORT_SURE_DIGITS UINT64_C(1000000000000000)

/* [-] digits, up to 18, as they are printed: neither 007 nor -0 nor +1. */
bool import_long_whole(const char *text, size_t bytes, int64_t *value);

typedef enum import_real {
    IMPORT_NO_REAL,    /* not a number, or not as a number is printed */
    IMPORT_SAME_REAL,  /* the double says the same number */
    IMPORT_CLOSE_REAL, /* the nearest double, which may be another number */
} import_real;
import_real import_any_real(const char *text, size_t bytes, double *value);
/* Of a close one: it is printed with the same digits. Else the key of a group would be another
 * one. */
bool import_prints_same(const char *text, size_t bytes, double value);
/* Blanks, a plus, zeros in front, no digit before the point, or -0. */
bool import_is_odd(const char *text, size_t bytes);

/* import_long_whole for up to 8 bytes, all at once in one word as in cairn_number_short. text has 8
 * readable bytes. false: ask the long way. */
static inline bool import_short_whole(const char *text, size_t bytes, int64_t *value)
{
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
    const uint64_t ones = UINT64_C(0x0101010101010101);
    uint64_t x;

    if (bytes - 1 > 7) {
        return false;
    }
    memcpy(&x, text, 8);
    unsigned negative = (x & 0xff) == '-';
    unsigned length = (unsigned)bytes - negative;
    x >>= 8 * negative;
    if (length == 0 || ((x & 0xff) == '0' && bytes > 1)) {
        return false;
    }
    x <<= 64 - 8 * length;                      /* the last byte is the highest */
    x |= (ones * '0') >> 8 * (length - 1) >> 8; /* zeros come before the first */
    x ^= ones * '0';
    if (((x | (x + ones * 0x76)) & (ones << 7)) != 0) {
        return false;
    }
    x = x * 2561 >> 8;
    x = (x & UINT64_C(0x00ff00ff00ff00ff)) * 6553601 >> 16;
    x = (x & UINT64_C(0x0000ffff0000ffff)) * UINT64_C(42949672960001) >> 32;
    *value = ((int64_t)x ^ -(int64_t)negative) + negative;
    return true;
#else
    (void)text;
    (void)bytes;
    (void)value;
    return false;
#endif
}

static inline bool import_whole(const char *text, size_t bytes, int64_t *value)
{
    return import_short_whole(text, bytes, value) || import_long_whole(text, bytes, value);
}

/* The quick way for up to 8 bytes; -0.0 goes the long way. Their digits and billionths fit a
 * double, so there is one rounding, and it says the same number. */
static inline bool import_short_real(const char *text, size_t bytes, int64_t *billionths)
{
    const char *first = text + (text[0] == '-');

    return cairn_number_short(text, bytes, billionths) && (*billionths != 0 || first == text) &&
           (first[0] != '0' || first + 1 == text + bytes || first[1] == '.');
}

static inline import_real import_real_of(const char *text, size_t bytes, double *value)
{
    int64_t fixed;

    if (import_short_real(text, bytes, &fixed)) {
        *value = (double)fixed / (double)CAIRN_FIXED_ONE;
        return IMPORT_SAME_REAL;
    }
    return import_any_real(text, bytes, value);
}

#endif
