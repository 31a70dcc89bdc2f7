/* What differs between the binary interfaces of MPI. The front is compiled once for each: for Open
 * MPI with the files of openmpi/, and for MPICH's family and the standard ABI with those of mpich/.
 * No other file asks which it is.
 *
 * Requests, groups and messages are the front's own objects. Each has a field `int number`.
 *
 *     HANDLE_OF(REQUEST, object)    the program's handle for it; also GROUP and MESSAGE
 *     OBJECT_OF(REQUEST, handle)    the reverse, for a handle that is not predefined; NULL if there
 *                                   is certainly none
 *     HANDLE_DROP(GROUP, object)    before the object is freed
 *     HANDLE_HASH(handle)           of any handle but a file's */
#ifndef CAIRN_MPI_ABI_H
#define CAIRN_MPI_ABI_H

#include <mpi.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef OPEN_MPI
#include "mpi/front/openmpi/interface.h"
#else
#include "mpi/front/mpich/interface.h"
#endif

/* In MPI_Init, when the front has set its error handlers. `end` ends the run after a fatal error.
 * `fallback` names the communicator whose handler gets the errors without an object. */
void abi_begin(void (*end)(int code, const char *call), MPI_Comm (*fallback)(void));

/* These call an object's error handler, of any language. The caller has the handler from it. */
void abi_invoke_on_comm(MPI_Errhandler handler, MPI_Comm comm, int code, const char *call);
void abi_invoke_on_file(MPI_Errhandler handler, MPI_File file, int code, const char *call);
/* The same for a window, whose handler it finds itself. */
void abi_invoke_on_window(MPI_Win handle, int code, const char *call);
/* In an error handler: the function in which MPI has found the error, or NULL. `more` has the
 * handler's arguments after the code. */
const char *abi_failing_call(va_list more);

/* What the ranks of a result of MPI_Comm_split_type share, from the smallest to the largest. */
typedef enum locality {
    LOCALITY_INVALID,
    LOCALITY_UNDEFINED, /* the rank gets no communicator */
    LOCALITY_GUIDED,    /* the hints name it */
    LOCALITY_UNGUIDED,  /* the largest that divides the communicator */
    LOCALITY_PROCESS,
    LOCALITY_HWTHREAD,
    LOCALITY_CORE,
    LOCALITY_L1CACHE,
    LOCALITY_L2CACHE,
    LOCALITY_L3CACHE,
    LOCALITY_SOCKET,
    LOCALITY_NUMA,
    LOCALITY_HOST,
    LOCALITY_CLUSTER
} locality;

locality abi_locality(int split_type);

/* Whether MPI_Compare_and_swap takes this predefined type. */
bool abi_can_swap(MPI_Datatype type);
/* Whether this is MPI_UNWEIGHTED. */
bool abi_is_unweighted(const int *weights);

#endif
