/* Packed events: any come back as they were, with and without vectors, and nothing else is taken for
 * some. */
#include "protocols/trace/packed.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

#define EVENTS    5000
#define PROCESSES 5

static uint64_t draw(uint64_t below)
{
    static uint64_t seed = 88172645463325252U;

    seed ^= seed << 13;
    seed ^= seed >> 7;
    seed ^= seed << 17;
    return below == 0 ? seed : seed % below;
}

/* Mostly what comes next, and sometimes anything. */
static cairn_trace_event next_event(const cairn_trace_event *last)
{
    bool wild = draw(20) == 0;

    return (cairn_trace_event){.lamport = wild ? draw(0) : last->lamport + draw(4),
                               .time = last->time + draw(wild ? 1000000 : 300),
                               .number = (uint32_t)(wild ? draw(0) : last->number + draw(2)),
                               .peer = (uint16_t)(wild ? draw(0) : draw(PROCESSES)),
                               .kind = (uint8_t)(1 + draw(TRACE_KINDS - 1)),
                               .stream = (uint8_t)draw(3)};
}

typedef struct piece {
    cairn_trace_event events[EVENTS];
    uint64_t vectors[EVENTS][PROCESSES];
    uint32_t count;
    uint8_t bytes[EVENTS * (PACKED_EVENT_MOST + PROCESSES * PACKED_ENTRY_MOST)];
    size_t length;
} piece;

static void pack(piece *p, uint64_t first, bool vectors)
{
    const cairn_trace_piece head = {.first = first, .steps = 1000, .time = 1000};
    cairn_trace_packer k = {.processes = PROCESSES, .vector = vectors ? malloc(PROCESSES * sizeof(uint64_t)) : NULL};
    cairn_trace_event last = {.time = head.steps};
    uint8_t *to = p->bytes + sizeof head;

    memcpy(p->bytes, &head, sizeof head);
    cairn_trace_packer_begin(&k, head.steps);
    for (uint32_t i = 0; i < EVENTS; i++) {
        uint8_t *begun = to;

        p->events[i] = last = next_event(&last);
        for (uint32_t j = 0; j < PROCESSES; j++) {
            p->vectors[i][j] = draw(3) > 0 && i > 0 ? p->vectors[i - 1][j] : draw(draw(2) * 1000);
        }
        to = cairn_trace_pack(&k, to, &last, p->vectors[i]);
        CU_ASSERT_TRUE((size_t)(to - begun) <= cairn_trace_event_most(PROCESSES, vectors));
    }
    p->count = EVENTS;
    p->length = (size_t)(to - p->bytes);
    free(k.vector);
}

static void check(bool vectors)
{
    static piece p;
    const cairn_trace_piece until = {.steps = UINT64_C(1) << 40, .time = UINT64_C(1) << 40}; /* 1 ns a step */
    cairn_trace_packer k = {.processes = PROCESSES, .vector = vectors ? malloc(PROCESSES * sizeof(uint64_t)) : NULL};
    cairn_trace_unpacked all = {0};
    uint32_t wrong = 0;

    for (uint64_t round = 0; round < 3; round++) {
        pack(&p, 7 + round * EVENTS, vectors);
        CU_ASSERT_EQUAL_FATAL(cairn_trace_unpack(&all, &k, p.bytes, p.length, &until), UNPACKED);
        CU_ASSERT_EQUAL_FATAL(all.count, (round + 1) * EVENTS);
        for (uint32_t i = 0; i < EVENTS; i++) {
            uint64_t at = round * EVENTS + i;

            wrong += memcmp(&all.events[at], &p.events[i], sizeof p.events[i]) != 0;
            wrong += vectors && memcmp(&all.vectors[at * PROCESSES], p.vectors[i], sizeof p.vectors[i]) != 0;
        }
    }
    CU_ASSERT_EQUAL(wrong, 0);
    CU_ASSERT_EQUAL(all.first, 7);
    /* A piece that does not follow was never written. */
    CU_ASSERT_EQUAL(cairn_trace_unpack(&all, &k, p.bytes, p.length, &until), UNPACKED_GAP);
    CU_ASSERT_EQUAL(all.count, 3 * EVENTS);
    free(all.events);
    free(all.vectors);
    free(k.vector);
}

static void events_come_back(void)
{
    check(false);
}

static void vectors_come_back(void)
{
    check(true);
}

/* Any bytes are refused, or some events: nothing is read or written outside. */
static void damage_is_noticed(void)
{
    static piece p;
    const cairn_trace_piece until = {.steps = 5000, .time = 5000};
    uint64_t storage[PROCESSES];
    cairn_trace_packer k = {.processes = PROCESSES, .vector = storage};
    uint32_t noticed = 0;

    pack(&p, 0, true);
    for (uint32_t round = 0; round < 200; round++) {
        size_t length = sizeof(cairn_trace_piece) + draw(3000);
        uint8_t *some = malloc(length); /* so that a tool sees what goes beyond */
        cairn_trace_unpacked all = {0};

        CU_ASSERT_PTR_NOT_NULL_FATAL(some);
        memcpy(some, p.bytes, length);
        for (uint64_t i = draw(4); i > 0 && length > 100; i--) {
            some[sizeof(cairn_trace_piece) + draw(length - sizeof(cairn_trace_piece))] = (uint8_t)draw(256);
        }
        noticed += cairn_trace_unpack(&all, &k, some, length, &until) == UNPACKED_DAMAGE;
        free(all.events);
        free(all.vectors);
        free(some);
    }
    CU_ASSERT_TRUE(noticed > 100);
    CU_ASSERT_EQUAL(cairn_trace_unpack(&(cairn_trace_unpacked){0}, &k, p.bytes, 3, &until), UNPACKED_DAMAGE);
}

static void usual_events_are_short(void)
{
    cairn_trace_packer k = {.processes = 2};
    uint8_t bytes[100 * PACKED_EVENT_MOST];
    uint8_t *to = bytes;

    cairn_trace_packer_begin(&k, 0);
    for (uint32_t i = 0; i < 50; i++) { /* ping-pong */
        const uint64_t at = (uint64_t)4 * i;

        to = cairn_trace_pack(&k, to, &(cairn_trace_event){at + 1, at * 50, i + 1, 1, TRACE_SEND, 0}, NULL);
        to = cairn_trace_pack(&k, to, &(cairn_trace_event){at + 4, at * 50 + 99, i + 1, 1, TRACE_RECEIVE, 0}, NULL);
    }
    CU_ASSERT_TRUE(to - bytes <= 100 * 3);
}

int main(void)
{
    static const unit_test tests[] = {{"events come back", events_come_back},
                                      {"vectors come back", vectors_come_back},
                                      {"damage is noticed", damage_is_noticed},
                                      {"usual events are short", usual_events_are_short}};

    return unit_main("trace_packed", tests, sizeof tests / sizeof tests[0]);
}
