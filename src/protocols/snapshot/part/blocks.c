#include "protocols/snapshot/part/blocks.h"

#include "foundation/base/array.h"

#define PAGE_BYTES       4096 /* of images; and the block of a short array */
#define LONG_BLOCK_BYTES ((uint32_t)64 << 10)
#define LONG_ARRAY_BYTES ((uint64_t)4 << 20)
#define PAGES_MIN        4
#define PAGES_MAX        (CAIRN_BLOCK_BYTES_MAX / PAGE_BYTES)
#define PAGES_PER_END    16 /* one page in so many ends a block */
#define SAMPLES          32
#define SAMPLED_MIN      256 /* blocks */
#define RUNS_MIN         32
#define RUNS_MAX         8192
#define BYTES_PER_RUN    ((uint64_t)512 << 10)

uint32_t cairn_array_block_bytes(uint64_t state_bytes)
{
    return state_bytes < LONG_ARRAY_BYTES ? PAGE_BYTES : LONG_BLOCK_BYTES;
}

bool cairn_array_is_divided(uint64_t state_bytes)
{
    return state_bytes > PAGE_BYTES;
}

size_t cairn_blocks_run_end(const cairn_blocks *blocks, size_t first)
{
    const cairn_block *items = blocks->items;
    size_t end = first + 1;

    while (end < blocks->count && items[end].older == items[first].older &&
           (items[end].older == 0 || items[end].slot == items[end - 1].slot + 1)) {
        end++;
    }
    return end;
}

static bool is_set(const atomic_bool *flag)
{
    return flag != NULL && atomic_load_explicit(flag, memory_order_relaxed);
}

static bool is_same(const cairn_block *a, const cairn_block *b)
{
    return a->bytes == b->bytes && cairn_digest_equal(a->digest, b->digest);
}

static void take_over(cairn_block *block, const cairn_block *old, const cairn_block_base *base)
{
    *block = *old;
    block->older = old->older != 0 ? old->older : base->number;
}

/* ---------------------------------------------------------------- arrays */

/* Hashes block i, and compares it with the base's. */
static bool is_unchanged(const cairn_blocks *blocks, const cairn_state *state, const cairn_block_base *base, size_t i)
{
    cairn_block *block = &blocks->items[i];

    block->digest = cairn_digest_of((const char *)state->data + (i * blocks->items[0].bytes), block->bytes);
    return i < base->blocks->count && is_same(block, &base->blocks->items[i]);
}

/* An array that has changed throughout is hashed while it is written, which overlaps with the disk.
 * The samples are spread by the golden ratio, so that no regular pattern of changes hits them all. */
static bool seems_all_changed(const cairn_blocks *blocks, const cairn_state *state, const cairn_block_base *base)
{
    if (blocks->count < SAMPLED_MIN) {
        return false;
    }
    for (uint64_t i = 1; i <= SAMPLES; i++) {
        const uint64_t fraction = (i * UINT64_C(0x9e3779b97f4a7c15)) >> 32;

        if (is_unchanged(blocks, state, base, (size_t)((fraction * blocks->count) >> 32))) {
            return false;
        }
    }
    return true;
}

/* Each run is a mapping of a virtual dataset. While there are too many, the shortest runs in older
 * files are written again, which joins them to their neighbours in this one. */
static void limit_runs(const cairn_blocks *blocks, uint64_t state_bytes)
{
    const uint64_t wanted = RUNS_MIN + (state_bytes / BYTES_PER_RUN);
    const uint64_t limit = wanted < RUNS_MAX ? wanted : RUNS_MAX;
    cairn_block *items = blocks->items;
    size_t runs = 0;

    for (size_t i = 0; i < blocks->count; i = cairn_blocks_run_end(blocks, i)) {
        runs++;
    }
    for (size_t longest = 1; runs > limit; longest += 1 + (longest / 4)) {
        for (size_t first = 0, end = 0; first < blocks->count && runs > limit; first = end) {
            end = cairn_blocks_run_end(blocks, first);
            if (items[first].older == 0 || end - first > longest) {
                continue;
            }
            runs -= first > 0 && items[first - 1].older == 0;
            runs -= end < blocks->count && items[end].older == 0;
            for (size_t i = first; i < end; i++) {
                items[i].older = 0;
            }
        }
    }
}

static bool has_same_blocks(const cairn_state *a, const cairn_state *b)
{
    return a->type == b->type && cairn_array_is_divided(a->bytes) && cairn_array_is_divided(b->bytes) &&
           cairn_array_block_bytes(a->bytes) == cairn_array_block_bytes(b->bytes);
}

