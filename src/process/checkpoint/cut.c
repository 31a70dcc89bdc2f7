/* Cuts: memory for what is recorded, used again and again. */
#include "process/checkpoint/checkpoint_parts.h"
#include "process/runtime/tracing.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define HUGE_BYTES ((size_t)2 << 20)

char *cairn_arena_new(size_t bytes)
{
    size_t whole = (bytes + HUGE_BYTES - 1) / HUGE_BYTES * HUGE_BYTES;
    char *arena = mmap(NULL, whole, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    if (arena == MAP_FAILED) {
        return NULL;
    }
    (void)madvise(arena, whole, MADV_HUGEPAGE);
    for (size_t at = 0; at < whole; at += 4096) {
        ((volatile char *)arena)[at] = 0;
    }
    return arena;
}

void cairn_arena_free(char *arena, size_t bytes)
{
    if (arena != NULL) {
        (void)munmap(arena, (bytes + HUGE_BYTES - 1) / HUGE_BYTES * HUGE_BYTES);
    }
}

static void cut_release_nodes(cairn_process *p, cut *c)
{
    for (size_t i = 0; i < c->node_count; i++) {
        cairn_node_release(p, c->nodes[i]);
    }
    c->node_count = 0;
}

static void cut_release_states(cut *c)
{
    for (size_t i = 0; i < c->state_count; i++) {
        if (c->states[i].kind == CAIRN_STATE_BYTES) {
            free((void *)(uintptr_t)c->states[i].data);
        }
    }
    c->state_count = 0;
}

void cairn_cut_recycle(cairn_process *p, cut *c)
{
    checkpoint *own = p->checkpoint;

    p->hooks->released(p, c);
    cut_release_nodes(p, c);
    cut_release_states(c);
    c->complete = false;
    c->writing = false;
    c->dead = false;
    c->refused = false;
    atomic_store_explicit(&c->unwanted, false, memory_order_relaxed);
    c->next = own->free_cuts;
    own->free_cuts = c;
}

static void cut_free(cut *c)
{
    cairn_arena_free(c->arena, c->arena_bytes);
    free(c->states);
    free(c->counts);
    free(c->nodes);
    free(c);
}

void cairn_cut_discard(cairn_process *p, cut *c)
{
    cut_release_nodes(p, c);
    cut_release_states(c);
    cut_free(c);
}

bool cairn_cut_take(cut *c, node *n)
{
    if (c->node_count == c->node_capacity) {
        size_t capacity = c->node_capacity == 0 ? 64 : c->node_capacity * 2;
        node **nodes = realloc(c->nodes, capacity * sizeof(node *));

        if (nodes == NULL) {
            return false;
        }
        c->nodes = nodes;
        c->node_capacity = capacity;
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

cut *cairn_cut_new(cairn_process *p, size_t state_count)
{
    checkpoint *own = p->checkpoint;
    cut *c = own->free_cuts;

    if (c != NULL) {
        own->free_cuts = c->next;
        c->next = NULL;
    } else {
        c = calloc(1, sizeof *c);
        if (c == NULL) {
            return NULL;
        }
        c->counts = calloc((size_t)p->count * (2 * CAIRN_STREAMS + 1), sizeof *c->counts);
    }
    free(c->states);
    c->states = calloc(state_count == 0 ? 1 : state_count, sizeof *c->states);
    if (c->counts == NULL || c->states == NULL) {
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
    cairn_cut_keep(p, c);
}

void cairn_cut_forget(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    cut *c = own->cut;

    own->cut = NULL;
    if (c == NULL) {
        return;
    }
    if (c->writing) {
        c->dead = true; /* the writer's result gives it back */
        atomic_store_explicit(&c->unwanted, true, memory_order_relaxed);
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
    if (own->kept != NULL) {
        cairn_cut_recycle(p, own->kept);
        own->kept = NULL;
    }
    while (own->free_cuts != NULL) {
        cut *next = own->free_cuts->next;

        cut_free(own->free_cuts);
        own->free_cuts = next;
    }
}

/* ---------------------------------------------------------------- before the first one */

typedef struct room_task {
    cairn_task base; /* first */
    size_t arena_bytes, counts;
    cut *cut;
} room_task;

static void make_room(cairn_process *p, cairn_task *base)
{
    room_task *t = (room_task *)base;
    cut *c = calloc(1, sizeof *c);

    (void)p;
    if (c == NULL) {
        return;
    }
    c->counts = calloc(t->counts, sizeof *c->counts);
    c->arena = t->arena_bytes == 0 ? NULL : cairn_arena_new(t->arena_bytes);
    c->arena_bytes = c->arena == NULL ? 0 : t->arena_bytes;
    if (c->counts == NULL) {
        cut_free(c);
        return;
    }
    t->cut = c;
}

static void room_made(cairn_process *p, cairn_task *base)
{
    cut *c = ((room_task *)base)->cut;

    if (c != NULL) {
        c->next = p->checkpoint->free_cuts;
        p->checkpoint->free_cuts = c;
    }
}

void cairn_prepare_cuts(cairn_process *p)
{
    int count = p->recover ? 2 : 1; /* one is kept, the next is recorded */

    for (int i = 0; i < count; i++) {
        room_task *t = calloc(1, sizeof *t);

        if (t == NULL) {
            return;
        }
        *t = (room_task){.base = {.work = make_room, .done = room_made},
                         .arena_bytes = cairn_array_bytes(p),
                         .counts = (size_t)p->count * (2 * CAIRN_STREAMS + 1)};
        cairn_writer_post(&p->writer, &t->base);
    }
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
