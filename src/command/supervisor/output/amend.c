#include "command/supervisor/output/amend.h"

#include "command/supervisor/output/pattern.h"
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>

#define COMPARED_BYTES_MAX ((uint64_t)256 << 20)
#define CHUNK_BYTES        16384

/* A line that the file has, and how many of its copies no line of the repeat has matched yet. */
typedef struct shown_line {
    uint64_t hash, count;
} shown_line;

typedef struct shown_lines {
    shown_line *items;
    size_t count, capacity;
} shown_lines;

static uint64_t hash_of(const cairn_lines *lines)
{
    return cairn_digest_of(lines->data + lines->begin, lines->end - lines->begin).low;
}

static int by_hash(const void *left, const void *right)
{
    const uint64_t a = ((const shown_line *)left)->hash;
    const uint64_t b = ((const shown_line *)right)->hash;

    return (a > b) - (a < b);
}

static bool add_piece(shown_lines *shown, int fd, const cairn_output_extent *extent)
{
    cairn_lines lines = {.data = malloc((size_t)extent->bytes + 1), .bytes = (size_t)extent->bytes};
    bool is_added = lines.data != NULL &&
                    cairn_read_at(fd, lines.data, lines.bytes, extent->offset, "", NULL) == CAIRN_OK &&
                    cairn_output_extent_of(0, lines.data, lines.bytes).hash == extent->hash;

    while (is_added && cairn_lines_next(&lines)) {
        shown_line *const line = CAIRN_APPEND(shown->items, shown->count, shown->capacity);

        if ((is_added = line != NULL)) {
            *line = (shown_line){hash_of(&lines), 1};
        }
    }
    free(lines.data);
    return is_added;
}

/* Collects the rank's pieces that reach beyond line *first, and lowers that to where they begin. */
static bool collect(cairn_destination *d, uint32_t rank, uint64_t *first, shown_lines *shown)
{
    int fd = cairn_output_fd_reopen(d->fd);
    uint64_t bytes = 0;
    bool is_whole = true;
    cairn_output_piece piece;

    for (uint64_t i = d->pieces.count; is_whole && i-- > 0;) {
        is_whole = cairn_piece_list_get(&d->pieces, i, &piece);
        if (is_whole && piece.rank == rank && cairn_output_lines(&piece.to) > *first) {
            *first = cairn_output_lines(&piece.from) < *first ? cairn_output_lines(&piece.from) : *first;
            bytes += piece.text.bytes;
            is_whole = bytes <= COMPARED_BYTES_MAX && add_piece(shown, fd, &piece.text);
        }
    }
    cairn_close(&fd);
    return is_whole && shown->count > 0;
}

static void merge_equal_lines(shown_lines *shown)
{
    size_t last = 0;

    qsort(shown->items, shown->count, sizeof *shown->items, by_hash);
    for (size_t i = 1; i < shown->count; i++) {
        if (shown->items[i].hash == shown->items[last].hash) {
            shown->items[last].count++;
        } else {
            shown->items[++last] = shown->items[i];
        }
    }
    shown->count = last + 1;
}

/* Reads the rank's file from line `first`, whose position it sets, to where its reader is. */
static bool read_repeat(const cairn_destination *d, uint32_t rank, const char *label, uint64_t first,
                        cairn_output_position *from, cairn_pack *repeat)
{
    const uint64_t end = d->readers[rank].read.bytes;
    char path[CAIRN_PATH_BYTES];
    char chunk[CHUNK_BYTES];
    cairn_output_position at = {0};

    (void)cairn_rundir_child(path, d->directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    while (at.bytes < end && repeat->bytes <= COMPARED_BYTES_MAX) {
        const bool is_before = cairn_output_lines(&at) < first;
        size_t bytes = end - at.bytes < sizeof chunk ? (size_t)(end - at.bytes) : sizeof chunk;

        if (cairn_read_at(fd, chunk, bytes, at.bytes, path, NULL) != CAIRN_OK) {
            break;
        }
        if (is_before) {
            bytes = cairn_output_first_lines(chunk, bytes, first - cairn_output_lines(&at));
        } else {
            cairn_pattern_label(repeat, label, rank, chunk, bytes, at.column == 0);
        }
        cairn_output_advance(&at, chunk, bytes);
        *from = is_before ? at : *from;
    }
    cairn_close(&fd);
    return cairn_pack_ok(repeat) && cairn_output_is_same(&at, &d->readers[rank].read);
}

void cairn_amend(cairn_destination *d, uint32_t rank, const char *label)
{
    uint64_t first = cairn_output_lines(&d->agreed[rank]);
    cairn_output_position from = {0};
    shown_lines shown = {0};
    cairn_pack repeat = {0};

    if (cairn_destination_flush(d, NULL) == CAIRN_OK && cairn_destination_wait(d, NULL) == CAIRN_OK &&
        collect(d, rank, &first, &shown) && read_repeat(d, rank, label, first, &from, &repeat)) {
        cairn_lines lines = {.data = (char *)repeat.data, .bytes = repeat.bytes};

        merge_equal_lines(&shown);
        if (d->readers[rank].shown.column > 0) { /* a line that was shown in part begins again */
            cairn_pack_u8(&d->text, '\n');
        }
        while (cairn_lines_next(&lines)) {
            shown_line *const line =
                bsearch(&(shown_line){.hash = hash_of(&lines)}, shown.items, shown.count, sizeof *line, by_hash);

            if (line != NULL && line->count > 0 && !lines.is_torn) {
                line->count--;
            } else {
                cairn_pack_bytes(&d->text, lines.data + lines.begin, lines.end - lines.begin);
            }
        }
        d->readers[rank].shown = d->readers[rank].read;
        if (d->text.bytes > 0) {
            (void)cairn_destination_add(d, rank, from, 0, NULL);
        }
    }
    free(shown.items);
    free(repeat.data);
}
