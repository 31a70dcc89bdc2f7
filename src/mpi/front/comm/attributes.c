/* MPI's functions for the attributes of communicators. */
#include "foundation/base/parse.h"
#include "mpi/front/comm/attribute.h"
#include "mpi/front/fortran/fortran.h"

#include <stdlib.h>

static int raise_on(const communicator *comm, int code, const char *call)
{
    return code == MPI_SUCCESS ? code : communicator_error(comm, code, call);
}

int comm_attribute_create_key(const char *call, attribute_callback copy, attribute_callback release,
                              attribute_value extra, int *key)
{
    ENTER_AS(call);
    const communicator *world = communicator_of(MPI_COMM_WORLD, call);

    return raise_on(world, attribute_create_key(false, copy, release, extra, key), call);
}

static int free_key(const char *call, int *key)
{
    ENTER_AS(call);
    const communicator *world = communicator_of(MPI_COMM_WORLD, call);

    return raise_on(world, attribute_free_key(false, key), call);
}

int comm_attribute_set(const char *call, MPI_Comm handle, int key, attribute_value value)
{
    ENTER_AS(call);
    communicator *comm = communicator_of(handle, call);

    return comm == NULL ? MPI_ERR_COMM
                        : raise_on(comm, attribute_set((attribute_owner){comm, MPI_WIN_NULL}, key, value), call);
}

static bool is_predefined(int key)
{
    return key == MPI_TAG_UB || key == MPI_HOST || key == MPI_IO || key == MPI_WTIME_IS_GLOBAL ||
           key == MPI_UNIVERSE_SIZE || key == MPI_APPNUM || key == MPI_LASTUSEDCODE;
}

/* Every communicator has those of Open MPI's MPI_COMM_WORLD: in C a pointer to an int, in Fortran
 * its value. */
static int get_predefined(int key, attribute_type type, void *out, int *found)
{
    static int program; /* in a step of a job script, Open MPI knows of no other programs */
    int *number = NULL;
    const int code = PMPI_Comm_get_attr(MPI_COMM_WORLD, key, (void *)&number, found);

    if (key == MPI_APPNUM && (program = (int)cairn_leading_u64(getenv("OMPI_COMM_WORLD_APPNUM"), 0)) > 0) {
        number = &program;
        *found = 1;
    }
    if (number != NULL && type == ATTRIBUTE_POINTER) {
        *(int **)out = number;
    } else if (number != NULL && type == ATTRIBUTE_ADDRESS) {
        *(MPI_Aint *)out = *number;
    } else if (number != NULL) {
        *(MPI_Fint *)out = *number;
    }
    return code;
}

int comm_attribute_get(const char *call, MPI_Comm handle, int key, attribute_type type, void *out, int *found)
{
    ENTER_AS(call);
    communicator *comm = communicator_of(handle, call);

    if (comm == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL || found == NULL) {
        return communicator_error(comm, MPI_ERR_ARG, call);
    }
    if (is_predefined(key)) {
        return get_predefined(key, type, out, found);
    }
    return raise_on(comm, attribute_get((attribute_owner){comm, MPI_WIN_NULL}, key, type, out, found), call);
}

static int erase(const char *call, MPI_Comm handle, int key)
{
    ENTER_AS(call);
    communicator *comm = communicator_of(handle, call);

    return comm == NULL ? MPI_ERR_COMM
                        : raise_on(comm, attribute_delete((attribute_owner){comm, MPI_WIN_NULL}, key), call);
}

int MPI_Comm_create_keyval(MPI_Comm_copy_attr_function *copy, MPI_Comm_delete_attr_function *release, int *key,
                           void *extra)
{
    return comm_attribute_create_key("MPI_Comm_create_keyval", (attribute_callback)copy, (attribute_callback)release,
                                     (attribute_value){.as.pointer = extra}, key);
}

int MPI_Keyval_create(MPI_Comm_copy_attr_function *copy, MPI_Comm_delete_attr_function *release, int *key, void *extra)
{
    return comm_attribute_create_key("MPI_Keyval_create", (attribute_callback)copy, (attribute_callback)release,
                                     (attribute_value){.as.pointer = extra}, key);
}

int MPI_Comm_free_keyval(int *key)
{
    return free_key("MPI_Comm_free_keyval", key);
}

int MPI_Keyval_free(int *key)
{
    return free_key("MPI_Keyval_free", key);
}

int MPI_Comm_set_attr(MPI_Comm handle, int key, void *value)
{
    return comm_attribute_set("MPI_Comm_set_attr", handle, key, (attribute_value){.as.pointer = value});
}

int MPI_Attr_put(MPI_Comm handle, int key, void *value)
{
    return comm_attribute_set("MPI_Attr_put", handle, key, (attribute_value){.as.pointer = value});
}

int MPI_Comm_get_attr(MPI_Comm handle, int key, void *value, int *flag)
{
    return comm_attribute_get("MPI_Comm_get_attr", handle, key, ATTRIBUTE_POINTER, value, flag);
}

int MPI_Attr_get(MPI_Comm handle, int key, void *value, int *flag)
{
    return comm_attribute_get("MPI_Attr_get", handle, key, ATTRIBUTE_POINTER, value, flag);
}

int MPI_Comm_delete_attr(MPI_Comm handle, int key)
{
    return erase("MPI_Comm_delete_attr", handle, key);
}

int MPI_Attr_delete(MPI_Comm handle, int key)
{
    return erase("MPI_Attr_delete", handle, key);
}
