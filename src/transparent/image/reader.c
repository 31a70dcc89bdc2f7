#include "transparent/image/reader.h"

#include "foundation/arch/core.h"
#include "foundation/base/fail.h"
#include "foundation/base/invariant.h"

#include <stdlib.h>
#include <string.h>

#define WINDOW_BYTES (UINT64_C(1) << 20)
#define ALIGNMENT    CAIRN_PAGE_BYTES /* so that a window fits into the pipe to the loaders */

static cairn_status view(const cairn_byte_source *source, uint64_t offset, size_t bytes, void *buffer,
                         const unsigned char **data, cairn_error *error)
{
    cairn_error cause = {0};

    *data = bytes > 0 ? source->view(source->context, offset, bytes, buffer, &cause) : buffer;
    if (*data == NULL) {
        return cairn_fail(error, cause.status != CAIRN_OK ? cause.status : CAIRN_E_IO, "%s", cause.text);
    }
    return CAIRN_OK;
}

cairn_status cairn_image_copy(const cairn_byte_source *source, uint64_t offset, size_t bytes, void *into,
                              cairn_error *error)
{
    const unsigned char *data = NULL;
    const cairn_status status = view(source, offset, bytes, into, &data, error);

    if (data != NULL && data != into) {
        memcpy(into, data, bytes);
    }
    return status;
}

void cairn_image_reader_seek(cairn_image_reader *reader, uint64_t offset, uint64_t bytes)
{
    reader->position = reader->window_end = offset;
    reader->end = offset + bytes;
}

static cairn_status move_window(cairn_image_reader *reader, cairn_error *error)
{
    const uint64_t left = reader->end - reader->position;
    const size_t bytes = left < WINDOW_BYTES ? left : WINDOW_BYTES;

    CAIRN_ASSERT(reader->position < reader->end);
    if (reader->buffers == NULL && (reader->buffers = aligned_alloc(ALIGNMENT, 2 * WINDOW_BYTES)) == NULL) {
        (void)cairn_fail(error, CAIRN_E_NOMEM, "no memory to read a process image");
        return CAIRN_E_NOMEM;
    }
    reader->is_in_second = !reader->is_in_second;
    unsigned char *buffer = reader->buffers + (reader->is_in_second ? WINDOW_BYTES : 0);
    const cairn_status status = view(reader->source, reader->position, bytes, buffer, &reader->window, error);

    reader->window_end += status == CAIRN_OK ? bytes : 0;
    return status;
}

cairn_status cairn_image_reader_next(cairn_image_reader *reader, const unsigned char **data, uint64_t *bytes,
                                     cairn_error *error)
{
    const cairn_status status = cairn_image_reader_is_empty(reader) ? move_window(reader, error) : CAIRN_OK;
    const uint64_t available = reader->window_end - reader->position;

    if (status == CAIRN_OK) {
        *data = reader->window;
        *bytes = *bytes < available ? *bytes : available;
        cairn_image_reader_skip(reader, *bytes);
    }
    return status;
}

void cairn_image_reader_skip(cairn_image_reader *reader, uint64_t bytes)
{
    reader->position += bytes;
    if (reader->position < reader->window_end) {
        reader->window += bytes;
    } else {
        reader->window_end = reader->position;
    }
}
