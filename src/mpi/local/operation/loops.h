/* The loops of the predefined operations. */
#ifndef CAIRN_MPI_LOCAL_OPERATION_LOOPS_H
#define CAIRN_MPI_LOCAL_OPERATION_LOOPS_H

#include "mpi/local/datatype/number.h"

#include <mpi.h>
#include <stddef.h>

/* The arrays need not be aligned. */
typedef void operation_loop(const void *in, void *inout, size_t count);

/* Returns NULL unless `op` is a predefined operation that reduces such numbers. */
operation_loop *operation_loop_for(MPI_Op op, number_kind kind);

#endif
