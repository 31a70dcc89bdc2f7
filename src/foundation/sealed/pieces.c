#include "foundation/sealed/pieces.h"

#include <stdbool.h>
#include <stdlib.h>

#define RELEASE_BYTES ((uint64_t)1 << 20)

static cairn_status view(const cairn_pieces *pieces, uint64_t offset, size_t bytes, char *buffer, const char **piece,
                         cairn_error *error)
{
    const cairn_byte_source *source = pieces->source;
    cairn_error cause = {CAIRN_E_IO, "a state cannot be read"};

    *piece = source != NULL ? source->view(source->context, offset, bytes, buffer, &cause)
                            : (const char *)pieces->data + offset;
    if (*piece != NULL) {
        return CAIRN_OK;
    }
    if (error != NULL) {
        *error = cause;
    }
    return cause.status != CAIRN_OK ? cause.status : CAIRN_E_IO;
}

cairn_status cairn_pieces_view(cairn_pieces *pieces, uint64_t offset, size_t bytes, const char **piece,
                               cairn_error *error)
{
    if (pieces->source != NULL && pieces->buffer == NULL) {
        const size_t pages = (size_t)(pieces->bytes / CAIRN_PIECE_ALIGNMENT) + 1;

        pieces->buffer =
            aligned_alloc(CAIRN_PIECE_ALIGNMENT,
                          pieces->bytes < CAIRN_PIECE_BYTES ? pages * CAIRN_PIECE_ALIGNMENT : CAIRN_PIECE_BYTES);
        if (pieces->buffer == NULL) {
            (void)cairn_fail(error, CAIRN_E_NOMEM, "no memory to read a state");
            return CAIRN_E_NOMEM;
        }
    }
    return view(pieces, offset, bytes, pieces->buffer, piece, error);
}

cairn_status cairn_pieces_release(cairn_pieces *pieces, uint64_t end, cairn_error *error)
{
    const cairn_byte_source *source = pieces->source;
    const bool is_due =
        end == pieces->bytes ? end == 0 || pieces->released < end : end >= pieces->released + RELEASE_BYTES;
    cairn_error ignored;

    if (source == NULL || source->release == NULL || !is_due) {
        return CAIRN_OK;
    }
    pieces->released = end;
    return source->release(source->context, end, error != NULL ? error : &ignored);
}

void cairn_pieces_end(cairn_pieces *pieces)
{
    free(pieces->buffer);
    pieces->buffer = NULL;
}
