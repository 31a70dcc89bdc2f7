/* A process image that stays in memory between its check and its restore.
 *
 * A resume must verify the whole image before any file rolls back, and can create the program's
 * processes only afterwards. So the check keeps what it has read, in the memory that the program
 * is about to need anyway, and the restore frees each piece as it takes it. Whatever is not held
 * is read from the file, and checked, again. */
#ifndef CAIRN_SNAPSHOT_HELD_IMAGE_H
#define CAIRN_SNAPSHOT_HELD_IMAGE_H

#include "protocols/snapshot/part/stored.h"

/* All zeros holds nothing. Memory is freed in steps of CAIRN_MEMORY_STEP_BYTES. */
typedef struct cairn_held_image {
    char *mapping;
    size_t mapped_bytes;
    char *data;                      /* the image's first byte, at the border of a step */
    uint64_t bytes;                  /* so many were held at first */
    bool *is_freed;                  /* for each step */
    size_t passed_first, passed_end; /* the steps whose last byte the previous view has given */
} cairn_held_image;

/* Checks all blocks of an image on the processors that the caller may use, and holds its beginning
 * as far as `grant` allows. The caller frees `held` even after an error. */
cairn_status cairn_held_image_read(cairn_held_image *held, const cairn_stored_part *part, const cairn_state *image,
                                   cairn_memory_grant *grant, cairn_error *error);
/* Returns a range, or NULL if not all of it is held. The next call frees the steps that end within
 * that range. Their pages are never overwritten, so a pipe may go on referring to them. */
const void *cairn_held_image_view(cairn_held_image *held, uint64_t offset, size_t bytes);
void cairn_held_image_free(cairn_held_image *held);

#endif
