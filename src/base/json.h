/* Texts in JSON, for run.json and for --json of the command. */
#ifndef CAIRN_SEALED_JSON_H
#define CAIRN_SEALED_JSON_H

#include <jansson.h>

/* A text; or, when it is not UTF-8, the list of its bytes. NULL: no memory. */
json_t *cairn_json_text(const char *text);
/* The text again, malloc'ed. NULL: not what cairn_json_text makes, or no memory. */
char *cairn_json_text_of(const json_t *value);

/* Sets object[name] to a text, or to base64 and object[name_encoding] to "base64". */
void cairn_json_bytes(json_t *object, const char *name, const void *data, size_t bytes);
/* The bytes again, malloc'ed. NULL: there are none, or no memory. */
char *cairn_json_bytes_of(const json_t *object, const char *name, size_t *bytes);

#endif
