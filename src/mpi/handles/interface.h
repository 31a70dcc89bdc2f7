/* MPICH's family and the standard ABI share the local half, the tables of handles and the front's
 * files in mpich/. This header has what differs between them, beside the values in mpi.h:
 *
 *     ABI_IS_STANDARD          which of the two is being compiled
 *     ABI_TYPE(name, number)   the handle of MPI_name, which is `number` in MPICH's family
 *     ABI_TYPE_ROW(handle)     an index below ABI_TYPE_ROWS, of its own for each named datatype
 *     ABI_FIRST_OP             the lowest predefined operation
 *     ABI_ERRORS_THROW         the handler of C++ bindings, which throw on the result
 *     status_*                 the hidden fields of a status */
#ifndef CAIRN_MPI_HANDLES_INTERFACE_H
#define CAIRN_MPI_HANDLES_INTERFACE_H

#include <mpi.h>

#ifdef CAIRN_STANDARD_ABI
#include "mpi/handles/standard.h"
#else
#include "mpi/handles/mpich.h"
#endif

/* The head of the definition of a private function of MPICH's libmpi. No mpi.h declares them. */
#define BINDING(result, name, ...)                                                                                     \
    __attribute__((visibility("default"))) result name(__VA_ARGS__);                                                   \
    result name(__VA_ARGS__)

#endif
