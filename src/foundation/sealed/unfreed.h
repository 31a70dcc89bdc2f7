/* A file that was removed, but keeps its room on the disk for a while. Freeing the room of a long
 * file keeps the disk busy, above all where the file system trims what is free, and others may be
 * waiting for the disk. The kernel frees the room when the last descriptor is closed, at the latest
 * when the process ends. So nothing is left behind. */
#ifndef CAIRN_SEALED_UNFREED_H
#define CAIRN_SEALED_UNFREED_H

#include <stdatomic.h>

/* Zeroed: closed. Every function may be called by any thread. */
typedef atomic_int cairn_unfreed;

/* From now on one file is kept. */
void cairn_unfreed_open(cairn_unfreed *unfreed);
/* The last descriptor of a removed file: it is kept, or closed if none is to be, or one is there
 * already. NULL: it is closed. */
void cairn_unfreed_take(cairn_unfreed *unfreed, int fd);
/* No more are kept. Returns the descriptor of the one that was, which the caller closes, or -1. */
int cairn_unfreed_close(cairn_unfreed *unfreed);

#endif
