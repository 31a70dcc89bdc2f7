#include "protocols/snapshot/part/blocks.h"

#include "foundation/base/array.h"
#include "foundation/base/meter.h"
#include "foundation/base/xxh3.h"

#define PAGE_BYTES       4096 /* of images, whatever the kernel's is; and the block of a short array */
#define LONG_BLOCK_BYTES ((uint32_t)64 << 10)
#define LONG_ARRAY_BYTES ((uint64_t)4 << 20)
#define PAGES_MAX        (CAIRN_BLOCK_BYTES_MAX / PAGE_BYTES)
#define SHARED_PAGES     4 /* in a block of an incremental image */
#define SHARED_BYTES     ((size_t)SHARED_PAGES * PAGE_BYTES)
#define WINDOW_PAGES     ((2 * SHARED_PAGES) - 1) /* so many hold a whole block, wherever it begins */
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

/* The load is relaxed, since a late answer only wastes work. */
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
    cairn_meter_add(CAIRN_METER_SAVED, block->bytes);
}

/* One state on its way into blocks. After the first error, `status` stays. */
typedef struct division {
    cairn_blocks *blocks;
    cairn_pieces pieces;
    const cairn_block_base *base;
    const atomic_bool *unwanted;
    cairn_status status;
    cairn_error *error;
    /* Of an image. */
    size_t capacity; /* of its blocks */
    uint32_t *known; /* a hash table of the base's blocks: their numbers, from 1 */
    size_t known_mask;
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

/* The short block of an image is its first, because its pages are counted from the end. */
static void divide_evenly(division *d, uint32_t block_bytes, bool is_image)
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
        const uint32_t bytes =
            i != (is_image ? 0 : count - 1) ? block_bytes : (uint32_t)(state_bytes - ((count - 1) * block_bytes));

        d->blocks->items[i] = (cairn_block){.bytes = bytes, .stored_bytes = bytes};
    }
}

/* A state that is not compared is hashed while it is written, which overlaps with the disk. The
 * samples are spread by the golden ratio, so that no regular pattern of changes hits them all. */
static bool is_worth_comparing(division *d, size_t count, bool (*is_unchanged)(division *d, size_t i))
{
    unsigned missing = d->base->needs_half ? SAMPLES / 2 : 1;

    if (count < SAMPLED_MIN) {
        return true;
    }
    for (uint64_t i = 1; i <= SAMPLES && missing > 0; i++) {
        const uint64_t fraction = (i * UINT64_C(0x9e3779b97f4a7c15)) >> 32;

        missing -= is_unchanged(d, (size_t)((fraction * count) >> 32));
    }
    return missing == 0;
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

    divide_evenly(d, cairn_array_block_bytes(state->bytes), false);
    if (d->base == NULL || !has_same_blocks(state, d->base->state) ||
        !is_worth_comparing(d, blocks->count, is_unchanged)) {
        return;
    }
    for (size_t i = 0; d->status == CAIRN_OK && i < blocks->count; i++) {
        if (is_unchanged(d, i)) {
            take_over(&blocks->items[i], &d->base->blocks->items[i], d->base);
        }
    }
    limit_runs(blocks, state->bytes);
}

/* ---------------------------------------------------------------- images */

/* The pages of a process are the end of its image (image/format.h), so they are counted from there,
 * and only the first one can be short. A block's digest is that of its pages' digests, so that a
 * block can be looked for at every page although each byte is hashed once. */
static cairn_block block_of(const cairn_digest *pages, size_t count, size_t bytes)
{
    return (cairn_block){.digest = cairn_digest_of(pages, count * sizeof *pages), .bytes = (uint32_t)bytes};
}

/* Returns their number. */
static size_t hash_pages(const char *data, size_t bytes, cairn_digest pages[static PAGES_MAX])
{
    size_t count = 0;

    for (size_t at = 0; at < bytes && count < PAGES_MAX;) {
        const size_t page_bytes = ((bytes - at - 1) % PAGE_BYTES) + 1;

        pages[count++] = cairn_digest_of(data + at, page_bytes);
        at += page_bytes;
    }
    return count;
}

cairn_digest cairn_image_block_digest(const char *data, size_t bytes)
{
    cairn_digest pages[PAGES_MAX];

    return block_of(pages, hash_pages(data, bytes, pages), bytes).digest;
}

/* The entry of the base's block with these contents, or the empty one where it would be. */
static uint32_t *entry_of(const division *d, const cairn_block *block)
{
    size_t at = (size_t)block->digest.low & d->known_mask;

    while (d->known[at] != 0 && !is_same(block, &d->base->blocks->items[d->known[at] - 1])) {
        at = (at + 1) & d->known_mask;
    }
    return &d->known[at];
}

