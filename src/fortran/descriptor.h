/* What the C files read from a Fortran descriptor. Its layout and type codes differ between
 * compilers, so ISO_Fortran_binding.h must be that of the compiler of the module. */
#ifndef CAIRN_FORTRAN_DESCRIPTOR_H
#define CAIRN_FORTRAN_DESCRIPTOR_H

#include <ISO_Fortran_binding.h>
#include <cairn/snapshot.h>
#include <string.h>

/* Longer than any valid name, so that truncation leaves an invalid one. */
typedef struct state_name {
    char text[2 * CAIRN_NAME_MAX];
} state_name;

static inline state_name name_of(const CFI_cdesc_t *string)
{
    const char *text = string->base_addr;
    size_t length = string->elem_len;
    state_name name = {{0}};

    while (length > 0 && text[length - 1] == ' ') {
        length--;
    }
    if (length > 0) {
        memcpy(name.text, text, length < sizeof name.text ? length : sizeof name.text - 1);
    }
    return name;
}

/* The rest of the string keeps its blanks. */
static inline void set_string(const CFI_cdesc_t *string, const char *text)
{
    memcpy(string->base_addr, text, strnlen(text, string->elem_len));
}

/* How an element is stored: one number, or `parts` numbers or bytes in an innermost dimension. */
typedef struct element {
    cairn_type type;
    bool has_parts;
    uint64_t parts;
} element;

static inline element element_of(const CFI_cdesc_t *x)
{
    const int type = (int)x->type;

    if (type == (int)CFI_type_float || type == (int)CFI_type_float_Complex) {
        return (element){CAIRN_F32, type != (int)CFI_type_float, 2};
    }
    if (type == (int)CFI_type_double || type == (int)CFI_type_double_Complex) {
        return (element){CAIRN_F64, type != (int)CFI_type_double, 2};
    }
    if (type == (int)CFI_type_int32_t || type == (int)CFI_type_int64_t) {
        return (element){x->elem_len == 4 ? CAIRN_I32 : CAIRN_I64, false, 1};
    }
    return (element){CAIRN_U8, type != (int)CFI_type_int8_t, x->elem_len};
}

static inline uint64_t extent_of(const CFI_cdesc_t *x, int dimension)
{
    return x->dim[dimension].extent < 0 ? 0 : (uint64_t)x->dim[dimension].extent;
}

static inline bool is_empty(const CFI_cdesc_t *x)
{
    for (int i = 0; i < x->rank; i++) {
        if (extent_of(x, i) == 0) {
            return true;
        }
    }
    return x->elem_len == 0;
}

/* Why the elements of x are unknown, or NULL. */
static inline const char *why_unknown(const CFI_cdesc_t *x)
{
    if (x->base_addr == NULL) {
        return "is not allocated";
    }
    return x->rank > 0 && x->dim[x->rank - 1].extent == -1 ? "is an assumed-size array" : NULL;
}

/* The number of leading dimensions whose elements are adjacent, and their size. */
static inline int contiguous_dimensions(const CFI_cdesc_t *x, size_t *bytes)
{
    int count = 0;

    *bytes = x->elem_len;
    while (count < x->rank && (extent_of(x, count) == 1 || x->dim[count].sm == (CFI_index_t)*bytes)) {
        *bytes *= extent_of(x, count++);
    }
    return count;
}

/* gfortran 12 describes a component of an allocatable array, such as particles%id, with the address
 * of the first component. So gaps in the first dimension are refused, even with one element. */
static inline bool is_strided(const CFI_cdesc_t *x)
{
    return x->rank > 0 && !is_empty(x) && x->dim[0].sm != (CFI_index_t)x->elem_len;
}

/* Why x is not one known block of memory, or NULL. */
static inline const char *why_not_a_block(const CFI_cdesc_t *x)
{
    const char *unknown = why_unknown(x);
    size_t bytes;

    if (unknown != NULL) {
        return unknown;
    }
    return is_empty(x) || (!is_strided(x) && contiguous_dimensions(x, &bytes) == x->rank) ? NULL : "is not contiguous";
}

/* Writes Fortran's `rank` extents in the order of C, followed by `innermost` if an element has
 * parts. Those that exceed Cairn's dimensions are multiplied into the first. Returns the number. */
static inline uint32_t reverse(const uint64_t *extents, int rank, element of, uint64_t innermost, uint64_t *out)
{
    const int wanted = rank + (of.has_parts ? 1 : 0);
    const int count = wanted < CAIRN_DIMENSIONS_MAX ? wanted : CAIRN_DIMENSIONS_MAX;
    int at = count;

    if (of.has_parts) {
        out[--at] = innermost;
    }
    for (int i = 0; i < rank; i++) {
        if (at > 0) {
            out[--at] = extents[i];
        } else {
            out[0] *= extents[i];
        }
    }
    return (uint32_t)count;
}

static inline uint32_t shape_of(const CFI_cdesc_t *x, uint64_t *shape)
{
    const element of = element_of(x);
    uint64_t extents[CFI_MAX_RANK] = {0};

    for (int i = 0; i < x->rank; i++) {
        extents[i] = extent_of(x, i);
    }
    return reverse(extents, x->rank, of, of.parts, shape);
}

/* The length of a list of 4-byte or 8-byte integers; 1 for a scalar. -1: no such list. */
static inline int list_length(const CFI_cdesc_t *list)
{
    const cairn_type type = element_of(list).type;

    if ((type != CAIRN_I32 && type != CAIRN_I64) || list->rank > 1 || why_unknown(list) != NULL) {
        return -1;
    }
    return list->rank == 0 ? 1 : extent_of(list, 0) <= CFI_MAX_RANK ? (int)extent_of(list, 0) : -1;
}

static inline void *list_item(const CFI_cdesc_t *list, int index)
{
    return (char *)list->base_addr + (list->rank == 0 ? 0 : index * list->dim[0].sm);
}

/* false: it is not a list of `count` integers, or one is negative. */
static inline bool list_get(const CFI_cdesc_t *list, int count, uint64_t *values)
{
    bool valid = list_length(list) == count;

    for (int i = 0; valid && i < count; i++) {
        const void *item = list_item(list, i);
        const int64_t value = list->elem_len == 4 ? *(const int32_t *)item : *(const int64_t *)item;

        values[i] = (uint64_t)value;
        valid = value >= 0;
    }
    return valid;
}

/* false: the value does not fit. */
static inline bool list_set(const CFI_cdesc_t *list, int index, uint64_t value)
{
    if (list->elem_len == 4) {
        *(int32_t *)list_item(list, index) = (int32_t)value;
    } else {
        *(int64_t *)list_item(list, index) = (int64_t)value;
    }
    return value <= (list->elem_len == 4 ? (uint64_t)INT32_MAX : (uint64_t)INT64_MAX);
}

#endif
