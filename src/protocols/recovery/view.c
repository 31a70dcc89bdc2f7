#include "protocols/recovery/view.h"

#define MAGIC 0x57454956U /* "VIEW" */

uint32_t rc_carrier(const rc_view *view, uint32_t process)
{
    for (uint32_t i = view->move_count; i-- > 0;) {
        if (view->moves[i].process == process) {
            return view->moves[i].rank;
        }
    }
    return process;
}

/* The process that this rank carries or has carried, or RC_NONE. */
static uint32_t assigned_to(const rc_view *view, uint32_t rank)
{
    if (rank < view->count) {
        return rank;
    }
    for (uint32_t i = 0; i < view->move_count; i++) {
        if (view->moves[i].rank == rank) {
            return view->moves[i].process;
        }
    }
    return RC_NONE;
}

uint32_t rc_carried(const rc_view *view, uint32_t rank)
{
    const uint32_t process = assigned_to(view, rank);

    return process != RC_NONE && rc_carrier(view, process) == rank ? process : RC_NONE;
}

bool rc_is_spare(const rc_view *view, uint32_t rank)
{
    return assigned_to(view, rank) == RC_NONE;
}

bool rc_is_out(const rc_view *view, uint32_t rank)
{
    return !rc_is_spare(view, rank) && rc_carried(view, rank) == RC_NONE;
}

bool rc_view_is_sound(const rc_view *view)
{
    rc_view earlier = *view;
    uint32_t oldest = 1;

    for (earlier.move_count = 0; earlier.move_count < view->move_count; earlier.move_count++) {
        const rc_move *move = &view->moves[earlier.move_count];

        if (move->process >= view->count || move->rank >= view->ranks || !rc_is_spare(&earlier, move->rank) ||
            move->view < oldest || move->view > view->number) {
            return false;
        }
        oldest = move->view;
    }
    return (view->number == 0) == (view->snapshot == 0) && view->proposer < view->ranks;
}

static void put32(uint8_t **to, uint32_t value)
{
    for (int i = 0; i < 4; i++) {
        *(*to)++ = (uint8_t)(value >> (8 * i));
    }
}

static uint32_t get32(const uint8_t **from)
{
    uint32_t value = 0;

    for (int i = 0; i < 4; i++) {
        value |= (uint32_t) * (*from)++ << (8 * i);
    }
    return value;
}

void rc_view_put(uint8_t *to, const rc_view *view)
{
    put32(&to, MAGIC);
    put32(&to, view->count);
    put32(&to, view->ranks);
    put32(&to, view->number);
    put32(&to, view->proposer);
    put32(&to, (uint32_t)view->snapshot);
    put32(&to, (uint32_t)(view->snapshot >> 32));
    for (uint32_t i = 0; i < view->move_count; i++) {
        put32(&to, view->moves[i].process);
        put32(&to, view->moves[i].rank);
        put32(&to, view->moves[i].view);
    }
}

bool rc_view_get(const uint8_t *from, size_t bytes, uint32_t capacity, rc_view *view)
{
    rc_view read = *view;

    if (bytes < RC_VIEW_BYTES(0) || bytes > RC_VIEW_BYTES(capacity)) {
        return false;
    }
    read.move_count = (uint32_t)((bytes - RC_VIEW_BYTES(0)) / (RC_VIEW_BYTES(1) - RC_VIEW_BYTES(0)));
    if (bytes != RC_VIEW_BYTES(read.move_count) || get32(&from) != MAGIC || get32(&from) != view->count ||
        get32(&from) != view->ranks) {
        return false;
    }
    read.number = get32(&from);
    read.proposer = get32(&from);
    read.snapshot = get32(&from);
    read.snapshot |= (uint64_t)get32(&from) << 32;
    for (uint32_t i = 0; i < read.move_count; i++) {
        read.moves[i].process = get32(&from);
        read.moves[i].rank = get32(&from);
        read.moves[i].view = get32(&from);
    }
    if (!rc_view_is_sound(&read)) {
        return false;
    }
    *view = read;
    return true;
}
