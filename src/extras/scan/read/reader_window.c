/* The text of a block, as far as it is in memory. Plain files are read where it is wanted, or were
 * read ahead. Others are streams of their text, which only go on (source.h). */
#include "extras/scan/read/reader_parts.h"

#include "foundation/base/array.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

static bool make_room(text_window *window, size_t bytes)
{
    size_t room = bytes + CAIRN_CSV_SLACK;

    if (room > window->room) {
        if (!CAIRN_RESIZE(window->text, room)) {
            return false;
        }
        memset(window->text + window->room, 0, room - window->room);
        window->room = room;
    }
    return true;
}

void reader_free_window(cairn_reader *reader)
{
    cairn_source_close(reader->window.stream);
    free(reader->window.text);
}

/* ---------------------------------------------------------------- streams */

static void close_stream(text_window *window)
{
    cairn_source_close(window->stream);
    window->stream = NULL;
}

/* The stream that gives byte `from` of the block's text, or one before it. */
static cairn_status open_stream(cairn_reader *reader, uint32_t block, uint64_t from, cairn_error *error)
{
    text_window *window = &reader->window;
    cairn_source_what what = cairn_plan_source(reader->plan, block);
    cairn_status status = CAIRN_OK;

    if (window->stream != NULL && (window->stream_block != block || cairn_source_at(window->stream) > from)) {
        close_stream(window);
    }
    what.part.wanted = reader->wanted;
    what.part.leaves_out = reader->query->selects_all;
    if (window->stream == NULL) {
        status = cairn_source_open(&window->stream, &what, error);
    }
    window->stream_block = block;
    return status == CAIRN_OK
               ? CAIRN_OK
               : cairn_wrap(error, status, "%s", reader->plan->files[reader->plan->blocks[block].file].path);
}

/* The next bytes of a stream's text into the window, up to byte `to` or the end of the text. */
static cairn_status read_stream(cairn_reader *reader, uint32_t block, uint64_t to, cairn_error *error)
{
    const uint32_t file = reader->plan->blocks[block].file;
    text_window *window = &reader->window;
    uint64_t from = window->start + window->bytes;
    char path[CAIRN_PLAN_PATH_BYTES];
    size_t got = 1;
    int fd = -1;
    cairn_status status = open_stream(reader, block, from, error);

    if (status != CAIRN_OK) {
        return status;
    }
    uint64_t taken = cairn_source_taken(window->stream);
    while (got > 0 && cairn_source_at(window->stream) < to && status == CAIRN_OK) {
        uint64_t at = cairn_source_at(window->stream);
        bool skips = at < from; /* after a restart: what was read before */
        size_t room = (size_t)(to - from), left = (size_t)((skips ? from : to) - at);

        room = left < room ? left : room;
        status = reader_open_file(reader, file, &fd, error);
        if (status == CAIRN_OK) {
            cairn_plan_place(reader->plan, file, reader->place[file], path);
            status = cairn_source_read(window->stream, fd, path, window->text + window->bytes, room, &got, error);
        }
        if (status == CAIRN_OK && !skips) {
            window->bytes += got;
            got = got < room ? 0 : got;
        }
    }
    reader_count(reader, file, cairn_source_taken(window->stream) - taken);
    if (status != CAIRN_OK && status != CAIRN_E_NOMEM && fd >= 0 && reader_move_on(reader, file, error)) {
        close_stream(window);
        window->file = UINT32_MAX; /* it is of what was damaged */
        return CAIRN_E_AGAIN;
    }
    return status;
}

/* ---------------------------------------------------------------- files */

