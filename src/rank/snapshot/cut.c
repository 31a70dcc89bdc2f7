/* Cuts: memory for what is recorded, used again and again.
 *
 * However slow the writer is, a process holds at most one copy of its state, and with recovery in
 * place a second one of the newest committed snapshot. So the pages of an abandoned cut that the
 * writer still has are given back before the next one is recorded. */
#include "protocols/snapshot/store/cut.h"
#include "foundation/base/array.h"
#include "rank/membership/transfer_meter.h"
#include "rank/runtime/tracing.h"
#include "rank/snapshot/checkpoint_parts.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

static void cut_release_nodes(cairn_process *p, cut *c)
{
    for (size_t i = 0; i < c->node_count; i++) {
        cairn_node_release(p, c->nodes[i]);
    }
    c->node_count = 0;
}

static void cut_release_states(cut *c)
{
    cairn_copy_free(c->copy);
    c->copy = NULL;
    for (size_t i = 0; i < c->state_count; i++) {
        if (c->states[i].kind == CAIRN_STATE_BYTES) {
            free((void *)(uintptr_t)c->states[i].data);
        }
    }
    c->state_count = 0;
    c->saved_bytes = 0;
}

static void cut_free(cut *c)
{
    cairn_arena_shrink(&c->arena, 0);
    free(c->states);
    free(c->channels.items);
    free(c->vector);
    free(c->nodes);
    free(c);
}

void cairn_cut_recycle(cairn_process *p, cut *c)
{
    checkpoint *own = p->checkpoint;

    p->hooks->released(p, c);
    cut_release_nodes(p, c);
    cut_release_states(c);
    if (c->emptied) { /* another cut has taken its place */
        cut_free(c);
        return;
    }
    if (c->is_partial) { /* its pages were given back as they were written */
        cairn_arena_shrink(&c->arena, 0);
    }
    cairn_idle_arena_put(&own->copying.idle, c->arena);
    c->arena = (cairn_arena){0};
    c->is_partial = false;
    own->abandoned = own->abandoned == c ? NULL : own->abandoned;
    c->complete = false;
    c->writing = false;
    c->dead = false;
    c->refused = false;
    /* This is relaxed, since no writer has the cut now. */
    atomic_store_explicit(&c->unwanted, false, memory_order_relaxed);
    c->next = own->free_cuts;
    own->free_cuts = c;
}

void cairn_cut_discard(cairn_process *p, cut *c)
{
    cut_release_nodes(p, c);
    cut_release_states(c);
    cut_free(c);
}

bool cairn_cut_take(cut *c, node *n)
{
    if (!CAIRN_RESERVE(c->nodes, c->node_capacity, c->node_count + 1)) {
        return false;
    }
    n->references++;
    c->nodes[c->node_count++] = n;
    return true;
}

void cairn_cut_add(cairn_process *p, node *n)
{
    cut *c = p->checkpoint->cut;

    if (c == NULL) {
        return;
    }
    if (cairn_cut_take(c, n)) {
        cairn_note(p, TRACE_STATE, n->from, n->stream, n->sequence);
    } else {
        c->dead = true; /* said to the core when the part would be written */
    }
}

/* The whole pages in this range read as zeros from now on. */
static void release_pages(const void *data, size_t bytes)
{
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    const uintptr_t begin = ((uintptr_t)data + page - 1) / page * page;
    const uintptr_t end = ((uintptr_t)data + bytes) / page * page;

    if (begin < end) {
        (void)madvise((void *)begin, end - begin, MADV_DONTNEED);
    }
}

/* The writer may be stuck in a system call, so it is not waited for. What it still writes of this
 * cut never gets the name of a part: it looks at `unwanted` before it renames the file. */
static void empty_abandoned(checkpoint *own)
{
    cut *c = own->abandoned;

    if (c == NULL) {
        return;
    }
    own->abandoned = NULL;
    c->emptied = true;
    release_pages(c->arena.data, c->arena.bytes);
    for (size_t i = 0; i < c->state_count; i++) {
        if (c->states[i].kind == CAIRN_STATE_BYTES) {
            release_pages(c->states[i].data, (size_t)c->states[i].bytes);
        }
    }
}

static cut *pop(cut **list)
{
    cut *c = *list;

    if (c != NULL) {
        *list = c->next;
        c->next = NULL;
    }
    return c;
}

cut *cairn_cut_new(cairn_process *p, size_t state_count)
{
    checkpoint *own = p->checkpoint;
    cut *c = pop(&own->free_cuts);

    empty_abandoned(own);
    if (c == NULL) {
        c = calloc(1, sizeof *c);
        if (c == NULL) {
            return NULL;
        }
    }
    free(c->states);
    c->states = calloc(state_count == 0 ? 1 : state_count, sizeof *c->states);
    if (c->states == NULL) {
        cut_free(c);
        return NULL;
    }
    return c;
}

void cairn_cut_keep(cairn_process *p, cut *c)
{
    checkpoint *own = p->checkpoint;

    if (own->kept != NULL) {
        cairn_cut_recycle(p, own->kept);
    }
    own->kept = c;
}

void cairn_cut_keep_current(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    cut *c = own->cut;

    own->cut = NULL;
    cairn_transfer_end_saving();
    cairn_cut_keep(p, c->is_partial ? NULL : c);
    if (c->is_partial) {
        cairn_cut_recycle(p, c);
    }
}

void cairn_cut_forget(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    cut *c = own->cut;

    own->cut = NULL;
    cairn_transfer_end_saving();
    if (c == NULL) {
        return;
    }
    if (c->writing) {
        c->dead = true; /* the writer's result gives it back */
        atomic_store(&c->unwanted, true);
        own->abandoned = c;
        cairn_copy_revoke(c->copy);
    } else {
        cairn_cut_recycle(p, c);
    }
}

const cut *cairn_cut_kept(const cairn_process *p)
{
    return p->checkpoint->kept;
}

void cairn_cuts_free(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    cairn_cut_forget(p);
    cairn_cut_keep(p, NULL);
    while (own->free_cuts != NULL) {
        cut_free(pop(&own->free_cuts));
    }
    cairn_idle_arena_free(&own->copying.idle); /* the writer has ended */
}

cairn_in_flight *cairn_cut_messages(const cut *c)
{
    cairn_in_flight *messages = calloc(c->node_count + 1, sizeof *messages);

    for (size_t i = 0; messages != NULL && i < c->node_count; i++) {
        const node *n = c->nodes[i];

        messages[i] = (cairn_in_flight){.from = n->from,
                                        .stream = n->stream,
                                        .tag = n->tag,
                                        .sequence = n->sequence,
                                        .lamport = n->lamport,
                                        .bytes = n->bytes,
                                        .payload = n->payload,
                                        .vector = n->vector};
    }
    return messages;
}

uint64_t cairn_cut_checksum(const cut *c)
{
    uint64_t sum = cairn_checksum_of_counters(&c->head);

    for (size_t i = 0; i < c->node_count; i++) {
        sum += cairn_checksum_in_flight(c->nodes[i]->from, c->head.process, c->nodes[i]->stream);
    }
    return sum;
}

cairn_notify_level cairn_cut_failure_level(cairn_status status)
{
    return status == CAIRN_E_PEER || status == CAIRN_E_AGAIN ? CAIRN_NOTE : CAIRN_WARNING;
}
