/* Gathers and scatters, which are each other's reverse: the pieces of a subtree pass through its root
 * as a stream.
 *
 * A stream is cut into blocks by halving its span until a block is short or one rank's piece, and a
 * long piece into chunks. That depends on the sizes within the span alone, so both ends of an edge
 * cut alike, and a rank that forwards needs two chunks of memory. In a call with a "v" the sizes go
 * along the tree first, from where the pieces start. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/schedule.h"
#include "mpi/front/types.h"

#define CHUNK_BYTES COLLECTIVE_LONG_BYTES

/* One rank's part in a call. */
typedef struct relay {
    bool gathers;
    pieces all; /* at the root */
    pieces own; /* one piece */
    int position;
    tree tree;
    stream stream;
    uint64_t *sizes; /* with a "v": of the subtree's pieces */
    char *own_bytes; /* the own piece as it is in the stream */
    char *buffers[2];
    size_t capacities[2];
    int turn;
} relay;

typedef void (*block_handler)(schedule *s, relay *r, const span *block, int child);

// NOLINTNEXTLINE(misc-no-recursion): as deep as the tree
static void for_each_block(schedule *s, relay *r, const span *whole, block_handler handle, int child)
{
    const size_t bytes = stream_bytes(&r->stream, whole->first, whole->end);
    span halves[2];

    if (bytes > CHUNK_BYTES && whole->end - whole->first > 1) {
        span_halve(r->stream.placement, whole, halves);
        for_each_block(s, r, &halves[0], handle, child);
        for_each_block(s, r, &halves[1], handle, child);
    } else if (bytes > 0) {
        handle(s, r, whole, child);
    }
}

/* The buffer before it may still be sent, until the next schedule_then. */
static char *next_buffer(schedule *s, relay *r, size_t bytes)
{
    r->turn = 1 - r->turn;
    if (r->capacities[r->turn] < bytes) {
        r->capacities[r->turn] = bytes > 2 * r->capacities[r->turn] ? bytes : 2 * r->capacities[r->turn];
        r->buffers[r->turn] = schedule_bytes(s, r->capacities[r->turn]);
    }
    return r->buffers[r->turn];
}

static void transfer(schedule *s, bool sends, char *data, size_t bytes, int peer)
{
    for (size_t at = 0; at < bytes; at += CHUNK_BYTES) {
        const size_t length = bytes - at < CHUNK_BYTES ? bytes - at : CHUNK_BYTES;

        if (sends) {
            schedule_send_bytes(s, data + at, length, peer);
        } else {
            schedule_receive_bytes(s, data + at, length, peer);
        }
    }
}

/* ---------------------------------------------------------------- the root */

static void serve_block(schedule *s, relay *r, const span *block, int child)
{
    const size_t bytes = stream_bytes(&r->stream, block->first, block->end);
    char *data = stream_in_place(&r->stream, &r->all, block->first, block->end);

    if (data != NULL) {
        transfer(s, !r->gathers, data, bytes, child);
        return;
    }
    data = next_buffer(s, r, bytes);
    if (r->gathers) {
        transfer(s, false, data, bytes, child);
        schedule_then(s);
        stream_unpack(s, &r->stream, &r->all, block->first, block->end, data);
    } else {
        stream_pack(s, &r->stream, &r->all, block->first, block->end, data);
        schedule_then(s);
        transfer(s, true, data, bytes, child);
    }
}

/* The nearest child has its pieces first, and the farthest needs them first. */
static const struct branch *child_at(const relay *r, int index)
{
    return &r->tree.children[r->gathers ? r->tree.count - 1 - index : index];
}

static void copy_own(schedule *s, const relay *r, int rank)
{
    void *place = pieces_at(&r->all, rank);
    const int64_t count = pieces_count(&r->all, rank);

    if (r->own.buffer == MPI_IN_PLACE) {
        return;
    }
    if (r->gathers) {
        schedule_copy(s, r->own.buffer, r->own.count, r->own.type, place, count, r->all.type);
    } else {
        schedule_copy(s, place, count, r->all.type, r->own.buffer, r->own.count, r->own.type);
    }
}

/* ---------------------------------------------------------------- the other ranks */

/* Moves the bytes of a chunk, which is `length` bytes of the stream from `at` on, between its buffer
 * and the children or the own piece. */
