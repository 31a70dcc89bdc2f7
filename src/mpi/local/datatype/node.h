/* The inside of a datatype. A node describes its type map twice: blocks keep the predefined types,
 * for external32 and MPI_Get_elements; steps know only bytes, and join all that is adjacent. Both
 * refer to other nodes, so their size follows the constructors' arguments and not the counts.
 *
 *     predefined.c  the named types            constructors.c  MPI's constructors
 *     node.c        handles, references        build.c         from their arguments to blocks
 *     inquiry.c     bounds, contents           assemble.c      from blocks to bounds and steps
 *     kinds.c       types chosen by a kind     copy.c          packing and walking the steps
 *     status.c      counts in a status         external.c      external32
 *     pack.c        MPI_Pack and its relatives */
#ifndef CAIRN_MPI_LOCAL_DATATYPE_NODE_H
#define CAIRN_MPI_LOCAL_DATATYPE_NODE_H

#include "mpi/local/datatype/datatype.h"
#include "mpi/local/datatype/number.h"

typedef struct type_node type_node;

/* `count` elements of `part`, `stride` bytes apart. */
typedef struct type_block {
    int64_t offset, count, stride;
    type_node *part;
} type_block;

/* Where a step begins, in memory and in the stream. It ends at the position of the next one. */
typedef struct type_place {
    int64_t offset, position;
} type_place;

/* A step repeats `length` packed bytes: one element of `part`, or contiguous if that is NULL. */
typedef struct type_loop {
    int64_t count, stride, length;
    const type_node *part;
} type_loop;

typedef struct type_run {
    int64_t offset;
    type_loop loop;
} type_run;

typedef struct type_steps {
    size_t count;
    type_place *places; /* one more than `count` */
    type_loop *loops;   /* NULL if every step is one contiguous piece */
    int64_t length;     /* of each of those pieces, or 0 if they differ */
} type_steps;

/* What a constructor was given, in the order of its parameters. The wide values are those that
 * MPI_Type_get_contents returns as addresses, or as large counts if `is_large`. */
typedef struct type_arguments {
    int combiner;
    bool is_large;
    int64_t *values;
    size_t count, first_wide, wide_count;
    type_node **types;
    size_t type_count;
} type_arguments;

struct type_node {
    datatype head;
    type_steps steps;
    type_block *blocks; /* none in a basic type */
    size_t block_count;
    int64_t basic_count; /* of basic elements */
    int64_t alignment;
    bool has_marked_lb, has_marked_ub; /* by MPI_LB or MPI_UB */
    bool is_resized;                   /* it has given bounds, or a part that has */
    bool is_permanent;                 /* predefined, and so without a count of references */
    number_kind number;
    _Atomic size_t references;
    _Atomic int64_t program_references; /* the part of them that MPI_Type_free may release */
    type_arguments arguments;
    const char *default_name;
    char *name;
};

static inline type_node *node_from(const datatype *type)
{
    return (type_node *)type;
}

static inline type_node *node_of(MPI_Datatype handle)
{
    return node_from(datatype_of(handle));
}

static inline type_run node_step(const type_node *node, size_t index)
{
    const type_place *place = &node->steps.places[index];

    return (type_run){place->offset, node->steps.loops != NULL
                                         ? node->steps.loops[index]
                                         : (type_loop){.count = 1, .length = place[1].position - place->position}};
}

/* The named type with this handle, or NULL. */
type_node *node_named(MPI_Datatype handle);

/* Returns `node`, with one more reference. */
type_node *node_hold(type_node *node);
/* Accepts NULL. Returns the code of an attribute's callback that failed. */
int node_release(type_node *node);
/* Gives the node a handle. Returns false if none is left. */
bool node_publish(type_node *node);

/* The simplest run with the bytes of `count` elements of `part`. Its size must not be 0. */
type_run node_run(const type_node *part, int64_t offset, int64_t count, int64_t stride);

/* Makes a node of blocks from malloc, which it takes over, and holds their parts. If it fails, or
 * if `code` is an error already, it returns NULL with an error in `code`. */
type_node *node_assemble(type_block *blocks, size_t count, int *code);

/* Makes the node that the arguments describe, or returns NULL with an error in `code`. */
type_node *node_build(const type_arguments *arguments, int *code);

/* One parameter of a constructor: `count` ints, or as many 64-bit values. */
typedef struct type_parameter {
    const void *values;
    int64_t count;
    size_t value_size;
} type_parameter;

typedef struct type_request {
    int combiner;
    bool is_large;
    const MPI_Datatype *types;
    int64_t type_count;
    type_parameter parameters[8]; /* those behind the last have a count of 0 */
} type_request;

/* Makes a datatype for the program, and returns an error code. It calls no error handler. */
int node_construct(const type_request *request, MPI_Datatype *out);

#endif
