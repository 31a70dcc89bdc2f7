/* Numbers as text: see number.h for what is exact. */
#include "extras/scan/number/number.h"

#include "foundation/base/parse.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* One digit of the mantissa. */
static void take_digit(cairn_decimal *number, char c, bool behind_point)
{
    if (number->digits >= UINT64_C(100000000000000000)) { /* 18 digits are there */
        if (c != '0') {
            number->too_long = true;
        }
        number->exponent += behind_point ? 0 : 1;
        return;
    }
    number->digits = number->digits * 10 + (uint64_t)(c - '0');
    number->exponent -= behind_point ? 1 : 0;
}

bool cairn_decimal_read(const char *at, size_t bytes, cairn_decimal *number)
{
    const char *end = at + bytes;
    bool any = false;
    int64_t exponent = 0;

    memset(number, 0, sizeof *number);
    if (at != end && (*at == '-' || *at == '+')) {
        number->negative = *at++ == '-';
    }
    for (; at != end && is_digit(*at); at++) {
        any = true;
        take_digit(number, *at, false);
    }
    if (at != end && *at == '.') {
        for (at++; at != end && is_digit(*at); at++) {
            any = true;
            take_digit(number, *at, true);
        }
    }
    if (!any) {
        return false;
    }
    if (at != end && (*at == 'e' || *at == 'E')) {
        bool minus = false;
        at++;
        if (at != end && (*at == '-' || *at == '+')) {
            minus = *at++ == '-';
        }
        if (at == end) {
            return false;
        }
        for (; at != end && is_digit(*at); at++) {
            exponent = exponent > 100000 ? exponent : exponent * 10 + (*at - '0');
        }
        number->exponent += minus ? -exponent : exponent;
    }
    return at == end;
}

/* false: does not fit a fixed number. */
static bool to_fixed(const cairn_decimal *number, int64_t *fixed)
{
    uint64_t digits = number->digits;
    int64_t exponent = number->exponent;

    if (number->too_long) {
        return false;
    }
    if (digits == 0) {
        *fixed = 0;
        return true;
    }
    while (digits % 10 == 0) {
        digits /= 10;
        exponent++;
    }
    if (exponent < -9 || exponent > 9) {
        return false;
    }
    for (exponent += 9; exponent > 0; exponent--) {
        if (digits >= (uint64_t)CAIRN_FIXED_LIMIT / 10) {
            return false;
        }
        digits *= 10;
    }
    if (digits >= (uint64_t)CAIRN_FIXED_LIMIT) {
        return false;
    }
    *fixed = number->negative ? -(int64_t)digits : (int64_t)digits;
    return true;
}

/* digits / 5^places to 63 bits and one more that says whether something is left: so the rounding to
 * 53 is the only one. */
bool cairn_decimal_round(const cairn_decimal *number, double *value)
{
    int64_t places = -number->exponent;
    uint64_t divisor = 1, quotient;

    if (number->too_long || places < 0 || places > 27) { /* 5^27 is the last one below 2^64 */
        return false;
    }
    *value = 0;
    if (number->digits == 0) {
        return true;
    }
    for (int64_t i = 0; i < places; i++) {
        divisor *= 5;
    }
    int up = __builtin_clzll(number->digits), down = __builtin_clzll(divisor);
    cairn_u128 dividend = (cairn_u128)(number->digits << up) << 62;
    divisor <<= down;
    quotient = (uint64_t)(dividend / divisor); /* from 2^61 to 2^63 */
    quotient |= (cairn_u128)quotient * divisor != dividend;
    *value = ldexp((double)(int64_t)quotient, down - up - 62 - (int)places);
    *value = number->negative ? -*value : *value;
    return true;
}

