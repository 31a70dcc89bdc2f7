/* Base64 of RFC 4648. */
#ifndef CAIRN_BASE_BASE64_H
#define CAIRN_BASE_BASE64_H

#include <stdbool.h>
#include <stddef.h>

/* The number of characters that encode `bytes` bytes. */
#define CAIRN_BASE64_LENGTH(bytes) (((size_t)(bytes) + 2) / 3 * 4)

/* Writes CAIRN_BASE64_LENGTH(bytes) characters, padded but not terminated, and returns that number. */
size_t cairn_base64_encode(char *text, const void *data, size_t bytes);
/* Decodes up to the padding, which may be missing, into at most length / 4 * 3 + 2 bytes, and sets
 * *bytes. Returns false if the text has another character. */
bool cairn_base64_decode(void *data, size_t *bytes, const char *text, size_t length);

#endif
