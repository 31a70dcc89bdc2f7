/* The first step of writing a part of format 3: which blocks have changed, and how much they take. */
#include "protocols/snapshot/part/draft.h"

#include <inttypes.h>
#include <zstd.h>

static int by_name(const void *left, const void *right)
{
    return strcmp(((const cairn_state *)left)->name, ((const cairn_state *)right)->name);
}

/* The messages of one sender keep their order. */
static int by_sender(const void *left, const void *right)
{
    const cairn_in_flight *a = *(const cairn_in_flight *const *)left;
    const cairn_in_flight *b = *(const cairn_in_flight *const *)right;

    return a->from != b->from ? (a->from > b->from) - (a->from < b->from) : (a > b) - (a < b);
}

static bool copy_sorted(cairn_part_draft *draft, const cairn_part_contents *contents)
{
    cairn_stored_part *part = &draft->part;
    cairn_manifest *manifest = &part->manifest;
    const cairn_in_flight **order = calloc(contents->message_count + 1, sizeof(const cairn_in_flight *));

    manifest->head = *contents->head;
    manifest->states = calloc(contents->state_count + 1, sizeof *manifest->states);
    manifest->messages = calloc(contents->message_count + 1, sizeof *manifest->messages);
    part->blocks = calloc(contents->state_count + 1, sizeof *part->blocks);
    draft->order = calloc(contents->state_count + 1, sizeof *draft->order);
    if (order == NULL || draft->order == NULL || manifest->states == NULL || manifest->messages == NULL ||
        part->blocks == NULL) {
        free(order);
        return false;
    }
    manifest->state_count = contents->state_count;
    for (size_t i = 0; i < contents->state_count; i++) {
        manifest->states[i] = contents->states[i];
    }
    qsort(manifest->states, manifest->state_count, sizeof *manifest->states, by_name);
    for (size_t i = 0; i < contents->state_count; i++) {
        const cairn_state *sorted =
            bsearch(&contents->states[i], manifest->states, manifest->state_count, sizeof *sorted, by_name);

        draft->order[i] = (size_t)(sorted - manifest->states);
    }
    manifest->message_count = contents->message_count;
    for (size_t i = 0; i < contents->message_count; i++) {
        order[i] = &contents->messages[i];
    }
    qsort(order, contents->message_count, sizeof(const cairn_in_flight *), by_sender);
    for (size_t i = 0; i < contents->message_count; i++) {
        manifest->messages[i] = *order[i];
    }
    free(order);
    return true;
}

/* `base` has no states if there is none. */
static cairn_status make_blocks(cairn_stored_part *part, const cairn_stored_part *base, bool needs_half,
                                cairn_error *error)
{
    const cairn_manifest *old = &base->manifest;
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < part->manifest.state_count; i++) {
        const cairn_state *state = &part->manifest.states[i];
        cairn_block_base same = {.state = old->state_count == 0
                                              ? NULL
                                              : bsearch(state, old->states, old->state_count, sizeof *state, by_name)};

        if (same.state != NULL) {
            same.blocks = &base->blocks[same.state - old->states];
            same.number = (uint32_t)base->index->head.older_count + 1;
            same.needs_half = needs_half;
        }
        status = cairn_blocks_make(&part->blocks[i], state, part->is_incremental, same.state != NULL ? &same : NULL,
                                   part->manifest.head.unwanted, error);
    }
    return status;
}

