/* The part of abi.h for MPICH's family and for the standard ABI, which makes MPICH's choices. A
 * handle has the value of an int, which is also its number in Fortran. */
#ifndef CAIRN_MPI_MPICH_INTERFACE_H
#define CAIRN_MPI_MPICH_INTERFACE_H

#include "mpi/handles/handles.h"
#include "mpi/handles/interface.h"

#include <stdbool.h>

extern handle_table abi_requests, abi_groups, abi_messages;

#define HANDLES_REQUEST &abi_requests, HANDLE_REQUEST
#define HANDLES_GROUP   &abi_groups, HANDLE_GROUP
#define HANDLES_MESSAGE &abi_messages, HANDLE_MESSAGE

/* An object's number is 0 until the program gets a handle for it. */
#define HANDLE_OF(kind, object)                                                                                        \
    ((object)->number != 0 ? (object)->number : ((object)->number = abi_new_handle(HANDLES_##kind, object)))
#define OBJECT_OF(kind, handle)   handle_object(HANDLES_##kind, handle)
#define HANDLE_DROP(kind, object) ((object)->number != 0 ? handle_drop(HANDLES_##kind, (object)->number) : (void)0)
#define HANDLE_HASH(handle)       ((uintptr_t)(uint32_t)(handle))

#define ABI_HAS_NULL_CALLBACKS true        /* MPI_COMM_NULL_COPY_FN and the like are NULL */
#define ABI_REFUSES_ALIASES    true        /* in collective calls; see pieces_check_apart */
#define ABI_CHECKS_UNUSED_TYPE false       /* the datatype of a buffer with the count 0 */
#define ABI_ABSENT_ATTRIBUTE   MPI_SUCCESS /* the result of deleting one that is not set */
/* An error on a communicator whose handler the program has not set, or on no object, goes to the
 * handler that it has set on MPI_COMM_SELF, or else to that of MPI_COMM_WORLD. */
#define ABI_ERRORS_FALL_BACK true
/* In collective and one-sided calls; every MPI refuses them in a send or a receive. */
#define ABI_REFUSES_NULL_BUFFERS true
/* The error for another null pointer, given that of Open MPI. */
#define ABI_CLASS_OF_NULL(code) ((void)(code), MPI_ERR_ARG)
/* An origin may accumulate, say, MPI_LONG into MPI_INT64_T. */
#define ABI_COMPARES_ACCUMULATED_TYPES false
/* If MPI_Cart_sub keeps no dimension, only rank 0 gets a communicator. Every MPI that has the
 * standard ABI gives one to each rank. */
#define ABI_EMPTY_GRID_IS_ONE_RANK (!ABI_IS_STANDARD)
/* A read across the end of a file advances the pointer by what it has asked for. */
#define ABI_POINTER_PASSES_END false
/* It is an error to read or write a part of an etype. */
#define ABI_MOVES_WHOLE_ETYPES true
#define ABI_BUFFER_AUTOMATIC   MPI_BUFFER_AUTOMATIC

int abi_new_handle(handle_table *table, handle_kind kind, void *object);

#endif
