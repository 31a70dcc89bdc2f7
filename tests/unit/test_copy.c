/* The copy of a cut: all, some or none of it; lost pages; and the arena within an allowance. */
#include "foundation/base/array.h"
#include "rank/runtime/allowance.h"
#include "rank/snapshot/copy/copy.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#ifndef MADV_PAGEOUT
#define MADV_PAGEOUT 21
#endif

#define MIB        ((size_t)1 << 20)
#define PIECE      ((size_t)300001) /* it meets no border */
#define STATES_MAX 5

/* ---------------------------------------------------------------- a feigned allowance */

static size_t allowed = SIZE_MAX;
static cairn_memory_supply supply = CAIRN_MEMORY_PLENTIFUL;

size_t cairn_allowance(size_t wanted, size_t present)
{
    (void)present;
    return wanted < allowed ? wanted : allowed;
}

size_t cairn_allowance_claim(void *memory, size_t present, size_t bytes, const atomic_bool *is_wanted)
{
    (void)is_wanted;
    memset((char *)memory + present, 0, bytes - present);
    return bytes;
}

cairn_memory_supply cairn_allowance_supply(void)
{
    return supply;
}

/* ---------------------------------------------------------------- a cut */

typedef struct bed {
    cairn_state states[STATES_MAX];
    char *live[STATES_MAX], *expected[STATES_MAX];
    size_t count;
    cairn_byte_source captured;
    uint64_t late_bytes;
    cairn_arena arena;
    cairn_copy *copy;
    int returns;
    uint64_t highest_read; /* of the captured state */
    bool loses_page;       /* while the last step is copied */
    bool fails;
} bed;

static bool is_scarce(void)
{
    return supply != CAIRN_MEMORY_PLENTIFUL;
}

static size_t page_bytes(void)
{
    return (size_t)sysconf(_SC_PAGESIZE);
}

/* What the kernel does to a page that was offered. */
static void lose_page(const bed *b, size_t at)
{
    CU_ASSERT_EQUAL(madvise(b->arena.data + (at / page_bytes() * page_bytes()), page_bytes(), MADV_DONTNEED), 0);
}

static const void *view_captured(void *context, uint64_t offset, size_t bytes, void *buffer, cairn_error *error)
{
    bed *b = context;

    if (b->fails) {
        (void)cairn_fail(error, CAIRN_E_PEER, "the program has ended");
        return NULL;
    }
    if (b->loses_page && offset + bytes == b->states[b->count - 1].bytes) {
        b->loses_page = false;
        lose_page(b, 0);
    }
    b->highest_read = offset + bytes > b->highest_read ? offset + bytes : b->highest_read;
    return memcpy(buffer, b->live[b->count - 1] + offset, bytes);
}

/* The program continues. */
static void returned(void *context)
{
    bed *b = context;

    b->returns++;
    for (size_t i = 0; i < b->count; i++) {
        memset(b->live[i], 0xee, b->states[i].bytes);
    }
}

static void add(bed *b, cairn_state_kind kind, size_t bytes)
{
    const size_t i = b->count++;

    b->live[i] = malloc(bytes + 1);
    b->expected[i] = malloc(bytes + 1);
    memset(b->live[i], 1 + (int)i, bytes);
    for (size_t at = 0; at < bytes; at += 61) {
        b->live[i][at] = (char)(at / 61);
    }
    b->captured = (cairn_byte_source){.view = view_captured, .context = b};
    b->states[i] = (cairn_state){.kind = kind, .bytes = bytes, .data = b->live[i]};
    b->states[i].source = kind == CAIRN_STATE_CAPTURED ? &b->captured : NULL;
}

