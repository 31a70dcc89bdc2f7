/* Arrays that grow. An array is a pointer and a capacity in elements, which is a size_t or a
 * uint32_t; NULL and 0 are an empty one, and free() releases it. If an array cannot grow, for lack
 * of memory or because its size would overflow, it stays as it was.
 *
 * The macros evaluate their arguments more than once. They call only realloc, memcpy and memset, so
 * protocol cores that allocate can use them. */
#ifndef CAIRN_BASE_ARRAY_H
#define CAIRN_BASE_ARRAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* The number of elements of an array of fixed size. */
#define CAIRN_COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

/* Ensures a capacity of at least `needed` elements, at least doubling it. Returns false on failure.
 * CAIRN_RESERVE_ZEROED also fills the added elements with zero bytes. */
#define CAIRN_RESERVE(items, capacity, needed)        CAIRN_RESERVE_WITH(items, capacity, needed, false)
#define CAIRN_RESERVE_ZEROED(items, capacity, needed) CAIRN_RESERVE_WITH(items, capacity, needed, true)

/* Adds an uninitialised element, increments `count` and returns the element's address, or NULL. */
#define CAIRN_APPEND(items, count, capacity)                                                                           \
    (CAIRN_RESERVE(items, capacity, (size_t)(count) + 1) ? &(items)[(count)++] : NULL)

/* Reallocates to exactly `count` elements, for arrays that keep no capacity or share one. Returns
 * false on failure. */
#define CAIRN_RESIZE(items, count) cairn_array_resize((void *)&(items), (count), CAIRN_ELEMENT_BYTES(items))

/* For qsort. */
static inline int cairn_descending_u64(const void *left, const void *right)
{
    const uint64_t a = *(const uint64_t *)left;
    const uint64_t b = *(const uint64_t *)right;

    return (a < b) - (a > b);
}

/* The rest is the implementation. `items` is the address of a pointer of any type. */

#define CAIRN_ELEMENT_BYTES(items) sizeof(__typeof__((items)[0]))
#define CAIRN_RESERVE_WITH(items, capacity, needed, zeroed)                                                            \
    ((size_t)(needed) <= (capacity) ||                                                                                 \
     _Generic((capacity), size_t                                                                                       \
              : cairn_array_grow, uint32_t                                                                             \
              : cairn_array_grow32)((void *)&(items), &(capacity), needed, CAIRN_ELEMENT_BYTES(items), zeroed))

static inline bool cairn_array_resize(void *items, size_t count, size_t element_bytes)
{
    void *block;

    if (count > PTRDIFF_MAX / element_bytes) {
        return false;
    }
    memcpy((void *)&block, items, sizeof block);
    block = realloc(block, count > 0 ? count * element_bytes : 1);
    if (block != NULL) {
        memcpy(items, (const void *)&block, sizeof block);
    }
    return block != NULL;
}

/* Returns the new capacity, which is at most `max`, or 0. */
static inline size_t cairn_array_extend(void *items, size_t capacity, size_t needed, size_t max, size_t element_bytes,
                                        bool zeroed)
{
    const size_t doubled = capacity < (max - 8) / 2 ? (capacity * 2) + 8 : max;
    const size_t grown = needed > doubled ? needed : doubled;
    char *block;

    if (needed > max || !cairn_array_resize(items, grown, element_bytes)) {
        return 0;
    }
    if (zeroed) {
        memcpy((void *)&block, items, sizeof block);
        memset(block + (capacity * element_bytes), 0, (grown - capacity) * element_bytes);
    }
    return grown;
}

static inline bool cairn_array_grow(void *items, size_t *capacity, size_t needed, size_t element_bytes, bool zeroed)
{
    const size_t grown = cairn_array_extend(items, *capacity, needed, SIZE_MAX, element_bytes, zeroed);

    *capacity = grown > 0 ? grown : *capacity;
    return grown > 0;
}

static inline bool cairn_array_grow32(void *items, uint32_t *capacity, size_t needed, size_t element_bytes, bool zeroed)
{
    const size_t grown = cairn_array_extend(items, *capacity, needed, UINT32_MAX, element_bytes, zeroed);

    *capacity = grown > 0 ? (uint32_t)grown : *capacity;
    return grown > 0;
}

#endif
