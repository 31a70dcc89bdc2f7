/* Checking that slabs tile their global array. */
#include "protocols/snapshot/store/slabs.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static int compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int by_name_and_place(const void *left, const void *right)
{
    const cairn_slab *a = left;
    const cairn_slab *b = right;
    const int names = strcmp(a->name, b->name);

    if (names != 0) {
        return names;
    }
    return a->host != b->host ? compare(a->host, b->host) : compare(a->process, b->process);
}

void cairn_slabs_sort(cairn_slab_list *list)
{
    if (list->count > 1) {
        qsort(list->items, list->count, sizeof *list->items, by_name_and_place);
    }
}

cairn_global_array cairn_slabs_array(const cairn_slab_list *list, size_t begin)
{
    size_t end = begin + 1;

    while (end < list->count && strcmp(list->items[begin].name, list->items[end].name) == 0) {
        end++;
    }
    return (cairn_global_array){.slabs = list->items + begin, .count = end - begin, .numbers = list->numbers};
}

static uint64_t product(const uint64_t *shape, uint32_t rank)
{
    uint64_t elements = 1;

    for (uint32_t d = 0; d < rank; d++) {
        elements *= shape[d];
    }
    return elements;
}

uint64_t cairn_slab_elements(const cairn_global_array *array, size_t slab)
{
    return product(cairn_slab_shape(array, slab), array->slabs[slab].rank);
}

static uint64_t hash_of(uint32_t dimension, uint64_t coordinate)
{
    const uint64_t key[] = {dimension, coordinate};

    return cairn_digest_of(key, sizeof key).low;
}

/* Index i of a dimension has the weight hash(i + 1) - hash(i), and an element the product of the
 * weights of its indices. This is the sum over a box, modulo 2^64. So the weights of a tiling add up
 * to that of the array, and those of any other boxes do so with a chance below 2^-40. */
static uint64_t weight_of(const uint64_t *offset, const uint64_t *shape, uint32_t rank)
{
    uint64_t weight = 1;

    for (uint32_t d = 0; d < rank; d++) {
        weight *= hash_of(d, offset[d] + shape[d]) - hash_of(d, offset[d]);
    }
    return weight;
}

/* The extent of a slab in one dimension. */
typedef struct interval {
    uint64_t begin, end;
    size_t slab;
} interval;

static int by_begin(const void *left, const void *right)
{
    const interval *a = left;
    const interval *b = right;

    return a->begin != b->begin ? compare(a->begin, b->begin) : compare(a->slab, b->slab);
}

/* The dimension in which the slabs are thinnest, so that the fewest pairs of them meet in it. */
static uint32_t finest_dimension(const cairn_global_array *array)
{
    double shares[CAIRN_DIMENSIONS_MAX] = {0};
    uint32_t finest = 0;

    for (uint32_t d = 0; d < array->slabs[0].rank; d++) {
        for (size_t i = 0; i < array->count; i++) {
            shares[d] += (double)cairn_slab_shape(array, i)[d] / ((double)cairn_global_shape(array, 0)[d] + 1.0);
        }
        finest = shares[d] < shares[finest] ? d : finest;
    }
    return finest;
}

bool cairn_boxes_overlap(uint32_t rank, const uint64_t *offset, const uint64_t *shape, const uint64_t *other_offset,
                         const uint64_t *other_shape)
{
    for (uint32_t d = 0; d < rank; d++) {
        if (shape[d] == 0 || other_shape[d] == 0 || offset[d] >= other_offset[d] + other_shape[d] ||
            other_offset[d] >= offset[d] + shape[d]) {
            return false;
        }
    }
    return true;
}

static bool overlap(const cairn_global_array *array, size_t a, size_t b)
{
    return cairn_boxes_overlap(array->slabs[a].rank, cairn_slab_offset(array, a), cairn_slab_shape(array, a),
                               cairn_slab_offset(array, b), cairn_slab_shape(array, b));
}

/* Looks for two processes to name in an error. */
static bool find_overlap(const cairn_global_array *array, uint32_t processes[2])
{
    const uint32_t d = finest_dimension(array);
    interval *sorted = calloc(array->count, sizeof *sorted);
    bool found = false;

    if (sorted == NULL) {
        return false;
    }
    for (size_t i = 0; i < array->count; i++) {
        const uint64_t begin = cairn_slab_offset(array, i)[d];

        sorted[i] = (interval){begin, begin + cairn_slab_shape(array, i)[d], i};
    }
    qsort(sorted, array->count, sizeof *sorted, by_begin);
    for (size_t i = 0; i < array->count && !found; i++) {
        for (size_t j = i + 1; j < array->count && sorted[j].begin < sorted[i].end && !found; j++) {
            found = overlap(array, sorted[i].slab, sorted[j].slab);
            processes[0] = array->slabs[sorted[i].slab].process;
            processes[1] = array->slabs[sorted[j].slab].process;
        }
    }
    free(sorted);
    return found;
}

cairn_status cairn_slabs_check(const cairn_global_array *array, const char *path, cairn_error *error)
{
    static const uint64_t origin[CAIRN_DIMENSIONS_MAX] = {0};
    const cairn_slab *first = &array->slabs[0];
    const uint64_t *global = cairn_global_shape(array, 0);
    const uint64_t element = cairn_type_bytes(first->type);
    uint64_t covered = 0;
    uint64_t weight = 0;
    uint32_t pair[2] = {0};

    for (size_t i = 0; i < array->count; i++) {
        const cairn_slab *one = &array->slabs[i];

        if (one->type != first->type || one->rank != first->rank ||
            memcmp(cairn_global_shape(array, i), global, first->rank * sizeof *global) != 0) {
            return cairn_fail(error, CAIRN_E_CORRUPT,
                              "%s: state %s: ranks %" PRIu32 " and %" PRIu32 " do not agree on the global array", path,
                              first->name, first->process, one->process);
        }
        covered += cairn_slab_elements(array, i);
        weight += weight_of(cairn_slab_offset(array, i), cairn_slab_shape(array, i), one->rank);
    }
    if (covered == product(global, first->rank) && weight == weight_of(origin, global, first->rank)) {
        return CAIRN_OK;
    }
    if (find_overlap(array, pair)) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s: state %s: the slabs of ranks %" PRIu32 " and %" PRIu32 " overlap", path, first->name,
                          pair[0], pair[1]);
    }
    return cairn_fail(error, CAIRN_E_CORRUPT,
                      "%s: state %s: the slabs cover %" PRIu64 " bytes of a global array of %" PRIu64, path,
                      first->name, covered * element, product(global, first->rank) * element);
}
