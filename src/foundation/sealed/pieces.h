/* A writer's pass over bytes that lie in memory or come from a source (base/byte_source.h). */
#ifndef CAIRN_SEALED_PIECES_H
#define CAIRN_SEALED_PIECES_H

#include "foundation/base/byte_source.h"

#define CAIRN_PIECE_BYTES ((size_t)2 << 20) /* at most */
/* Of buffers. On AMD's Zen 3 a copy takes 2.5 times as long if its target lies 1 to 31 bytes
 * further into a page than its source, as a large block of malloc does beside a whole page. */
#define CAIRN_PIECE_ALIGNMENT 4096

typedef struct cairn_pieces {
    const void *data;                /* with a source: NULL, unless all its views lie here */
    const cairn_byte_source *source; /* NULL: the bytes are at `data` */
    uint64_t bytes;
    uint64_t released;
    char *buffer;
} cairn_pieces;

/* *piece is valid until the next view. If it changes before that, its release fails. */
cairn_status cairn_pieces_view(cairn_pieces *pieces, uint64_t offset, size_t bytes, const char **piece,
                               cairn_error *error);
/* On the last pass: the bytes before `end` are not needed again. The source is told once a MiB, and
 * at its end. Only after that has succeeded do the bytes count. */
cairn_status cairn_pieces_release(cairn_pieces *pieces, uint64_t end, cairn_error *error);
/* Frees the buffer. */
void cairn_pieces_end(cairn_pieces *pieces);

#endif