/* Converts a text that has no terminator. */
static bool to_wide(const char *text, size_t bytes, double *wide)
{
    char small[128], *copy = bytes < sizeof small ? small : malloc(bytes + 1);

    if (copy == NULL) {
        return false;
    }
    memcpy(copy, text, bytes);
    copy[bytes] = '\0';
    const char *stop = copy;
    bool whole = cairn_take_real(&stop, wide) && stop == copy + bytes;
    if (copy != small) {
        free(copy);
    }
    return whole && isfinite(*wide);
}

/* What a whole number is more than its nearest double: when it has 64 bits at most, and is written
 * as its digits. With an exponent it is a double, and of that the shortest text, not all digits. 0
 * of all others. */
static int64_t beyond_double(const char *at, size_t bytes, double wide)
{
    const char *end = at + bytes;
    bool negative = *at == '-';
    cairn_u128 whole = 0;

    if (fabs(wide) > 0x1p64 || fabs(wide) < 0x1p53) {
        return 0;
    }
    at += *at == '-' || *at == '+';
    for (; at != end && is_digit(*at); at++) {
        whole *= 10;
        whole += (unsigned char)*at - (unsigned)'0';
    }
    at += at != end && *at == '.';
    while (at != end && *at == '0') {
        at++;
    }
    if (at != end) {
        return 0;
    }
    int64_t more = (int64_t)((cairn_i128)whole - (cairn_i128)fabs(wide));
    return negative ? -more : more;
}

static bool is_infinity(const char *text, size_t bytes)
{
    return (bytes == 3 || bytes == 8) && strncasecmp(text, "infinity", bytes) == 0;
}

/* 2.5D+01 or 0.25-101, read as with an E. Without a point or a sign 2d6 is a name. */
static cairn_number parse_fortran(const char *text, size_t bytes, size_t sign)
{
    char plain[CAIRN_NUMBER_TEXT + 16];
    size_t point = 0, at = sign;

    for (; at < bytes && (is_digit(text[at]) || (text[at] == '.' && point == 0)); at++) {
        point = text[at] == '.' ? at + 1 : point;
    }
    if (at == sign || at + 1 >= bytes || bytes >= sizeof plain) {
        return (cairn_number){.kind = CAIRN_NUMBER_NONE};
    }
    bool letter = ((text[at] | 0x20) == 'd' || (text[at] | 0x20) == 'q') && (point > 0 || !is_digit(text[at + 1]));
    bool bare = (text[at] == '-' || text[at] == '+') && point > 0 && point <= sign + 2 && point < at &&
                bytes - at == 4 && text[at + 1] != '0';

    if (!letter && !bare) {
        return (cairn_number){.kind = CAIRN_NUMBER_NONE};
    }
    memcpy(plain, text, at);
    plain[at] = 'e';
    memcpy(plain + at + 1, text + at + letter, bytes - at - letter);
    return cairn_number_parse(plain, bytes + bare);
}

/* What is no plain decimal. */
static __attribute__((noinline)) cairn_number parse_other(const char *text, size_t bytes)
{
    size_t sign = *text == '-' || *text == '+';

    if (is_infinity(text + sign, bytes - sign)) {
        return (cairn_number){.kind = CAIRN_NUMBER_WIDE, .wide = *text == '-' ? -INFINITY : INFINITY};
    }
    return parse_fortran(text, bytes, sign);
}

cairn_number cairn_number_parse(const char *text, size_t bytes)
{
    cairn_number number = {.kind = CAIRN_NUMBER_NONE};
    cairn_decimal parts;

    while (bytes > 0 && (*text == ' ' || *text == '\t')) {
        text++;
        bytes--;
    }
    while (bytes > 0 && (text[bytes - 1] == ' ' || text[bytes - 1] == '\t')) {
        bytes--;
    }
    if (bytes == 0) {
        return number;
    }
    if (!cairn_decimal_read(text, bytes, &parts)) {
        return parse_other(text, bytes);
    }
    if (to_fixed(&parts, &number.fixed)) {
        number.kind = CAIRN_NUMBER_FIXED;
    } else if (cairn_decimal_round(&parts, &number.wide) || to_wide(text, bytes, &number.wide)) {
        number.kind = CAIRN_NUMBER_WIDE;
        number.fixed = beyond_double(text, bytes, number.wide);
    }
    return number;
}

