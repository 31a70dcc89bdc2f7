/* Goal: what one process writes into a lane the other reads, whole and in order, however full it is.
 * Method: both ends in one process, by turns and by two threads; frames of all lengths. */
#include "rank/channel/lane.h"

#include "support/unit.h"

#include <pthread.h>
#include <sched.h>
#include <stdlib.h>

#define LONGEST 1000U
#define FRAMES  20000U

static const lane_shape shape = {.lines = 8, .bodies = 4096, .reserved = 2048};
static void *memory;
static lane_end writer, reader;

static void begin(void)
{
    free(memory);
    memory = aligned_alloc(LANE_LINE, lane_bytes(shape));
    CU_ASSERT_PTR_NOT_NULL_FATAL(memory);
    memset(memory, 0, lane_bytes(shape));
    writer = reader = lane_open(memory, shape);
}

/* Of frame k: some have no more than the envelope, some fit its line. */
static size_t length_of(uint32_t k)
{
    const uint32_t mixed = k * 2654435761U >> 7;

    return k % 3 == 0 ? mixed % (LANE_SMALL + 2) : mixed % (LONGEST + 1);
}

static void fill(unsigned char *bytes, uint32_t k)
{
    for (size_t i = 0; i < length_of(k); i++) {
        bytes[i] = (unsigned char)(k + i * 7);
    }
}

/* In two pieces, as a vector clock and a payload are. */
static bool write_frame(uint32_t k, bool last)
{
    const cairn_envelope e = {.sequence = k, .bytes = length_of(k)};
    const size_t first = length_of(k) / 16 * 8;
    unsigned char bytes[LONGEST];

    fill(bytes, k);
    return lane_put(&writer, &e, bytes, first, bytes + first, length_of(k) - first, last);
}

/* 0: none was there. 1: it was frame k. -1: it was another one, or not whole. */
static int read_frame(uint32_t k)
{
    const lane_line *line = lane_look(&reader);
    unsigned char bytes[LONGEST];
    int found = 1;

    if (line == NULL) {
        return 0;
    }
    fill(bytes, k);
    if (line->envelope.sequence != k || line->envelope.bytes != length_of(k) ||
        memcmp(lane_rest(&reader, line, length_of(k)), bytes, length_of(k)) != 0) {
        found = -1;
    }
    lane_take(&reader, length_of(k));
    return found;
}

static void frames_come_in_order_through_a_full_lane(void)
{
    uint32_t written = 0;
    uint32_t wrong = 0;

    begin();
    CU_ASSERT_EQUAL(read_frame(0), 0);
    for (uint32_t k = 0; k < FRAMES; k++) {
        while (write_frame(written, false)) {
            written++;
        }
        wrong += read_frame(k) != 1;
    }
    CU_ASSERT_EQUAL(wrong, 0);
    CU_ASSERT_TRUE(written > FRAMES);
}

/* A process that sleeps is told that it is lost, though it has taken nothing for long. */
static void the_last_frame_has_room(void)
{
    for (uint32_t first = 0; first < 50; first++) {
        uint32_t written = first;

        begin();
        while (write_frame(written, false)) {
            written++;
        }
        CU_ASSERT_TRUE(write_frame(written, true));
        for (uint32_t k = first; k <= written; k++) {
            CU_ASSERT_EQUAL(read_frame(k), 1);
        }
        CU_ASSERT_EQUAL(read_frame(written + 1), 0);
    }
}

static void the_numbers_of_frames_go_round(void)
{
    uint32_t wrong = 0;

    begin();
    writer.frames = reader.frames = UINT32_MAX - 20;
    writer.at = reader.at = UINT32_MAX / 4096 * 4096 - 4096;
    writer.taken = (uint64_t)writer.at << 32 | writer.frames;
    atomic_store(&writer.lane->taken, writer.taken);
    for (uint32_t k = 0; k < 1000; k++) {
        wrong += !write_frame(k, false) || read_frame(k) != 1;
    }
    CU_ASSERT_EQUAL(wrong, 0);
}

static void *write_all(void *unused)
{
    for (uint32_t k = 0; k < FRAMES; k++) {
        while (!write_frame(k, false)) {
            (void)sched_yield();
        }
    }
    return unused;
}

static void two_threads_agree(void)
{
    pthread_t other;
    uint32_t wrong = 0;
    int found;

    begin();
    CU_ASSERT_EQUAL_FATAL(pthread_create(&other, NULL, write_all, NULL), 0);
    for (uint32_t k = 0; k < FRAMES; k++) {
        while ((found = read_frame(k)) == 0) {
            (void)sched_yield();
        }
        wrong += found != 1;
    }
    (void)pthread_join(other, NULL);
    CU_ASSERT_EQUAL(wrong, 0);
}

UNIT_MAIN("lane", {"frames come in order through a full lane", frames_come_in_order_through_a_full_lane},
          {"the last frame has room", the_last_frame_has_room},
          {"the numbers of frames go round", the_numbers_of_frames_go_round}, {"two threads agree", two_threads_agree})
