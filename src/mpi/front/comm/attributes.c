/* MPI's functions for the attributes of communicators, in C and Fortran. Open MPI's Fortran library
 * does not go through the C functions for these, so it is replaced here. */
#include "foundation/base/parse.h"
#include "mpi/front/comm/attribute.h"
#include "mpi/front/fortran/fortran.h"

#include <stdlib.h>

static int raise_on(const communicator *comm, int code, const char *call)
{
    return code == MPI_SUCCESS ? code : communicator_error(comm, code, call);
}

static int create_key(const char *call, attribute_callback copy, attribute_callback release, attribute_value extra,
                      int *key)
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

static int set(const char *call, MPI_Comm handle, int key, attribute_value value)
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

static int get(const char *call, MPI_Comm handle, int key, attribute_type type, void *out, int *found)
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

/* ---------------------------------------------------------------- C */

int MPI_Comm_create_keyval(MPI_Comm_copy_attr_function *copy, MPI_Comm_delete_attr_function *release, int *key,
                           void *extra)
{
    return create_key("MPI_Comm_create_keyval", (attribute_callback)copy, (attribute_callback)release,
                      (attribute_value){.as.pointer = extra}, key);
}

int MPI_Keyval_create(MPI_Comm_copy_attr_function *copy, MPI_Comm_delete_attr_function *release, int *key, void *extra)
{
    return create_key("MPI_Keyval_create", (attribute_callback)copy, (attribute_callback)release,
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
    return set("MPI_Comm_set_attr", handle, key, (attribute_value){.as.pointer = value});
}

int MPI_Attr_put(MPI_Comm handle, int key, void *value)
{
    return set("MPI_Attr_put", handle, key, (attribute_value){.as.pointer = value});
}

int MPI_Comm_get_attr(MPI_Comm handle, int key, void *value, int *flag)
{
    return get("MPI_Comm_get_attr", handle, key, ATTRIBUTE_POINTER, value, flag);
}

int MPI_Attr_get(MPI_Comm handle, int key, void *value, int *flag)
{
    return get("MPI_Attr_get", handle, key, ATTRIBUTE_POINTER, value, flag);
}

int MPI_Comm_delete_attr(MPI_Comm handle, int key)
{
    return erase("MPI_Comm_delete_attr", handle, key);
}

int MPI_Attr_delete(MPI_Comm handle, int key)
{
    return erase("MPI_Attr_delete", handle, key);
}

/* ---------------------------------------------------------------- Fortran */

static void comm_create_keyval(attribute_callback copy, attribute_callback release, MPI_Fint *key,
                               const MPI_Aint *extra, MPI_Fint *error)
{
    const attribute_value state = {.type = ATTRIBUTE_ADDRESS, .as.address = *extra};

    fortran_return(create_key("MPI_Comm_create_keyval", copy, release, state, key), error);
}
FORTRAN_EXPORT(comm_create_keyval);

static void keyval_create(attribute_callback copy, attribute_callback release, MPI_Fint *key, const MPI_Fint *extra,
                          MPI_Fint *error)
{
    const attribute_value state = {.type = ATTRIBUTE_INTEGER, .as.integer = *extra};

    fortran_return(create_key("MPI_Keyval_create", copy, release, state, key), error);
}
FORTRAN_EXPORT(keyval_create);

static void comm_set_attr(const MPI_Fint *comm, const MPI_Fint *key, const MPI_Aint *value, MPI_Fint *error)
{
    const attribute_value given = {.type = ATTRIBUTE_ADDRESS, .as.address = *value};

    fortran_return(set("MPI_Comm_set_attr", PMPI_Comm_f2c(*comm), *key, given), error);
}
FORTRAN_EXPORT(comm_set_attr);

static void attr_put(const MPI_Fint *comm, const MPI_Fint *key, const MPI_Fint *value, MPI_Fint *error)
{
    const attribute_value given = {.type = ATTRIBUTE_INTEGER, .as.integer = *value};

    fortran_return(set("MPI_Attr_put", PMPI_Comm_f2c(*comm), *key, given), error);
}
FORTRAN_EXPORT(attr_put);

static void comm_get_attr(const MPI_Fint *comm, const MPI_Fint *key, MPI_Aint *value, MPI_Fint *flag, MPI_Fint *error)
{
    fortran_return(get("MPI_Comm_get_attr", PMPI_Comm_f2c(*comm), *key, ATTRIBUTE_ADDRESS, value, flag), error);
}
FORTRAN_EXPORT(comm_get_attr);

static void attr_get(const MPI_Fint *comm, const MPI_Fint *key, MPI_Fint *value, MPI_Fint *flag, MPI_Fint *error)
{
    fortran_return(get("MPI_Attr_get", PMPI_Comm_f2c(*comm), *key, ATTRIBUTE_INTEGER, value, flag), error);
}
FORTRAN_EXPORT(attr_get);
