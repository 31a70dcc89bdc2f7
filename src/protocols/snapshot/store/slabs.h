/* The slabs of a snapshot's global arrays: collecting them, checking that they tile each array, and
 * describing them in the commit record. Time and memory are linear in their number, but for sorting. */
#ifndef CAIRN_SNAPSHOT_STORE_SLABS_H
#define CAIRN_SNAPSHOT_STORE_SLABS_H

#include "foundation/sealed/sealed.h"
#include "protocols/snapshot/store/store.h"

typedef struct cairn_slab {
    const char *name; /* borrowed */
    uint32_t process;
    uint32_t host; /* as in cairn_location */
    cairn_type type;
    uint32_t rank;
    size_t geometry; /* in `numbers`: the global shape, the offset and the shape, each of `rank` elements */
} cairn_slab;

typedef struct cairn_slab_list {
    cairn_slab *items;
    size_t count, capacity;
    uint64_t *numbers;
    size_t number_count, number_capacity;
} cairn_slab_list;

/* A part of a list: the slabs of one array. */
typedef struct cairn_global_array {
    cairn_slab *slabs;
    size_t count;
    const uint64_t *numbers;
} cairn_global_array;

static inline const uint64_t *cairn_global_shape(const cairn_global_array *array, size_t slab)
{
    return array->numbers + array->slabs[slab].geometry;
}

static inline const uint64_t *cairn_slab_offset(const cairn_global_array *array, size_t slab)
{
    return cairn_global_shape(array, slab) + array->slabs[slab].rank;
}

static inline const uint64_t *cairn_slab_shape(const cairn_global_array *array, size_t slab)
{
    return cairn_slab_offset(array, slab) + array->slabs[slab].rank;
}

/* --- slabs.c --- */
/* Sorts by name, host and process. */
void cairn_slabs_sort(cairn_slab_list *list);
/* The array whose first slab is item `begin` of a sorted list. */
cairn_global_array cairn_slabs_array(const cairn_slab_list *list, size_t begin);
uint64_t cairn_slab_elements(const cairn_global_array *array, size_t slab);
/* CAIRN_E_CORRUPT unless every element of the array is in exactly one slab. The error begins with `path`. */
cairn_status cairn_slabs_check(const cairn_global_array *array, const char *path, cairn_error *error);

/* --- slabs_write.c --- */
/* /state: a virtual dataset for each array of a sorted list. */
cairn_status cairn_slabs_put_virtual(cairn_sealed_writer *writer, const cairn_slab_list *list, cairn_error *error);
/* /slabs: a table for each. */
cairn_status cairn_slabs_put_tables(cairn_sealed_writer *writer, const cairn_slab_list *list, cairn_error *error);

#endif
