#include "extras/scan/table/amount.h"

#include <string.h>

enum { UNIT_LETTERS_MAX = 3 };

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(char c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

/* Blanks, signs and currencies; all bytes of letters that ASCII has not stand for such. */
static bool is_mark(char c)
{
    return (unsigned char)c >= 0x80 || (c != '\0' && strchr(" +-$%()", c) != NULL);
}

/* Digits, then groups of three, then perhaps decimals. *to gets what is behind them. */
static bool take_digits(const char *text, size_t bytes, size_t at, size_t *to)
{
    size_t run = 0, groups = 0;

    for (; at + run < bytes && is_digit(text[at + run]);) {
        run++;
    }
    bool is_whole = run > 0, is_open = true; /* more may follow */

    for (at += run; is_whole && is_open && at + 1 < bytes && strchr(",.' ", text[at]) != NULL && text[at] != '\0' &&
                    is_digit(text[at + 1]);
         at += 1 + run) {
        for (run = 0; at + 1 + run < bytes && is_digit(text[at + 1 + run]);) {
            run++;
        }
        is_open = run == 3;
        is_whole = run == 3 || text[at] == ',' || text[at] == '.';
        groups++;
    }
    *to = at;
    return is_whole && (groups == 0 || at == bytes || !is_digit(text[at]));
}

bool cairn_is_amount(const char *text, size_t bytes)
{
    size_t at = 0, letters = 0;

    while (at < bytes && is_mark(text[at])) {
        at++;
    }
    if (!take_digits(text, bytes, at, &at)) {
        return false;
    }
    /* A blank that breaks no line may part groups of digits. */
    for (; at < bytes && (is_mark(text[at]) || is_letter(text[at]) ||
                          (is_digit(text[at]) && (is_digit(text[at - 1]) || (unsigned char)text[at - 1] >= 0x80)));
         at++) {
        letters += is_letter(text[at]);
    }
    return at == bytes && letters <= UNIT_LETTERS_MAX;
}
