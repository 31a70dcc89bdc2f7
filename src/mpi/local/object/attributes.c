/* Attributes of datatypes, and the numbers of all keys. */
#include "mpi/local/datatype/datatype.h"
#include "mpi/local/object/object.h"

static handle_table numbers;

static int new_number(int *key)
{
    *key = handle_new(&numbers, HANDLE_KEYVAL, &numbers);
    return *key == 0 ? MPI_ERR_NO_MEM : MPI_SUCCESS;
}

static void free_number(int kind, int number)
{
    (void)kind;
    handle_drop(&numbers, HANDLE_KEYVAL, number);
}

/* ---------------------------------------------------------------- for the front */

int PMPI_Comm_create_keyval(MPI_Comm_copy_attr_function *copy, MPI_Comm_delete_attr_function *release, int *key,
                            void *extra)
{
    (void)copy;
    (void)release;
    (void)extra;
    return new_number(key);
}

int PMPI_Win_create_keyval(MPI_Win_copy_attr_function *copy, MPI_Win_delete_attr_function *release, int *key,
                           void *extra)
{
    return PMPI_Comm_create_keyval(copy, release, key, extra);
}

int PMPI_Comm_free_keyval(int *key)
{
    free_number(0, *key);
    *key = MPI_KEYVAL_INVALID;
    return MPI_SUCCESS;
}

int PMPI_Win_free_keyval(int *key)
{
    return PMPI_Comm_free_keyval(key);
}

/* ---------------------------------------------------------------- datatypes */

static int call_copy(const void *owner, attribute_key *key, attribute_value *value, attribute_value *out, int *wanted)
{
    const MPI_Datatype handle = ((const datatype *)owner)->handle;
    void *given = NULL;

    attribute_convert(value, ATTRIBUTE_POINTER, (void *)&given);
    object_unlock();
    const int code = key->copy_proxy != NULL ? attribute_copy_by_proxy((int)handle, key, value, out, wanted)
                                             : ((MPI_Type_copy_attr_function *)key->copy)(
                                                   handle, key->number, key->extra.as.pointer, given, &out->as, wanted);

    object_lock();
    return code;
}

static int call_release(const void *owner, attribute_key *key, attribute_value *value)
{
    const MPI_Datatype handle = ((const datatype *)owner)->handle;
    void *given = NULL;

    attribute_convert(value, ATTRIBUTE_POINTER, (void *)&given);
    object_unlock();
    const int code =
        key->release_proxy != NULL
            ? attribute_release_by_proxy((int)handle, key, value)
            : ((MPI_Type_delete_attr_function *)key->release)(handle, key->number, given, key->extra.as.pointer);

    object_lock();
    return code;
}

static attribute_store store = {.invalid_key = MPI_ERR_KEYVAL,
                                .no_memory = MPI_ERR_NO_MEM,
                                .copy = call_copy,
                                .release = call_release,
                                .free_number = free_number};

static attribute_list list_of(datatype *type)
{
    return (attribute_list){.store = &store, .newest = &type->attributes, .owner = type};
}

int datatype_copy_attributes(datatype *from, datatype *to)
{
    object_lock();
    const int code = store_copy_all(list_of(from), list_of(to));

    object_unlock();
    return code;
}

int datatype_delete_attributes(datatype *type)
{
    object_lock();
    const int code = store_delete_all(list_of(type), false);

    object_unlock();
    return code;
}

LOCAL(Type_create_keyval, MPI_Type_copy_attr_function *copy, MPI_Type_delete_attr_function *release, int *key,
      void *extra)
{
    int code = key == NULL ? MPI_ERR_ARG : new_number(key);

    object_lock();
    if (code == MPI_SUCCESS) {
        code = store_add_key(&store, &(attribute_key){.number = *key,
                                                      .copy = (attribute_callback)copy,
                                                      .release = (attribute_callback)release,
                                                      .extra.as.pointer = extra});
    }
    return object_finish(code, LOCAL_CALL);
}

LOCAL(Type_free_keyval, int *key)
{
    object_lock();
    const int code = key == NULL ? MPI_ERR_ARG : store_free_key(&store, 0, *key);

    if (code == MPI_SUCCESS) {
        *key = MPI_KEYVAL_INVALID;
    }
    return object_finish(code, LOCAL_CALL);
}

bool local_type_set_proxy(int key, attribute_copy_proxy *copy, attribute_release_proxy *release)
{
    object_lock();
    const bool is_known = store_set_proxy(&store, key, copy, release);

    object_unlock();
    return is_known;
}

int local_type_set_attr(MPI_Datatype type, int key, attribute_value value)
{
    datatype *found = datatype_of(type);

    object_lock();
    return object_finish(found == NULL ? MPI_ERR_TYPE : store_set(list_of(found), key, value), "MPI_Type_set_attr");
}

int local_type_get_attr(MPI_Datatype type, int key, attribute_type as, void *out, int *found)
{
    const char *call = "MPI_Type_get_attr";
    datatype *owner = datatype_of(type);

    if (owner == NULL || out == NULL || found == NULL) {
        return local_error(owner == NULL ? MPI_ERR_TYPE : MPI_ERR_ARG, call);
    }
    object_lock();
    return object_finish(store_get(list_of(owner), key, as, out, found), call);
}

LOCAL(Type_set_attr, MPI_Datatype type, int key, void *value)
{
    return local_type_set_attr(type, key, (attribute_value){.as.pointer = value});
}

LOCAL(Type_get_attr, MPI_Datatype type, int key, void *out, int *found)
{
    return local_type_get_attr(type, key, ATTRIBUTE_POINTER, out, found);
}

LOCAL(Type_delete_attr, MPI_Datatype type, int key)
{
    datatype *found = datatype_of(type);

    object_lock();
    return object_finish(found == NULL ? MPI_ERR_TYPE : store_delete(list_of(found), key), LOCAL_CALL);
}
