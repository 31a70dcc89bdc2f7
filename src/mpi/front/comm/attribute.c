/* The store of attributes for communicators and windows. MPI only allocates the numbers of keys,
 * which therefore differ from those of datatypes. */
#include "mpi/front/comm/attribute.h"

typedef void fortran_copy(MPI_Fint *handle, MPI_Fint *key, void *extra, void *in, void *out, MPI_Fint *flag,
                          MPI_Fint *error);
typedef void fortran_release(MPI_Fint *handle, MPI_Fint *key, void *value, void *extra, MPI_Fint *error);

static int call_copy(const void *context, attribute_key *key, attribute_value *value, attribute_value *out, int *wanted)
{
    STEP_OUT;
    MPI_Comm from = ((const attribute_owner *)context)->comm->own;
    attribute_value given;
    MPI_Fint handle = PMPI_Comm_c2f(from);
    MPI_Fint number = key->number;
    MPI_Fint error = MPI_SUCCESS;

    if (key->copy_proxy != NULL) {
        return attribute_copy_by_proxy(handle, key, value, out, wanted);
    }
    out->type = key->extra.type;
    attribute_convert(value, out->type, &given.as);
    if (out->type == ATTRIBUTE_POINTER) {
        return ((MPI_Comm_copy_attr_function *)key->copy)(from, number, key->extra.as.pointer, given.as.pointer,
                                                          &out->as, wanted);
    }
    ((fortran_copy *)key->copy)(&handle, &number, &key->extra.as, &given.as, &out->as, wanted, &error);
    return error;
}

static int call_release(const void *context, attribute_key *key, attribute_value *value)
{
    STEP_OUT;
    const attribute_owner *owner = context;
    const bool is_window = owner->window != MPI_WIN_NULL;
    attribute_value given;
    MPI_Fint handle = is_window ? PMPI_Win_c2f(owner->window) : PMPI_Comm_c2f(owner->comm->own);
    MPI_Fint number = key->number;
    MPI_Fint error = MPI_SUCCESS;

    if (key->release_proxy != NULL) {
        return attribute_release_by_proxy(handle, key, value);
    }
    attribute_convert(value, key->extra.type, &given.as);
    if (key->extra.type != ATTRIBUTE_POINTER) {
        ((fortran_release *)key->release)(&handle, &number, &given.as, &key->extra.as, &error);
        return error;
    }
    if (is_window) {
        return ((MPI_Win_delete_attr_function *)key->release)(owner->window, number, given.as.pointer,
                                                              key->extra.as.pointer);
    }
    return ((MPI_Comm_delete_attr_function *)key->release)(owner->comm->own, number, given.as.pointer,
                                                           key->extra.as.pointer);
}

/* The kind of a key says whether it is for windows. */
static void free_number(int for_windows, int number)
{
    (void)(for_windows ? PMPI_Win_free_keyval(&number) : PMPI_Comm_free_keyval(&number));
}

static attribute_store store = {.invalid_key = MPI_ERR_KEYVAL,
                                .no_memory = MPI_ERR_NO_MEM,
                                .absent = ABI_ABSENT_ATTRIBUTE,
                                .copy = call_copy,
                                .release = call_release,
                                .free_number = free_number};

static attribute_list list_of(const attribute_owner *owner)
{
    return (attribute_list){&store, owner->window != MPI_WIN_NULL, &owner->comm->attributes, owner};
}

void attribute_register_key(bool for_windows, attribute_callback copy, attribute_callback release,
                            attribute_value extra, int key)
{
    const attribute_key added = {.number = key, .kind = for_windows, .copy = copy, .release = release, .extra = extra};

    memory_require(store_add_key(&store, &added) == MPI_SUCCESS);
}

int attribute_create_key(bool for_windows, attribute_callback copy, attribute_callback release, attribute_value extra,
                         int *key)
{
    if (key == NULL || (!ABI_HAS_NULL_CALLBACKS && (copy == NULL || release == NULL))) {
        return MPI_ERR_ARG;
    }
    const int code = for_windows ? PMPI_Win_create_keyval(MPI_WIN_NULL_COPY_FN, MPI_WIN_NULL_DELETE_FN, key, NULL)
                                 : PMPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, MPI_COMM_NULL_DELETE_FN, key, NULL);

    if (code == MPI_SUCCESS) {
        attribute_register_key(for_windows, copy, release, extra, *key);
    }
    return code;
}

int attribute_free_key(bool for_windows, int *key)
{
    const int code = key == NULL ? MPI_ERR_ARG : store_free_key(&store, for_windows, *key);

    if (code == MPI_SUCCESS) {
        *key = MPI_KEYVAL_INVALID;
    }
    return code;
}

bool attribute_set_proxy(int key, attribute_copy_proxy *copy, attribute_release_proxy *release)
{
    return store_set_proxy(&store, key, copy, release);
}

int attribute_set(attribute_owner owner, int key, attribute_value value)
{
    return store_set(list_of(&owner), key, value);
}

int attribute_get(attribute_owner owner, int key, attribute_type type, void *out, int *found)
{
    return store_get(list_of(&owner), key, type, out, found);
}

int attribute_delete(attribute_owner owner, int key)
{
    return store_delete(list_of(&owner), key);
}

int attribute_copy_all(communicator *from, communicator *copy)
{
    return store_copy_all(list_of(&(attribute_owner){from, MPI_WIN_NULL}),
                          list_of(&(attribute_owner){copy, MPI_WIN_NULL}));
}

int attribute_delete_all(attribute_owner owner, bool force)
{
    return store_delete_all(list_of(&owner), force);
}
