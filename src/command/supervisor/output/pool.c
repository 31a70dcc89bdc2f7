#include "command/supervisor/output/pool.h"

#include "foundation/base/array.h"
#include "foundation/os/file.h"

#include <fcntl.h>
#include <float.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define HOLD_SECONDS  1.0
#define STALE_SECONDS 5.0
#define AHEAD_BYTES   ((size_t)4 << 20)
#define AHEAD_LINES   65536

static cairn_recent_line *line_at(cairn_recent_lines *recent, uint64_t number)
{
    return &recent->lines[number % recent->capacity];
}

cairn_pool cairn_pool_begin(const cairn_recent_lines *recent, const cairn_output_reader *reader)
{
    const uint64_t first = cairn_output_lines(&reader->read) + 1;
    const uint64_t last = cairn_output_lines(&reader->shown);
    bool is_on = first <= last && last - first + 1 < recent->capacity && reader->shown.column == 0;

    for (uint64_t number = first + (reader->read.column > 0); is_on && number <= last; number++) {
        const cairn_recent_line *const line = &recent->lines[number % recent->capacity];

        is_on = line->number == number && !line->is_binary;
    }
    return (cairn_pool){.is_on = is_on};
}

bool cairn_pool_is_stale(const cairn_pool *pool, double now)
{
    return pool->new_since > 0 && now > pool->new_since + STALE_SECONDS;
}

/* Marks the lines of the pool that the file has again, further on. */
static void look_ahead(cairn_recent_lines *recent, const cairn_output_reader *reader, const char *path)
{
    char *const data = malloc(AHEAD_BYTES);
    uint64_t *const hashes = malloc(AHEAD_LINES * sizeof *hashes);
    int fd = data != NULL && hashes != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    const ssize_t got = fd >= 0 ? cairn_pread_all(fd, data, AHEAD_BYTES, reader->read.bytes) : 0;
    size_t count = 0;

    for (size_t at = 0; got > 0 && count < AHEAD_LINES;) {
        const char *const newline = memchr(data + at, '\n', (size_t)got - at);

        if (newline == NULL) {
            break;
        }
        hashes[count++] = cairn_recent_exact(data + at, (size_t)(newline - data) - at);
        at = (size_t)(newline + 1 - data);
    }
    if (count > 0) {
        qsort(hashes, count, sizeof *hashes, cairn_descending_u64);
    }
    for (uint64_t n = cairn_output_lines(&reader->read) + 1; n <= cairn_output_lines(&reader->shown); n++) {
        cairn_recent_line *const line = line_at(recent, n);

        line->comes_again =
            count > 0 && bsearch(&line->exact, hashes, count, sizeof *hashes, cairn_descending_u64) != NULL;
    }
    cairn_close(&fd);
    free(hashes);
    free(data);
}

typedef enum likeness { EXACT, LETTERS, LETTERS_OF_UNCLAIMED } likeness;

/* Returns the number of a line of the pool, or 0. */
static uint64_t find(cairn_recent_lines *recent, const cairn_output_reader *reader, const cairn_recent_line *line,
                     likeness how)
{
    const uint64_t last = cairn_output_lines(&reader->shown);

    for (uint64_t number = cairn_output_lines(&reader->read) + 1; number <= last; number++) {
        const cairn_recent_line *const old = line_at(recent, number);

        if (how == EXACT ? old->exact == line->exact
                         : old->letters == line->letters && (how == LETTERS || !old->comes_again)) {
            return number;
        }
    }
    return 0;
}

cairn_pool_verdict cairn_pool_offer(cairn_pool *pool, cairn_recent_lines *recent, cairn_output_reader *reader,
                                    const char *path, const char *line, size_t bytes, double now, bool may_hold)
{
    const uint64_t next = cairn_output_lines(&reader->read) + 1;
    const cairn_recent_line offered = cairn_recent_describe(next, line, bytes - 1);
    uint64_t found = reader->read.column > 0 ? next : find(recent, reader, &offered, EXACT);

    /* It is that line with other times, unless that line comes itself. */
    if (found == 0 && find(recent, reader, &offered, LETTERS) != 0) {
        pool->hold_until = pool->hold_until > 0 ? pool->hold_until : now + HOLD_SECONDS;
        if (may_hold && now < pool->hold_until) {
            return CAIRN_POOL_UNDECIDED;
        }
        if (!pool->has_looked_ahead) {
            pool->has_looked_ahead = true;
            look_ahead(recent, reader, path);
        }
        found = find(recent, reader, &offered, LETTERS_OF_UNCLAIMED);
    }
    const bool is_new = found == 0;

    if (is_new) {
        reader->shown.lines++;
        found = cairn_output_lines(&reader->shown);
    }
    if (reader->read.column == 0) {
        *line_at(recent, found) = *line_at(recent, next);
        line_at(recent, found)->number = found;
        *line_at(recent, next) = offered;
    }
    if (!is_new || pool->new_since <= 0) {
        pool->new_since = is_new ? fmax(now, DBL_MIN) : 0; /* between launches `now` is 0 */
    }
    cairn_output_advance(&reader->read, line, bytes);
    if (!cairn_output_is_before(&reader->read, &reader->shown)) {
        reader->shown = reader->read;
        *pool = (cairn_pool){0};
    }
    return is_new ? CAIRN_POOL_NEW : CAIRN_POOL_REPEATED;
}
