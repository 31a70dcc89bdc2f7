/* The external32 representation: big-endian values without padding. A long has its low 4 bytes
 * there and a wchar_t its low 2, and a long double is an IEEE number of 16 bytes. */
#include "mpi/local/datatype/node.h"

#include <string.h>

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "values are converted by reversing their bytes");

typedef struct converter {
    bool is_packing;
    unsigned char *packed;
} converter;

static inline void reverse(unsigned char *restrict to, const unsigned char *restrict from, size_t size)
{
    uint32_t word;
    uint64_t long_word;

    if (size == sizeof word) {
        memcpy(&word, from, size);
        memcpy(to, &(uint32_t){__builtin_bswap32(word)}, size);
    } else if (size == sizeof long_word) {
        memcpy(&long_word, from, size);
        memcpy(to, &(uint64_t){__builtin_bswap64(long_word)}, size);
    } else {
        for (size_t i = 0; i < size; i++) {
            to[i] = from[size - 1 - i];
        }
    }
}

static void convert_long_double(const converter *c, unsigned char *value)
{
    long double native = 0;
    number_quad quad;

    if (c->is_packing) {
        memcpy(&native, value, sizeof native);
        quad = native;
        reverse(c->packed, (unsigned char *)&quad, sizeof quad);
    } else {
        reverse((unsigned char *)&quad, c->packed, sizeof quad);
        native = (long double)quad;
        memcpy(value, &native, LDBL_MANT_DIG == 64 ? 10 : sizeof native); /* the x87 format has padding */
    }
}

static void convert_basic(converter *c, const type_node *node, uintptr_t origin, int64_t count, int64_t stride)
{
    const size_t components = NUMBER_COMPONENTS(node->number);
    const size_t size = (size_t)node->head.size / components;
    const size_t external_size = (size_t)node->head.external_size / components;
    const bool is_long_double = node->number == NUMBER_LONG_DOUBLE || node->number == NUMBER_COMPLEX_LONG_DOUBLE;

    for (int64_t i = 0; i < count; i++, origin += (uintptr_t)stride) {
        for (size_t k = 0; k < components; k++, c->packed += external_size) {
            unsigned char *value = (unsigned char *)(origin + k * size);

            if (is_long_double) {
                convert_long_double(c, value);
            } else if (c->is_packing) {
                reverse(c->packed, value, external_size);
            } else {
                reverse(value, c->packed, external_size);
                if (size > external_size) {
                    const bool is_negative = node->number == NUMBER_I64 && c->packed[0] >= 0x80;

                    memset(value + external_size, is_negative ? 0xff : 0, size - external_size);
                }
            }
        }
    }
}

static void convert(converter *c, const type_node *node, uintptr_t origin, int64_t count, int64_t stride)
{
    if (node->head.size == 0) {
        return;
    }
    if (node->block_count == 0) {
        convert_basic(c, node, origin, count, stride);
        return;
    }
    for (int64_t i = 0; i < count; i++, origin += (uintptr_t)stride) {
        for (const type_block *block = node->blocks; block < node->blocks + node->block_count; block++) {
            convert(c, block->part, origin + (uintptr_t)block->offset, block->count, block->stride);
        }
    }
}

void datatype_pack_external(const datatype *type, const void *buffer, int64_t count, void *packed)
{
    convert(&(converter){true, packed}, node_from(type), (uintptr_t)buffer, count, type->extent);
}

void datatype_unpack_external(const datatype *type, void *buffer, int64_t count, const void *packed)
{
    convert(&(converter){false, (unsigned char *)packed}, node_from(type), (uintptr_t)buffer, count, type->extent);
}
