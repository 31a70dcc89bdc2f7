/* Computes the bounds and the steps of a node from its blocks. */
#include "foundation/base/array.h"
#include "mpi/local/datatype/node.h"

/* A single element with at most this many steps is copied into the steps of its parent. */
#define MAX_INLINED_STEPS 16

/* Holds any product of two 64-bit values, so that an overflow can be found afterwards. */
typedef __int128 wide;

typedef struct bound {
    wide value;
    bool is_set, is_marked;
} bound;

typedef struct step_list {
    type_steps steps;
    size_t place_capacity, loop_capacity;
} step_list;

/* ---------------------------------------------------------------- bounds */

static bool fits(wide value)
{
    return value >= INT64_MIN && value <= INT64_MAX;
}

/* `direction` is -1 for a lower bound and 1 for an upper one. One that is marked by MPI_LB or
 * MPI_UB overrides all others. The standard wants that for resized types too, but no MPICH does
 * it. */
static void extend(bound *known, int direction, wide value, bool is_marked)
{
    const bool is_beyond = direction < 0 ? value < known->value : value > known->value;

    if (!known->is_set || (is_marked == known->is_marked ? is_beyond : is_marked)) {
        *known = (bound){value, true, is_marked};
    }
}

/* Returns false if a result does not fit into 64 bits. */
static bool measure(type_node *node)
{
    bound lb = {0};
    bound ub = {0};
    bound true_lb = {0};
    bound true_ub = {0};
    wide size = 0;

    for (size_t i = 0; i < node->block_count; i++) {
        const type_block *block = &node->blocks[i];
        const type_node *part = block->part;
        const wide span = (wide)(block->count - 1) * block->stride;
        const wide low = block->offset + (span < 0 ? span : 0);
        const wide high = block->offset + (span < 0 ? 0 : span);

        if (block->count == 0) {
            continue;
        }
        node->alignment = part->alignment > node->alignment ? part->alignment : node->alignment;
        extend(&lb, -1, low + part->head.lb, part->has_marked_lb);
        extend(&ub, 1, high + part->head.lb + part->head.extent, part->has_marked_ub);
        if (part->head.size > 0) {
            extend(&true_lb, -1, low + part->head.true_lb, false);
            extend(&true_ub, 1, high + part->head.true_lb + part->head.true_extent, false);
        }
        node->is_resized |= part->is_resized;
        size += (wide)block->count * part->head.size;
        if (!fits(size)) {
            return false;
        }
        node->basic_count += block->count * part->basic_count;
        node->head.external_size += block->count * part->head.external_size;
    }
    node->head.size = (int64_t)size;
    node->head.lb = (int64_t)lb.value;
    node->head.extent = (int64_t)(ub.value - lb.value);
    node->head.true_lb = (int64_t)true_lb.value;
    node->head.true_extent = (int64_t)(true_ub.value - true_lb.value);
    node->has_marked_lb = lb.is_marked;
    node->has_marked_ub = ub.is_marked;
    return fits(lb.value) && fits(ub.value) && fits(ub.value - lb.value) && fits(true_lb.value) &&
           fits(true_ub.value) && fits(true_ub.value - true_lb.value);
}

/* ---------------------------------------------------------------- steps */

type_run node_run(const type_node *part, int64_t offset, int64_t count, int64_t stride)
{
    type_run run = {offset, {count, stride, part->head.size, part}};

    if (part->steps.count == 1) {
        const type_run inner = node_step(part, 0);

        if (inner.loop.count == 1) {
            run = (type_run){offset + inner.offset, {count, stride, inner.loop.length, inner.loop.part}};
        } else if (count == 1 || stride == (wide)inner.loop.count * inner.loop.stride) {
            run = (type_run){offset + inner.offset, inner.loop};
            run.loop.count *= count;
        }
    }
    if (run.loop.part == NULL && run.loop.stride == run.loop.length) {
        run.loop = (type_loop){.count = 1, .length = run.loop.count * run.loop.length};
    }
    return run;
}

static bool is_piece(const type_loop *loop)
{
    return loop->count == 1 && loop->part == NULL;
}

/* Returns false without memory. */
static bool append(step_list *list, type_run run)
{
    type_steps *steps = &list->steps;
    const size_t count = steps->count;
    const int64_t position = count == 0 ? 0 : steps->places[count].position;

    if (count > 0 && is_piece(&run.loop) && is_piece(&steps->loops[count - 1]) &&
        steps->places[count - 1].offset + steps->loops[count - 1].length == run.offset) {
        steps->loops[count - 1].length += run.loop.length;
    } else if (CAIRN_RESERVE(steps->places, list->place_capacity, count + 2) &&
               CAIRN_RESERVE(steps->loops, list->loop_capacity, count + 1)) {
        steps->places[count] = (type_place){run.offset, position};
        steps->loops[steps->count++] = run.loop;
    } else {
        return false;
    }
    steps->places[steps->count] = (type_place){0, position + run.loop.count * run.loop.length};
    return true;
}

static bool append_block(step_list *list, const type_block *block)
{
    const type_node *part = block->part;
    bool has_memory = true;

    if (block->count == 0 || part->head.size == 0) {
        return true;
    }
    if (block->count > 1 || part->steps.count > MAX_INLINED_STEPS) {
        return append(list, node_run(part, block->offset, block->count, block->stride));
    }
    for (size_t i = 0; i < part->steps.count && has_memory; i++) {
        type_run run = node_step(part, i);

        run.offset += block->offset;
        has_memory = append(list, run);
    }
    return has_memory;
}

/* A list of plain pieces needs no loops, and is faster to read without them. */
static void compact(type_steps *steps)
{
    int64_t length = steps->count == 0 ? 0 : steps->loops[0].length;

    for (size_t i = 0; i < steps->count; i++) {
        if (!is_piece(&steps->loops[i])) {
            return;
        }
        length = steps->loops[i].length == length ? length : 0;
    }
    free(steps->loops);
    steps->loops = NULL;
    steps->length = length;
}

static bool plan(type_node *node)
{
    step_list list = {0};
    bool has_memory = true;

    for (size_t i = 0; i < node->block_count && has_memory; i++) {
        has_memory = append_block(&list, &node->blocks[i]);
    }
    compact(&list.steps);
    node->steps = list.steps;
    return has_memory;
}

type_node *node_assemble(type_block *blocks, size_t count, int *code)
{
    type_node *node = *code == MPI_SUCCESS && blocks != NULL ? calloc(1, sizeof *node) : NULL;

    if (node == NULL) {
        *code = *code == MPI_SUCCESS ? MPI_ERR_NO_MEM : *code;
        free(blocks);
        return NULL;
    }
    node->references = 1;
    node->alignment = 1;
    node->blocks = blocks;
    node->block_count = count;
    for (size_t i = 0; i < count; i++) {
        (void)node_hold(blocks[i].part);
    }
    *code = !measure(node) ? MPI_ERR_COUNT : !plan(node) ? MPI_ERR_NO_MEM : MPI_SUCCESS;
    if (*code != MPI_SUCCESS) {
        (void)node_release(node);
        return NULL;
    }
    return node;
}
