/* Copies of others' parts in this process's memory. With partners a copy is the bytes as they are.
 * In a group each piece is added, by exclusive or, to a cell of the holder's parity. */
#include "rank/recovery/partner/parts.h"

#include "foundation/base/array.h"
#include "rank/runtime/allowance.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define OFFER_BYTES ((size_t)256 << 20) /* at a time, since the gate is held */

/* The place of a process in the group. */
static uint32_t member_of(const copies *c, uint32_t process)
{
    uint32_t at = 0;

    while (at < c->members && c->group[at] != process) {
        at++;
    }
    return at < c->members ? at : 0; /* the core takes nothing of others */
}

static held_copy *held_of(const copies *c, uint32_t owner, uint64_t number)
{
    held_copy *h = c->held;

    while (h != NULL && (h->number != number || (c->group_size == 0 && h->owner != owner))) {
        h = h->next;
    }
    return h;
}

static uint64_t total_of(const copies *c, const held_copy *h, uint32_t owner)
{
    return c->group_size != 0 ? h->totals[member_of(c, owner)] : h->total;
}

uint64_t held_total(const copies *c, uint32_t owner, uint64_t number)
{
    const held_copy *h = held_of(c, owner, number);

    return h == NULL ? 0 : total_of(c, h, owner);
}

static held_copy *new_held(copies *c, uint32_t owner)
{
    held_copy *h = calloc(1, sizeof *h);

    if (h != NULL) {
        h->owner = owner;
        h->next = c->held;
        c->held = h;
    }
    return h;
}

static void free_held(held_copy *h)
{
    if (h->data != NULL) {
        (void)munmap(h->data, h->capacity);
    }
    cairn_discardable_free(&h->offered);
    free(h->digests);
    free(h->in);
    free(h);
}

/* ---------------------------------------------------------------- memory */

static bool grow_parity(held_copy *h, uint32_t cells)
{
    uint32_t before = (uint32_t)(h->capacity / PIECE_BYTES);
    size_t bytes = cells * PIECE_BYTES;
    void *data;

    if (cells <= before) {
        return true;
    }
    if (!CAIRN_RESIZE(h->in, cells) || !CAIRN_RESIZE(h->digests, (size_t)cells * PC_GROUP_MAX)) {
        return false;
    }
    data = h->data == NULL ? mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
                           : mremap(h->data, h->capacity, bytes, MREMAP_MAYMOVE);
    if (data == MAP_FAILED) {
        return false;
    }
    memset(h->in + before, 0, (cells - before) * sizeof *h->in);
    h->data = data;
    h->capacity = bytes;
    return true;
}

/* For the pieces of one more member. What others have in the cells stays. */
static bool make_parity(copies *c, uint32_t owner, uint64_t number, uint64_t total)
{
    uint32_t holders = c->members - 1;
    held_copy *h = held_of(c, owner, number);

    if (h == NULL) {
        h = held_of(c, owner, 0);
        if (h != NULL) {
            memset(h->totals, 0, sizeof h->totals);
            memset(h->in, 0, h->capacity / PIECE_BYTES * sizeof *h->in);
        }
    }
    if (h == NULL) {
        h = new_held(c, 0);
    }
    if (h == NULL) {
        return false;
    }
    h->number = number;
    h->totals[member_of(c, owner)] = total;
    return grow_parity(h, (pieces_of(total) + holders - 1) / holders);
}

