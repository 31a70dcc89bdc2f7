/* Goal: an image is compressed where that saves time, and otherwise written at the disk's speed.
 * Method: the decisions are run against a model of a disk and a compressor, with a clock of its
 * own. */
#include "protocols/snapshot/part/compression.h"
#include "support/unit.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#define MIB         1048576.0
#define BLOCK_BYTES ((size_t)256 << 10)
#define AHEAD_BYTES (6 * MIB) /* that a writer may be ahead of the disk */
#define CACHE_SPEED 4000.0

/* A stretch of an image. Speeds are in MiB/s. */
typedef struct stretch {
    double mib, ratio, compressor, disk;
} stretch;

typedef struct model {
    cairn_compression compression;
    double now, disk_done;
    double flush_seconds, unflushed; /* for each MiB in a cache of the disk; and how many it has */
} model;

typedef struct result {
    double seconds, mib;
} result;

static result write_stretch(model *m, stretch s)
{
    const double began = m->now;
    const double block_seconds = (double)BLOCK_BYTES / MIB / s.compressor;
    double total = 0.0;

    for (size_t at = 0; (double)at < s.mib * MIB; at += BLOCK_BYTES) {
        size_t stored = BLOCK_BYTES;

        if (cairn_compression_tries(&m->compression, BLOCK_BYTES)) {
            stored = (size_t)((double)BLOCK_BYTES * s.ratio);
            m->now += block_seconds;
            cairn_compression_tried(&m->compression, BLOCK_BYTES, stored, block_seconds);
        }
        const double before = m->now;
        const double mib = (double)stored / MIB;

        m->now += mib / CACHE_SPEED;
        m->disk_done = fmax(m->disk_done, m->now) + (mib / s.disk);
        m->now = fmax(m->now, m->disk_done - (AHEAD_BYTES / MIB / s.disk));
        cairn_compression_wrote(&m->compression, stored, before, m->now);
        total += mib;
        m->unflushed += mib;
        if (cairn_compression_wants_sync(&m->compression)) {
            m->disk_done += m->unflushed * m->flush_seconds;
            cairn_compression_synced(&m->compression, m->disk_done - m->now);
            m->now = m->disk_done;
            m->unflushed = 0.0;
        }
    }
    return (result){m->disk_done - began, total};
}

static result write_image(cairn_write_goal goal, stretch s)
{
    return write_stretch(&(model){.compression = {.goal = goal}}, s);
}

static void never_slower_than_the_disk(void)
{
    static const double ratios[] = {0.01, 0.1, 0.3, 0.5, 0.7, 0.94, 1.0};
    static const double speeds[] = {20, 100, 200, 500, 2000};

    for (size_t i = 0; i < sizeof ratios / sizeof *ratios; i++) {
        for (size_t j = 0; j < sizeof speeds / sizeof *speeds; j++) {
            const stretch s = {2000, ratios[i], ratios[i] < 0.2 ? 1200 : 300, speeds[j]};
            const double plain = s.mib / s.disk;

            CU_ASSERT_TRUE(write_image(CAIRN_WRITE_FASTEST, s).seconds < 1.15 * plain);
            CU_ASSERT_TRUE(s.ratio < 0.25 || write_image(CAIRN_WRITE_BALANCED, s).seconds < 1.15 * plain);
        }
    }
}

static void compressed_where_it_pays(void)
{
    CU_ASSERT_TRUE(write_image(CAIRN_WRITE_FASTEST, (stretch){2000, 0.5, 300, 50}).mib < 1010);
    CU_ASSERT_TRUE(write_image(CAIRN_WRITE_FASTEST, (stretch){2000, 0.94, 300, 10}).mib < 1890);
    CU_ASSERT_TRUE(write_image(CAIRN_WRITE_FASTEST, (stretch){2000, 0.1, 1200, 500}).mib < 600);
    CU_ASSERT_TRUE(write_image(CAIRN_WRITE_BALANCED, (stretch){2000, 0.2, 600, 2000}).mib < 401);
    CU_ASSERT_TRUE(write_image(CAIRN_WRITE_SMALLEST, (stretch){2000, 0.94, 300, 2000}).mib < 1881);
}

static void a_slow_disk_behind_a_fast_cache(void)
{
    model m = {.compression = {.goal = CAIRN_WRITE_FASTEST}, .flush_seconds = 1.0 / 50};

    CU_ASSERT_TRUE(write_stretch(&m, (stretch){2000, 0.5, 300, 2000}).mib < 1050);
}

static void changes_are_followed(void)
{
    model m = {.compression = {.goal = CAIRN_WRITE_BALANCED}};

    CU_ASSERT_TRUE(write_stretch(&m, (stretch){500, 0.5, 300, 1000}).mib > 450);
    CU_ASSERT_TRUE(write_stretch(&m, (stretch){500, 0.5, 300, 50}).mib < 285);
    CU_ASSERT_TRUE(write_stretch(&m, (stretch){500, 0.5, 300, 1000}).mib > 450);
    CU_ASSERT_TRUE(write_stretch(&m, (stretch){500, 0.0001, 5000, 1000}).mib < 65);
}

static void zstd_reads_plain_frames(void)
{
    static const uint32_t sizes[] = {1, 255, 4096, 131071, 131072, 131073, BLOCK_BYTES};
    static char data[BLOCK_BYTES];
    static char back[BLOCK_BYTES];
    static char frame[ZSTD_COMPRESSBOUND(BLOCK_BYTES)];

    for (size_t i = 0; i < sizeof data; i++) {
        data[i] = (char)(i % 251);
    }
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        const size_t stored = cairn_plain_frame(frame, data, sizes[i]);

        CU_ASSERT_TRUE(stored <= ZSTD_compressBound(sizes[i]));
        CU_ASSERT_EQUAL(ZSTD_decompress(back, sizes[i], frame, stored), sizes[i]);
        CU_ASSERT_EQUAL(memcmp(back, data, sizes[i]), 0);
    }
}

UNIT_MAIN("compression", {"never slower than the disk", never_slower_than_the_disk},
          {"compressed where it pays", compressed_where_it_pays},
          {"a slow disk behind a fast cache", a_slow_disk_behind_a_fast_cache},
          {"changes are followed", changes_are_followed}, {"zstd reads plain frames", zstd_reads_plain_frames})
