/* Cuts: memory for what is recorded, used again and again.
 *
 * However slow the writer is, a process holds one copy of its state, and with recovery in place a
 * second one of the newest committed snapshot. So a new cut is allocated only when the writer
 * neither is about to deliver one nor holds the pages of an abandoned one. */
#include "protocols/snapshot/store/cut.h"
#include "foundation/base/array.h"
#include "rank/runtime/tracing.h"
#include "rank/snapshot/captured/parts.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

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

static void cut_free(cut *c)
{
    cairn_arena_free(c->arena, c->arena_bytes);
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
    own->borrowing_cuts -= c->borrows;
    c->borrows = false;
    if (c->emptied) { /* another cut has taken its place */
        cut_free(c);
        return;
    }
    if (own->captured != NULL) {
        cairn_next_arena_put(&own->captured->next, (sized_arena){c->arena, c->arena_bytes});
        c->arena = NULL;
        c->arena_bytes = 0;
    }
    own->abandoned = own->abandoned == c ? NULL : own->abandoned;
    c->complete = false;
    c->writing = false;
    c->dead = false;
    c->refused = false;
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
    release_pages(c->arena, c->arena_bytes);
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

/* Waits for a cut that is being allocated. NULL: the caller allocates it, and the writer one less. */
static cut *take_reserved(cut_reserve *reserve)
{
    cut *c;

    (void)pthread_mutex_lock(&reserve->mutex);
    c = pop(&reserve->ready);
    reserve->wanted -= c == NULL && reserve->wanted > 0;
    (void)pthread_mutex_unlock(&reserve->mutex);
    return c;
}

cut *cairn_cut_new(cairn_process *p, size_t state_count)
{
    checkpoint *own = p->checkpoint;
    cut *c = own->free_cuts != NULL ? pop(&own->free_cuts) : take_reserved(&own->reserve);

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
    if (c->borrows) {
        cairn_cut_recycle(p, c);
    } else {
        cairn_cut_keep(p, c);
    }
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
        atomic_store(&c->unwanted, true);
        own->abandoned = c;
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
        cut_free(pop(&own->free_cuts));
    }
    while (own->reserve.ready != NULL) { /* the writer has ended */
        cut_free(pop(&own->reserve.ready));
    }
}

/* ---------------------------------------------------------------- before the first one */

typedef struct reserve_task {
    cairn_task base; /* first */
    size_t arena_bytes;
} reserve_task;

static cut *allocate(const reserve_task *t)
{
    cut *c = calloc(1, sizeof *c);

    if (c == NULL) {
        return NULL;
    }
    c->arena = t->arena_bytes == 0 ? NULL : cairn_arena_new(t->arena_bytes);
    c->arena_bytes = c->arena == NULL ? 0 : t->arena_bytes;
    return c;
}

static void reserve_cut(cairn_process *p, cairn_task *base)
{
    cut_reserve *reserve = &p->checkpoint->reserve;
    cut *c;

    (void)pthread_mutex_lock(&reserve->mutex);
    c = reserve->wanted > 0 ? allocate((const reserve_task *)base) : NULL;
    if (c != NULL) {
        reserve->wanted--;
        c->next = reserve->ready;
        reserve->ready = c;
    }
    (void)pthread_mutex_unlock(&reserve->mutex);
}

void cairn_prepare_cuts(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    const uint32_t count = p->recover && own->kept == NULL ? 2 : 1; /* one is kept, the next is recorded */

    if (own->captured != NULL || own->no_copy) { /* the size of the first is not known yet */
        return;
    }
    own->reserve.wanted = count; /* the writer has no such task yet */
    for (uint32_t i = 0; i < count; i++) {
        reserve_task *t = calloc(1, sizeof *t);

        if (t == NULL) {
            return;
        }
        *t = (reserve_task){.base = {.work = reserve_cut}, .arena_bytes = cairn_array_bytes(p)};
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

uint64_t cairn_cut_checksum(const cut *c)
{
    uint64_t sum = cairn_checksum_of_counters(&c->head);

    for (size_t i = 0; i < c->node_count; i++) {
        sum += cairn_checksum_in_flight(c->nodes[i]->from, c->head.process, c->nodes[i]->stream);
    }
    return sum;
}
