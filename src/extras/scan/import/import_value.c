#include "extras/scan/import/import_value.h"

#include "foundation/base/parse.h"

#include <math.h>
#include <stdlib.h>

#define WHOLE_END    INT64_C(1000000000000000000)
#define DIGITS       40
#define ANY_BYTES    512 /* a longer text is no number here */
#define NORMAL_FROM  1e-290
#define NORMAL_UP_TO 1e290

/* It would be read as 0. */
static bool is_minus_zero(const char *text, size_t bytes)
{
    size_t at = 1;

    while (at < bytes && (text[at] == '0' || text[at] == '.')) {
        at++;
    }
    return bytes > 1 && text[0] == '-' && (at == bytes || text[at] == 'e' || text[at] == 'E');
}

bool import_is_odd(const char *text, size_t bytes)
{
    size_t at = bytes > 0 && text[0] == '-';

    return is_minus_zero(text, bytes) ||
           (bytes > at && (text[at] == '+' || text[at] == ' ' || text[at] == '\t' || text[bytes - 1] == ' ' ||
                           text[bytes - 1] == '\t' || text[at] == '.' ||
                           (text[at] == '0' && bytes > at + 1 && text[at + 1] >= '0' && text[at + 1] <= '9')));
}

bool import_long_whole(const char *text, size_t bytes, int64_t *value)
{
    size_t at = bytes > 0 && text[0] == '-';
    int64_t number = 0;

    if (bytes == at || bytes - at > 18 || (text[at] == '0' && bytes > 1)) {
        return false;
    }
    for (size_t i = at; i < bytes; i++) {
        if (text[i] < '0' || text[i] > '9') {
            return false;
        }
        number = number * 10 + (text[i] - '0');
    }
    *value = at > 0 ? -number : number;
    return number < WHOLE_END;
}

/* The digits of a number, from the first to the last that is not 0. *power: the power of ten that
 * the last one counts. false: there are too many digits. */
static bool read_digits(const char *text, size_t bytes, char digits[DIGITS], size_t *count, long *power)
{
    size_t zeros = 0; /* behind the last one that was kept */
    long shift = 0;
    bool behind = false;

    *count = 0;
    for (size_t i = 0; i < bytes; i++) {
        if (text[i] == 'e' || text[i] == 'E') {
            /* A delimiter follows, or the end of the buffer. */
            shift += cairn_leading_i64(text + i + 1, INT32_MIN);
            break;
        }
        behind = behind || text[i] == '.';
        if (text[i] < '0' || text[i] > '9') {
            continue;
        }
        shift -= behind;
        if (text[i] == '0') {
            zeros += *count > 0;
            continue;
        }
        if (*count + zeros + 1 > DIGITS) {
            return false;
        }
        memset(digits + *count, '0', zeros);
        *count += zeros;
        digits[(*count)++] = text[i];
        zeros = 0;
    }
    *power = shift + (long)zeros;
    return true;
}

typedef enum answer { NO, YES, UNKNOWN } answer;

/* Whether no shorter number reads as this double, and none of as many digits is nearer to it. This
 * is for numbers that are not whole and have 16 digits or more. value * 10^places is worked out
 * exactly, as rest / 2^down behind the point. */
static answer is_shortest(const cairn_decimal *number, double value)
{
    static const uint64_t five[] = {1, 5, 25, 125, 625, 3125, 15625, 78125, 390625};
    int64_t places = -number->exponent;
    int exponent;
    uint64_t mantissa = (uint64_t)ldexp(frexp(fabs(value), &exponent), 53);
    int64_t down = 53 - exponent - places;
    cairn_u128 scaled = mantissa;
    double other;

    if (places < 1 || places > 27 || down < 1 || down > 100 || mantissa == UINT64_C(1) << 52) {
        return UNKNOWN; /* the last one: what is below it is nearer than what is above */
    }
    for (int64_t left = places; left > 0; left -= 8) {
        scaled *= five[left < 8 ? left : 8];
    }
    uint64_t whole = (uint64_t)(scaled >> down);
    cairn_u128 rest = scaled - ((cairn_u128)whole << down), half = (cairn_u128)1 << (down - 1);
    if (rest == half || (whole % 10 == 5 && rest == 0)) {
        return UNKNOWN;
    }
    if (whole + (rest > half) != number->digits) {
        return NO;
    }
    cairn_decimal shorter = {whole / 10 + (whole % 10 >= 5), number->exponent + 1, value < 0, false};
    return cairn_decimal_round(&shorter, &other) && other != value ? YES : NO;
}

bool import_prints_same(const char *text, size_t bytes, double value)
{
    char again[CAIRN_NUMBER_TEXT], digits[2][DIGITS];
    cairn_decimal number;
    size_t count[2];
    long power[2];
    answer shortest = UNKNOWN;

    if (cairn_decimal_read(text, bytes, &number) && !number.too_long) {
        for (; number.digits > 0 && number.digits % 10 == 0; number.exponent++) {
            number.digits /= 10;
        }
        if (number.digits < IMPORT_SURE_DIGITS && fabs(value) > NORMAL_FROM && fabs(value) < NORMAL_UP_TO) {
            return true;
        }
        shortest = number.digits < IMPORT_SURE_DIGITS ? UNKNOWN : is_shortest(&number, value);
    }
    if (shortest != UNKNOWN) {
        return shortest == YES;
    }
    cairn_double_print(value, again);
    return read_digits(text, bytes, digits[0], &count[0], &power[0]) &&
           read_digits(again, strlen(again), digits[1], &count[1], &power[1]) && count[0] == count[1] &&
           power[0] == power[1] && memcmp(digits[0], digits[1], count[0]) == 0;
}

import_real import_any_real(const char *text, size_t bytes, double *value)
{
    cairn_decimal number;
    int64_t whole;

    if (import_long_whole(text, bytes, &whole) && whole > -IMPORT_EXACT_END && whole < IMPORT_EXACT_END) {
        *value = (double)whole;
        return IMPORT_SAME_REAL;
    }
    if ((bytes == 3 && memcmp(text, "inf", 3) == 0) || (bytes == 4 && memcmp(text, "-inf", 4) == 0)) {
        *value = bytes == 3 ? INFINITY : -INFINITY;
        return IMPORT_SAME_REAL;
    }
    if (bytes >= ANY_BYTES || import_is_odd(text, bytes) || !cairn_decimal_read(text, bytes, &number)) {
        return IMPORT_NO_REAL;
    }
    if (cairn_decimal_round(&number, value)) {
        return number.digits < IMPORT_SURE_DIGITS ? IMPORT_SAME_REAL : IMPORT_CLOSE_REAL;
    }
    cairn_number any = cairn_number_parse(text, bytes);
    *value = any.kind == CAIRN_NUMBER_WIDE ? any.wide : cairn_fixed_to_double(any.fixed);
    return any.kind == CAIRN_NUMBER_NONE                      ? IMPORT_NO_REAL
           : any.kind == CAIRN_NUMBER_FIXED && any.fixed == 0 ? IMPORT_SAME_REAL
                                                              : IMPORT_CLOSE_REAL;
}
