/* Barriers, broadcasts and gathers for programs that name their state. They use only the edges of
 * the spanning tree, so that a rank talks to few others however large the job is.
 *
 * The first releases sent the messages of a broadcast or a gather on other ways, which this file
 * calls *direct*. A snapshot of theirs may have such a message in flight, and only the old
 * algorithm would receive it. So a launch that has restored one keeps the direct algorithms. */
#include "rank/runtime/messages/collective.h"

/* Up the tree and down again. Rank 0 releases its last child as soon as all others have arrived, so
 * two ranks only exchange a message. */
cairn_status cairn_barrier(cairn_process *p)
{
    const family f = family_of(p);
    const uint32_t early = p->self == 0 && f.count > 0 ? f.count - 1 : SPANNING_NONE;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < f.count && status == CAIRN_OK; i++) {
        if (i == early) {
            status = send(p, f.children[i].begin, TAG_BARRIER, NULL, 0);
        }
        if (status == CAIRN_OK) {
            status = receive(p, f.children[i].begin, TAG_BARRIER, NULL, 0, "cairn_barrier");
        }
    }
    if (status == CAIRN_OK && p->self != 0 && (status = send(p, f.parent, TAG_BARRIER, NULL, 0)) == CAIRN_OK) {
        status = receive(p, f.parent, TAG_BARRIER, NULL, 0, "cairn_barrier");
    }
    for (uint32_t i = 0; i < f.count && i != early && status == CAIRN_OK; i++) {
        status = send(p, f.children[i].begin, TAG_BARRIER, NULL, 0);
    }
    return status;
}

/* Receives from the neighbour on the way to the root, and sends to all other neighbours. */
static cairn_status flood(cairn_process *p, const family *f, uint32_t root, uint32_t tag, void *data, size_t bytes)
{
    uint32_t source = root == p->self ? SPANNING_NONE : f->parent;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < f->count; i++) {
        source = root >= f->children[i].begin && root < f->children[i].end ? f->children[i].begin : source;
    }
    if (source != SPANNING_NONE) {
        status = receive(p, source, tag, data, bytes, "cairn_broadcast");
    }
    for (uint32_t i = 0; i <= f->count && status == CAIRN_OK; i++) {
        const uint32_t to = i == 0 ? f->parent : f->children[i - 1].begin;

        if (to != SPANNING_NONE && to != source) {
            status = send(p, to, tag, data, bytes);
        }
    }
    return status;
}

/* A binomial tree of the ranks, counted from the root. */
static cairn_status broadcast_directly(cairn_process *p, uint32_t root, void *data, size_t bytes)
{
    const uint32_t place = (p->self + p->count - root) % p->count;
    cairn_status status = CAIRN_OK;
    uint32_t bit = 1;

    while (bit < p->count && (place & bit) == 0) {
        bit *= 2;
    }
    if (place != 0) {
        status = receive(p, (place - bit + root) % p->count, TAG_DIRECT_BROADCAST, data, bytes, "cairn_broadcast");
    }
    for (bit /= 2; bit > 0 && status == CAIRN_OK; bit /= 2) {
        if (place + bit < p->count) {
            status = send(p, (place + bit + root) % p->count, TAG_DIRECT_BROADCAST, data, bytes);
        }
    }
    return status;
}

cairn_status cairn_broadcast(cairn_process *p, uint32_t root, void *data, size_t bytes)
{
    const family f = family_of(p);
    cairn_status status = CAIRN_OK;

    if (root >= p->count) {
        return wrong_root(p, root, "cairn_broadcast");
    }
    if (p->has_direct_collectives) {
        return broadcast_directly(p, root, data, bytes);
    }
    for (; bytes > SEGMENT_BYTES && !is_star(p) && status == CAIRN_OK; bytes -= SEGMENT_BYTES) {
        status = flood(p, &f, root, TAG_BROADCAST | TAG_MORE, data, SEGMENT_BYTES);
        data = (char *)data + SEGMENT_BYTES;
    }
    return status != CAIRN_OK ? status : flood(p, &f, root, TAG_BROADCAST, data, bytes);
}

/* ---------------------------------------------------------------- gathering */

/* The data of consecutive ranks. On a channel the sizes come first. */
typedef struct gathered {
    uint64_t *sizes;
    char *data;
} gathered;

static size_t total_of(const uint64_t *sizes, uint32_t count)
{
    size_t total = 0;

    for (uint32_t i = 0; i < count; i++) {
        total += (size_t)sizes[i];
    }
    return total;
}

static cairn_status allocate(cairn_process *p, gathered *g, uint32_t count)
{
    const size_t total = total_of(g->sizes, count);

    g->data = malloc(total + 1);
    return g->data != NULL ? CAIRN_OK : no_memory(p, total, "cairn_gather");
}