/* More bytes of a plain file into the window, up to byte `to` at most. */
static cairn_status read_more(cairn_reader *reader, uint32_t block, uint64_t to, cairn_error *error)
{
    const uint32_t file = reader->plan->blocks[block].file;
    text_window *window = &reader->window;
    uint64_t at = window->start + window->bytes;
    char *end = window->text + window->bytes;
    char path[CAIRN_PLAN_PATH_BYTES];
    int fd = -1;
    cairn_status status = reader_open_file(reader, file, &fd, error);

    if (status != CAIRN_OK) {
        return status;
    }
    ssize_t got =
        reader->ahead == NULL ? 0 : (ssize_t)cairn_ahead_take(reader->ahead, block, at, end, (size_t)(to - at));
    if (got == 0) {
        got = pread(fd, end, (size_t)(to - at), (off_t)at);
    }
    if (got > 0) {
        window->bytes += (size_t)got;
        reader_count(reader, file, (uint64_t)got);
        return CAIRN_OK;
    }
    if (got < 0 && errno == EINTR) {
        return CAIRN_OK;
    }
    cairn_plan_place(reader->plan, file, reader->place[file], path);
    status = got < 0 ? reader_fail(path, error)
                     : cairn_fail(error, CAIRN_E_MISMATCH, "%s: became shorter while it was read", path);
    return reader_move_on(reader, file, error) ? CAIRN_OK : status;
}

cairn_status reader_look_at(cairn_reader *reader, uint32_t block, uint64_t from, uint64_t to, const char **text,
                            cairn_error *error)
{
    const uint32_t file = reader->plan->blocks[block].file;
    const cairn_plan_file *about = &reader->plan->files[file];
    const bool is_stream = cairn_plan_is_stream(about);
    text_window *window = &reader->window;
    cairn_status status = CAIRN_OK;

    if (window->file == file && (!is_stream || window->block == block) && from >= window->start &&
        from <= window->start + window->bytes) {
        size_t skip = (size_t)(from - window->start);
        if (skip > 0 && to > window->start + window->bytes) {
            memmove(window->text, window->text + skip, window->bytes - skip);
            window->bytes -= skip;
            window->start = from;
        }
    } else {
        window->file = file;
        window->block = block;
        window->start = from;
        window->bytes = 0;
    }
    if (!make_room(window, to > window->start ? (size_t)(to - window->start) : 0)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: a window of %llu bytes", about->path,
                          (unsigned long long)(to - window->start));
    }
    *text = window->text + (from - window->start);
    if (is_stream) {
        return window->start + window->bytes < to ? read_stream(reader, block, to, error) : CAIRN_OK;
    }
    while (window->start + window->bytes < to && status == CAIRN_OK) {
        status = read_more(reader, block, to, error);
    }
    return status;
}

/* ---------------------------------------------------------------- blocks read ahead */

cairn_status cairn_reader_have_ahead(cairn_reader *reader, uint32_t depth, cairn_ahead_way way)
{
    return depth == 0 || reader->ahead != NULL ? CAIRN_OK : cairn_ahead_open(&reader->ahead, depth, way);
}

cairn_ahead_way cairn_reader_ahead_is(const cairn_reader *reader)
{
    return reader->ahead == NULL ? CAIRN_AHEAD_ANY : cairn_ahead_is(reader->ahead);
}

void cairn_reader_look_ahead(cairn_reader *reader, const uint32_t *blocks, uint32_t count)
{
    if (reader->ahead == NULL) {
        return;
    }
    cairn_ahead_keep(reader->ahead, blocks, count);
    for (uint32_t i = 1; i < count; i++) {
        const cairn_block *range = &reader->plan->blocks[blocks[i]];
        const cairn_plan_file *file = &reader->plan->files[range->file];
        cairn_error error = {CAIRN_OK, ""};
        int fd;

        /* What fails here fails once more when it is this block's turn, and is said then. */
        if (!cairn_plan_is_stream(file) && reader_open_file(reader, range->file, &fd, &error) == CAIRN_OK) {
            uint64_t from = range->start - (range->start > file->data_start), end = range->end + BORDER_BYTES;

            cairn_ahead_want(reader->ahead, blocks[i], fd, from, end < file->bytes ? end : file->bytes);
        }
    }
}