static cairn_status take(bed *b, size_t allowance, cairn_memory_supply now)
{
    for (size_t i = 0; i < b->count; i++) {
        memcpy(b->expected[i], b->live[i], b->states[i].bytes);
    }
    allowed = allowance;
    supply = now;
    (void)cairn_arena_fit(&b->arena, cairn_copy_whole_bytes(b->states, b->count), NULL);
    return cairn_copy_take(&b->copy,
                           &(cairn_copy_order){.states = b->states,
                                               .state_count = b->count,
                                               .late_bytes = b->late_bytes,
                                               .arena = &b->arena,
                                               .is_memory_scarce = is_scarce,
                                               .returned = returned,
                                               .context = b},
                           NULL);
}

/* Reads a range as a writer does. CAIRN_E_CORRUPT: wrong bytes have been accepted. */
static cairn_status write_range(const bed *b, size_t i, uint64_t begin, uint64_t end)
{
    static char buffer[PIECE];
    const cairn_byte_source *source = b->states[i].source;
    cairn_error error;

    if (source == NULL) {
        return memcmp(b->states[i].data, b->expected[i], b->states[i].bytes) == 0 ? CAIRN_OK : CAIRN_E_CORRUPT;
    }
    for (uint64_t at = begin; at < end; at += PIECE) {
        const size_t bytes = end - at < PIECE ? end - at : PIECE;
        const void *data = source->view(source->context, at, bytes, buffer, &error);
        const bool is_right = data != NULL && memcmp(data, b->expected[i] + at, bytes) == 0;

        if (data == NULL || source->release(source->context, at + bytes, &error) != CAIRN_OK) {
            return error.status;
        }
        if (!is_right) {
            return CAIRN_E_CORRUPT;
        }
    }
    return CAIRN_OK;
}

static cairn_status write_all(const bed *b)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < b->count && status == CAIRN_OK; i++) {
        status = write_range(b, i, 0, b->states[i].bytes);
    }
    return status;
}

static size_t resident_bytes(const bed *b)
{
    static unsigned char pages[8192];
    size_t count = 0;

    CU_ASSERT_EQUAL(mincore(b->arena.data, b->arena.bytes, pages), 0);
    for (size_t i = 0; i * page_bytes() < b->arena.bytes; i++) {
        count += pages[i] & 1U;
    }
    return count * page_bytes();
}

static void clean_up(bed *b)
{
    cairn_copy_free(b->copy);
    CU_ASSERT_EQUAL(b->returns, b->copy != NULL);
    cairn_arena_shrink(&b->arena, 0);
    for (size_t i = 0; i < b->count; i++) {
        free(b->live[i]);
        free(b->expected[i]);
    }
}

/* ---------------------------------------------------------------- tests */

static void any_allowance(void)
{
    static const size_t sizes[] = {8, (3 * MIB) + 5, 0, 4097, MIB};
    static const size_t allowances[] = {0, 1, 64, 4096, MIB - 1, MIB, MIB + 4160, 3 * MIB, (4 * MIB) + 4224, SIZE_MAX};

    for (size_t k = 0; k < CAIRN_COUNT_OF(allowances); k++) {
        bed b = {0};

        for (size_t i = 0; i < CAIRN_COUNT_OF(sizes); i++) {
            add(&b, CAIRN_STATE_ARRAY, sizes[i]);
        }
        CU_ASSERT_EQUAL_FATAL(take(&b, allowances[k], CAIRN_MEMORY_PLENTIFUL), CAIRN_OK);
        const cairn_copy_status status = cairn_copy_get_status(b.copy);

        CU_ASSERT_EQUAL(status.copied_bytes + status.lent_bytes, (4 * MIB) + 4110);
        CU_ASSERT(status.copied_bytes <= allowances[k] && b.arena.bytes <= allowances[k]);
        CU_ASSERT(status.lent_bytes == 0 || status.copied_bytes + (2 * page_bytes()) > allowances[k]);
        CU_ASSERT_EQUAL(b.returns, allowances[k] == SIZE_MAX);
        CU_ASSERT_EQUAL(write_all(&b), CAIRN_OK);
        CU_ASSERT_EQUAL(b.returns, 1);
        clean_up(&b);
    }
}

