/* The representations in requests and responses: media types, JSON and numbers. */
#ifndef CAIRN_SERVE_HTTP_CONTENT_H
#define CAIRN_SERVE_HTTP_CONTENT_H

#include "extras/serve/http/request.h"

/* Returns the index of the type that Accept prefers, the first one among equals, or -1. `types`
 * ends with NULL. */
int serve_negotiate(serve_request *r, const char *const *types);

/* Parses the body, which must be an object with only the route's members. The request owns it. */
json_t *serve_json_body(serve_request *r);

/* Decimal digits and nothing else. */
bool serve_parse_number(const char *text, uint64_t *number);

/* 64-bit numbers are written as strings, because JavaScript would round them. Both forms are
 * read. */
json_t *serve_json_number(uint64_t number);
bool serve_json_get_number(const json_t *object, const char *name, uint64_t *number);
/* Returns NULL if the member is missing or is not a string. */
const char *serve_json_get_string(const json_t *object, const char *name);
/* Sets a string. Bytes that are not UTF-8 are written as base64, with "NAME_encoding": "base64". */
void serve_json_set_bytes(json_t *object, const char *name, const void *data, size_t bytes);

#endif