static bool make_copy(copies *c, uint32_t owner, uint64_t number, uint64_t total)
{
    held_copy *h = held_of(c, owner, number);
    void *data;

    if (h == NULL) {
        h = held_of(c, owner, 0);
    }
    if (h == NULL) {
        h = new_held(c, owner);
    }
    if (h == NULL) {
        return false;
    }
    h->number = 0;
    if (total > h->capacity) {
        if (h->data != NULL) {
            (void)munmap(h->data, h->capacity);
        }
        free(h->digests);
        h->capacity = 0;
        h->present = 0;
        h->data = NULL;
        h->digests = calloc(pieces_of(total), sizeof *h->digests);
        data = mmap(NULL, total, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (data == MAP_FAILED || h->digests == NULL) {
            if (data != MAP_FAILED) {
                (void)munmap(data, total);
            }
            return false;
        }
        h->data = data;
        h->capacity = total;
    }
    h->number = number;
    h->total = total;
    return true;
}

static bool is_allowed(const copies *c, uint32_t owner, uint64_t number, uint64_t total)
{
    const held_copy *h = held_of(c, owner, number);
    const size_t needed = c->group_size != 0 && c->members > 1 ? total / (c->members - 1) : total;

    h = h != NULL ? h : held_of(c, owner, 0);
    return number > c->given_up && cairn_allowance(needed, h != NULL ? h->present : 0) >= needed;
}

/* Pages come as they are written to. All at once would keep the job waiting. */
bool held_make(copies *c, uint32_t owner, uint64_t number, uint64_t total)
{
    const held_copy *h = held_of(c, owner, number);

    if (h != NULL && h->offered.data != NULL) { /* it is complete, and must not move */
        return true;
    }
    return is_allowed(c, owner, number, total) &&
           (c->group_size != 0 ? make_parity(c, owner, number, total) : make_copy(c, owner, number, total));
}

bool held_claim(copies *c, const piece *x)
{
    held_copy *h = held_of(c, x->peer, x->note.message.number);
    const size_t end = (x->note.message.index + (size_t)1) * PIECE_BYTES;
    const size_t step_end = (end + CAIRN_ALLOWANCE_MIN - 1) / CAIRN_ALLOWANCE_MIN * CAIRN_ALLOWANCE_MIN;
    const size_t wanted = step_end < h->capacity ? step_end : h->capacity;

    if (h->present < wanted) {
        h->present = cairn_allowance_claim(h->data, h->present, wanted, NULL);
    }
    return h->present >= wanted;
}

static bool is_wanted(const copies *c, const held_copy *h)
{
    const uint32_t *owners = c->group_size != 0 ? c->group : &h->owner;
    const uint32_t count = c->group_size != 0 ? c->members : 1;

    for (uint32_t i = 0; i < count; i++) {
        if (h->number == pc_copy(c->core, owners[i], true) || h->number == pc_copy(c->core, owners[i], false)) {
            return true;
        }
    }
    return false;
}

void held_collect(copies *c, bool all)
{
    held_copy **at = &c->held;

    while (*at != NULL) {
        held_copy *h = *at;

        if (h->number != 0 && !is_wanted(c, h)) {
            h->number = 0;
        }
        if ((all || h->offered.data != NULL) && h->number == 0) {
            *at = h->next;
            free_held(h);
        } else {
            at = &h->next;
        }
    }
}

/* A parity takes pieces until all other members have sent theirs. */
static bool is_final(const copies *c, const held_copy *h)
{
    uint32_t committed = 0;

    for (uint32_t i = 0; i < c->members; i++) {
        committed += pc_copy(c->core, c->group[i], true) == h->number;
    }
    return h->number != 0 &&
           (c->group_size != 0 ? committed + 1 == c->members : pc_copy(c->core, h->owner, true) == h->number);
}

void held_offer(copies *c)
{
    for (held_copy *h = c->held; h != NULL; h = h->next) {
        if (h->offered.data == NULL && h->present > CAIRN_ALLOWANCE_MIN && is_final(c, h)) {
            h->offered.data = h->data;
            h->offered.bytes = h->present;
        }
        cairn_discardable_extend(&h->offered, h->offered.offered + OFFER_BYTES);
    }
}

bool held_pin(copies *c)
{
    bool is_intact = true;

    for (held_copy *h = c->held; h != NULL; h = h->next) {
        is_intact = is_intact && cairn_discardable_pin(&h->offered);
        cairn_discardable_free(&h->offered);
    }
    return is_intact;
}

void held_free(copies *c)
{
    while (c->held != NULL) {
        held_copy *next = c->held->next;

        c->given_up = c->held->number > c->given_up ? c->held->number : c->given_up;
        free_held(c->held);
        c->held = next;
    }
}

/* ---------------------------------------------------------------- bytes */

bool held_fits(const copies *c, uint32_t self, const piece *x)
{
    const pc_message *m = &x->note.message;
    const held_copy *h = held_of(c, x->peer, m->number);
    uint32_t at = m->index; /* in the owner's part */
    uint64_t total;

    if (h == NULL || (c->group_size != 0 && c->members == 0)) {
        return false;
    }
    if (c->group_size != 0) {
        at = pc_piece_at(c->core, x->peer, self, m->index);
        if ((m->index + (uint64_t)1) * PIECE_BYTES > h->capacity) {
            return false;
        }
    }
    total = total_of(c, h, x->peer);
    return at < pieces_of(total) && x->note.bytes == piece_bytes(total, at);
}

void parity_add(char *sum, const char *more, size_t bytes)
{
    uint64_t a;
    uint64_t b;
    size_t at = 0;

    for (; at + sizeof a <= bytes; at += sizeof a) {
        memcpy(&a, sum + at, sizeof a);
        memcpy(&b, more + at, sizeof b);
        a ^= b;
        memcpy(sum + at, &a, sizeof a);
    }
    for (; at < bytes; at++) {
        sum[at] = (char)(sum[at] ^ more[at]);
    }
}

/* After a recovery a piece may come again that is in its cell already. */
static void add_to_cell(held_copy *h, uint32_t member, const piece *x)
{
    uint32_t at = x->note.message.index;
    char *cell = h->data + (uint64_t)at * PIECE_BYTES;

    if (h->in[at] == 0) {
        memcpy(cell, x->data, x->note.bytes);
        memset(cell + x->note.bytes, 0, PIECE_BYTES - x->note.bytes);
    } else if ((h->in[at] & UINT32_C(1) << member) == 0) {
        parity_add(cell, x->data, x->note.bytes);
    }
    h->in[at] |= UINT32_C(1) << member;
    h->digests[(size_t)at * PC_GROUP_MAX + member] = x->note.digest;
}

void held_store(copies *c, const piece *x)
{
    held_copy *h = held_of(c, x->peer, x->note.message.number);

    if (c->group_size != 0) {
        add_to_cell(h, member_of(c, x->peer), x);
    } else {
        memcpy(h->data + (uint64_t)x->note.message.index * PIECE_BYTES, x->data, x->note.bytes);
        h->digests[x->note.message.index] = x->note.digest;
    }
}

static bool read_cell(const copies *c, const held_copy *h, uint32_t owner, uint32_t at, piece *x)
{
    if ((at + (uint64_t)1) * PIECE_BYTES > h->capacity) {
        return false;
    }
    x->note.bytes = (uint32_t)PIECE_BYTES;
    memcpy(x->data, h->data + (uint64_t)at * PIECE_BYTES, PIECE_BYTES);
    x->note.digest = cairn_digest_of(x->data, PIECE_BYTES);
    x->note.of_piece = h->digests[(size_t)at * PC_GROUP_MAX + member_of(c, owner)];
    return true;
}

bool held_read(const copies *c, uint32_t owner, uint64_t number, uint32_t at, piece *x)
{
    const held_copy *h = held_of(c, owner, number);

    if (h == NULL) {
        return false;
    }
    if (c->group_size != 0) {
        return read_cell(c, h, owner, at, x);
    }
    x->note.bytes = (uint32_t)piece_bytes(h->total, at);
    memcpy(x->data, h->data + (uint64_t)at * PIECE_BYTES, x->note.bytes);
    x->note.digest = h->digests[at]; /* as its owner made it */
    return true;
}
