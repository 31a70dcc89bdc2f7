/* Fortran over the front: mpif.h, `use mpi` and `use mpi_f08`.
 *
 * Open MPI has all three in one library, libmpi_mpifh. It turns each argument of Fortran into one of
 * C (handles, LOGICAL, MPI_IN_PLACE, texts with hidden lengths), and then calls MPI as PMPI_*, past
 * any layer. fortran_redirect.c leads these calls here instead. fortran.c has what differs from C:
 * handles as numbers. */
#ifndef CAIRN_MPI_FORTRAN_H
#define CAIRN_MPI_FORTRAN_H

/* What the Fortran library calls instead of PMPI_NAME, if that is not MPI_NAME. */
typedef struct fortran_call {
    const char *name; /* "PMPI_Wait" */
    void (*function)(void);
} fortran_call;

extern const fortran_call fortran_calls[]; /* a name of NULL ends them */

/* Lead the calls of PMPI_* here, in all that is loaded. Once is enough, and more do no harm. */
void fortran_redirect(void);

#endif
