#include "command/supervisor/output/recent.h"

#include "foundation/base/checksum.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

/* After so many equal lines, the different ones were only another date or host name. */
#define SAME_LINES   3
#define RANK_LINES   64
#define SCRIPT_LINES 16384 /* its steps repeat their lines in blocks */
#define LINE_BYTES   128   /* on average, at most */

cairn_recent_lines *cairn_recent_new(bool is_script)
{
    const size_t capacity = is_script ? SCRIPT_LINES : RANK_LINES;
    cairn_recent_lines *const recent = calloc(1, sizeof *recent + (capacity * sizeof recent->lines[0]));

    if (recent != NULL) {
        recent->capacity = capacity;
    }
    return recent;
}

void cairn_recent_begin(cairn_recent_lines *recent)
{
    recent->differs = false;
    recent->same_count = recent->balance = 0;
}

bool cairn_recent_is_in_step(const cairn_recent_lines *recent)
{
    return recent->same_count >= SAME_LINES || (recent->differs && recent->balance == 0);
}

static uint64_t letters_of(const char *line, size_t bytes)
{
    cairn_output_position position = {0};

    cairn_output_advance(&position, line, bytes);
    return cairn_digest_of(&position.letters, sizeof position.letters).low;
}

uint64_t cairn_recent_exact(const char *line, size_t bytes)
{
    return cairn_digest_of(line, bytes).low;
}

cairn_recent_line cairn_recent_describe(uint64_t number, const char *line, size_t bytes)
{
    return (cairn_recent_line){.number = number,
                               .letters = letters_of(line, bytes),
                               .exact = cairn_recent_exact(line, bytes),
                               .is_binary = cairn_output_count_binary(line, bytes) > 0};
}

void cairn_recent_remember(cairn_recent_lines *recent, const cairn_output_position *start,
                           const cairn_output_position *end, const char *data)
{
    const uint64_t last = cairn_output_lines(end);
    const char *line_end = memrchr(data, '\n', (size_t)(end->bytes - start->bytes));

    for (uint64_t number = last; line_end != NULL && last - number < recent->capacity; number--) {
        const char *const previous = memrchr(data, '\n', (size_t)(line_end - data));
        const char *const line = previous != NULL ? previous + 1 : data;

        recent->lines[number % recent->capacity] =
            cairn_recent_describe(previous != NULL || start->column == 0 ? number : 0, line, (size_t)(line_end - line));
        line_end = previous;
    }
}

void cairn_recent_load(cairn_recent_lines *recent, const char *directory, uint32_t rank,
                       const cairn_output_reader *reader)
{
    const uint64_t end = reader->read.bytes;
    const size_t bytes = (size_t)(end < recent->capacity * LINE_BYTES ? end : recent->capacity * LINE_BYTES);
    char path[CAIRN_PATH_BYTES];
    cairn_output_rollback rollback;

    if (cairn_output_read_rollback(directory, rank, &rollback, NULL) != CAIRN_OK || rollback.epoch != reader->epoch) {
        return;
    }
    (void)cairn_rundir_child(path, directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    char *const data = malloc(bytes + 1);

    /* Zeros may be blocks that were lost with a host. */
    if (fd >= 0 && data != NULL && cairn_pread_all(fd, data, bytes, end - bytes) == (ssize_t)bytes &&
        memchr(data, 0, bytes) == NULL) {
        const cairn_output_position start = {.bytes = end - bytes, .column = end > bytes};

        cairn_recent_remember(recent, &start, &reader->read, data);
    }
    free(data);
    cairn_close(&fd);
}

static void compare(cairn_recent_lines *recent, const cairn_output_position *start, const char *line, size_t bytes)
{
    const uint64_t number = cairn_output_lines(start) + 1;

    if (recent->lines[number % recent->capacity].number != number) {
        return;
    }
    const uint64_t change = letters_of(line, bytes) - recent->lines[number % recent->capacity].letters;

    recent->balance += change;
    if (change == 0) {
        recent->same_count++;
        recent->differs = recent->differs && recent->same_count < SAME_LINES;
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
