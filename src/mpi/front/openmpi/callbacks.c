/* Open MPI's Fortran functions for attributes and generalized requests. Its own do not go through
 * the C functions, and write into the objects as if Open MPI had made them. */
#include "mpi/front/fortran/fortran.h"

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

static void comm_create_keyval(attribute_callback copy, attribute_callback release, MPI_Fint *key,
                               const MPI_Aint *extra, MPI_Fint *error)
{
    const attribute_value state = {.type = ATTRIBUTE_ADDRESS, .as.address = *extra};

    fortran_return(comm_attribute_create_key("MPI_Comm_create_keyval", copy, release, state, key), error);
}
FORTRAN_EXPORT(comm_create_keyval);

static void keyval_create(attribute_callback copy, attribute_callback release, MPI_Fint *key, const MPI_Fint *extra,
                          MPI_Fint *error)
{
    const attribute_value state = {.type = ATTRIBUTE_INTEGER, .as.integer = *extra};

    fortran_return(comm_attribute_create_key("MPI_Keyval_create", copy, release, state, key), error);
}
FORTRAN_EXPORT(keyval_create);

static void comm_set_attr(const MPI_Fint *comm, const MPI_Fint *key, const MPI_Aint *value, MPI_Fint *error)
{
    const attribute_value given = {.type = ATTRIBUTE_ADDRESS, .as.address = *value};

    fortran_return(comm_attribute_set("MPI_Comm_set_attr", PMPI_Comm_f2c(*comm), *key, given), error);
}
FORTRAN_EXPORT(comm_set_attr);

static void attr_put(const MPI_Fint *comm, const MPI_Fint *key, const MPI_Fint *value, MPI_Fint *error)
{
    const attribute_value given = {.type = ATTRIBUTE_INTEGER, .as.integer = *value};

    fortran_return(comm_attribute_set("MPI_Attr_put", PMPI_Comm_f2c(*comm), *key, given), error);
}
FORTRAN_EXPORT(attr_put);

static void comm_get_attr(const MPI_Fint *comm, const MPI_Fint *key, MPI_Aint *value, MPI_Fint *flag, MPI_Fint *error)
{
    fortran_return(comm_attribute_get("MPI_Comm_get_attr", PMPI_Comm_f2c(*comm), *key, ATTRIBUTE_ADDRESS, value, flag),
                   error);
}
FORTRAN_EXPORT(comm_get_attr);

static void attr_get(const MPI_Fint *comm, const MPI_Fint *key, MPI_Fint *value, MPI_Fint *flag, MPI_Fint *error)
{
    fortran_return(comm_attribute_get("MPI_Attr_get", PMPI_Comm_f2c(*comm), *key, ATTRIBUTE_INTEGER, value, flag),
                   error);
}
FORTRAN_EXPORT(attr_get);

static void win_create_keyval(attribute_callback copy, attribute_callback release, MPI_Fint *key, const MPI_Aint *extra,
                              MPI_Fint *error)
{
    const attribute_value state = {.type = ATTRIBUTE_ADDRESS, .as.address = *extra};

    fortran_return(window_attribute_create_key(copy, release, state, key), error);
}
FORTRAN_EXPORT(win_create_keyval);

static void win_set_attr(const MPI_Fint *win, const MPI_Fint *key, const MPI_Aint *value, MPI_Fint *error)
{
    const attribute_value given = {.type = ATTRIBUTE_ADDRESS, .as.address = *value};

    fortran_return(window_attribute_set(PMPI_Win_f2c(*win), *key, given), error);
}
FORTRAN_EXPORT(win_set_attr);

static void win_get_attr(const MPI_Fint *win, const MPI_Fint *key, MPI_Aint *value, MPI_Fint *flag, MPI_Fint *error)
{
    fortran_return(window_attribute_get(PMPI_Win_f2c(*win), *key, ATTRIBUTE_ADDRESS, value, flag), error);
}
FORTRAN_EXPORT(win_get_attr);

static void grequest_start(MPI_Grequest_query_function *query, MPI_Grequest_free_function *release,
                           MPI_Grequest_cancel_function *cancel, void *extra, MPI_Fint *out, MPI_Fint *error)
{
    MPI_Request handle;
    const int code = MPI_Grequest_start(query, release, cancel, extra, &handle);

    if (code == MPI_SUCCESS) {
        general_set_fortran(handle);
        *out = MPI_Request_c2f(handle);
    }
    fortran_return(code, error);
}
FORTRAN_EXPORT(grequest_start);
