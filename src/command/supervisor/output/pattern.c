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
