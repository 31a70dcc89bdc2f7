/* Reads the bulk of a stored image through a window, so that only that much is in memory.
 *
 * The window's pages are lent to a pipe (restore/batch.c). So a source that gives its bytes where
 * they lie may free them at its next view, but must never overwrite them. */
#ifndef CAIRN_IMAGE_READER_H
#define CAIRN_IMAGE_READER_H

#include "foundation/base/byte_source.h"

#include <stdbool.h>

typedef struct cairn_image_reader {
    const cairn_byte_source *source;
    uint64_t position, end; /* of the range that is read */
    const unsigned char *window;
    uint64_t window_end; /* the window is empty if this is `position` */
    bool is_in_second;
    unsigned char *buffers; /* two windows, which take turns; free() it */
} cairn_image_reader;

/* Copies a range of a source. */
cairn_status cairn_image_copy(const cairn_byte_source *source, uint64_t offset, size_t bytes, void *into,
                              cairn_error *error);

/* Chooses the range to read next. Nothing behind it is requested from the source. */
void cairn_image_reader_seek(cairn_image_reader *reader, uint64_t offset, uint64_t bytes);
/* Whether the next cairn_image_reader_next moves the window. A result must be used or lent
 * before that, and what is lent stays unchanged during one such move. */
static inline bool cairn_image_reader_is_empty(const cairn_image_reader *reader)
{
    return reader->position == reader->window_end;
}
/* Takes the next bytes of the range: at least one, and at most *bytes, which it sets. */
cairn_status cairn_image_reader_next(cairn_image_reader *reader, const unsigned char **data, uint64_t *bytes,
                                     cairn_error *error);
void cairn_image_reader_skip(cairn_image_reader *reader, uint64_t bytes);

#endif
