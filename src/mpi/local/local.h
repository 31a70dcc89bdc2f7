/* The local half of MPI for programs of MPICH's family: what one process does alone. With it, the
 * program's own MPI is loaded but never initialised, and so holds nothing that an image cannot.
 *
 *     datatype/   constructors, packing, external32      operation/  reductions
 *     object/     handlers, hints, names, error codes    file/       MPI-IO of one process
 *
 * The front calls these functions as PMPI_*, as it calls those of Open MPI. The program gets those
 * that the front does not define. Any thread may call them, without the front's lock. */
#ifndef CAIRN_MPI_LOCAL_H
#define CAIRN_MPI_LOCAL_H

#include "mpi/handles/handles.h"

#include <mpi.h>

/* The head of the definition of PMPI_NAME, which is also MPI_NAME unless the front defines that. An
 * older mpi.h need not declare them. */
#define LOCAL_AS(result, name, ...)                                                                                    \
    result PMPI_##name(__VA_ARGS__);                                                                                   \
    result MPI_##name(__VA_ARGS__) __attribute__((weak, visibility("default"), alias("PMPI_" #name)));                 \
    result PMPI_##name(__VA_ARGS__)
#define LOCAL(name, ...) LOCAL_AS(int, name, __VA_ARGS__)

/* The name of MPI's function, within a LOCAL one. */
#define LOCAL_CALL (&__func__[1])

/* These call the error handler of a communicator, or that for calls without an object, and return
 * the code. */
int local_error_on(MPI_Comm comm, int code, const char *call);
int local_error(int code, const char *call);

#endif