/* A missing file is no damage here: it cannot be linked, so its blocks are written again anyway. */
static void scrub(const cairn_stored_part *part, const cairn_stored_part *base, const cairn_part_contents *contents)
{
    const size_t share = contents->scrub.index;
    const size_t shares = contents->scrub.count;
    cairn_status status = CAIRN_OK;
    cairn_error error;

    for (size_t i = 0; i < part->manifest.state_count && (status == CAIRN_OK || status == CAIRN_E_NOT_FOUND); i++) {
        const cairn_blocks *blocks = &part->blocks[i];
        const size_t first = blocks->count * share / shares;
        const size_t end = blocks->count * (share + 1) / shares;

        status =
            cairn_stored_check_inherited(base, &part->manifest.states[i], blocks->items + first, end - first, &error);
    }
    if (status == CAIRN_OK || status == CAIRN_E_NOT_FOUND) {
        return;
    }
    *contents->scrub.damage = error;
    for (size_t i = 0; i < part->manifest.state_count; i++) {
        for (size_t j = 0; j < part->blocks[i].count; j++) {
            part->blocks[i].items[j].older = 0;
        }
    }
}

static void list_older(cairn_described *described, const cairn_index *base)
{
    const size_t count = (size_t)base->head.older_count;

    for (size_t i = 0; i < count; i++) {
        described->older[i].file = base->older[i];
        described->older[i].file.age++;
    }
    described->older[count].file = (cairn_index_older){base->seal, cairn_index_written_bytes(base), 1};
    described->head.older_count = (uint32_t)count + 1;
    described->base = base->path;
}

/* The size of a compressed image is not known yet, so it gets what it takes at worst. */
static void count_blocks(cairn_described *described, const cairn_state *state, const cairn_blocks *blocks)
{
    const bool is_image = state->kind == CAIRN_STATE_CAPTURED;

    described->head.is_private |= is_image;
    described->head.state_bytes += state->bytes;
    for (size_t i = 0; i < blocks->count; i++) {
        const cairn_block *block = &blocks->items[i];
        const uint64_t bytes = is_image ? ZSTD_compressBound(block->bytes) : block->bytes;

        if (block->older == 0) {
            described->head.capacity += bytes;
        } else {
            described->older[block->older - 1].live_bytes += block->stored_bytes;
            described->older[block->older - 1].rewrite_bytes += bytes;
        }
    }
}

static bool pack_description(cairn_part_draft *draft, cairn_described *described)
{
    const cairn_manifest *manifest = &draft->part.manifest;
    cairn_pack *pack = &draft->description;
    cairn_pack stored = {0};

    cairn_stored_pack(&stored, &draft->part); /* for its size, which does not depend on the places */
    free(stored.data);
    described->head.process = manifest->head.process;
    described->head.capacity = stored.bytes + ((manifest->state_count + 2) * CAIRN_STORED_ALIGNMENT);
    for (size_t i = 0; i < manifest->state_count; i++) {
        count_blocks(described, &manifest->states[i], &draft->part.blocks[i]);
    }
    for (size_t i = 0; i < manifest->message_count; i++) {
        const cairn_in_flight *message = &manifest->messages[i];

        described->head.capacity +=
            message->bytes + (message->vector != NULL ? manifest->head.count * sizeof(uint64_t) : 0);
    }
    cairn_pack_bytes(pack, &described->head, sizeof described->head);
    cairn_pack_bytes(pack, described->older, described->head.older_count * sizeof *described->older);
    cairn_pack_bytes(pack, described->base, strlen(described->base) + 1);
    return cairn_pack_ok(&stored) && cairn_pack_ok(pack);
}

static cairn_status describe(cairn_part_draft *draft, const cairn_part_contents *contents, cairn_error *error)
{
    cairn_described described = {.base = ""};
    cairn_stored_part base = {0};
    cairn_index index = {.fd = -1};

    if (contents->incremental && contents->base != NULL &&
        cairn_index_open(&index, contents->base, NULL, NULL, NULL) == CAIRN_OK && index.head.part_count > 0 &&
        cairn_stored_load(&base, &index, contents->head->process, NULL) == CAIRN_OK && base.is_incremental) {
        list_older(&described, &index);
    } else {
        cairn_stored_free(&base);
    }
    const cairn_status status = make_blocks(&draft->part, &base, contents->needs_half, error);

    if (status == CAIRN_OK && described.head.older_count > 0 && contents->scrub.count > 0) {
        scrub(&draft->part, &base, contents);
    }
    cairn_stored_free(&base);
    cairn_index_close(&index);
    return status == CAIRN_OK && !pack_description(draft, &described) ? CAIRN_E_NOMEM : status;
}

