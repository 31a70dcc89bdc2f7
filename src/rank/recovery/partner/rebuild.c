/* This process's part, as others send it back. A partner has the pieces as they were. In a group
 * each piece is the sum, by exclusive or, of what the members send for it. */
#include "rank/recovery/partner/parts.h"

#include "foundation/base/array.h"
#include "foundation/os/memory/available.h"

#include <stdlib.h>
#include <string.h>

void rebuild_drop(copies *c)
{
    cairn_arena_shrink(&c->rebuilt, 0);
    free(c->expected);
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

static bool is_reserved(const copies *c, uint64_t total)
{
    return c->expected != NULL && pieces_of(total) == c->rebuilt_pieces;
}

/* Zeros for whole pieces. The program's own memory may be filled only after this. */
bool rebuild_reserve(copies *c, uint64_t total)
{
    const size_t bytes = pieces_of(total) * PIECE_BYTES;

    if (c->expected == NULL) {
        const uint64_t available = cairn_memory_available("");

        if ((available == 0 || available / 2 >= bytes) && cairn_arena_fit(&c->rebuilt, bytes, NULL) == bytes) {
            c->rebuilt_pieces = pieces_of(total);
            c->expected = calloc(c->rebuilt_pieces, sizeof *c->expected);
        }
    }
    if (c->expected == NULL) {
        rebuild_drop(c);
    }
    return is_reserved(c, total);
}

bool rebuild_fits(const copies *c, const piece *x)
{
    uint64_t total = rebuild_offered(c, x->peer);
    uint32_t index = x->note.message.index;

    if (!is_reserved(c, total)) {
        return false;
    }
    return c->group_size != 0 ? x->note.bytes <= PIECE_BYTES
                              : index < pieces_of(total) && x->note.bytes == piece_bytes(total, index);
}

void rebuild_store(copies *c, const piece *x)
{
    uint32_t at = x->note.message.index;
    bool is_cell;

    if (c->group_size == 0) {
        memcpy(c->rebuilt.data + (uint64_t)at * PIECE_BYTES, x->data, x->note.bytes);
        return;
    }
    if (!pc_returned(c->core, x->peer, x->note.message.index, &at, &is_cell)) {
        return; /* the part is shorter than those of others */
    }
    parity_add(c->rebuilt.data + (uint64_t)at * PIECE_BYTES, x->data, x->note.bytes);
    if (is_cell) {
        c->expected[at] = x->note.of_piece;
    }
}

bool rebuild_is_whole(const copies *c, uint64_t total)
{
    for (uint32_t i = 0; c->group_size != 0 && i < pieces_of(total); i++) {
        const char *data = c->rebuilt.data + (uint64_t)i * PIECE_BYTES;

        if (!cairn_digest_equal(cairn_digest_of(data, piece_bytes(total, i)), c->expected[i])) {
            return false;
        }
    }
    return true;
}
