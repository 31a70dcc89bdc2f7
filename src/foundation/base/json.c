#include "foundation/base/json.h"

#include "foundation/base/base64.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

json_t *cairn_json_text(const char *text)
{
    json_t *value = json_string(text);

    if (value != NULL) {
        return value;
    }
    value = json_array();
    for (const char *c = text; value != NULL && *c != '\0'; c++) {
        if (json_array_append_new(value, json_integer((unsigned char)*c)) != 0) {
            json_decref(value);
            value = NULL;
        }
    }
    return value;
}

char *cairn_json_text_of(const json_t *value)
{
    size_t length;
    char *text;

    if (json_is_string(value)) {
        length = json_string_length(value);
        return strlen(json_string_value(value)) == length ? strdup(json_string_value(value)) : NULL;
    }
    length = json_is_array(value) ? json_array_size(value) : 0;
    text = json_is_array(value) ? calloc(length + 1, 1) : NULL;
    for (size_t i = 0; text != NULL && i < length; i++) {
        json_int_t byte = json_integer_value(json_array_get(value, i));

        if (byte < 1 || byte > 255) {
            free(text);
            return NULL;
        }
        text[i] = (char)(unsigned char)byte;
    }
    return text;
}

static json_t *base64(const void *data, size_t bytes)
{
    char *text = malloc(CAIRN_BASE64_LENGTH(bytes));
    json_t *value = text == NULL ? NULL : json_stringn(text, cairn_base64_encode(text, data, bytes));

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

char *cairn_json_bytes_of(const json_t *object, const char *name, size_t *bytes)
{
    const json_t *value = json_object_get(object, name);
    const char *text = json_string_value(value);
    char encoding[32];

    *bytes = json_string_length(value);
    char *data = text == NULL ? NULL : malloc(*bytes + 1);
    if (data == NULL) {
        return NULL;
    }
    (void)snprintf(encoding, sizeof encoding, "%s_encoding", name);
    if (json_object_get(object, encoding) == NULL) {
        memcpy(data, text, *bytes);
    } else if (!cairn_base64_decode(data, bytes, text, *bytes)) {
        free(data);
        return NULL;
    }
    return data;
}
