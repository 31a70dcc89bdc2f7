/* This process's own parts, as parcels. The bytes stay in the cut. */
#include "rank/recovery/partner/parts.h"

#include <stdlib.h>

static const own_part *own_of(const copies *c, uint64_t number)
{
    for (size_t i = 0; i < OWN_PARTS; i++) {
        if (c->own[i].number == number) {
            return &c->own[i];
        }
    }
    return NULL;
}

static own_part *free_place(copies *c)
{
    for (size_t i = 0; i < OWN_PARTS; i++) {
        if (c->own[i].number == 0) {
            return &c->own[i];
        }
    }
    return NULL;
}

const own_part *own_keep(copies *c, const cut *k)
{
    own_part *o = free_place(c);
    cairn_in_flight *messages = cairn_cut_messages(k);
    cairn_status status;

    if (o == NULL || messages == NULL) {
        free(messages);
        return NULL;
    }
    status = cairn_parcel_make(&o->parcel, &k->head, k->states, k->state_count, messages, k->node_count);
    free(messages);
    if (status != CAIRN_OK) {
        return NULL;
    }
    o->number = k->head.number;
    o->cut = k;
    return o;
}

void own_drop(own_part *o)
{
    cairn_parcel_free(&o->parcel);
    o->number = 0;
    o->cut = NULL;
}

uint64_t own_total(const copies *c, uint64_t number)
{
    const own_part *o = own_of(c, number);

    return o == NULL ? 0 : o->parcel.bytes;
}

bool own_read(const copies *c, uint64_t number, uint32_t at, piece *x)
{
    const own_part *o = own_of(c, number);

    if (o == NULL || at >= pieces_of(o->parcel.bytes)) {
        return false;
    }
    x->note.bytes = (uint32_t)piece_bytes(o->parcel.bytes, at);
    cairn_parcel_read(&o->parcel, (uint64_t)at * PIECE_BYTES, x->data, x->note.bytes);
    x->note.digest = cairn_digest_of(x->data, x->note.bytes);
    return true;
}
