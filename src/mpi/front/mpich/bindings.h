/* How the Fortran and C++ libraries of MPICH's family pass attributes to their libmpi. */
#ifndef CAIRN_MPI_BINDINGS_H
#define CAIRN_MPI_BINDINGS_H

#include "mpi/front/comm/attribute.h"
#include "mpi/handles/mpich.h"

#include <stdint.h>

/* A value is always passed as a pointer, which holds the integer itself if it is one. */
typedef enum binding_type { BINDING_POINTER = 0, BINDING_ADDRESS = 1, BINDING_INTEGER = 3 } binding_type;

static inline attribute_value binding_value(void *value, binding_type type)
{
    if (type == BINDING_INTEGER) {
        return (attribute_value){.type = ATTRIBUTE_INTEGER, .as.integer = (MPI_Fint)(intptr_t)value};
    }
    return (attribute_value){.type = type == BINDING_POINTER ? ATTRIBUTE_POINTER : ATTRIBUTE_ADDRESS,
                             .as.pointer = value};
}

/* A result has the size of a pointer, also for an INTEGER. */
static inline attribute_type binding_result_type(binding_type type)
{
    return type == BINDING_POINTER ? ATTRIBUTE_POINTER : ATTRIBUTE_ADDRESS;
}

/* C's number for a key. In Fortran a predefined key is one more than in C, where it is odd. */
static inline int binding_key(int key)
{
    const bool is_predefined = (uint32_t)key >> 26 == (uint32_t)MPI_TAG_UB >> 26;

    return is_predefined && key % 2 == 0 ? key - 1 : key;
}

#endif
