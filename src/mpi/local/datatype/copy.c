/* Follows the steps of a datatype: to pack, to unpack, or to list the pieces of a range. Addresses
 * of elements are integers here, since the origin may be MPI_BOTTOM. */
#include "mpi/blocks.h"
#include "mpi/local/datatype/node.h"

#define INLINE static inline __attribute__((always_inline))

/* ---------------------------------------------------------------- whole runs */

INLINE void copy_strided(uintptr_t origin, type_loop loop, char *packed, bool is_packing)
{
    const size_t count = (size_t)loop.count;
    const size_t length = (size_t)loop.length;

    BLOCKS_COPY_EQUAL(origin + i * (uintptr_t)loop.stride)
}

INLINE void copy_listed(uintptr_t origin, const type_place *places, size_t count, size_t length, char *packed,
                        bool is_packing)
{
    if (length > 0) {
        BLOCKS_COPY_EQUAL(origin + (uintptr_t)places[i].offset)
        return;
    }
    for (const type_place *place = places; place < places + count; place++) {
        blocks_copy_one(origin + (uintptr_t)place->offset, packed + place->position,
                        (size_t)(place[1].position - place->position), is_packing);
    }
}

static void pack_loop(uintptr_t origin, const type_loop *loop, char *packed);
static void unpack_loop(uintptr_t origin, const type_loop *loop, char *packed);

INLINE void copy_loop(uintptr_t origin, type_loop loop, char *packed, bool is_packing)
{
    if (loop.part == NULL) {
        copy_strided(origin, loop, packed, is_packing);
        return;
    }
    const type_steps steps = loop.part->steps;

    for (int64_t n = 0; n < loop.count; n++, origin += (uintptr_t)loop.stride, packed += loop.length) {
        if (steps.loops == NULL) {
            copy_listed(origin, steps.places, steps.count, (size_t)steps.length, packed, is_packing);
            continue;
        }
        for (size_t i = 0; i < steps.count; i++) {
            const uintptr_t address = origin + (uintptr_t)steps.places[i].offset;

            if (steps.loops[i].part == NULL) {
                copy_strided(address, steps.loops[i], packed + steps.places[i].position, is_packing);
            } else {
                (is_packing ? pack_loop : unpack_loop)(address, &steps.loops[i], packed + steps.places[i].position);
            }
        }
    }
}

static void pack_loop(uintptr_t origin, const type_loop *loop, char *packed)
{
    copy_loop(origin, *loop, packed, true);
}

static void unpack_loop(uintptr_t origin, const type_loop *loop, char *packed)
{
    copy_loop(origin, *loop, packed, false);
}

/* ---------------------------------------------------------------- ranges */

/* Takes the runs into which a range is split. It returns false to stop. */
typedef bool run_visitor(void *context, type_run run);

static bool split_run(type_run run, int64_t position, int64_t bytes, run_visitor *visit, void *context);

/* The index of the step that has the byte at `position`. */
static size_t step_at(const type_steps *steps, int64_t position)
{
    size_t low = 0;

    for (size_t high = steps->count; high - low > 1;) {
        const size_t middle = low + (high - low) / 2;

        *(steps->places[middle].position <= position ? &low : &high) = middle;
    }
    return low;
}

/* Splits a range that lies within the first repetition of a run. */
static bool split_element(type_run run, int64_t position, int64_t bytes, run_visitor *visit, void *context)
{
    const type_node *part = run.loop.part;
    bool continues = true;

    if (part == NULL) {
        return visit(context, (type_run){run.offset + position, {.count = 1, .length = bytes}});
    }
    for (size_t i = step_at(&part->steps, position); bytes > 0 && continues; i++) {
        const type_place *place = &part->steps.places[i];
        const int64_t taken = place[1].position - position < bytes ? place[1].position - position : bytes;
        type_run step = node_step(part, i);

        step.offset += run.offset;
        continues = split_run(step, position - place->position, taken, visit, context);
        position += taken;
        bytes -= taken;
    }
    return continues;
}

