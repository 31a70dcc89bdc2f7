/* This process's part, as others send it back. A partner has the pieces as they were. In a group
 * each piece is the sum, by exclusive or, of what the members send for it. */
#include "rank/recovery/partner/parts.h"

#include "foundation/base/array.h"
#include "foundation/os/memory/available.h"
#include "rank/runtime/allowance.h"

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

/* Zeros for whole pieces. The program's own memory may be filled only after this. */
bool rebuild_reserve(copies *c, uint64_t total)
{
    const size_t bytes = pieces_of(total) * PIECE_BYTES;

    if (c->rebuilt != NULL) {
        return c->rebuilt_bytes == bytes;
    }
    const uint64_t available = cairn_memory_available("");

    if ((available != 0 && available / 2 < bytes) || cairn_allowance(bytes, 0) < bytes) {
        return false;
    }
    c->rebuilt = cairn_arena_new(bytes);
    c->rebuilt_bytes = bytes;
    c->expected = calloc(pieces_of(total), sizeof *c->expected);
    if (c->rebuilt == NULL || c->expected == NULL) {
        rebuild_drop(c);
    }
    return c->rebuilt != NULL;
}

bool rebuild_fits(const copies *c, const piece *x)
{
    uint64_t total = rebuild_offered(c, x->peer);
    uint32_t index = x->note.message.index;

    if (c->rebuilt == NULL || c->rebuilt_bytes != pieces_of(total) * PIECE_BYTES) {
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