static void move_parts(schedule *s, const relay *r, char *chunk, size_t at, size_t length)
{
    const size_t own_at = stream_at(&r->stream, r->position);
    const int64_t own = (int64_t)stream_bytes(&r->stream, r->position, r->position + 1);

    for (int i = 0; i < r->tree.count; i++) {
        const struct branch *child = child_at(r, i);
        const size_t first = stream_at(&r->stream, child->span.first);
        const size_t end = stream_at(&r->stream, child->span.end);
        const size_t from = first > at ? first : at;
        const size_t to = end < at + length ? end : at + length;

        if (from < to) {
            transfer(s, !r->gathers, chunk + (from - at), to - from, child->rank);
        }
    }
    if (own > 0 && own_at >= at && own_at < at + length) {
        char *place = chunk + (own_at - at);

        schedule_copy(s, r->gathers ? r->own_bytes : place, own, MPI_BYTE, r->gathers ? place : r->own_bytes, own,
                      MPI_BYTE);
    }
}

static void forward_block(schedule *s, relay *r, const span *block, int parent)
{
    const size_t end = stream_at(&r->stream, block->end);

    if (block->first == r->position && block->end == r->position + 1) {
        transfer(s, r->gathers, r->own_bytes, stream_bytes(&r->stream, block->first, block->end), parent);
        return;
    }
    for (size_t at = stream_at(&r->stream, block->first); at < end; at += CHUNK_BYTES) {
        const size_t length = end - at < CHUNK_BYTES ? end - at : CHUNK_BYTES;
        char *chunk = next_buffer(s, r, length);

        if (r->gathers) {
            move_parts(s, r, chunk, at, length);
            schedule_then(s);
            schedule_send_bytes(s, chunk, length, parent);
        } else {
            schedule_receive_bytes(s, chunk, length, parent);
            schedule_then(s);
            move_parts(s, r, chunk, at, length);
        }
    }
}

/* A scattered piece may be shorter than its buffer, and one that is longer is truncated. */
static void forward(schedule *s, relay *r)
{
    const size_t bytes = stream_bytes(&r->stream, r->position, r->position + 1);
    const bool is_staged = bytes > 0 && (types_flat(r->own.type) == 0 || bytes > pieces_bytes(&r->own, 0));

    r->own_bytes = is_staged ? schedule_bytes(s, bytes) : r->own.buffer;
    if (is_staged && r->gathers) {
        schedule_copy(s, r->own.buffer, r->own.count, r->own.type, r->own_bytes, (int64_t)bytes, MPI_BYTE);
    }
    for_each_block(s, r, &r->tree.span, forward_block, r->tree.parent);
    if (is_staged && !r->gathers) {
        schedule_then(s);
        schedule_copy(s, r->own_bytes, (int64_t)bytes, MPI_BYTE, r->own.buffer, r->own.count, r->own.type);
    }
}

static void move_pieces(schedule *s, relay *r)
{
    if (r->tree.parent != TREE_NO_RANK) {
        forward(s, r);
        return;
    }
    for (int i = 0; i < r->tree.count; i++) {
        for_each_block(s, r, &child_at(r, i)->span, serve_block, child_at(r, i)->rank);
    }
    copy_own(s, r, placement_rank(r->stream.placement, r->position));
}

/* ---------------------------------------------------------------- pieces of any size */

static void sizes_have_arrived(schedule *s, void *context, int count)
{
    relay r = *(const relay *)context; /* a persistent call starts from the original again */
    uint64_t *offsets = schedule_bytes(s, ((size_t)count + 1) * sizeof *offsets);

    offsets[0] = 0;
    for (int i = 0; i < count; i++) {
        offsets[i + 1] = offsets[i] + r.sizes[i];
    }
    r.stream.offsets = offsets;
    r.stream.first = r.tree.span.first;
    move_pieces(s, &r);
}

static void move_sizes(schedule *s, const relay *r, bool sends, const span *of, int peer)
{
    transfer(s, sends, (char *)(r->sizes + (of->first - r->tree.span.first)),
             (size_t)(of->end - of->first) * sizeof *r->sizes, peer);
}

