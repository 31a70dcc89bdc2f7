/* The private functions of libmpi that MPICH's Fortran and C++ libraries call for the front's
 * objects. mpi/local/language has those for local objects. */
#include "mpi/front/fortran/fortran.h"

#include "mpi/handles/interface.h"

#include <dlfcn.h>

typedef void set_proxy_function(int key, attribute_copy_proxy *copy, attribute_release_proxy *release);

/* The local half has this. libcairnmpi lies over MPICH itself, which keeps the keys of
 * datatypes. */
extern bool local_type_set_proxy(int key, attribute_copy_proxy *copy, attribute_release_proxy *release)
    __attribute__((weak));

/* Handles are the same numbers in both languages. */
const fortran_call fortran_calls[] = {{NULL, NULL}};

/* In Fortran the number of a predefined key is one more than in C, where it is odd. */
static int key_in_c(int key)
{
    const bool is_predefined = (uint32_t)key >> HANDLE_INDEX_BITS == (uint32_t)MPI_TAG_UB >> HANDLE_INDEX_BITS;

    return is_predefined && key % 2 == 0 ? key - 1 : key;
}

/* A result has the size of a pointer, also for an INTEGER. */
static attribute_type result_type(attribute_type type)
{
    return type == ATTRIBUTE_INTEGER ? ATTRIBUTE_ADDRESS : type;
}

BINDING(int, MPII_Comm_set_attr, MPI_Comm comm, int key, void *value, attribute_type type)
{
    return comm_attribute_set("MPI_Comm_set_attr", comm, key_in_c(key), attribute_from_proxy(type, value));
}

BINDING(int, MPII_Comm_get_attr, MPI_Comm comm, int key, void *value, int *found, attribute_type type)
{
    return comm_attribute_get("MPI_Comm_get_attr", comm, key_in_c(key), result_type(type), value, found);
}

/* MPICH 3 and Intel MPI */
BINDING(int, MPII_Comm_get_attr_fort, MPI_Comm comm, int key, void *value, int *found, attribute_type type)
{
    return MPII_Comm_get_attr(comm, key, value, found, type);
}

BINDING(int, MPII_Win_set_attr, MPI_Win win, int key, void *value, attribute_type type)
{
    return window_attribute_set(win, key_in_c(key), attribute_from_proxy(type, value));
}

BINDING(int, MPII_Win_get_attr, MPI_Win win, int key, void *value, int *found, attribute_type type)
{
    return window_attribute_get(win, key_in_c(key), result_type(type), value, found);
}

BINDING(void, MPII_Keyval_set_proxy, int key, attribute_copy_proxy *copy, attribute_release_proxy *release)
{
    ENTER_AS("MPI_Comm_create_keyval");

    if (attribute_set_proxy(key, copy, release)) {
        return;
    }
    if (local_type_set_proxy != NULL) {
        (void)local_type_set_proxy(key, copy, release);
    } else {
        ((set_proxy_function *)(uintptr_t)dlsym(RTLD_NEXT, __func__))(key, copy, release);
    }
}

BINDING(void, MPII_Grequest_set_lang_f77, MPI_Request handle)
{
    general_set_fortran(handle);
}
