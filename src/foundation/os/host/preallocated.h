/* Saves and restores the blocks that `fallocate` has reserved for a regular file, and that hold no
 * data yet. They are lost when the file is truncated, even to the size that it has.
 *
 * The saved form is a u32 count, and a u64 offset and a u64 length for each range. */
#ifndef CAIRN_OS_HOST_PREALLOCATED_H
#define CAIRN_OS_HOST_PREALLOCATED_H

#include "foundation/base/pack.h"

/* Appends at most 512 KiB, and nothing if the file system does not tell which blocks these are. */
void cairn_preallocated_save(int fd, cairn_pack *saved);

/* Reserves the saved ranges again. If it `releases`, it also frees all others, and then nothing
 * else may be writing to the file. It changes no byte, but may change the modification time. `fd` is
 * open for writing. Returns 0 or an errno. */
int cairn_preallocated_restore(int fd, const void *saved, size_t bytes, bool releases);

#endif
