/* Keys, lists of attributes and their callbacks. Open MPI only allocates the numbers of keys, which
 * therefore differ from those of datatypes. */
#include "mpi/front/comm/attribute.h"

#include <stdlib.h>
#include <string.h>

typedef struct keyval {
    struct keyval *next;
    int key;
    bool for_windows;
    bool freed;     /* by the program; attributes may still use it */
    unsigned users; /* attributes, and the program until it frees the key */
    attribute_callback copy, release;
    attribute_value extra;
} keyval;

typedef struct attribute {
    struct attribute *older;
    keyval *keyval;
    attribute_value value;
} attribute;

typedef void fortran_copy(MPI_Fint *handle, MPI_Fint *key, void *extra, void *in, void *out, MPI_Fint *flag,
                          MPI_Fint *error);
typedef void fortran_release(MPI_Fint *handle, MPI_Fint *key, void *value, void *extra, MPI_Fint *error);

static keyval *keyvals;

/* ---------------------------------------------------------------- keys */

void attribute_register_key(bool for_windows, attribute_callback copy, attribute_callback release,
                            attribute_value extra, int key)
{
    keyval *entry = memory_alloc(sizeof *entry);

    *entry = (keyval){.next = keyvals,
                      .key = key,
                      .for_windows = for_windows,
                      .users = 1,
                      .copy = copy,
                      .release = release,
                      .extra = extra};
    keyvals = entry;
}

int attribute_create_key(bool for_windows, attribute_callback copy, attribute_callback release, attribute_value extra,
                         int *key)
{
    int code;

    if (key == NULL || (!ABI_HAS_NULL_CALLBACKS && (copy == NULL || release == NULL))) {
        return MPI_ERR_ARG;
    }
    code = for_windows ? PMPI_Win_create_keyval(MPI_WIN_NULL_COPY_FN, MPI_WIN_NULL_DELETE_FN, key, NULL)
                       : PMPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, MPI_COMM_NULL_DELETE_FN, key, NULL);
    if (code == MPI_SUCCESS) {
        attribute_register_key(for_windows, copy, release, extra, *key);
    }
    return code;
}

static keyval *find_key(bool for_windows, int key)
{
    keyval *entry = keyvals;

    while (entry != NULL && (entry->key != key || entry->for_windows != for_windows)) {
        entry = entry->next;
    }
    return entry;
}

static void drop_key(keyval *entry)
{
    keyval **link = &keyvals;

    if (--entry->users > 0) {
        return;
    }
    while (*link != entry) {
        link = &(*link)->next;
    }
    *link = entry->next;
    (void)(entry->for_windows ? PMPI_Win_free_keyval(&entry->key) : PMPI_Comm_free_keyval(&entry->key));
    free(entry);
}

int attribute_free_key(bool for_windows, int *key)
{
    keyval *entry = key == NULL ? NULL : find_key(for_windows, *key);

    if (entry == NULL) {
        return key == NULL ? MPI_ERR_ARG : MPI_ERR_KEYVAL;
    }
    *key = MPI_KEYVAL_INVALID;
    if (!entry->freed) {
        entry->freed = true;
        drop_key(entry);
    }
    return MPI_SUCCESS;
}

/* ---------------------------------------------------------------- values and callbacks */

/* C gets a pointer to an integer that Fortran has set, and Fortran gets C's pointer as an integer. */
static void convert(attribute_value *value, attribute_type type, void *out)
{
    void *pointer = value->type == ATTRIBUTE_POINTER ? value->as.pointer : &value->as;
    const MPI_Aint number = value->type == ATTRIBUTE_POINTER   ? (MPI_Aint)value->as.pointer
                            : value->type == ATTRIBUTE_ADDRESS ? value->as.address
                                                               : value->as.integer;

    if (type == ATTRIBUTE_POINTER) {
        memcpy(out, &pointer, sizeof pointer);
    } else if (type == ATTRIBUTE_ADDRESS) {
        *(MPI_Aint *)out = number;
    } else {
        *(MPI_Fint *)out = (MPI_Fint)number;
    }
}

static int call_copy(MPI_Comm from, attribute *original, attribute_value *copy, int *wanted)
{
    STEP_OUT;
    keyval *entry = original->keyval;
    attribute_value given;
    MPI_Fint handle = PMPI_Comm_c2f(from);
    MPI_Fint key = entry->key;
    MPI_Fint error = MPI_SUCCESS;

    *copy = (attribute_value){.type = entry->extra.type};
    if (entry->copy == NULL) {
        return MPI_SUCCESS;
    }
    convert(&original->value, copy->type, &given.as);
    if (copy->type == ATTRIBUTE_POINTER) {
        return ((MPI_Comm_copy_attr_function *)entry->copy)(from, key, entry->extra.as.pointer, given.as.pointer,
                                                            &copy->as, wanted);
    }
    ((fortran_copy *)entry->copy)(&handle, &key, &entry->extra.as, &given.as, &copy->as, wanted, &error);
    return error;
}