/* Compare a double with billionths, exactly. */
static int compare_wide_fixed(double wide, int64_t fixed)
{
    int exponent;

    if (fabs(wide) >= 17179869184.0) { /* 2^34, more than any fixed number */
        return wide < 0 ? -1 : 1;
    }
    double mantissa = frexp(wide, &exponent);
    cairn_i128 scaled = (cairn_i128)(int64_t)ldexp(mantissa, 53) * CAIRN_FIXED_ONE; /* < 2^83 */
    exponent -= 53;
    if (exponent >= 0) { /* cannot be: |wide| < 2^34 */
        return wide < 0 ? -1 : 1;
    }
    unsigned shift = -exponent > 120 ? 120 : (unsigned)-exponent;
    cairn_i128 floor = scaled >> shift;
    if (floor != fixed) {
        return floor < fixed ? -1 : 1;
    }
    return scaled - floor * ((cairn_i128)1 << shift) != 0 ? 1 : 0;
}

int cairn_number_compare(cairn_number a, cairn_number b)
{
    if (a.kind == CAIRN_NUMBER_FIXED) {
        return b.kind == CAIRN_NUMBER_FIXED ? (a.fixed > b.fixed) - (a.fixed < b.fixed)
                                            : -compare_wide_fixed(b.wide, a.fixed);
    }
    if (b.kind == CAIRN_NUMBER_FIXED) {
        return compare_wide_fixed(a.wide, b.fixed);
    }
    return a.wide != b.wide ? (a.wide > b.wide) - (a.wide < b.wide) : (a.fixed > b.fixed) - (a.fixed < b.fixed);
}

size_t cairn_whole_print(int64_t value, char text[CAIRN_NUMBER_TEXT])
{
    uint64_t size = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
    char digits[24];
    size_t count = 0, used = 0;

    do {
        digits[count++] = (char)('0' + size % 10);
        size /= 10;
    } while (size > 0);
    if (value < 0) {
        text[used++] = '-';
    }
    while (count > 0) {
        text[used++] = digits[--count];
    }
    text[used] = '\0';
    return used;
}

/* The quick way for numbers of at most 9 digits behind the point and 15 in all: their billionths
 * say all of them (native.h). */
static bool print_quickly(double value, char text[CAIRN_NUMBER_TEXT])
{
    double whole = (value * 1e9 + 0x1.8p52) - 0x1.8p52; /* rounded, without a call */
    size_t used;
    int places = 9;

    if (!(fabs(value) < 1e6 && fabs(value) >= 1e-5) || whole / 1e9 != value) {
        return false;
    }
    int64_t billionths = (int64_t)fabs(whole);
    int64_t part = billionths % 1000000000;
    text[0] = '-';
    used = value < 0;
    used += cairn_whole_print(billionths / 1000000000, text + used);
    for (; places > 0 && part % 10 == 0; places--) {
        part /= 10;
    }
    if (places > 0) {
        text[used++] = '.';
        for (int i = places - 1; i >= 0; i--, part /= 10) {
            text[used + (size_t)i] = (char)('0' + part % 10);
        }
        used += (size_t)places;
    }
    text[used] = '\0';
    return true;
}

