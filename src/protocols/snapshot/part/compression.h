/* Decides block by block whether to compress an image, from times that the writer measures. The
 * rules are in docs/internals/parts.md. No clock is read here. */
#ifndef CAIRN_SNAPSHOT_COMPRESSION_H
#define CAIRN_SNAPSHOT_COMPRESSION_H

#include "protocols/snapshot/part/part_file.h"

/* It begins as zeros, except for the goal. */
typedef struct cairn_compression {
    cairn_write_goal goal;
    double disk_cost; /* seconds for a stored byte; 0: not known yet */
    double sync_cost; /* the same, to make it durable */
    uint64_t tried_bytes, written_bytes, synced_bytes;
    struct {
        double began, writing_seconds;
        uint64_t bytes;
    } period;                     /* since the disk was last judged */
    uint64_t skip_left, skip_all; /* bytes to store plain before the next try */
} cairn_compression;

/* Whether to compress the next block. If so, cairn_compression_tried follows. */
bool cairn_compression_tries(cairn_compression *compression, size_t bytes);
void cairn_compression_tried(cairn_compression *compression, size_t bytes, size_t stored_bytes, double seconds);
/* A write has taken from `began` to `now`, with its waits for the disk. */
void cairn_compression_wrote(cairn_compression *compression, uint64_t bytes, double began, double now);
/* A disk may take writes quickly into a large cache of its own, as virtual ones do. So the writer
 * syncs at times, at growing distances, and tells how long that took. */
bool cairn_compression_wants_sync(const cairn_compression *compression);
void cairn_compression_synced(cairn_compression *compression, double seconds);

/* Makes a zstd frame of raw blocks, which is at most ZSTD_compressBound(bytes) long. `bytes` is not
 * 0. Returns its size. */
size_t cairn_plain_frame(char *frame, const char *data, uint32_t bytes);

#endif
