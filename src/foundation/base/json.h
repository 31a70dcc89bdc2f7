/* Strings and bytes that need not be UTF-8, in JSON. */
#ifndef CAIRN_BASE_JSON_H
#define CAIRN_BASE_JSON_H

#include <jansson.h>

/* Returns a JSON string, or the array of its bytes if `text` is not UTF-8. NULL: no memory. */
json_t *cairn_json_text(const char *text);
/* The reverse, to be freed. NULL: `value` has another form, or no memory. */
char *cairn_json_text_of(const json_t *value);

/* Sets object[name] to a string; if the bytes are not UTF-8, to their base64, and
 * object[name_encoding] to "base64". */
void cairn_json_bytes(json_t *object, const char *name, const void *data, size_t bytes);
/* The reverse, to be freed. NULL: the member is missing or invalid, or no memory. */
char *cairn_json_bytes_of(const json_t *object, const char *name, size_t *bytes);

#endif
