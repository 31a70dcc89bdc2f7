/* The captured state of an open part as a source of bytes, so that it is never in memory beside
 * the program that it becomes. What the part's check has held is given from there (held_image.h).
 *
 * It takes two buffers: of 256 KiB in format 3, and of a chunk in format 2, which is at most 1/512
 * of the state if that is more. Format 3 checks each block that it reads. Format 2 has one
 * checksum, which `release` compares when it is called with the state's size. After a view has
 * failed, every `release` returns that error. */
#ifndef CAIRN_SNAPSHOT_CAPTURED_SOURCE_H
#define CAIRN_SNAPSHOT_CAPTURED_SOURCE_H

#include "protocols/snapshot/part/part.h"

/* The part must have captured state. It stays open until both it and the source are closed. */
cairn_status cairn_captured_source_open(cairn_byte_source *out, cairn_part *part, cairn_error *error);
/* Drops the part from the page cache, and zeroes the source. Accepts one that is zeroed. */
void cairn_captured_source_close(cairn_byte_source *source);

/* Reads and checks all of it. */
cairn_status cairn_captured_read(cairn_part *part, void *data, cairn_error *error);

#endif
