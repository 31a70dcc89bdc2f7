/* Fortran over the front: mpif.h, `use mpi` and `use mpi_f08`.
 *
 * The program keeps its MPI's Fortran library. That turns each argument of Fortran into one of C
 * (handles, LOGICAL, MPI_IN_PLACE, texts with hidden lengths), and then calls MPI, often as PMPI_*,
 * past any layer. redirect.c leads these calls here instead. What differs from C is in openmpi/ and
 * mpich/. */
#ifndef CAIRN_MPI_FORTRAN_H
#define CAIRN_MPI_FORTRAN_H

#include "mpi/front/comm/attribute.h"

#include <mpi.h>
#include <stddef.h>

/* Neither Fortran library goes through the C functions for attributes. `call` names MPI's
 * function. */
int comm_attribute_create_key(const char *call, attribute_callback copy, attribute_callback release,
                              attribute_value extra, int *key);
int comm_attribute_set(const char *call, MPI_Comm handle, int key, attribute_value value);
int comm_attribute_get(const char *call, MPI_Comm handle, int key, attribute_type type, void *out, int *found);
int window_attribute_create_key(attribute_callback copy, attribute_callback release, attribute_value extra, int *key);
int window_attribute_set(MPI_Win handle, int key, attribute_value value);
int window_attribute_get(MPI_Win handle, int key, attribute_type type, void *out, int *found);

/* The callbacks of a generalized request that was just started are written in Fortran. */
void general_set_fortran(MPI_Request handle);

/* What the Fortran library calls instead of PMPI_NAME, if that is not MPI_NAME. */
typedef struct fortran_call {
    const char *name; /* "PMPI_Wait" */
    void (*function)(void);
} fortran_call;

extern const fortran_call fortran_calls[]; /* a name of NULL ends them */

/* Lead the calls of PMPI_* here, in all that is loaded. Once is enough, and more do no harm. */
void fortran_redirect(void);

#endif
