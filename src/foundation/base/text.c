#include "foundation/base/text.h"

#include <stdio.h>

const char *cairn_format_bytes(char text[CAIRN_SIZE_TEXT_BYTES], uint64_t bytes)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    double value = (double)bytes;
    unsigned unit = 0;

    for (; value >= 1024; unit++) {
        value /= 1024;
    }
    (void)snprintf(text, CAIRN_SIZE_TEXT_BYTES, "%.*f %s", unit > 0, value, units[unit]);
    return text;
}

bool cairn_text_append(char *text, size_t capacity, const char *format, ...)
{
    const size_t used = strnlen(text, capacity);
    va_list arguments;

    va_start(arguments, format);
    const int length = vsnprintf(text + used, capacity - used, format, arguments);
    va_end(arguments);
    return length >= 0 && (size_t)length < capacity - used;
}

void cairn_pack_vprintf(cairn_pack *pack, const char *format, va_list arguments)
{
    va_list copy;

    va_copy(copy, arguments);
    const int length = vsnprintf(NULL, 0, format, copy);
    va_end(copy);
    pack->failed = pack->failed || length < 0;
    char *at = (char *)cairn_pack_extend(pack, (size_t)length + 1);
    if (at != NULL) {
        (void)vsnprintf(at, (size_t)length + 1, format, arguments);
        pack->bytes--;
    }
}

void cairn_pack_printf(cairn_pack *pack, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    cairn_pack_vprintf(pack, format, arguments);
    va_end(arguments);
}

char *cairn_pack_string(cairn_pack *pack)
{
    cairn_pack_u8(pack, 0);
    if (pack->failed) {
        return NULL;
    }
    pack->bytes--;
    return (char *)pack->data;
}
