/* Fortran over the front: mpif.h, `use mpi` and `use mpi_f08`.
 *
 * Open MPI has all three in one library, libmpi_mpifh. It turns each argument of Fortran into one of
 * C (handles, LOGICAL, MPI_IN_PLACE, texts with hidden lengths), and then calls MPI as PMPI_*, past
 * any layer. redirect.c leads these calls here instead. fortran.c has what differs from C:
 * handles as numbers. */
#ifndef CAIRN_MPI_FORTRAN_H
#define CAIRN_MPI_FORTRAN_H

#include <mpi.h>
#include <stddef.h>

/* Exports the static function `name` in place of Open MPI's Fortran function MPI_NAME, under the names
 * that mpif.h, `use mpi`, `use mpi_f08` and profilers call. */
#define FORTRAN_ALIAS(name, symbol) extern __typeof__(name)(symbol) __attribute__((visibility("default"), alias(#name)))
#define FORTRAN_EXPORT(name)                                                                                           \
    FORTRAN_ALIAS(name, mpi_##name##_);                                                                                \
    FORTRAN_ALIAS(name, mpi_##name##__);                                                                               \
    FORTRAN_ALIAS(name, pmpi_##name##_);                                                                               \
    FORTRAN_ALIAS(name, ompi_##name##_f)

/* IERROR is optional in `use mpi_f08`. */
static inline void fortran_return(int code, MPI_Fint *error)
{
    if (error != NULL) {
        *error = code;
    }
}

/* What the Fortran library calls instead of PMPI_NAME, if that is not MPI_NAME. */
typedef struct fortran_call {
    const char *name; /* "PMPI_Wait" */
    void (*function)(void);
} fortran_call;

extern const fortran_call fortran_calls[]; /* a name of NULL ends them */

/* Lead the calls of PMPI_* here, in all that is loaded. Once is enough, and more do no harm. */
void fortran_redirect(void);

#endif
