#include "foundation/base/parse.h"

#include <locale.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

bool cairn_take_text(const char **at, const char *expected)
{
    const size_t length = strlen(expected);

    if (*at == NULL || strncmp(*at, expected, length) != 0) {
        return false;
    }
    *at += length;
    return true;
}

bool cairn_take_spaces(const char **at)
{
    if (*at != NULL) {
        *at += strspn(*at, " \t\n\v\f\r");
    }
    return true;
}

/* Returns 16 for a character that is no hex digit. */
static unsigned digit_value(char c)
{
    const unsigned decimal = (unsigned)c - '0';
    const unsigned letter = ((unsigned)c | 0x20U) - 'a';

    if (decimal < 10) {
        return decimal;
    }
    return letter < 6 ? letter + 10 : 16;
}

static bool take_digits(const char **at, unsigned base, uint64_t max, uint64_t *value)
{
    const char *next = *at;
    uint64_t number = 0;

    if (next == NULL || digit_value(*next) >= base) {
        return false;
    }
    for (; digit_value(*next) < base; next++) {
        if (__builtin_mul_overflow(number, base, &number) ||
            __builtin_add_overflow(number, digit_value(*next), &number) || number > max) {
            return false;
        }
    }
    *at = next;
    *value = number;
    return true;
}

bool cairn_take_u64(const char **at, uint64_t *value)
{
    return take_digits(at, 10, UINT64_MAX, value);
}

bool cairn_take_hex(const char **at, uint64_t *value)
{
    return take_digits(at, 16, UINT64_MAX, value);
}

bool cairn_take_u32(const char **at, uint32_t *value)
{
    uint64_t number;

    if (!take_digits(at, 10, UINT32_MAX, &number)) {
        return false;
    }
    *value = (uint32_t)number;
    return true;
}

bool cairn_take_i64(const char **at, int64_t *value)
{
    const char *next = *at;
    const bool negative = !cairn_take_text(&next, "+") && cairn_take_text(&next, "-");
    uint64_t magnitude;

    if (!take_digits(&next, 10, (uint64_t)INT64_MAX + negative, &magnitude)) {
        return false;
    }
    *at = next;
    *value = (int64_t)(negative ? 0 - magnitude : magnitude);
    return true;
}

bool cairn_take_real(const char **at, double *value)
{
    char *end = NULL;
    /* The C locale always exists, and nothing is allocated for it. */
    const double number = *at == NULL ? 0.0 : strtod_l(*at, &end, newlocale(LC_ALL_MASK, "C", (locale_t)0));

    if (end == *at) {
        return false;
    }
    *at = end;
    *value = number;
    return true;
}

/* Takes an unsigned number as strtoull does, but refuses one below zero. */
static bool take_padded_u64(const char **at, uint64_t max, uint64_t *value)
{
    (void)cairn_take_spaces(at);
    const bool negative = !cairn_take_text(at, "+") && cairn_take_text(at, "-");
    return take_digits(at, 10, negative ? 0 : max, value);
}

bool cairn_parse_u64(const char *text, uint64_t min, uint64_t max, uint64_t *value)
{
    uint64_t number;

    if (!take_padded_u64(&text, max, &number) || *text != '\0' || number < min) {
        return false;
    }
    *value = number;
    return true;
}

bool cairn_parse_u32(const char *text, uint32_t min, uint32_t max, uint32_t *value)
{
    uint64_t number;

    if (!cairn_parse_u64(text, min, max, &number)) {
        return false;
    }
    *value = (uint32_t)number;
    return true;
}

bool cairn_parse_real(const char *text, double min, double max, double *value)
{
    double number;

    if (!cairn_take_real(&text, &number) || *text != '\0' || !isfinite(number) || number < min || number > max) {
        return false;
    }
    *value = number;
    return true;
}

uint64_t cairn_leading_u64(const char *text, uint64_t fallback)
{
    (void)take_padded_u64(&text, UINT64_MAX, &fallback);
    return fallback;
}

int64_t cairn_leading_i64(const char *text, int64_t fallback)
{
    (void)cairn_take_spaces(&text);
    (void)cairn_take_i64(&text, &fallback);
    return fallback;
}

double cairn_leading_real(const char *text, double fallback)
{
    (void)cairn_take_real(&text, &fallback);
    return fallback;
}