static int call_release(attribute_owner owner, attribute *old)
{
    STEP_OUT;
    keyval *entry = old->keyval;
    attribute_value given;
    MPI_Fint handle = entry->for_windows ? PMPI_Win_c2f(owner.window) : PMPI_Comm_c2f(owner.comm->own);
    MPI_Fint key = entry->key;
    MPI_Fint error = MPI_SUCCESS;

    if (entry->release == NULL) {
        return MPI_SUCCESS;
    }
    convert(&old->value, entry->extra.type, &given.as);
    if (entry->extra.type != ATTRIBUTE_POINTER) {
        ((fortran_release *)entry->release)(&handle, &key, &given.as, &entry->extra.as, &error);
        return error;
    }
    if (entry->for_windows) {
        return ((MPI_Win_delete_attr_function *)entry->release)(owner.window, key, given.as.pointer,
                                                                entry->extra.as.pointer);
    }
    return ((MPI_Comm_delete_attr_function *)entry->release)(owner.comm->own, key, given.as.pointer,
                                                             entry->extra.as.pointer);
}

/* ---------------------------------------------------------------- the attributes of one object */

/* The link to the attribute with this key, or the end of the list. Any callback may change the list. */
static attribute **find_attribute(communicator *comm, int key)
{
    attribute **link = &comm->attributes;

    while (*link != NULL && (*link)->keyval->key != key) {
        link = &(*link)->older;
    }
    return link;
}

static void remove_attribute(communicator *comm, int key)
{
    attribute **link = find_attribute(comm, key);
    attribute *old = *link;

    if (old != NULL) {
        *link = old->older;
        drop_key(old->keyval);
        free(old);
    }
}

/* Takes over one of the users of `entry`. */
static void add_attribute(communicator *comm, keyval *entry, attribute_value value)
{
    attribute *added = memory_alloc(sizeof *added);

    *added = (attribute){.older = comm->attributes, .keyval = entry, .value = value};
    comm->attributes = added;
}

int attribute_delete(attribute_owner owner, int key)
{
    attribute *old = *find_attribute(owner.comm, key);
    int code;

    if (old == NULL) {
        return MPI_ERR_KEYVAL;
    }
    code = call_release(owner, old);
    if (code == MPI_SUCCESS) {
        remove_attribute(owner.comm, key);
    }
    return code;
}

int attribute_set(attribute_owner owner, int key, attribute_value value)
{
    keyval *entry = find_key(owner.window != MPI_WIN_NULL, key);
    int code;

    if (entry == NULL) {
        return MPI_ERR_KEYVAL;
    }
    entry->users++;
    code = *find_attribute(owner.comm, key) == NULL ? MPI_SUCCESS : attribute_delete(owner, key);
    if (code == MPI_SUCCESS) {
        add_attribute(owner.comm, entry, value);
    } else {
        drop_key(entry);
    }
    return code;
}

int attribute_get(attribute_owner owner, int key, attribute_type type, void *out, int *found)
{
    attribute *stored = *find_attribute(owner.comm, key);

    *found = stored != NULL;
    if (stored == NULL) {
        return find_key(owner.window != MPI_WIN_NULL, key) == NULL ? MPI_ERR_KEYVAL : MPI_SUCCESS;
    }
    convert(&stored->value, type, out);
    return MPI_SUCCESS;
}

static int copy_attribute(communicator *from, communicator *copy, int key)
{
    attribute *original = *find_attribute(from, key);
    attribute_value value;
    keyval *entry;
    int wanted = 0;
    int code;

    if (original == NULL) { /* an earlier callback has deleted it */
        return MPI_SUCCESS;
    }
    entry = original->keyval;
    entry->users++;
    code = call_copy(from->own, original, &value, &wanted);
    if (code == MPI_SUCCESS && wanted != 0) {
        add_attribute(copy, entry, value);
    } else {
        drop_key(entry);
    }
    return code;
}

int attribute_copy_all(communicator *from, communicator *copy)
{
    size_t count = 0;
    int code = MPI_SUCCESS;
    int *keys;

    for (const attribute *one = from->attributes; one != NULL; one = one->older) {
        count++;
    }
    keys = memory_alloc(count * sizeof *keys);
    count = 0;
    for (const attribute *one = from->attributes; one != NULL; one = one->older) {
        keys[count++] = one->keyval->key;
    }
    while (count > 0 && code == MPI_SUCCESS) {
        code = copy_attribute(from, copy, keys[--count]);
    }
    free(keys);
    return code;
}

int attribute_delete_all(attribute_owner owner, bool force)
{
    while (owner.comm->attributes != NULL) {
        const int key = owner.comm->attributes->keyval->key;
        const int code = attribute_delete(owner, key);

        if (code != MPI_SUCCESS) {
            if (!force) {
                return code;
            }
            remove_attribute(owner.comm, key);
        }
    }
    return MPI_SUCCESS;
}
