/* Copies between the blocks of a datatype and their packed form, for the front and the local half.
 * Addresses of blocks are integers, since their origin may be MPI_BOTTOM. */
#ifndef CAIRN_MPI_BLOCKS_H
#define CAIRN_MPI_BLOCKS_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define BLOCKS_INLINE static inline __attribute__((always_inline))

/* Two moves that may overlap cover any length from `width` to twice that. */
BLOCKS_INLINE void blocks_copy_ends(char *to, const char *from, size_t length, size_t width)
{
    memcpy(to, from, width);
    memcpy(to + length - width, from + length - width, width);
}

/* For short blocks, a call of memcpy would cost more than the copy. */
BLOCKS_INLINE void blocks_copy_one(uintptr_t address, char *packed, size_t length, bool is_packing)
{
    char *to = is_packing ? packed : (char *)address;
    const char *from = is_packing ? (const char *)address : packed;

    if (length <= 8) {
        if (length >= 4) {
            blocks_copy_ends(to, from, length, 4);
        } else if (length >= 2) {
            blocks_copy_ends(to, from, length, 2);
        } else {
            *to = *from;
        }
    } else if (length <= 16) {
        blocks_copy_ends(to, from, length, 8);
    } else if (length <= 32) {
        blocks_copy_ends(to, from, length, 16);
    } else if (length <= 64) {
        blocks_copy_ends(to, from, length, 32);
    } else {
        memcpy(to, from, length);
    }
}

BLOCKS_INLINE void blocks_copy_fixed(uintptr_t address, char *packed, size_t length, bool is_packing)
{
    memcpy(is_packing ? packed : (char *)address, is_packing ? (char *)address : packed, length);
}

/* Copies `count` blocks of one `length` to or from `packed`, by `is_packing`. Block `i` is at
 * `address`. For the lengths of the basic types, that takes a single move each. */
/* clang-format off */
#define BLOCKS_FOR_EACH _Pragma("GCC unroll 4") for (size_t i = 0; i < count; i++)
#define BLOCKS_FIXED_CASE(length, address) \
    case length: BLOCKS_FOR_EACH blocks_copy_fixed(address, packed + i * (length), length, is_packing); break;
#define BLOCKS_COPY_EQUAL(address) \
    switch (length) { \
    BLOCKS_FIXED_CASE(1, address) \
    BLOCKS_FIXED_CASE(2, address) \
    BLOCKS_FIXED_CASE(4, address) \
    BLOCKS_FIXED_CASE(8, address) \
    BLOCKS_FIXED_CASE(16, address) \
    default: for (size_t i = 0; i < count; i++) blocks_copy_one(address, packed + i * length, length, is_packing); \
    }
/* clang-format on */

#endif
