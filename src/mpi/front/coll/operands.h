/* What the files with reductions share. */
#ifndef CAIRN_MPI_OPERANDS_H
#define CAIRN_MPI_OPERANDS_H

#include "mpi/front/coll/schedule.h"
#include "mpi/front/types.h"

/* A partial result, and memory for the one that arrives. They change places, since MPI puts a result
 * where its second operand was. */
typedef struct operands {
    void *sum, *other;
    MPI_Datatype type;
    MPI_Op op;
} operands;

/* Elements of an operand. */
typedef struct range {
    int64_t first, count;
} range;

static inline operands operands_of(schedule *s, const void *in, void *sum, int64_t count, MPI_Datatype type, MPI_Op op)
{
    const operands o = {.sum = sum, .other = schedule_room(s, count, type), .type = type, .op = op};

    if (in != MPI_IN_PLACE) {
        schedule_copy(s, in, count, type, sum, count, type);
    }
    return o;
}

/* Combines these elements. The other operand is of lower ranks, or of higher ones. */
static inline void operands_add(schedule *s, operands *o, range part, bool other_is_lower)
{
    void *left = other_is_lower ? o->other : o->sum;
    void *right = other_is_lower ? o->sum : o->other;

    schedule_reduce(s, types_at(left, part.first, o->type), types_at(right, part.first, o->type), part.count, o->type,
                    o->op);
    o->sum = right;
    o->other = left;
}

/* The index at or below `index` at which an operand may be cut. Open MPI's vector loops may treat NaN
 * and -0 differently from those for the last few elements, so every algorithm leaves these the same. */
static inline int64_t operands_cut(int64_t index, MPI_Datatype type)
{
    return types_size(type) <= 32 ? index / 64 * 64 : index;
}

/* The elements in a segment of so many bytes. */
static inline int64_t operands_in(size_t bytes, MPI_Datatype type)
{
    const int64_t count = operands_cut((int64_t)(bytes / types_size(type)), type);

    return count > 0 ? count : 1;
}

/* Segment `index` of `count` elements; it is empty if there is none. */
static inline range operands_segment(int64_t count, int64_t each, int64_t index)
{
    const int64_t first = index * each;

    if (index < 0 || first >= count) {
        return (range){0, 0};
    }
    return (range){first, count - first < each ? count - first : each};
}

#endif
