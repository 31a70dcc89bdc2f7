/* Bytes in JSON: as a text if they are one, else in base64 (RFC 4648, with padding). */
#include "base/json.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char DIGITS[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static json_t *base64(const uint8_t *data, size_t bytes)
{
    char *text = malloc((bytes + 2) / 3 * 4 + 1);
    size_t length = 0;
    json_t *value;

    if (text == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < bytes; i += 3) {
        uint32_t left = (uint32_t)(bytes - i);
        uint32_t group = (uint32_t)data[i] << 16 | (left > 1 ? (uint32_t)data[i + 1] << 8 : 0) |
                         (left > 2 ? (uint32_t)data[i + 2] : 0);

        text[length++] = DIGITS[group >> 18];
        text[length++] = DIGITS[group >> 12 & 63];
        text[length++] = left > 1 ? DIGITS[group >> 6 & 63] : '=';
        text[length++] = left > 2 ? DIGITS[group & 63] : '=';
    }
    value = json_stringn(text, length);
    free(text);
    return value;
}

void cairn_json_bytes(json_t *object, const char *name, const void *data, size_t bytes)
{
    json_t *text = json_stringn(bytes > 0 ? data : "", bytes);

    if (text == NULL) { /* not UTF-8 */
        char encoding[32];

        (void)snprintf(encoding, sizeof encoding, "%s_encoding", name);
        (void)json_object_set_new(object, encoding, json_string("base64"));
        text = base64(data, bytes);
    }
    (void)json_object_set_new(object, name, text);
}

static char *decode(const char *text, size_t length, size_t *bytes)
{
    char *data = malloc(length / 4 * 3 + 1);
    uint32_t group = 0;
    unsigned bits = 0;

    *bytes = 0;
    for (size_t i = 0; data != NULL && i < length && text[i] != '='; i++) {
        const char *digit = strchr(DIGITS, text[i]);

        if (digit == NULL || text[i] == '\0') {
            free(data);
            return NULL;
        }
        group = group << 6 | (uint32_t)(digit - DIGITS);
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            data[(*bytes)++] = (char)(group >> bits & 0xff);
        }
    }
    return data;
}

char *cairn_json_bytes_of(const json_t *object, const char *name, size_t *bytes)
{
    const json_t *value = json_object_get(object, name);
    char encoding[32];
    char *data;

    *bytes = json_string_length(value);
    if (json_string_value(value) == NULL) {
        return NULL;
    }
    (void)snprintf(encoding, sizeof encoding, "%s_encoding", name);
    if (json_object_get(object, encoding) != NULL) {
        return decode(json_string_value(value), *bytes, bytes);
    }
    data = malloc(*bytes + 1);
    if (data != NULL) {
        memcpy(data, json_string_value(value), *bytes);
    }
    return data;
}
