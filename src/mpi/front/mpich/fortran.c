/* The private functions of libmpi that MPICH's Fortran library calls for the front's objects. Handles
 * are the same numbers in both languages. mpi/local/bindings.c has those for local objects. */
#include "mpi/front/fortran/fortran.h"

#include "mpi/front/mpich/bindings.h"

const fortran_call fortran_calls[] = {{NULL, NULL}};

BINDING(int, MPII_Comm_set_attr, MPI_Comm comm, int key, void *value, binding_type type)
{
    return comm_attribute_set("MPI_Comm_set_attr", comm, binding_key(key), binding_value(value, type));
}

BINDING(int, MPII_Comm_get_attr, MPI_Comm comm, int key, void *value, int *found, binding_type type)
{
    return comm_attribute_get("MPI_Comm_get_attr", comm, binding_key(key), binding_result_type(type), value, found);
}

/* MPICH 3 and Intel MPI */
BINDING(int, MPII_Comm_get_attr_fort, MPI_Comm comm, int key, void *value, int *found, binding_type type)
{
    return MPII_Comm_get_attr(comm, key, value, found, type);
}

BINDING(int, MPII_Win_set_attr, MPI_Win win, int key, void *value, binding_type type)
{
    return window_attribute_set(win, binding_key(key), binding_value(value, type));
}

BINDING(int, MPII_Win_get_attr, MPI_Win win, int key, void *value, int *found, binding_type type)
{
    return window_attribute_get(win, binding_key(key), binding_result_type(type), value, found);
}

BINDING(void, MPII_Grequest_set_lang_f77, MPI_Request handle)
{
    general_set_fortran(handle);
}