static cairn_status divide_array(cairn_blocks *blocks, const cairn_state *state, const cairn_block_base *base,
                                 const atomic_bool *unwanted)
{
    const uint32_t block_bytes = cairn_array_block_bytes(state->bytes);
    const size_t count = (size_t)((state->bytes + block_bytes - 1) / block_bytes);

    blocks->items = calloc(count + 1, sizeof *blocks->items);
    if (blocks->items == NULL) {
        return CAIRN_E_NOMEM;
    }
    blocks->count = count;
    for (size_t i = 0; i < count; i++) {
        const uint32_t bytes = i + 1 < count ? block_bytes : (uint32_t)(state->bytes - (i * block_bytes));

        blocks->items[i] = (cairn_block){.bytes = bytes, .stored_bytes = bytes};
    }
    if (base == NULL || !has_same_blocks(state, base->state) || seems_all_changed(blocks, state, base)) {
        return CAIRN_OK;
    }
    for (size_t i = 0; i < count; i++) {
        if (is_set(unwanted)) {
            return CAIRN_E_STOPPED;
        }
        if (is_unchanged(blocks, state, base, i)) {
            take_over(&blocks->items[i], &base->blocks->items[i], base);
        }
    }
    blocks->is_hashed = true;
    limit_runs(blocks, state->bytes);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- images */

/* The pages of a process are the last section of its image (image/format.h), so they are counted
 * from the end, and only the first one can be short. A block's digest is that of its pages' digests,
 * so that each byte is hashed once. With `may_end` the block ends where its contents say. */
static cairn_block hash_pages(const char *data, uint64_t left, bool may_end)
{
    cairn_digest pages[PAGES_MAX];
    size_t count = 0;
    uint32_t bytes = 0;

    while (bytes < left && count < PAGES_MAX) {
        const uint32_t page_bytes = (uint32_t)((left - bytes - 1) % PAGE_BYTES) + 1;

        pages[count++] = cairn_digest_of(data + bytes, page_bytes);
        bytes += page_bytes;
        if (may_end && count >= PAGES_MIN && pages[count - 1].low % PAGES_PER_END == 0) {
            break;
        }
    }
    return (cairn_block){.digest = cairn_digest_of(pages, count * sizeof *pages), .bytes = bytes};
}

cairn_digest cairn_image_block_digest(const char *data, size_t bytes)
{
    return hash_pages(data, bytes, false).digest;
}

static int by_digest(const void *left, const void *right)
{
    return memcmp(&((const cairn_block *)left)->digest, &((const cairn_block *)right)->digest, sizeof(cairn_digest));
}

static cairn_status match_image(const cairn_blocks *blocks, const cairn_block_base *base)
{
    const size_t count = base->blocks->count;
    cairn_block *sorted = calloc(count + 1, sizeof *sorted);

    if (sorted == NULL) {
        return CAIRN_E_NOMEM;
    }
    memcpy(sorted, base->blocks->items, count * sizeof *sorted);
    qsort(sorted, count, sizeof *sorted, by_digest);
    for (size_t i = 0; i < blocks->count; i++) {
        const cairn_block *old = bsearch(&blocks->items[i], sorted, count, sizeof *sorted, by_digest);

        if (old != NULL && is_same(old, &blocks->items[i])) {
            take_over(&blocks->items[i], old, base);
        }
    }
    free(sorted);
    return CAIRN_OK;
}

static cairn_status divide_image(cairn_blocks *blocks, const cairn_state *state, const cairn_block_base *base,
                                 const atomic_bool *unwanted)
{
    size_t capacity = 0;

    for (uint64_t at = 0; at < state->bytes;) {
        if (is_set(unwanted)) {
            return CAIRN_E_STOPPED;
        }
        const cairn_block block = hash_pages((const char *)state->data + at, state->bytes - at, true);

        if (!CAIRN_RESERVE(blocks->items, capacity, blocks->count + 1)) {
            return CAIRN_E_NOMEM;
        }
        blocks->items[blocks->count++] = block;
        at += block.bytes;
    }
    blocks->is_hashed = true;
    return base != NULL ? match_image(blocks, base) : CAIRN_OK;
}

cairn_status cairn_blocks_make(cairn_blocks *blocks, const cairn_state *state, const cairn_block_base *base,
                               const atomic_bool *unwanted)
{
    const bool is_image = state->kind == CAIRN_STATE_CAPTURED;

    *blocks = (cairn_blocks){0};
    if (base != NULL && is_image != (base->state->kind == CAIRN_STATE_CAPTURED)) {
        base = NULL;
    }
    return is_image ? divide_image(blocks, state, base, unwanted) : divide_array(blocks, state, base, unwanted);
}
