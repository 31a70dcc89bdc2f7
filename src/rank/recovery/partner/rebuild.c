/* This process's part, as others send it back. A partner has the pieces as they were. In a group
 * each piece is the sum, by exclusive or, of what the members send for it. */
#include "rank/recovery/partner/parts.h"

#include "foundation/base/array.h"

#include <stdlib.h>
#include <string.h>

void rebuild_drop(copies *c)
{
    cairn_arena_free(c->rebuilt, c->rebuilt_bytes);
    free(c->expected);
    c->rebuilt = NULL;
    c->rebuilt_bytes = 0;
    c->expected = NULL;
}

bool rebuild_note_offer(copies *c, uint32_t holder, uint64_t total)
{
    copy_offer *added = CAIRN_APPEND(c->offers, c->offer_count, c->offer_capacity);

    if (added != NULL) {
        *added = (copy_offer){.holder = holder, .total = total};
    }
    return added != NULL;
}

uint64_t rebuild_offered(const copies *c, uint32_t holder)
{
    for (uint32_t i = c->offer_count; i-- > 0;) {
        if (c->offers[i].holder == holder) {
            return c->offers[i].total;
        }
    }
    return 0;
}

/* Zeros for whole pieces. */
static bool begin_sum(copies *c, uint64_t total)
{
    uint32_t pieces = pieces_of(total);

    if (c->rebuilt == NULL && pieces > 0) {
        c->rebuilt = cairn_arena_new(pieces * PIECE_BYTES);
        c->expected = calloc(pieces, sizeof *c->expected);
        c->rebuilt_bytes = c->rebuilt == NULL ? 0 : pieces * PIECE_BYTES;
    }
    return c->expected != NULL && c->rebuilt_bytes == pieces * PIECE_BYTES;
}

bool rebuild_fits(copies *c, const piece *x)
{
    uint64_t total = rebuild_offered(c, x->peer);
    uint32_t index = x->note.message.index;

    if (c->group_size != 0) {
        return x->note.bytes <= PIECE_BYTES && c->fetching && begin_sum(c, total);
    }
    if (index == 0 && c->rebuilt_bytes < total) {
        rebuild_drop(c);
        c->rebuilt = cairn_arena_new(total);
        c->rebuilt_bytes = c->rebuilt == NULL ? 0 : total;
    }
    return c->rebuilt_bytes >= total && index < pieces_of(total) && x->note.bytes == piece_bytes(total, index);
}

void rebuild_store(copies *c, const piece *x)
{
    uint32_t at = x->note.message.index;
    bool is_cell;

    if (c->group_size == 0) {
        memcpy(c->rebuilt + (uint64_t)at * PIECE_BYTES, x->data, x->note.bytes);
        return;
    }
    if (!pc_returned(c->core, x->peer, x->note.message.index, &at, &is_cell)) {
        return; /* the part is shorter than those of others */
    }
    parity_add(c->rebuilt + (uint64_t)at * PIECE_BYTES, x->data, x->note.bytes);
    if (is_cell) {
        c->expected[at] = x->note.of_piece;
    }
}

bool rebuild_is_whole(const copies *c, uint64_t total)
{
    for (uint32_t i = 0; c->group_size != 0 && i < pieces_of(total); i++) {
        const char *data = c->rebuilt + (uint64_t)i * PIECE_BYTES;

        if (!cairn_digest_equal(cairn_digest_of(data, piece_bytes(total, i)), c->expected[i])) {
            return false;
        }
    }
    return true;
}
