/* The local half of MPI for programs of MPICH's family and of the standard ABI: what one process
 * does alone. With it, the program's own MPI is loaded but never initialised, and so holds nothing
 * that an image cannot.
 *
 *     datatype/   constructors, packing, external32      operation/  reductions
 *     object/     handlers, hints, names, error codes    file/       MPI-IO of one process
 *     language/   what Fortran and C++ need
 *
 * The front calls these functions as PMPI_*, as it calls those of Open MPI. The program gets those
 * that the front does not define. Any thread may call them, without the front's lock. */
#ifndef CAIRN_MPI_LOCAL_H
#define CAIRN_MPI_LOCAL_H

#include "mpi/attribute/store.h"
#include "mpi/handles/handles.h"
#include "mpi/handles/interface.h"

#include <stdbool.h>

/* The head of the definition of PMPI_NAME, which is also MPI_NAME unless the front defines that. An
 * older mpi.h need not declare them. */
#define LOCAL_AS(result, name, ...)                                                                                    \
    result PMPI_##name(__VA_ARGS__);                                                                                   \
    result MPI_##name(__VA_ARGS__) __attribute__((weak, visibility("default"), alias("PMPI_" #name)));                 \
    result PMPI_##name(__VA_ARGS__)
#define LOCAL(name, ...) LOCAL_AS(int, name, __VA_ARGS__)
/* The same for PMPIX_NAME and MPIX_NAME, an extension of MPICH. */
#define LOCAL_EXTENSION(name, ...)                                                                                     \
    int PMPIX_##name(__VA_ARGS__);                                                                                     \
    int MPIX_##name(__VA_ARGS__) __attribute__((weak, visibility("default"), alias("PMPIX_" #name)));                  \
    int PMPIX_##name(__VA_ARGS__)
/* Gives a function the names PMPI_NAME and MPI_NAME, however mpi.h declares them. */
#define LOCAL_ALIAS(name, function)                                                                                    \
    extern __typeof__(function) local_P##name __asm__("PMPI_" #name) __attribute__((alias(#function)));                \
    extern __typeof__(function) local_##name __asm__("MPI_" #name)                                                     \
        __attribute__((weak, visibility("default"), alias(#function)))

/* The name of MPI's function, within a LOCAL one. */
#define LOCAL_CALL (&__func__[1])

/* These call the error handler of a communicator, or that for calls without an object, and return
 * the code. */
int local_error_on(MPI_Comm comm, int code, const char *call);
int local_error(int code, const char *call);
/* The same with a given handler. `object` is the address of the handle. A handler gets the name of
 * the call after the code, as it does from Open MPI. Returns the code as the handler leaves it. */
int local_call_handler(MPI_Errhandler handler, void *object, int code, const char *call);

/* For the end of MPI_Init. From then on MPI_ERRORS_ARE_FATAL and MPI_ERRORS_ABORT call `fatal`, and
 * an error without an object goes to the communicator that `fallback` returns. */
void local_begin(void (*fatal)(int code, const char *call), MPI_Comm (*fallback)(void));

/* Lets a language binding call the function of a handler. `kind` is 0 for a communicator, 1 for a
 * file and 2 for a window. */
typedef void local_handler_proxy(int kind, int *handle, int *code, void (*function)(void));
void local_handler_set_proxy(MPI_Errhandler handler, local_handler_proxy *proxy);

/* Attributes of datatypes in any language; see mpi/attribute/store.h. The first two call the error
 * handler. */
int local_type_set_attr(MPI_Datatype type, int key, attribute_value value);
int local_type_get_attr(MPI_Datatype type, int key, attribute_type as, void *out, int *found);
bool local_type_set_proxy(int key, attribute_copy_proxy *copy, attribute_release_proxy *release);

/* Does for the program's Fortran library what the MPI_Init of its libmpi would do. */
void local_begin_bindings(void);
/* Whether it is MPI_STATUS_IGNORE or MPI_STATUSES_IGNORE of any language. */
bool local_is_ignored_status(const void *status);

#endif