static cairn_status gather_subtree(cairn_process *p, const family *f, const void *data, size_t bytes, gathered *g)
{
    cairn_status status = CAIRN_OK;

    g->sizes[0] = bytes;
    for (uint32_t i = 0; i < f->count && status == CAIRN_OK; i++) {
        const spanning_range child = f->children[i];

        status = receive(p, child.begin, TAG_GATHER, &g->sizes[child.begin - p->self],
                         (child.end - child.begin) * sizeof *g->sizes, "cairn_gather");
    }
    if (status != CAIRN_OK || (status = allocate(p, g, f->end - p->self)) != CAIRN_OK) {
        return status;
    }
    copy(g->data, data, bytes);
    for (uint32_t i = 0; i < f->count && status == CAIRN_OK; i++) {
        const spanning_range child = f->children[i];
        const size_t part = total_of(&g->sizes[child.begin - p->self], child.end - child.begin);

        status = receive(p, child.begin, TAG_GATHER, g->data + bytes, part, "cairn_gather");
        bytes += part;
    }
    return status;
}

static cairn_status send_gathered(cairn_process *p, uint32_t to, const uint64_t *sizes, uint32_t count,
                                  const void *data)
{
    const uint32_t tag = p->has_direct_collectives ? TAG_DIRECT_GATHER : TAG_GATHER;
    const cairn_status status = send(p, to, tag, sizes, count * sizeof *sizes);

    return status != CAIRN_OK ? status : send(p, to, tag, data, total_of(sizes, count));
}

static cairn_status gather_directly(cairn_process *p, const void *data, size_t bytes, gathered *g)
{
    cairn_status status = CAIRN_OK;
    size_t at = 0;

    for (uint32_t i = 0; i < p->count && status == CAIRN_OK; i++) {
        g->sizes[i] = bytes;
        if (i != p->self) {
            status = receive(p, i, TAG_DIRECT_GATHER, &g->sizes[i], sizeof *g->sizes, "cairn_gather");
        }
    }
    status = status == CAIRN_OK ? allocate(p, g, p->count) : status;
    for (uint32_t i = 0; i < p->count && status == CAIRN_OK; at += (size_t)g->sizes[i++]) {
        if (i == p->self) {
            copy(g->data + at, data, bytes);
        } else {
            status = receive(p, i, TAG_DIRECT_GATHER, g->data + at, (size_t)g->sizes[i], "cairn_gather");
        }
    }
    return status;
}

static cairn_status receive_all(cairn_process *p, gathered *g)
{
    cairn_status status = receive(p, 0, TAG_GATHER, g->sizes, p->count * sizeof *g->sizes, "cairn_gather");

    if (status == CAIRN_OK && (status = allocate(p, g, p->count)) == CAIRN_OK) {
        status = receive(p, 0, TAG_GATHER, g->data, total_of(g->sizes, p->count), "cairn_gather");
    }
    return status;
}

/* Up the tree. Rank 0 passes all on, unless it is the root. */
static cairn_status pass_up(cairn_process *p, uint32_t root, const void *data, size_t bytes)
{
    const family f = family_of(p);
    const uint32_t count = f.end - p->self;

    if (f.count == 0 || p->has_direct_collectives) {
        return send_gathered(p, p->has_direct_collectives ? root : f.parent, &(uint64_t){bytes}, 1, data);
    }
    gathered g = {.sizes = calloc(count, sizeof *g.sizes)};
    cairn_status status = g.sizes != NULL ? gather_subtree(p, &f, data, bytes, &g)
                                          : no_memory(p, count * sizeof *g.sizes, "cairn_gather");

    if (status == CAIRN_OK && g.sizes != NULL) {
        status = send_gathered(p, p->self == 0 ? root : f.parent, g.sizes, count, g.data);
    }
    free(g.data);
    free(g.sizes);
    return status;
}

cairn_status cairn_gather(cairn_process *p, uint32_t root, const void *data, size_t bytes, void **out, uint64_t *sizes)
{
    const family f = family_of(p);
    gathered all = {.sizes = sizes};
    cairn_status status;

    if (root >= p->count) {
        return wrong_root(p, root, "cairn_gather");
    }
    if (p->self != root) {
        status = pass_up(p, root, data, bytes);
    } else if (out == NULL || sizes == NULL) {
        cairn_enter(p);
        return cairn_say(p, CAIRN_E_INVALID, "cairn_gather: root needs out and sizes");
    } else if (p->has_direct_collectives) {
        status = gather_directly(p, data, bytes, &all);
    } else if (root == 0) {
        status = gather_subtree(p, &f, data, bytes, &all);
    } else if ((status = pass_up(p, root, data, bytes)) == CAIRN_OK) {
        status = receive_all(p, &all);
    }
    if (status == CAIRN_OK && p->self == root) {
        *out = all.data;
    } else {
        free(all.data);
    }
    cairn_registers_clean();
    return status;
}

/* ---------------------------------------------------------------- resuming */

bool cairn_collective_is_direct(uint32_t stream, uint32_t tag)
{
    return stream == STREAM && tag >= TAG_DIRECT_BROADCAST && tag <= TAG_DIRECT_GATHER;
}

void cairn_collectives_keep_direct(cairn_process *p)
{
    p->has_direct_collectives = true;
}
