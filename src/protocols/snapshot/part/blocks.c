#include "protocols/snapshot/part/blocks.h"

#include "foundation/base/array.h"
#include "foundation/base/xxh3.h"

#define PAGE_BYTES       4096 /* of images; and the block of a short array */
#define LONG_BLOCK_BYTES ((uint32_t)64 << 10)
#define LONG_ARRAY_BYTES ((uint64_t)4 << 20)
#define PAGES_MIN        4
#define PAGES_MAX        (CAIRN_BLOCK_BYTES_MAX / PAGE_BYTES)
#define PAGES_PER_END    16 /* one page in so many ends a block */
#define VIEW_BYTES       ((uint64_t)1 << 20)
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

bool cairn_block_is_intact(const cairn_state *state, const cairn_block *block, const char *stored)
{
    return state->kind == CAIRN_STATE_CAPTURED
               ? XXH3_64bits(stored, block->stored_bytes) == block->frame_check
               : cairn_digest_equal(cairn_digest_of(stored, block->bytes), block->digest);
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

/* One state on its way into blocks. After the first error, `status` stays. */
typedef struct division {
    cairn_blocks *blocks;
    cairn_pieces pieces;
    const cairn_block_base *base;
    const atomic_bool *unwanted;
    cairn_status status;
    cairn_error *error;
} division;

/* NULL after an error. */
static const char *view(division *d, uint64_t offset, size_t bytes)
{
    const char *piece = NULL;

    if (d->status == CAIRN_OK) {
        d->status =
            is_set(d->unwanted) ? CAIRN_E_STOPPED : cairn_pieces_view(&d->pieces, offset, bytes, &piece, d->error);
    }
    return d->status == CAIRN_OK ? piece : NULL;
}

static void divide_evenly(division *d, uint32_t block_bytes)
{
    const uint64_t state_bytes = d->pieces.bytes;
    const size_t count = (size_t)((state_bytes + block_bytes - 1) / block_bytes);

    d->blocks->items = calloc(count + 1, sizeof *d->blocks->items);
    if (d->blocks->items == NULL) {
        d->status = CAIRN_E_NOMEM;
        return;
    }
    d->blocks->count = count;
    for (size_t i = 0; i < count; i++) {
        const uint32_t bytes = i + 1 < count ? block_bytes : (uint32_t)(state_bytes - (i * block_bytes));

        d->blocks->items[i] = (cairn_block){.bytes = bytes, .stored_bytes = bytes};
    }
}

/* ---------------------------------------------------------------- arrays */

/* Hashes block i, and compares it with the base's. */
static bool is_unchanged(division *d, size_t i)
{
    cairn_block *block = &d->blocks->items[i];
    const char *data = view(d, i * d->blocks->items[0].bytes, block->bytes);

    if (data == NULL) {
        return false;
    }
    block->digest = cairn_digest_of(data, block->bytes);
    return i < d->base->blocks->count && is_same(block, &d->base->blocks->items[i]);
}

/* An array that has changed throughout is hashed while it is written, which overlaps with the disk.
 * The samples are spread by the golden ratio, so that no regular pattern of changes hits them all. */
static bool seems_all_changed(division *d)
{
    if (d->blocks->count < SAMPLED_MIN) {
        return false;
    }
    for (uint64_t i = 1; i <= SAMPLES; i++) {
        const uint64_t fraction = (i * UINT64_C(0x9e3779b97f4a7c15)) >> 32;

        if (is_unchanged(d, (size_t)((fraction * d->blocks->count) >> 32))) {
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

static void divide_array(division *d, const cairn_state *state)
{
    cairn_blocks *blocks = d->blocks;

    divide_evenly(d, cairn_array_block_bytes(state->bytes));
    if (d->base == NULL || !has_same_blocks(state, d->base->state) || seems_all_changed(d)) {
        return;
    }
    for (size_t i = 0; d->status == CAIRN_OK && i < blocks->count; i++) {
        if (is_unchanged(d, i)) {
            take_over(&blocks->items[i], &d->base->blocks->items[i], d->base);
        }
    }
    blocks->is_hashed = true;
    limit_runs(blocks, state->bytes);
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

static void match_image(const cairn_blocks *blocks, const cairn_block_base *base)
{
    cairn_block *sorted = base->blocks->items;
    const size_t count = base->blocks->count;

    qsort(sorted, count, sizeof *sorted, by_digest);
    for (size_t i = 0; i < blocks->count; i++) {
        const cairn_block *old = bsearch(&blocks->items[i], sorted, count, sizeof *sorted, by_digest);

        if (old != NULL && is_same(old, &blocks->items[i])) {
            take_over(&blocks->items[i], old, base);
        }
    }
}

/* Takes the blocks that surely end within one view, and returns where the next one begins. */
static uint64_t divide_view(division *d, uint64_t at, size_t *capacity)
{
    cairn_blocks *blocks = d->blocks;
    const uint64_t total = d->pieces.bytes;
    const uint64_t end = total - at < VIEW_BYTES ? total : at + VIEW_BYTES;
    const char *data = view(d, at, (size_t)(end - at));

    while (data != NULL && at < end && (end == total || end - at >= CAIRN_BLOCK_BYTES_MAX)) {
        const cairn_block block = hash_pages(data, total - at, true);

        if (!CAIRN_RESERVE(blocks->items, *capacity, blocks->count + 1)) {
            d->status = CAIRN_E_NOMEM;
            break;
        }
        blocks->items[blocks->count++] = block;
        data += block.bytes;
        at += block.bytes;
    }
    return at;
}

static void divide_image(division *d)
{
    size_t capacity = 0;

    for (uint64_t at = 0; d->status == CAIRN_OK && at < d->pieces.bytes;) {
        at = divide_view(d, at, &capacity);
    }
    if (d->status == CAIRN_OK && d->base != NULL) {
        match_image(d->blocks, d->base);
    }
}

cairn_status cairn_blocks_make(cairn_blocks *blocks, const cairn_state *state, bool is_incremental,
                               const cairn_block_base *base, const atomic_bool *unwanted, cairn_error *error)
{
    const bool is_image = state->kind == CAIRN_STATE_CAPTURED;
    const bool is_alike = base != NULL && is_image == (base->state->kind == CAIRN_STATE_CAPTURED);
    division d = {blocks, cairn_pieces_of(state), is_alike ? base : NULL, unwanted, CAIRN_OK, error};

    *blocks = (cairn_blocks){0};
    if (!is_image) {
        divide_array(&d, state);
    } else if (is_incremental) {
        divide_image(&d);
    } else {
        divide_evenly(&d, CAIRN_BLOCK_BYTES_MAX);
    }
    cairn_pieces_end(&d.pieces);
    return d.status;
}