static void waits_for_the_beginning_only(void)
{
    bed b = {0};

    add(&b, CAIRN_STATE_ARRAY, 12 * MIB);
    CU_ASSERT_EQUAL_FATAL(take(&b, 10 * MIB, CAIRN_MEMORY_PLENTIFUL), CAIRN_OK);
    CU_ASSERT_PTR_NULL(b.states[0].data);
    CU_ASSERT_EQUAL(write_range(&b, 0, 0, (2 * MIB) - 1), CAIRN_OK);
    CU_ASSERT_EQUAL(b.returns, 0);
    CU_ASSERT_EQUAL(write_range(&b, 0, (2 * MIB) - 1, 2 * MIB), CAIRN_OK);
    CU_ASSERT_EQUAL(b.returns, 1);
    CU_ASSERT_EQUAL(write_range(&b, 0, 2 * MIB, 10 * MIB), CAIRN_OK);
    CU_ASSERT(resident_bytes(&b) <= 4 * MIB); /* what is left, and the borders of huge pages */
    CU_ASSERT_EQUAL(write_range(&b, 0, 10 * MIB, 12 * MIB), CAIRN_OK);
    clean_up(&b);
}

static void revoked(void)
{
    bed b = {0};

    add(&b, CAIRN_STATE_ARRAY, MIB);
    CU_ASSERT_EQUAL_FATAL(take(&b, 0, CAIRN_MEMORY_PLENTIFUL), CAIRN_OK);
    CU_ASSERT_EQUAL(write_range(&b, 0, 0, PIECE), CAIRN_OK);
    cairn_copy_revoke(b.copy);
    CU_ASSERT_EQUAL(b.returns, 1);
    CU_ASSERT_EQUAL(write_range(&b, 0, PIECE, MIB), CAIRN_E_STOPPED);
    clean_up(&b);
}

