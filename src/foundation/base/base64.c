#include "foundation/base/base64.h"

#include <stdint.h>
#include <string.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

size_t cairn_base64_encode(char *text, const void *data, size_t bytes)
{
    const uint8_t *from = data;
    size_t length = 0;

    for (size_t i = 0; i < bytes; i += 3) {
        const size_t left = bytes - i;
        const uint32_t group =
            (uint32_t)from[i] << 16 | (left > 1 ? (uint32_t)from[i + 1] << 8 : 0) | (left > 2 ? from[i + 2] : 0);

        text[length++] = digits[group >> 18];
        text[length++] = digits[group >> 12 & 63];
        text[length++] = (char)(left > 1 ? digits[group >> 6 & 63] : '=');
        text[length++] = (char)(left > 2 ? digits[group & 63] : '=');
    }
    return length;
}

bool cairn_base64_decode(void *data, size_t *bytes, const char *text, size_t length)
{
    uint8_t *to = data;
    uint32_t group = 0;
    unsigned bits = 0;

    *bytes = 0;
    for (size_t i = 0; i < length && text[i] != '='; i++) {
        const char *digit = memchr(digits, text[i], sizeof digits - 1);

        if (digit == NULL) {
            return false;
        }
        group = group << 6 | (uint32_t)(digit - digits);
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            to[(*bytes)++] = (uint8_t)(group >> bits);
        }
    }
    return true;
}