cairn_status cairn_part_describe(cairn_part_draft **draft, const cairn_part_contents *contents,
                                 cairn_part_description *description, cairn_error *error)
{
    cairn_part_draft *made = calloc(1, sizeof *made);
    cairn_status status = CAIRN_E_NOMEM;
    cairn_error cause = {0};

    *draft = NULL;
    if (made != NULL && copy_sorted(made, contents)) {
        made->part.is_incremental = contents->incremental;
        made->goal = contents->goal;
        status = describe(made, contents, &cause);
    }
    if (status != CAIRN_OK) {
        const char *own = status == CAIRN_E_STOPPED ? "not wanted any more" : "no memory";

        cairn_part_draft_free(made);
        return cairn_fail(error, status, "the part of rank %" PRIu32 ": %s", contents->head->process,
                          cause.status != CAIRN_OK ? cause.text : own);
    }
    *draft = made;
    *description = (cairn_part_description){made->description.data, made->description.bytes};
    return CAIRN_OK;
}

/* Replaces the worst case of each block that will be written by its compressed size. */
static cairn_status measure_image(const cairn_described *described, const cairn_state *state,
                                  const cairn_blocks *blocks, const atomic_bool *unwanted, uint64_t *total,
                                  cairn_error *error)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < blocks->count; i++) {
        cairn_block *block = &blocks->items[i];

        if (block->older == 0 || described->older[block->older - 1].file.age > CAIRN_OLDER_MAX) {
            block->older = 0;
            *total -= ZSTD_compressBound(block->bytes);
        }
    }
    const cairn_status status = cairn_image_measure(state, blocks, unwanted, &bytes, error);

    *total += bytes;
    return status;
}

cairn_status cairn_part_measure(const cairn_part_contents *contents, uint64_t *bytes, cairn_error *error)
{
    cairn_part_draft *draft = NULL;
    cairn_part_description description = {0};
    cairn_described described = {0};
    cairn_status status = cairn_part_describe(&draft, contents, &description, error);

    if (draft == NULL) {
        return status;
    }
    (void)cairn_described_read(&described, description);
    uint64_t total = described.head.capacity;

    for (uint32_t i = 0; i < described.head.older_count; i++) {
        total += described.older[i].file.age > CAIRN_OLDER_MAX ? described.older[i].rewrite_bytes : 0;
    }
    for (size_t i = 0; status == CAIRN_OK && i < draft->part.manifest.state_count; i++) {
        const cairn_state *state = &draft->part.manifest.states[i];

        if (state->kind == CAIRN_STATE_CAPTURED) {
            status = measure_image(&described, state, &draft->part.blocks[i], contents->head->unwanted, &total, error);
        }
    }
    cairn_part_draft_free(draft);
    if (status == CAIRN_OK) {
        *bytes = total;
    }
    return status;
}

void cairn_part_draft_free(cairn_part_draft *draft)
{
    if (draft != NULL) {
        cairn_stored_free(&draft->part);
        free(draft->order);
        free(draft->description.data);
        free(draft);
    }
}

bool cairn_described_read(cairn_described *out, cairn_part_description description)
{
    const char *data = description.data;

    if (description.bytes <= sizeof out->head) {
        return false;
    }
    memcpy(&out->head, data, sizeof out->head);
    const size_t older_bytes = out->head.older_count * sizeof *out->older;

    if (older_bytes > sizeof out->older || description.bytes <= sizeof out->head + older_bytes ||
        data[description.bytes - 1] != '\0') {
        return false;
    }
    memcpy(out->older, data + sizeof out->head, older_bytes);
    out->base = data + sizeof out->head + older_bytes;
    return true;
}
