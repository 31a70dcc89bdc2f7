/* Operations of the program, for the bindings of other languages. */
#ifndef CAIRN_MPI_LOCAL_OPERATION_H
#define CAIRN_MPI_LOCAL_OPERATION_H

#include "mpi/local/local.h"

/* MPICH's extension, from release 4.3 on: a function with a state of its own. The destructor, which
 * may be NULL, gets the state when the operation is freed. */
typedef void operation_function_x(void *in, void *inout, MPI_Count count, MPI_Datatype type, void *state);
// NOLINTNEXTLINE(readability-identifier-naming): MPICH's name
int PMPIX_Op_create_x(operation_function_x *function, void (*destructor)(void *state), int commutes, void *state,
                      MPI_Op *out);

/* From here on, the function that MPI_Op_create got for `op` is called through `proxy`. MPICH's C++
 * binding does this, by MPII_Op_set_cxx. */
typedef void operation_proxy(void *in, void *inout, int count, MPI_Datatype type, MPI_User_function *function);
void local_op_set_proxy(MPI_Op op, operation_proxy *proxy);

#endif
