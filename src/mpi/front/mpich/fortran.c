/* Fortran over the front for MPICH's family, whose handles are the same numbers in both languages. */
#include "mpi/front/fortran/fortran.h"

const fortran_call fortran_calls[] = {{NULL, NULL}};
