/* Attributes of communicators and windows, shared by C, C++ and Fortran (MPI 3.1, 6.7 and 17.2.7).
 *
 * libcairnmpi stores them itself, so that their callbacks run outside of Open MPI: a callback gets
 * the program's handle, may communicate, and may fail. Attributes of datatypes stay with Open MPI.
 * The functions here return an error code and call no error handler. */
#ifndef CAIRN_MPI_ATTRIBUTE_H
#define CAIRN_MPI_ATTRIBUTE_H

#include "mpi/front/front.h"

/* The type that a value has in the language that set it. */
typedef enum attribute_type {
    ATTRIBUTE_POINTER, /* C */
    ATTRIBUTE_ADDRESS, /* Fortran: INTEGER(KIND=MPI_ADDRESS_KIND) */
    ATTRIBUTE_INTEGER  /* Fortran's functions of MPI-1, such as MPI_ATTR_PUT */
} attribute_type;

typedef struct attribute_value {
    attribute_type type;
    union {
        void *pointer;
        MPI_Aint address;
        MPI_Fint integer;
    } as;
} attribute_value;

/* The object that has the attributes. A window keeps them in its private communicator. */
typedef struct attribute_owner {
    communicator *comm;
    MPI_Win window; /* MPI_WIN_NULL: the communicator itself */
} attribute_owner;

typedef void (*attribute_callback)(void);

/* The type of `extra` also says in which language the callbacks are written. */
int attribute_create_key(bool for_windows, attribute_callback copy, attribute_callback release, attribute_value extra,
                         int *key);
/* The same for a key that MPI has allocated already. */
void attribute_register_key(bool for_windows, attribute_callback copy, attribute_callback release,
                            attribute_value extra, int key);
int attribute_free_key(bool for_windows, int *key);

int attribute_set(attribute_owner owner, int key, attribute_value value);
/* Writes the value to `out` as a `type`, if *found. */
int attribute_get(attribute_owner owner, int key, attribute_type type, void *out, int *found);
int attribute_delete(attribute_owner owner, int key);

/* Calls the copy callbacks, the oldest attribute first, until one fails. */
int attribute_copy_all(communicator *from, communicator *copy);
/* Calls the delete callbacks, the newest attribute first. An attribute whose callback fails stays,
 * with all older ones, unless `force` is set. */
int attribute_delete_all(attribute_owner owner, bool force);

#endif