static const void *keep_integers(schedule *s, const void *integers, bool are_long, int count)
{
    const size_t bytes = (size_t)count * (are_long ? sizeof(int64_t) : sizeof(int));

    return memcpy(schedule_bytes(s, bytes), integers, bytes);
}

/* The steps for the pieces are made later, when the program may have freed its arrays and datatypes. */
static relay *keep(schedule *s, const relay *original, int count)
{
    relay *r = memcpy(schedule_bytes(s, sizeof *r), original, sizeof *r);

    r->sizes = schedule_bytes(s, (size_t)count * sizeof *r->sizes);
    if (r->own.buffer != MPI_IN_PLACE) {
        schedule_hold(s, r->own.type);
    }
    if (r->tree.parent != TREE_NO_RANK) {
        r->sizes[r->position - r->tree.span.first] = pieces_bytes(&r->own, 0);
        return r;
    }
    schedule_hold(s, r->all.type);
    r->all.counts = keep_integers(s, r->all.counts, r->all.has_long_counts, count);
    r->all.places = keep_integers(s, r->all.places, r->all.has_long_places, count);
    for (int i = 0; i < count; i++) {
        r->sizes[i] = pieces_bytes(&r->all, placement_rank(r->stream.placement, i));
    }
    return r;
}

static void move_sizes_first(schedule *s, const relay *original)
{
    const int count = original->tree.span.end - original->tree.span.first;
    relay *r = keep(s, original, count);
    const bool has_parent = r->tree.parent != TREE_NO_RANK;

    if (has_parent && !r->gathers) {
        move_sizes(s, r, false, &r->tree.span, r->tree.parent);
        schedule_then(s);
    }
    for (int i = 0; i < r->tree.count; i++) {
        move_sizes(s, r, !r->gathers, &child_at(r, i)->span, child_at(r, i)->rank);
    }
    if (r->gathers) {
        schedule_then(s);
    }
    if (has_parent && r->gathers) {
        move_sizes(s, r, true, &r->tree.span, r->tree.parent);
    }
    schedule_call(s, sizes_have_arrived, r, count);
}

/* ---------------------------------------------------------------- the calls */

static void move_directly(schedule *s, const relay *r, bool is_root, int root)
{
    const communicator *c = schedule_on(s);

    if (!is_root) {
        (r->gathers ? pieces_send : pieces_receive)(s, &r->own, 0, root);
        return;
    }
    for (int i = 0; i < c->peers; i++) {
        if (i == root) {
            copy_own(s, r, i);
        } else {
            (r->gathers ? pieces_receive : pieces_send)(s, &r->all, i, i);
        }
    }
}

static void move(schedule *s, bool gathers, const pieces *all, const pieces *own, int root)
{
    const communicator *c = schedule_on(s);
    const bool is_root = root == (c->local != NULL ? MPI_ROOT : c->rank);
    const placement *p = placement_of(c);
    relay r; /* its tree is too large to be zeroed in each call */

    if (root == MPI_PROC_NULL || (is_root && !pieces_check(s, all, c->peers))) {
        return;
    }
    r.gathers = gathers;
    r.all = *all;
    r.own = *own;
    if (c->local != NULL && !all->varies) {
        (gathers ? inter_gather : inter_scatter)(s, all, own, root);
    } else if (c->local != NULL || placement_is_small(p)) {
        move_directly(s, &r, is_root, root);
    } else {
        r.position = placement_position(p, c->rank);
        r.stream = (stream){.placement = p, .each = pieces_bytes(is_root ? all : own, 0)};
        r.capacities[0] = r.capacities[1] = 0;
        r.buffers[0] = r.buffers[1] = NULL;
        r.turn = 0;
        tree_by_halves(p, span_of_hosts(p, 0, p->hosts), placement_position(p, root), r.position, &r.tree);
        if (all->varies) {
            move_sizes_first(s, &r);
        } else {
            move_pieces(s, &r);
        }
    }
}

void collective_gather(schedule *s, const void *in, int64_t count, MPI_Datatype type, const pieces *out, int root)
{
    move(s, true, out, &(pieces){.buffer = (void *)(uintptr_t)in, .count = count, .type = type}, root);
}

void collective_scatter(schedule *s, const pieces *in, void *out, int64_t count, MPI_Datatype type, int root)
{
    move(s, false, in, &(pieces){.buffer = out, .count = count, .type = type}, root);
}
