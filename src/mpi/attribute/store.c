#include "mpi/attribute/store.h"

#include <stdlib.h>
#include <string.h>

#define SUCCESS 0

typedef struct attribute {
    struct attribute *older;
    attribute_key *key;
    attribute_value value;
} attribute;

/* ---------------------------------------------------------------- keys */

int store_add_key(attribute_store *store, const attribute_key *key)
{
    attribute_key *added = malloc(sizeof *added);

    if (added == NULL) {
        store->free_number(key->kind, key->number);
        return store->no_memory;
    }
    *added = *key;
    added->next = store->keys;
    added->users = 1;
    store->keys = added;
    return SUCCESS;
}

static attribute_key *find_number(const attribute_store *store, int number)
{
    attribute_key *key = store->keys;

    while (key != NULL && key->number != number) {
        key = key->next;
    }
    return key;
}

static attribute_key *find_key(const attribute_store *store, int kind, int number)
{
    attribute_key *key = find_number(store, number);

    return key != NULL && key->kind == kind ? key : NULL;
}

static void drop_key(attribute_store *store, attribute_key *key)
{
    attribute_key **link = &store->keys;

    if (--key->users > 0) {
        return;
    }
    while (*link != key) {
        link = &(*link)->next;
    }
    *link = key->next;
    store->free_number(key->kind, key->number);
    free(key);
}

int store_free_key(attribute_store *store, int kind, int number)
{
    attribute_key *key = find_key(store, kind, number);

    if (key == NULL) {
        return store->invalid_key;
    }
    if (!key->is_freed) {
        key->is_freed = true;
        drop_key(store, key);
    }
    return SUCCESS;
}

bool store_set_proxy(attribute_store *store, int number, attribute_copy_proxy *copy, attribute_release_proxy *release)
{
    attribute_key *key = find_number(store, number);

    if (key != NULL) {
        key->copy_proxy = copy;
        key->release_proxy = release;
    }
    return key != NULL;
}

/* ---------------------------------------------------------------- values */

void attribute_convert(attribute_value *value, attribute_type type, void *out)
{
    void *pointer = value->type == ATTRIBUTE_POINTER ? value->as.pointer : &value->as;
    const intptr_t number = value->type == ATTRIBUTE_INTEGER ? value->as.integer : value->as.address;

    if (type == ATTRIBUTE_POINTER) {
        memcpy(out, (const void *)&pointer, sizeof pointer);
    } else if (type == ATTRIBUTE_ADDRESS) {
        memcpy(out, &number, sizeof number);
    } else {
        *(int *)out = (int)number;
    }
}

attribute_value attribute_from_proxy(attribute_type type, void *value)
{
    return type == ATTRIBUTE_INTEGER ? (attribute_value){.type = type, .as.integer = (int)(intptr_t)value}
                                     : (attribute_value){.type = type, .as.pointer = value};
}

static void *for_proxy(attribute_value *value)
{
    void *bits = NULL;

    attribute_convert(value, ATTRIBUTE_ADDRESS, (void *)&bits);
    return bits;
}

int attribute_copy_by_proxy(int handle, const attribute_key *key, attribute_value *value, attribute_value *out,
                            int *wanted)
{
    const attribute_type type = value->type;
    void *copy = NULL;
    const int code =
        key->copy_proxy(key->copy, handle, key->number, key->extra.as.pointer, type, for_proxy(value), &copy, wanted);

    *out = attribute_from_proxy(type, copy);
    return code;
}

int attribute_release_by_proxy(int handle, const attribute_key *key, attribute_value *value)
{
    return key->release_proxy(key->release, handle, key->number, value->type, for_proxy(value), key->extra.as.pointer);
}

/* ---------------------------------------------------------------- the attributes of one object */

/* The link to the attribute with this key, or the end of the list. Any callback may change the list. */
static attribute **find_attribute(attribute_list list, int key)
{
    attribute **link = list.newest;

    while (*link != NULL && (*link)->key->number != key) {
        link = &(*link)->older;
    }
    return link;
}

static void remove_attribute(attribute_list list, int key)
{
    attribute **link = find_attribute(list, key);
    attribute *old = *link;

    if (old != NULL) {
        *link = old->older;
        drop_key(list.store, old->key);
        free(old);
    }
}

static int add_attribute(attribute_list list, attribute_key *key, attribute_value value)
{
    attribute *added = malloc(sizeof *added);

    if (added == NULL) {
        return list.store->no_memory;
    }
    *added = (attribute){.older = *list.newest, .key = key, .value = value};
    *list.newest = added;
    key->users++;
    return SUCCESS;
}

int store_delete(attribute_list list, int key)
{
    attribute *old = *find_attribute(list, key);

    if (old == NULL) {
        return find_key(list.store, list.kind, key) == NULL ? list.store->invalid_key : list.store->absent;
    }
    const int code = old->key->release == NULL ? SUCCESS : list.store->release(list.owner, old->key, &old->value);

    if (code == SUCCESS) {
        remove_attribute(list, key);
    }
    return code;
}

int store_set(attribute_list list, int key, attribute_value value)
{
    attribute_key *found = find_key(list.store, list.kind, key);

    if (found == NULL) {
        return list.store->invalid_key;
    }
    found->users++; /* the callback may free it */
    int code = *find_attribute(list, key) == NULL ? SUCCESS : store_delete(list, key);

    if (code == SUCCESS) {
        code = add_attribute(list, found, value);
    }
    drop_key(list.store, found);
    return code;
}

int store_get(attribute_list list, int key, attribute_type type, void *out, int *found)
{
    attribute *stored = *find_attribute(list, key);

    *found = stored != NULL;
    if (stored == NULL) {
        return find_key(list.store, list.kind, key) == NULL ? list.store->invalid_key : SUCCESS;
    }
    attribute_convert(&stored->value, type, out);
    return SUCCESS;
}

static int copy_attribute(attribute_list from, attribute_list to, int number)
{
    attribute *original = *find_attribute(from, number); /* an earlier callback may have deleted it */
    attribute_value value = {0};
    int wanted = 0;

    if (original == NULL || original->key->copy == NULL) {
        return SUCCESS;
    }
    attribute_key *key = original->key;

    if ((uintptr_t)key->copy == ATTRIBUTE_DUP_FN) {
        return add_attribute(to, key, original->value);
    }
    key->users++;
    int code = from.store->copy(from.owner, key, &original->value, &value, &wanted);

    if (code == SUCCESS && wanted != 0) {
        code = add_attribute(to, key, value);
    }
    drop_key(from.store, key);
    return code;
}

int store_copy_all(attribute_list from, attribute_list to)
{
    size_t count = 0;
    int code = SUCCESS;

    for (const attribute *one = *from.newest; one != NULL; one = one->older) {
        count++;
    }
    int *numbers = malloc((count + 1) * sizeof *numbers);

    if (numbers == NULL) {
        return from.store->no_memory;
    }
    count = 0;
    for (const attribute *one = *from.newest; one != NULL; one = one->older) {
        numbers[count++] = one->key->number;
    }
    while (count > 0 && code == SUCCESS) {
        code = copy_attribute(from, to, numbers[--count]);
    }
    free(numbers);
    return code;
}

int store_delete_all(attribute_list list, bool force)
{
    while (*list.newest != NULL) {
        const int key = (*list.newest)->key->number;
        const int code = store_delete(list, key);

        if (code != SUCCESS) {
            if (!force) {
                return code;
            }
            remove_attribute(list, key);
        }
    }
    return SUCCESS;
}
