#include "foundation/base/clock_gaps.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <string.h>

static uint32_t hidden_by(cairn_clock_gap gap)
{
    return gap.to - gap.from - 1;
}

static uint32_t end_of(const cairn_clock_gaps *gaps)
{
    return gaps->count > 0 ? gaps->items[gaps->count - 1].to : 0;
}

/* The times before the first gap and after the second stay as they are. */
static void merge_oldest(cairn_clock_gaps *gaps)
{
    gaps->items[1].from -= hidden_by(gaps->items[0]);
    memmove(gaps->items, gaps->items + 1, --gaps->count * sizeof *gaps->items);
}

void cairn_clock_gaps_add(cairn_clock_gaps *gaps, cairn_clock_gap gap)
{
    while (gaps->count > 0 && gaps->items[gaps->count - 1].from >= gap.from) {
        gaps->lag -= hidden_by(gaps->items[--gaps->count]);
    }
    gap.from = gap.from > end_of(gaps) ? gap.from : end_of(gaps);
    if (gap.to <= gap.from || hidden_by(gap) == 0) {
        return;
    }
    if (gaps->count == CAIRN_CLOCK_GAPS) {
        merge_oldest(gaps);
    }
    gaps->items[gaps->count++] = gap;
    gaps->lag += hidden_by(gap);
}

const char *cairn_clock_gaps_format(char text[static CAIRN_CLOCK_GAPS_TEXT_BYTES], const cairn_clock_gaps *gaps)
{
    text[0] = '\0';
    for (uint32_t i = 0; i < gaps->count; i++) {
        (void)cairn_text_append(text, CAIRN_CLOCK_GAPS_TEXT_BYTES, "%s%u-%u", i > 0 ? ":" : "", gaps->items[i].from,
                                gaps->items[i].to);
    }
    return text;
}

bool cairn_clock_gaps_parse(const char *text, cairn_clock_gaps *gaps)
{
    cairn_clock_gaps parsed = {0};

    for (const char *at = text; *at != '\0';) {
        cairn_clock_gap gap;

        if ((at != text && !cairn_take_text(&at, ":")) || !cairn_take_u32(&at, &gap.from) ||
            !cairn_take_text(&at, "-") || !cairn_take_u32(&at, &gap.to) || gap.from < end_of(&parsed) ||
            gap.to <= gap.from) {
            return false;
        }
        cairn_clock_gaps_add(&parsed, gap);
    }
    *gaps = parsed;
    return true;
}
