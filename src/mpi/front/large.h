/* Defines a function of MPI and its large-count form of MPI 4, which has _c after its name, at
 * once:
 *
 *     #define SEND(COUNT, PLACE) const void *buffer, COUNT count, MPI_Datatype type, ...
 *     BOTH_COUNTS(MPI_Send, SEND, send_now(__func__, buffer, count, type, ...))
 *
 * COUNT is int or MPI_Count, and PLACE, the type of a displacement, is int or MPI_Aint. Each form
 * enters the front and returns the expression. mpi.h need not declare the functions. */
#ifndef CAIRN_MPI_LARGE_H
#define CAIRN_MPI_LARGE_H

#include "mpi/front/threads.h"

#include <limits.h>
#include <mpi.h>
#include <stdint.h>
#include <string.h>

/* The head of the definition of a function that an older mpi.h lacks. */
#define NEWER_FUNCTION(name, ...)                                                                                      \
    __attribute__((visibility("default"))) int name(__VA_ARGS__);                                                      \
    int name(__VA_ARGS__)

#define ONE_FORM(name, result, ...)                                                                                    \
    NEWER_FUNCTION(name, __VA_ARGS__)                                                                                  \
    {                                                                                                                  \
        ENTER;                                                                                                         \
                                                                                                                       \
        return (result);                                                                                               \
    }

#define BOTH_COUNTS(name, PARAMETERS, result)                                                                          \
    ONE_FORM(name, result, PARAMETERS(int, int))                                                                       \
    ONE_FORM(name##_c, result, PARAMETERS(MPI_Count, MPI_Aint))

/* Sets an output of either form, which has so many bytes. An int that is too small gets
 * MPI_UNDEFINED. */
static inline void large_store(void *output, size_t bytes, int64_t value)
{
    const int narrow = value > INT_MAX ? MPI_UNDEFINED : (int)value;

    memcpy(output, bytes == sizeof narrow ? (const void *)&narrow : (const void *)&value, bytes);
}

#endif