static void late_bytes(void)
{
    static const size_t allowances[] = {64, MIB / 2, (2 * MIB), SIZE_MAX};

    for (size_t k = 0; k < CAIRN_COUNT_OF(allowances); k++) {
        bed b = {.late_bytes = MIB};

        add(&b, CAIRN_STATE_ARRAY, 16);
        add(&b, CAIRN_STATE_CAPTURED, 3 * MIB);
        CU_ASSERT_EQUAL_FATAL(take(&b, allowances[k], CAIRN_MEMORY_SUFFICIENT), CAIRN_OK);
        CU_ASSERT(b.highest_read <= 2 * MIB && b.returns == 0);
        b.live[0][1]++; /* arrays beside captured state are never lent */
        b.expected[1][(3 * MIB) - 1] = ++b.live[1][(3 * MIB) - 1];
        CU_ASSERT_EQUAL(cairn_copy_finish(b.copy, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL(b.returns, allowances[k] == SIZE_MAX);
        CU_ASSERT_EQUAL(write_all(&b), CAIRN_OK);
        clean_up(&b);
    }
}

static void program_ends(void)
{
    for (size_t allowance = 0; allowance <= MIB; allowance += MIB) {
        bed b = {.fails = true};

        add(&b, CAIRN_STATE_CAPTURED, MIB);
        const cairn_status status = take(&b, allowance, CAIRN_MEMORY_PLENTIFUL);

        CU_ASSERT_EQUAL(status == CAIRN_OK ? write_all(&b) : status, CAIRN_E_PEER);
        clean_up(&b);
    }
}

/* A page has one bit, in its first or last byte, or it has none. */
static void every_loss_is_noticed(void)
{
    const size_t page = page_bytes();
    const size_t bytes = (3 * MIB) + 1;
    const size_t ones[] = {0, page - 1, PIECE, (2 * MIB) - 1, 2 * MIB, bytes - 1};

    for (size_t k = 0; k <= 2 * CAIRN_COUNT_OF(ones); k++) {
        const bool is_harmless = k == 2 * CAIRN_COUNT_OF(ones);
        const size_t at = ones[k % CAIRN_COUNT_OF(ones)];
        bed b = {0};

        add(&b, CAIRN_STATE_ARRAY, bytes);
        memset(b.live[0], 0, bytes);
        b.live[0][at] = 1;
        /* Memory is scarce from the start, or only afterwards. */
        CU_ASSERT_EQUAL_FATAL(
            take(&b, SIZE_MAX, k < CAIRN_COUNT_OF(ones) ? CAIRN_MEMORY_SHORT : CAIRN_MEMORY_PLENTIFUL), CAIRN_OK);
        supply = CAIRN_MEMORY_SHORT;
        cairn_copy_offer(b.copy, k < CAIRN_COUNT_OF(ones) ? 0 : 4 * MIB);
        lose_page(&b, is_harmless ? MIB : at);
        CU_ASSERT_EQUAL(write_all(&b), is_harmless ? CAIRN_OK : CAIRN_E_NOMEM);
        CU_ASSERT_EQUAL(cairn_copy_get_status(b.copy).is_lost, !is_harmless);
        CU_ASSERT_EQUAL(cairn_copy_pin(b.copy), is_harmless);
        clean_up(&b);
    }
}

static void loss_during_the_copy(void)
{
    bed b = {.loses_page = true};

    add(&b, CAIRN_STATE_ARRAY, 16);
    add(&b, CAIRN_STATE_CAPTURED, 10 * MIB);
    CU_ASSERT_EQUAL_FATAL(take(&b, SIZE_MAX, CAIRN_MEMORY_SUFFICIENT), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_copy_get_status(b.copy).lent_bytes, 10 * MIB);
    CU_ASSERT_EQUAL(write_all(&b), CAIRN_OK);
    clean_up(&b);
}

/* MADV_PAGEOUT is the kernel's own reclaim, where it has that. */
static void reclaim(void)
{
    bed b = {0};

    add(&b, CAIRN_STATE_ARRAY, 6 * MIB);
    CU_ASSERT_EQUAL_FATAL(take(&b, SIZE_MAX, CAIRN_MEMORY_SUFFICIENT), CAIRN_OK);
    CU_ASSERT(cairn_copy_pin(b.copy));
    const bool can_reclaim = madvise(b.arena.data, b.arena.bytes, MADV_PAGEOUT) == 0;

    CU_ASSERT_EQUAL(memcmp(b.states[0].data, b.expected[0], 6 * MIB), 0);
    cairn_copy_offer(b.copy, 6 * MIB);
    (void)madvise(b.arena.data, b.arena.bytes, MADV_PAGEOUT);
    const bool is_reclaimed = can_reclaim && memcmp(b.states[0].data, b.expected[0], 6 * MIB) != 0;

    CU_ASSERT_EQUAL(write_all(&b), is_reclaimed ? CAIRN_E_NOMEM : CAIRN_OK);
    clean_up(&b);
}

/* Pages that the kernel has taken from an idle arena must be claimed again. */
static void idle_arena_with_holes(void)
{
    bed b = {0};

    allowed = SIZE_MAX;
    supply = CAIRN_MEMORY_SUFFICIENT;
    CU_ASSERT_EQUAL(cairn_arena_fit(&b.arena, 8 * MIB, NULL), 8 * MIB);
    lose_page(&b, 5 * MIB);
    allowed = 6 * MIB;
    CU_ASSERT_EQUAL(cairn_arena_fit(&b.arena, 8 * MIB, NULL), 6 * MIB);
    CU_ASSERT_EQUAL(resident_bytes(&b), 6 * MIB);
    clean_up(&b);
}

UNIT_MAIN("copy", {"any allowance", any_allowance}, {"waits for the beginning only", waits_for_the_beginning_only},
          {"revoked", revoked}, {"late bytes", late_bytes}, {"the program ends", program_ends},
          {"every loss is noticed", every_loss_is_noticed}, {"a loss during the copy", loss_during_the_copy},
          {"reclaim", reclaim}, {"an idle arena with holes", idle_arena_with_holes})
