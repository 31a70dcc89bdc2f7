/* The numbers of attribute keys, which differ between all kinds of objects. The front keeps the
 * callbacks of communicators and windows itself. */
#include "mpi/local/object/object.h"

static handle_table keys;

static int keys_new(int *key)
{
    *key = handle_new(&keys, HANDLE_KEYVAL, &keys);
    return *key == 0 ? MPI_ERR_NO_MEM : MPI_SUCCESS;
}

static int keys_drop(int *key)
{
    handle_drop(&keys, HANDLE_KEYVAL, *key);
    *key = MPI_KEYVAL_INVALID;
    return MPI_SUCCESS;
}

int PMPI_Comm_create_keyval(MPI_Comm_copy_attr_function *copy, MPI_Comm_delete_attr_function *release, int *key,
                            void *extra)
{
    (void)copy;
    (void)release;
    (void)extra;
    return keys_new(key);
}

int PMPI_Win_create_keyval(MPI_Win_copy_attr_function *copy, MPI_Win_delete_attr_function *release, int *key,
                           void *extra)
{
    return PMPI_Comm_create_keyval(copy, release, key, extra);
}

int PMPI_Comm_free_keyval(int *key)
{
    return keys_drop(key);
}

int PMPI_Win_free_keyval(int *key)
{
    return keys_drop(key);
}
