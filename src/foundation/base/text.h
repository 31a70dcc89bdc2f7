/* Building text: in a buffer of fixed size, or in a cairn_pack, which grows. */
#ifndef CAIRN_BASE_TEXT_H
#define CAIRN_BASE_TEXT_H

#include "foundation/base/pack.h"

#include <cairn/status.h>
#include <stdarg.h>

static inline bool cairn_starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* The ending of a regular noun: printf("%zu row%s", rows, cairn_plural(rows)). */
static inline const char *cairn_plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

/* For other words: cairn_plural_of(count, "process has", "processes have"). */
static inline const char *cairn_plural_of(uint64_t count, const char *one, const char *many)
{
    return count == 1 ? one : many;
}

/* Writes a size for people, such as "512 B" or "1.5 MiB", and returns `text`. */
#define CAIRN_SIZE_TEXT_BYTES 16
const char *cairn_format_bytes(char text[CAIRN_SIZE_TEXT_BYTES], uint64_t bytes);

/* Appends to the string in `text`. Returns false if the result was cut to fit `capacity`. */
bool cairn_text_append(char *text, size_t capacity, const char *format, ...) CAIRN_PRINTF(3, 4);

/* Append formatted text to a pack, without a terminator. */
void cairn_pack_printf(cairn_pack *pack, const char *format, ...) CAIRN_PRINTF(2, 3);
void cairn_pack_vprintf(cairn_pack *pack, const char *format, va_list arguments) CAIRN_PRINTF(2, 0);
/* Returns pack->data as a string, or NULL if the pack has failed. The terminator is not counted in
 * pack->bytes, so more can be appended. The caller frees pack->data in either case. */
char *cairn_pack_string(cairn_pack *pack);

#endif