static bool know_base(division *d)
{
    const cairn_blocks *old = d->base->blocks;
    size_t entries = 1;

    while (entries <= 2 * old->count) {
        entries *= 2;
    }
    d->known = old->count < UINT32_MAX ? calloc(entries, sizeof *d->known) : NULL;
    d->known_mask = entries - 1;
    for (size_t i = 0; d->known != NULL && i < old->count; i++) {
        *entry_of(d, &old->items[i]) = (uint32_t)i + 1;
    }
    return d->known != NULL;
}

static bool is_known(const division *d, const cairn_digest pages[static SHARED_PAGES])
{
    const cairn_block block = block_of(pages, SHARED_PAGES, SHARED_BYTES);

    return *entry_of(d, &block) != 0;
}

static bool has_known_block(division *d, size_t i)
{
    const size_t bytes = (size_t)WINDOW_PAGES * PAGE_BYTES;
    const char *data = view(d, (d->pieces.bytes % PAGE_BYTES) + (i * bytes), bytes);
    cairn_digest pages[PAGES_MAX];
    const size_t count = data != NULL ? hash_pages(data, bytes, pages) : 0;

    for (size_t first = 0; first + SHARED_PAGES <= count; first++) {
        if (is_known(d, &pages[first])) {
            return true;
        }
    }
    return false;
}

static void add_block(division *d, cairn_block block)
{
    cairn_blocks *blocks = d->blocks;
    const uint32_t known = *entry_of(d, &block);

    if (known != 0) {
        take_over(&block, &d->base->blocks->items[known - 1], d->base);
    }
    if (CAIRN_RESERVE(blocks->items, d->capacity, blocks->count + 1)) {
        blocks->items[blocks->count++] = block;
    } else {
        d->status = CAIRN_E_NOMEM;
    }
}

/* The newest pages, which belong to no block yet. */
typedef struct window {
    cairn_digest pages[WINDOW_PAGES];
    size_t count;
} window;

static void take_pages(division *d, window *w, size_t count)
{
    if (count > 0) {
        add_block(d, block_of(w->pages, count, count * PAGE_BYTES));
        w->count -= count;
        memmove(w->pages, &w->pages[count], w->count * sizeof *w->pages);
    }
}

static void add_page(division *d, window *w, cairn_digest page)
{
    w->pages[w->count++] = page;
    if (w->count >= SHARED_PAGES && is_known(d, &w->pages[w->count - SHARED_PAGES])) {
        take_pages(d, w, w->count - SHARED_PAGES);
        take_pages(d, w, SHARED_PAGES);
    } else if (w->count == WINDOW_PAGES) {
        take_pages(d, w, SHARED_PAGES);
    }
}

static void match_image(division *d)
{
    const uint64_t total = d->pieces.bytes;
    const size_t head = (size_t)(total % PAGE_BYTES);
    const char *data = head > 0 ? view(d, 0, head) : NULL;
    window w = {.count = 0};

    if (data != NULL) {
        add_block(d, (cairn_block){.digest = cairn_image_block_digest(data, head), .bytes = (uint32_t)head});
    }
    for (uint64_t at = head; d->status == CAIRN_OK && at < total; at += CAIRN_BLOCK_BYTES_MAX) {
        const size_t bytes = total - at < CAIRN_BLOCK_BYTES_MAX ? (size_t)(total - at) : CAIRN_BLOCK_BYTES_MAX;
        cairn_digest pages[PAGES_MAX];

        data = view(d, at, bytes);
        const size_t count = data != NULL ? hash_pages(data, bytes, pages) : 0;

        for (size_t i = 0; i < count; i++) {
            add_page(d, &w, pages[i]);
        }
    }
    take_pages(d, &w, w.count > SHARED_PAGES ? SHARED_PAGES : 0);
    take_pages(d, &w, w.count);
}

static void divide_image(division *d, bool is_incremental)
{
    const size_t windows = (size_t)(d->pieces.bytes / PAGE_BYTES / WINDOW_PAGES);

    if (d->base != NULL && !know_base(d)) {
        d->status = CAIRN_E_NOMEM;
    } else if (d->base != NULL && is_worth_comparing(d, windows, has_known_block)) {
        match_image(d);
    } else {
        divide_evenly(d, is_incremental ? SHARED_BYTES : CAIRN_BLOCK_BYTES_MAX, true);
    }
    free(d->known);
}

cairn_status cairn_blocks_make(cairn_blocks *blocks, const cairn_state *state, bool is_incremental,
                               const cairn_block_base *base, const atomic_bool *unwanted, cairn_error *error)
{
    const bool is_image = state->kind == CAIRN_STATE_CAPTURED;
    const bool is_alike = base != NULL && is_image == (base->state->kind == CAIRN_STATE_CAPTURED);
    division d = {.blocks = blocks,
                  .pieces = cairn_pieces_of(state),
                  .base = is_alike ? base : NULL,
                  .unwanted = unwanted,
                  .error = error};

    *blocks = (cairn_blocks){0};
    if (is_image) {
        divide_image(&d, is_incremental);
    } else {
        divide_array(&d, state);
    }
    cairn_pieces_end(&d.pieces);
    return d.status;
}
