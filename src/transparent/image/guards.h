/* Variables that the companion gives the program of a rank. */
#ifndef CAIRN_IMAGE_GUARDS_H
#define CAIRN_IMAGE_GUARDS_H

#include "foundation/os/rank/mpi_family.h"

/* A program that has lost the library would start its MPI without a launcher, and each rank would
 * do the whole job alone. With these its MPI_Init fails, and prints what `cairn run` recognises. */
static const char *const cairn_bypass_guards[] = {
    "OMPI_MCA_allocator=" CAIRN_BYPASS_VALUE,
    "OMPI_MCA_ess_singleton_isolated=1",            /* a daemon would swallow that message */
    CAIRN_BYPASS_MPICH_NAME "=" CAIRN_BYPASS_VALUE, /* it must be a number */
    "PMI_FD=2147483647",                            /* MPICH 3 ignores that error, but not this one */
};

#endif
