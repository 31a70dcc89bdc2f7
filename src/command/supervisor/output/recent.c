#include "command/supervisor/output/recent.h"

#include <string.h>

/* After so many equal lines, the different ones were only another date or host name. */
#define SAME_LINES 3

static uint64_t letters_of(const char *line, size_t bytes)
{
    cairn_output_position position = {0};

    cairn_output_advance(&position, line, bytes);
    return position.letters;
}

void cairn_recent_remember(cairn_recent_lines *recent, const cairn_output_position *start,
                           const cairn_output_position *end, const char *data)
{
    const uint64_t last = cairn_output_lines(end);
    const char *line_end = memrchr(data, '\n', (size_t)(end->bytes - start->bytes));

    for (uint64_t number = last; line_end != NULL && last - number < CAIRN_RECENT_LINES; number--) {
        const char *const previous = memrchr(data, '\n', (size_t)(line_end - data));
        const char *const line = previous != NULL ? previous + 1 : data;

        recent->lines[number % CAIRN_RECENT_LINES].number = previous != NULL || start->column == 0 ? number : 0;
        recent->lines[number % CAIRN_RECENT_LINES].letters = letters_of(line, (size_t)(line_end - line));
        line_end = previous;
    }
}

static void compare(cairn_recent_lines *recent, const cairn_output_position *start, const char *line, size_t bytes)
{
    const uint64_t number = cairn_output_lines(start) + 1;

    if (recent->lines[number % CAIRN_RECENT_LINES].number != number) {
        return;
    }
    if (recent->lines[number % CAIRN_RECENT_LINES].letters == letters_of(line, bytes)) {
        recent->differs = recent->differs && ++recent->same_count < SAME_LINES;
        return;
    }
    recent->since = recent->differs ? recent->since : *start;
    recent->differs = true;
    recent->same_count = 0;
}

size_t cairn_recent_skip(cairn_recent_lines *recent, cairn_output_reader *reader, const char *data, size_t bytes)
{
    size_t skipped = 0;

    while (skipped < bytes && cairn_output_is_before(&reader->read, &reader->shown)) {
        const cairn_output_position start = reader->read;
        const char *const line = data + skipped;
        const char *const newline = memchr(line, '\n', bytes - skipped);
        const size_t length = newline != NULL ? (size_t)(newline + 1 - line) : bytes - skipped;

        skipped += cairn_output_skip(&reader->read, &reader->shown, line, length);
        if (newline != NULL && start.column == 0) {
            compare(recent, &start, line, length - 1);
        }
    }
    return skipped;
}
