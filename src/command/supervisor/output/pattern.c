#include "command/supervisor/output/pattern.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#define WIDTH_MAX 10 /* of a rank's number */

bool cairn_pattern_expand(cairn_pack *text, const char *pattern, uint32_t rank, bool pads_with_zeros)
{
    bool has_rank = false;

    for (const char *at = pattern; *at != '\0';) {
        const char *rest = at + 1;
        uint32_t width = 0;

        if (*at == '%') {
            (void)cairn_take_u32(&rest, &width);
        }
        if (*at == '%' && cairn_take_text(&rest, "t")) {
            cairn_pack_printf(text, pads_with_zeros ? "%0*u" : "%*u", width < WIDTH_MAX ? (int)width : WIDTH_MAX, rank);
            has_rank = true;
            at = rest;
        } else {
            cairn_pack_bytes(text, at, 1);
            at += at[0] == '%' && at[1] == '%' ? 2 : 1;
        }
    }
    return has_rank;
}

void cairn_pattern_label(cairn_pack *text, const char *label, uint32_t rank, const char *data, size_t bytes,
                         bool begins_line)
{
    for (size_t at = 0; at < bytes; begins_line = true) {
        const char *const newline = label != NULL ? memchr(data + at, '\n', bytes - at) : NULL;
        const size_t length = newline != NULL ? (size_t)(newline + 1 - data) - at : bytes - at;

        if (begins_line && label != NULL) {
            (void)cairn_pattern_expand(text, label, rank, false);
        }
        cairn_pack_bytes(text, data + at, length);
        at += length;
    }
}
