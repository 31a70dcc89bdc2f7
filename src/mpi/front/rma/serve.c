/* Carrying out the orders of other ranks on this rank's memory. One thread at a time is in
 * libcairnmpi, and neighbours take the segment's lock, so each order is atomic. */
#include "mpi/front/rma/window.h"
#include "mpi/front/types.h"
#include "mpi/front/waits.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- locks */

static void confirm(const window *w, uint32_t to, uint32_t tag)
{
    message_post(to, w->all->context, tag, NULL, 0);
}

/* Grants the lock in the order of arrival, so that no rank starves. */
static void grant(window *w)
{
    while (w->waiting != NULL && (w->waiting->exclusive ? w->holders == 0 : w->holders >= 0)) {
        const lock_waiter first = *w->waiting;

        free(w->waiting);
        w->waiting = first.next;
        w->holders = first.exclusive ? -1 : w->holders + 1;
        confirm(w, first.from, first.reply);
    }
}

static void lock(window *w, uint32_t from, const order *o)
{
    lock_waiter **last = &w->waiting;

    while (*last != NULL) {
        last = &(*last)->next;
    }
    *last = memory_alloc(sizeof **last);
    **last = (lock_waiter){.from = from, .reply = o->reply, .exclusive = o->kind == ORDER_LOCK_EXCLUSIVE};
    grant(w);
}

static void unlock(window *w, uint32_t from, const order *o)
{
    w->holders = w->holders < 0 ? 0 : w->holders - 1;
    confirm(w, from, o->reply);
    if (w->waiting != NULL) {
        waits_retract(); /* the record implies that these requests are still queued */
    }
    grant(w);
}

/* ---------------------------------------------------------------- memory */

/* The memory that an order names. The origin has checked that it lies in the window. */
typedef struct region {
    uintptr_t base;
    int64_t elements, extent;
    const layout_run *runs;
    size_t run_count;
} region;

static size_t size_of(const region *r)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < r->run_count; i++) {
        bytes += r->runs[i].length * r->runs[i].count;
    }
    return (size_t)(bytes * r->elements);
}

static void copy(const region *r, char *packed, size_t bytes, bool is_load)
{
    layout_copy(&(layout_elements){r->base, r->extent, r->runs, r->run_count}, packed, bytes, is_load);
}

/* The first `bytes` of a region, packed, in memory that the caller frees. */
static char *load(const region *r, size_t bytes)
{
    char *packed = memory_alloc(bytes);

    copy(r, packed, bytes, true);
    return packed;
}

static void store(const region *r, const char *packed, size_t bytes)
{
    copy(r, (char *)(uintptr_t)packed, bytes, false);
}

static void reduce(const void *in, void *inout, size_t count, MPI_Datatype unit, MPI_Op op)
{
    const int code = types_reduce(in, inout, count, unit, op);

    if (code != MPI_SUCCESS) {
        fault_end(code, "MPI_Accumulate");
    }
}

/* Pairs such as MPI_DOUBLE_INT have padding in memory, but none when they are packed. */
static void reduce_pairs(const char *in, char *inout, size_t bytes, MPI_Datatype unit, MPI_Op op)
{
    const size_t count = bytes / types_size(unit);
    void *operands = types_room(count, unit);
    void *results = types_room(count, unit);

    types_unpack(in, bytes, operands, count, unit);
    types_unpack(inout, bytes, results, count, unit);
    reduce(operands, results, count, unit, op);
    types_pack_into(results, count, unit, inout);
    types_free(results, unit);
    types_free(operands, unit);
}

static void accumulate(const region *r, const char *data, size_t bytes, MPI_Datatype unit, MPI_Op op)
{
    const size_t flat = types_flat(unit);
    char *values;

    if (flat != 0 && r->elements == 1 && r->run_count == 1 && r->runs[0].count == 1) {
        reduce(data, (void *)(r->base + (uintptr_t)r->runs[0].at), bytes / flat, unit, op);
        return;
    }
    values = load(r, bytes);
    if (flat != 0) {
        reduce(data, values, bytes / flat, unit, op);
    } else {
        reduce_pairs(data, values, bytes, unit, op);
    }
    store(r, values, bytes);
    free(values);
}

char *window_apply(char *base, const order *o, bool reads, size_t *bytes)
{
    const layout_run *runs = (const void *)(o + 1);
    const region r = {(uintptr_t)base + (uintptr_t)o->offset, o->elements, o->extent, runs, o->runs};
    const char *data = (const char *)(runs + o->runs);
    const size_t size = size_of(&r);
    MPI_Op op = PMPI_Op_f2c(o->op);
    char *old = reads ? load(&r, size) : NULL;

    if (o->kind == ORDER_SWAP) {
        if (old != NULL && memcmp(old, data, size) == 0) {
            store(&r, data + size, size);
        }
    } else if (op == MPI_REPLACE) {
        store(&r, data, o->bytes);
    } else if (o->bytes > 0) {
        accumulate(&r, data, o->bytes, PMPI_Type_f2c(o->unit), op);
    }
    *bytes = size;
    return old;
}

static void access_memory(window *w, uint32_t from, const order *o)
{
    const uint32_t reply = o->reply;
    size_t bytes;

    direct_lock(w->head);
    char *old = window_apply(w->base, o, reply != 0, &bytes);

    direct_unlock(w->head);
    if (old != NULL) { /* last, since the reply confirms the update */
        request_send_away(w->all, roster_rank(w->all->roster, from), (int)reply, old, bytes);
    }
}

/* ---------------------------------------------------------------- all orders */

void window_serve(window *w, uint32_t from, const void *asks)
{
    const order o = *(const order *)asks;
    window_peer *peer = &w->peers[roster_rank(w->all->roster, from)];

    switch (o.kind) {
    case ORDER_ACCESS:
    case ORDER_SWAP:
        access_memory(w, from, asks);
        break;
    case ORDER_LOCK_SHARED:
    case ORDER_LOCK_EXCLUSIVE:
        lock(w, from, &o);
        break;
    case ORDER_UNLOCK:
        unlock(w, from, &o);
        break;
    case ORDER_FLUSH:
        confirm(w, from, o.reply);
        break;
    case ORDER_POST:
        peer->posts++;
        break;
    case ORDER_COMPLETE:
        peer->completes++;
        break;
    }
}