/* Splits a range into the end of one repetition, whole ones, and the beginning of another. */
static bool split_run(type_run run, int64_t position, int64_t bytes, run_visitor *visit, void *context)
{
    const int64_t length = run.loop.length;

    if (position == 0 && bytes == run.loop.count * length) {
        return visit(context, run);
    }
    for (bool continues = true; continues;) {
        const int64_t skipped = position % length;
        type_run part = {run.offset + position / length * run.loop.stride, run.loop};
        int64_t taken = length - skipped < bytes ? length - skipped : bytes;

        if (taken == length) {
            part.loop.count = bytes / length;
            taken = part.loop.count * length;
            continues = visit(context, part);
        } else {
            continues = split_element(part, skipped, taken, visit, context);
        }
        position += taken;
        bytes -= taken;
        if (bytes == 0) {
            return continues;
        }
    }
    return false;
}

static bool split(const datatype *type, int64_t position, int64_t bytes, run_visitor *visit, void *context)
{
    if (bytes <= 0 || type->size == 0) {
        return true;
    }
    const int64_t count = (position + bytes - 1) / type->size + 1;

    return split_run(node_run(node_from(type), 0, count, type->extent), position, bytes, visit, context);
}

/* ---------------------------------------------------------------- packing */

typedef struct copier {
    void (*copy)(uintptr_t origin, const type_loop *loop, char *packed);
    uintptr_t buffer;
    char *packed;
} copier;

static bool copy_run(void *context, type_run run)
{
    copier *c = context;

    c->copy(c->buffer + (uintptr_t)run.offset, &run.loop, c->packed);
    c->packed += run.loop.count * run.loop.length;
    return true;
}

void datatype_pack(const datatype *type, const void *buffer, int64_t position, int64_t bytes, void *packed)
{
    if (type->is_dense && bytes > 0) {
        blocks_copy_one((uintptr_t)buffer + (uintptr_t)(type->true_lb + position), packed, (size_t)bytes, true);
    } else {
        (void)split(type, position, bytes, copy_run, &(copier){pack_loop, (uintptr_t)buffer, packed});
    }
}

void datatype_unpack(const datatype *type, void *buffer, int64_t position, int64_t bytes, const void *packed)
{
    if (type->is_dense && bytes > 0) {
        blocks_copy_one((uintptr_t)buffer + (uintptr_t)(type->true_lb + position), (char *)packed, (size_t)bytes,
                        false);
    } else {
        (void)split(type, position, bytes, copy_run, &(copier){unpack_loop, (uintptr_t)buffer, (char *)packed});
    }
}

/* ---------------------------------------------------------------- walking */

typedef struct walker {
    datatype_visitor *visit;
    void *context;
    int64_t offset, length; /* a piece that the next one may continue */
} walker;

static bool walk_run(void *context, type_run run)
{
    walker *w = context;
    const type_node *part = run.loop.part;
    bool continues = true;

    for (int64_t n = 0; n < run.loop.count && continues; n++) {
        const int64_t offset = run.offset + n * run.loop.stride;

        if (part != NULL) {
            for (size_t i = 0; i < part->steps.count && continues; i++) {
                type_run step = node_step(part, i);

                step.offset += offset;
                continues = walk_run(w, step);
            }
        } else if (w->length > 0 && w->offset + w->length == offset) {
            w->length += run.loop.length;
        } else {
            continues = w->length == 0 || w->visit(w->context, w->offset, w->length);
            w->offset = offset;
            w->length = run.loop.length;
        }
    }
    return continues;
}

bool datatype_walk(const datatype *type, int64_t position, int64_t bytes, datatype_visitor *visit, void *context)
{
    walker w = {.visit = visit, .context = context};

    return split(type, position, bytes, walk_run, &w) && (w.length == 0 || visit(context, w.offset, w.length));
}

static bool keep_offset(void *context, int64_t offset, int64_t length)
{
    (void)length;
    *(int64_t *)context = offset;
    return true;
}

int64_t datatype_offset_at(const datatype *type, int64_t position)
{
    int64_t offset = 0;

    (void)datatype_walk(type, position, 1, keep_offset, &offset);
    return offset;
}
