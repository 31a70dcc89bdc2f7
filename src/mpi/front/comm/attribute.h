/* Attributes of communicators and windows.
 *
 * The front stores them itself, so that their callbacks run outside of MPI: a callback gets the
 * program's handle, may communicate, and may fail. Attributes of datatypes stay below the front.
 * The functions here are those of mpi/attribute/store.h. */
#ifndef CAIRN_MPI_ATTRIBUTE_H
#define CAIRN_MPI_ATTRIBUTE_H

#include "mpi/attribute/store.h"
#include "mpi/front/front.h"

/* The object that has the attributes. A window keeps them in its private communicator. */
typedef struct attribute_owner {
    communicator *comm;
    MPI_Win window; /* MPI_WIN_NULL: the communicator itself */
} attribute_owner;

/* The type of `extra` also says in which language the callbacks are written. */
int attribute_create_key(bool for_windows, attribute_callback copy, attribute_callback release, attribute_value extra,
                         int *key);
/* The same for a key that MPI has allocated already. */
void attribute_register_key(bool for_windows, attribute_callback copy, attribute_callback release,
                            attribute_value extra, int key);
int attribute_free_key(bool for_windows, int *key);
bool attribute_set_proxy(int key, attribute_copy_proxy *copy, attribute_release_proxy *release);

int attribute_set(attribute_owner owner, int key, attribute_value value);
int attribute_get(attribute_owner owner, int key, attribute_type type, void *out, int *found);
int attribute_delete(attribute_owner owner, int key);
int attribute_copy_all(communicator *from, communicator *copy);
int attribute_delete_all(attribute_owner owner, bool force);

#endif
