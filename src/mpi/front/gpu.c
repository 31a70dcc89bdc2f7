/* The front copies with the processor, so no buffer may lie in the memory of a GPU. A program that
 * asks then keeps its buffers on the host, whatever its own MPI was built with. */
#include "mpi/front/front.h"

#define UNSUPPORTED(name)                                                                                              \
    __attribute__((visibility("default"))) int name(void);                                                             \
    int name(void)                                                                                                     \
    {                                                                                                                  \
        return 0;                                                                                                      \
    }

/* NOLINTBEGIN(readability-redundant-declaration): each mpi.h declares only some of them */
UNSUPPORTED(MPIX_Query_cuda_support)
UNSUPPORTED(MPIX_Query_hip_support)
UNSUPPORTED(MPIX_Query_rocm_support)
UNSUPPORTED(MPIX_Query_ze_support)

// NOLINTNEXTLINE(readability-identifier-naming): the name is MPICH's
__attribute__((visibility("default"))) int MPIX_GPU_query_support(int kind, int *is_supported);
/* NOLINTEND(readability-redundant-declaration) */

int MPIX_GPU_query_support(int kind, int *is_supported)
{
    (void)kind;
    if (is_supported == NULL) {
        return fault_without_object(MPI_ERR_ARG, __func__);
    }
    *is_supported = 0;
    return MPI_SUCCESS;
}