void cairn_double_print(double value, char text[CAIRN_NUMBER_TEXT])
{
    char exact[CAIRN_NUMBER_TEXT];
    int precision;

    if (print_quickly(value, text)) {
        return;
    }

    if (value == 0) { /* also -0 */
        memcpy(text, "0", 2);
        return;
    }
    if (!isfinite(value)) { /* a sum beyond every double */
        (void)snprintf(text, CAIRN_NUMBER_TEXT, "%s", isnan(value) ? "nan" : value < 0 ? "-inf" : "inf");
        return;
    }
    /* What 15 digits say they say shortest without the zeros at their end; of a subnormal number
     * that is not so. */
    (void)snprintf(exact, sizeof exact, "%.*e", DBL_DIG - 1, value);
    if (cairn_leading_real(exact, NAN) == value && fabs(value) >= DBL_MIN) {
        const char *digits = exact + (value < 0);

        for (precision = DBL_DIG; precision > 1 && digits[precision] == '0'; precision--) {
        }
    } else {
        for (precision = fabs(value) >= DBL_MIN ? DBL_DIG + 1 : 1; precision < 17; precision++) {
            (void)snprintf(exact, sizeof exact, "%.*e", precision - 1, value);
            if (cairn_leading_real(exact, NAN) == value) {
                break;
            }
        }
    }
    (void)snprintf(exact, sizeof exact, "%.*e", precision - 1, value);
    int exponent = (int)cairn_leading_i64(strchr(exact, 'e') + 1, 0);
    if (exponent < -5 || exponent >= 15) {
        (void)snprintf(text, CAIRN_NUMBER_TEXT, "%s", exact);
    } else {
        int places = precision - 1 - exponent;
        (void)snprintf(text, CAIRN_NUMBER_TEXT, "%.*f", places > 0 ? places : 0, value);
    }
}

/* The double nearest to `value` rounded to so many decimal digits; its first one counts 10^first. */
static double round_to_digits(double value, int first, int digits)
{
    static const double power[] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,  1e10, 1e11,
                                   1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};
    char text[CAIRN_NUMBER_TEXT];
    int places = digits - 1 - first;

    if (abs(places) <= 22) { /* these powers are exact */
        return places >= 0 ? nearbyint(value * power[places]) / power[places]
                           : nearbyint(value / power[-places]) * power[-places];
    }
    (void)snprintf(text, sizeof text, "%.*e", digits - 1, value);
    return cairn_leading_real(text, NAN);
}

double cairn_double_widen(double value, int bits)
{
    if (value == 0 || !isfinite(value)) {
        return value;
    }
    int first = (int)floor(log10(fabs(value)));

    /* The type keeps every decimal of the first length that is tried, and so all shorter ones. */
    for (int digits = bits > 4 ? (bits - 1) * 3 / 10 : 1; digits <= FLT_DECIMAL_DIG; digits++) {
        int exponent;
        double near = round_to_digits(value, first, digits);
        double mantissa = nearbyint(ldexp(frexp(near, &exponent), bits));

        if (ldexp(mantissa, exponent - bits) == value) {
            return near;
        }
    }
    return value;
}

void cairn_fixed_print(cairn_i128 fixed, char text[CAIRN_NUMBER_TEXT])
{
    char digits[CAIRN_NUMBER_TEXT];
    size_t count = 0, length = 0;
    cairn_u128 rest = fixed < 0 ? -(cairn_u128)fixed : (cairn_u128)fixed;

    for (; rest > UINT64_MAX; rest /= 10) {
        digits[count++] = (char)('0' + (int)(rest % 10));
    }
    for (uint64_t low = (uint64_t)rest; low != 0 || count < 10; low /= 10) { /* much quicker */
        digits[count++] = (char)('0' + low % 10);
    }
    size_t places = 9;
    while (places > 0 && digits[9 - places] == '0') {
        places--;
    }
    if (fixed < 0) {
        text[length++] = '-';
    }
    while (count > 9) {
        text[length++] = digits[--count];
    }
    if (places > 0) {
        text[length++] = '.';
        for (size_t i = 0; i < places; i++) {
            text[length++] = digits[8 - i];
        }
    }
    text[length] = '\0';
}

void cairn_number_print(cairn_number number, char text[CAIRN_NUMBER_TEXT])
{
    if (number.kind == CAIRN_NUMBER_FIXED) {
        cairn_fixed_print(number.fixed, text);
    } else {
        cairn_double_print(number.wide, text);
    }
}
