#include "protocols/snapshot/part/compression.h"

#include <string.h>
#include <zstd.h>

#define PERIOD_BYTES     ((uint64_t)8 << 20)  /* more than a writer may be ahead of the disk */
#define BLIND_BYTES      ((uint64_t)32 << 20) /* are compressed while the disk is not known */
#define SKIP_BYTES_MAX   ((uint64_t)64 << 20)
#define PROBE_SHARE      32 /* tries that do not pay take one in so many seconds */
#define FIRST_SYNC_BYTES ((uint64_t)64 << 20)
#define SYNC_GROWTH      8
#define COST_DECAY       0.9
#define SMALL_SHARE      4 /* a block that shrinks to one in so many is worth more than time */

bool cairn_compression_tries(cairn_compression *compression, size_t bytes)
{
    const bool skips = compression->skip_left >= bytes;

    compression->skip_left = skips ? compression->skip_left - bytes : 0;
    return !skips;
}

static bool has_paid(const cairn_compression *compression, size_t bytes, size_t stored_bytes, double seconds)
{
    return compression->goal == CAIRN_WRITE_SMALLEST ||
           (compression->disk_cost <= 0.0 && compression->tried_bytes <= BLIND_BYTES) ||
           (compression->goal == CAIRN_WRITE_BALANCED && stored_bytes <= bytes / SMALL_SHARE) ||
           seconds <= ((double)bytes - (double)stored_bytes) * (compression->disk_cost + compression->sync_cost);
}

void cairn_compression_tried(cairn_compression *compression, size_t bytes, size_t stored_bytes, double seconds)
{
    compression->tried_bytes += bytes;
    if (has_paid(compression, bytes, stored_bytes, seconds)) {
        compression->skip_all = 0;
    } else if (compression->skip_all < SKIP_BYTES_MAX &&
               (double)compression->skip_all * compression->disk_cost < PROBE_SHARE * seconds) {
        compression->skip_all = (2 * compression->skip_all) + bytes;
    }
    compression->skip_left = compression->skip_all;
}

/* The disk works while the writer compresses. So it has needed at least the time of the writes, and
 * at most that of the whole period. The estimate sinks within these bounds until blocks are stored
 * plain, and then the bounds meet. */
void cairn_compression_wrote(cairn_compression *compression, uint64_t bytes, double began, double now)
{
    if (compression->period.bytes == 0) {
        compression->period.began = began;
        compression->period.writing_seconds = 0.0;
    }
    compression->written_bytes += bytes;
    compression->period.bytes += bytes;
    compression->period.writing_seconds += now - began;
    if (compression->period.bytes < PERIOD_BYTES) {
        return;
    }
    const double least = compression->period.writing_seconds / (double)compression->period.bytes;
    const double most = (now - compression->period.began) / (double)compression->period.bytes;
    const double decayed = compression->disk_cost * COST_DECAY;
    const double capped = decayed < most ? decayed : most;

    compression->disk_cost = capped > least ? capped : least;
    compression->period.bytes = 0;
}

bool cairn_compression_wants_sync(const cairn_compression *compression)
{
    return compression->goal != CAIRN_WRITE_SMALLEST && compression->written_bytes >= FIRST_SYNC_BYTES &&
           compression->written_bytes >= SYNC_GROWTH * compression->synced_bytes;
}

void cairn_compression_synced(cairn_compression *compression, double seconds)
{
    compression->sync_cost = seconds / (double)(compression->written_bytes - compression->synced_bytes);
    compression->synced_bytes = compression->written_bytes;
    compression->skip_left = 0;
}

/* RFC 8878, 3.1.1. */
size_t cairn_plain_frame(char *frame, const char *data, uint32_t bytes)
{
    enum { SINGLE_SEGMENT_WITH_SIZE = 0xa0, BLOCK_HEADER_BYTES = 3 };
    const uint32_t magic = ZSTD_MAGICNUMBER;
    size_t at = sizeof magic;

    memcpy(frame, &magic, sizeof magic);
    frame[at++] = (char)SINGLE_SEGMENT_WITH_SIZE;
    memcpy(frame + at, &bytes, sizeof bytes);
    at += sizeof bytes;
    for (uint32_t done = 0; done < bytes;) {
        const uint32_t length = bytes - done < ZSTD_BLOCKSIZE_MAX ? bytes - done : ZSTD_BLOCKSIZE_MAX;
        const uint32_t header = (length << 3U) | (done + length == bytes); /* type 0, and whether it is the last */

        memcpy(frame + at, &header, BLOCK_HEADER_BYTES);
        memcpy(frame + at + BLOCK_HEADER_BYTES, data + done, length);
        at += BLOCK_HEADER_BYTES + length;
        done += length;
    }
    return at;
}
