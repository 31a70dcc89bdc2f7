/* Goal: whatever a stored lane or a stray store contains, nothing outside the lane is touched, and
 * what is accepted can be read to its end. tests/sim/lanes has the protocol. Method: valid lanes,
 * with random changes to their description or their bytes. */
#include "sim/chance.h"
#include "support/unit.h"
#include "transparent/port/stamped.h"

#include <stdlib.h>
#include <string.h>

#define SPAN 2048U

typedef struct stored {
    stamped_contents contents;
    char bytes[2 * SPAN];
} stored;

static chance numbers = 1;

static stamped_lane new_lane(void)
{
    const stamped_lane lane = {aligned_alloc(STAMPED_LINE, sizeof(stamped_control)), calloc(1, SPAN), SPAN};

    if (lane.control == NULL || lane.data == NULL) {
        abort();
    }
    memset(lane.control, 0, sizeof *lane.control);
    return lane;
}

static void free_lane(stamped_lane lane)
{
    free(lane.control);
    free(lane.data);
}

/* Returns the number of records, or -1 if they do not end at the head. */
static int count_records(const stamped_lane *lane)
{
    stamped_record record;
    int count = 0;

    for (uint32_t at = stamped_tail(lane); stamped_peek(lane, at, &record) == STAMPED_FOUND; at = record.end) {
        CU_ASSERT_FATAL(record.data >= lane->data && record.data + record.bytes <= lane->data + SPAN);
        CU_ASSERT_FATAL(++count <= (int)(SPAN / STAMPED_LINE));
    }
    return record.stage == STAMPED_EMPTY ? count : -1;
}

/* Returns how many records it has. */
static int make_stored(stored *out)
{
    static const char body[300] = "body";
    const stamped_lane lane = new_lane();
    stamped_writer writer = stamped_writer_open(lane, SPAN);
    stamped_record record;
    int count = 0;

    (void)stamped_stamp(lane.control, STAMPED_WRITER, 0);
    (void)stamped_stamp(lane.control, STAMPED_READER, 0);
    for (uint64_t steps = chance_below(&numbers, 60); steps > 0; steps--) {
        count += stamped_put(&writer, "head", 4, body, (uint32_t)chance_below(&numbers, sizeof body)) == STAMPED_DONE;
        if (chance_one_in(&numbers, 2) && stamped_peek(&lane, stamped_tail(&lane), &record) == STAMPED_FOUND) {
            stamped_release(&lane, record.end);
            count--;
        }
    }
    CU_ASSERT_FATAL(stamped_describe(&lane, stamped_tail(&lane), stamped_head(&lane), &out->contents));
    memcpy(out->bytes, lane.data + out->contents.tail, out->contents.first);
    memcpy(out->bytes + out->contents.first, lane.data, out->contents.second);
    free_lane(lane);
    return count;
}

static void restored_whole(void)
{
    static stored s;

    for (int i = 0; i < 500; i++) {
        const int count = make_stored(&s);
        const stamped_lane lane = new_lane();
        stamped_writer writer = stamped_writer_open(lane, SPAN);

        CU_ASSERT(stamped_restore(&lane, &s.contents, s.bytes) && count_records(&lane) == count);
        CU_ASSERT(stamped_put(&writer, "head", 4, NULL, 0) == STAMPED_SHUT);
        free_lane(lane);
    }
}

static void damaged(void)
{
    static stored s;
    int refused = 0;

    for (int i = 0; i < 5000; i++) {
        uint32_t *fields[] = {&s.contents.tail, &s.contents.head, &s.contents.first, &s.contents.second};
        const uint64_t values[] = {UINT64_MAX, 0, chance_below(&numbers, SPAN / STAMPED_LINE + 2) * STAMPED_LINE,
                                   chance_draw(&numbers)};
        const uint64_t value = values[chance_below(&numbers, 4)];
        const stamped_lane lane = new_lane();

        (void)make_stored(&s);
        if (chance_one_in(&numbers, 2)) {
            *fields[chance_below(&numbers, 4)] = (uint32_t)value;
        } else {
            memcpy(s.bytes + (chance_below(&numbers, 4) * STAMPED_LINE), &value, sizeof value);
        }
        const bool is_accepted = stamped_restore(&lane, &s.contents, s.bytes);

        CU_ASSERT(count_records(&lane) >= 0 || !is_accepted);
        refused += !is_accepted;
        free_lane(lane);
    }
    CU_ASSERT(refused > 2000);
}

UNIT_MAIN("stamped", {"restored whole", restored_whole}, {"damaged", damaged})
