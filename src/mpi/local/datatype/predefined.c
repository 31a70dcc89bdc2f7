/* The named datatypes. A row has the name without its MPI_, and the handle in MPICH's family, whose
 * second byte is the type's size. */
#include "foundation/base/array.h"
#include "mpi/local/datatype/node.h"

#include <limits.h>

_Static_assert(sizeof(long) == 8 && sizeof(long double) == 16, "the handles hold these sizes");

#define NUMBER_CHAR (CHAR_MIN < 0 ? NUMBER_I8 : NUMBER_U8)

#define ROW(handle)  ABI_TYPE_ROW(handle)
#define SIZE(number) ((number) >> 8 & 0xff)

#define NAMED(text, number_, handle_, size_, extent_, true_extent_, external)                                          \
    .head = {.handle = (MPI_Datatype)(handle_),                                                                        \
             .size = (size_),                                                                                          \
             .extent = (extent_),                                                                                      \
             .true_extent = (true_extent_),                                                                            \
             .external_size = (external),                                                                              \
             .is_dense = (size_) == (extent_),                                                                         \
             .is_committed = true},                                                                                    \
    .is_permanent = true, .number = (number_), .arguments.combiner = MPI_COMBINER_NAMED, .default_name = (text)

#define SIMPLE(text, handle, size, kind, external)                                                                     \
    [ROW(handle)] = {NAMED(text, kind, handle, size, size, size, external),                                            \
                     .steps = {1, (type_place[]){{0, 0}, {0, size}}, NULL, size}, .basic_count = 1,                    \
                     .alignment = (size) / NUMBER_COMPONENTS(kind)}
/* A type that has fewer bytes in external32. */
#define NARROWED(name, number, kind, external)                                                                         \
    SIMPLE("MPI_" #name, ABI_TYPE(name, number), SIZE(number), NUMBER_##kind, external)
#define BASIC(name, number, kind)     NARROWED(name, number, kind, SIZE(number))
#define EXTENSION(text, handle, kind) SIMPLE(text, handle, SIZE(handle), NUMBER_##kind, SIZE(handle))

#define MARKER(text, handle, bound)                                                                                    \
    [ROW(handle)] = {NAMED(text, NUMBER_NONE, handle, 0, 0, 0, 0), .alignment = 1, .bound = true}

/* A value and an index, which begins at offset `second`. Only MPI_SHORT_INT has a gap there. */
#define TWO_PARTS(name, number, kind, value, value_size, index, index_size, second, extent, alignment_, external)      \
    [ROW(ABI_TYPE(name, number))] = {                                                                                  \
        NAMED("MPI_" #name, NUMBER_##kind, ABI_TYPE(name, number), (value_size) + (index_size), extent,                \
              (second) + (index_size), external),                                                                      \
        .steps = {(second) == (value_size) ? 1 : 2,                                                                    \
                  (type_place[]){{0, 0},                                                                               \
                                 {second, (value_size) + ((second) == (value_size)) * (index_size)},                   \
                                 {0, (value_size) + (index_size)}},                                                    \
                  NULL, 0},                                                                                            \
        .blocks = (type_block[]){{0, 1, 0, &named[ROW(value)]}, {second, 1, 0, &named[ROW(index)]}},                   \
        .block_count = 2,                                                                                              \
        .basic_count = 2,                                                                                              \
        .alignment = (alignment_)}
#define PAIR(name, number, value, value_size, second, extent, alignment, external)                                     \
    TWO_PARTS(name, number, name, value, value_size, MPI_INT, 4, second, extent, alignment, external)
#define TWICE(name, number, kind, part, alignment)                                                                     \
    TWO_PARTS(name, number, kind, part, SIZE(number) / 2, part, SIZE(number) / 2, SIZE(number) / 2, SIZE(number),      \
              alignment, SIZE(number))

static type_node named[ABI_TYPE_ROWS] = {
    BASIC(CHAR, 0x4c000101, CHAR),
    BASIC(UNSIGNED_CHAR, 0x4c000102, U8),
    BASIC(SHORT, 0x4c000203, I16),
    BASIC(UNSIGNED_SHORT, 0x4c000204, U16),
    BASIC(INT, 0x4c000405, I32),
    BASIC(UNSIGNED, 0x4c000406, U32),
    NARROWED(LONG, 0x4c000807, I64, 4),
    NARROWED(UNSIGNED_LONG, 0x4c000808, U64, 4),
    BASIC(LONG_LONG_INT, 0x4c000809, I64),
    BASIC(FLOAT, 0x4c00040a, FLOAT),
    BASIC(DOUBLE, 0x4c00080b, DOUBLE),
    BASIC(LONG_DOUBLE, 0x4c00100c, LONG_DOUBLE),
    BASIC(BYTE, 0x4c00010d, BYTE),
    NARROWED(WCHAR, 0x4c00040e, NONE, 2),
    BASIC(PACKED, 0x4c00010f, NONE),
    BASIC(SIGNED_CHAR, 0x4c000118, I8),
    BASIC(UNSIGNED_LONG_LONG, 0x4c000819, U64),
    BASIC(CHARACTER, 0x4c00011a, CHAR),
    BASIC(INTEGER, 0x4c00041b, I32),
    BASIC(REAL, 0x4c00041c, FLOAT),
    BASIC(LOGICAL, 0x4c00041d, LOGICAL32),
    BASIC(COMPLEX, 0x4c00081e, COMPLEX_FLOAT),
    BASIC(DOUBLE_PRECISION, 0x4c00081f, DOUBLE),
    BASIC(DOUBLE_COMPLEX, 0x4c001022, COMPLEX_DOUBLE),
    BASIC(REAL2, 0x4c000226, HALF),
    BASIC(REAL4, 0x4c000427, FLOAT),
    BASIC(COMPLEX8, 0x4c000828, COMPLEX_FLOAT),
    BASIC(REAL8, 0x4c000829, DOUBLE),
    BASIC(COMPLEX16, 0x4c00102a, COMPLEX_DOUBLE),
    BASIC(REAL16, 0x4c00102b, QUAD),
    BASIC(COMPLEX32, 0x4c00202c, COMPLEX_QUAD),
    BASIC(INTEGER1, 0x4c00012d, I8),
    BASIC(COMPLEX4, 0x4c00042e, COMPLEX_HALF),
    BASIC(INTEGER2, 0x4c00022f, I16),
    BASIC(INTEGER4, 0x4c000430, I32),
    BASIC(INTEGER8, 0x4c000831, I64),
    BASIC(INTEGER16, 0x4c001032, I128),
    BASIC(CXX_BOOL, 0x4c000133, LOGICAL8),
    BASIC(CXX_FLOAT_COMPLEX, 0x4c000834, COMPLEX_FLOAT),
    BASIC(CXX_DOUBLE_COMPLEX, 0x4c001035, COMPLEX_DOUBLE),
    BASIC(CXX_LONG_DOUBLE_COMPLEX, 0x4c002036, COMPLEX_LONG_DOUBLE),
    BASIC(INT8_T, 0x4c000137, I8),
    BASIC(INT16_T, 0x4c000238, I16),
    BASIC(INT32_T, 0x4c000439, I32),
    BASIC(INT64_T, 0x4c00083a, I64),
    BASIC(UINT8_T, 0x4c00013b, U8),
    BASIC(UINT16_T, 0x4c00023c, U16),
    BASIC(UINT32_T, 0x4c00043d, U32),
    BASIC(UINT64_T, 0x4c00083e, U64),
    BASIC(C_BOOL, 0x4c00013f, LOGICAL8),
    BASIC(C_COMPLEX, 0x4c000840, COMPLEX_FLOAT),
    BASIC(C_DOUBLE_COMPLEX, 0x4c001041, COMPLEX_DOUBLE),
    BASIC(C_LONG_DOUBLE_COMPLEX, 0x4c002042, COMPLEX_LONG_DOUBLE),
    BASIC(AINT, 0x4c000843, I64),
    BASIC(OFFSET, 0x4c000844, I64),
    BASIC(COUNT, 0x4c000845, I64),
    BASIC(LOGICAL1, 0x4c000147, LOGICAL8),
    BASIC(LOGICAL2, 0x4c000248, LOGICAL16),
    BASIC(LOGICAL4, 0x4c000449, LOGICAL32),
    BASIC(LOGICAL8, 0x4c00084a, LOGICAL64),
    BASIC(LOGICAL16, 0x4c00104b, LOGICAL128),
    TWICE(2INT, 0x4c000816, INT_INT, MPI_INT, 4),
    TWICE(2INTEGER, 0x4c000820, INT_INT, ABI_TYPE(INTEGER, 0x4c00041b), 4),
    TWICE(2REAL, 0x4c000821, FLOAT_FLOAT, ABI_TYPE(REAL, 0x4c00041c), 4),
    TWICE(2DOUBLE_PRECISION, 0x4c001023, DOUBLE_DOUBLE, ABI_TYPE(DOUBLE_PRECISION, 0x4c00081f), 8),
    PAIR(FLOAT_INT, 0x8c000000, MPI_FLOAT, 4, 4, 8, 4, 8),
    PAIR(DOUBLE_INT, 0x8c000001, MPI_DOUBLE, 8, 8, 16, 8, 12),
    PAIR(LONG_INT, 0x8c000002, MPI_LONG, 8, 8, 16, 8, 8),
    PAIR(SHORT_INT, 0x8c000003, MPI_SHORT, 2, 4, 8, 4, 6),
    PAIR(LONG_DOUBLE_INT, 0x8c000004, MPI_LONG_DOUBLE, 16, 16, 32, 16, 20),
#if !ABI_IS_STANDARD
    TWICE(2COMPLEX, 0x4c001024, NONE, 0x4c00081e, 4),
    TWICE(2DOUBLE_COMPLEX, 0x4c002025, NONE, 0x4c001022, 8),
    EXTENSION("MPIX_C_FLOAT16", 0x4c000246, HALF),
    EXTENSION("MPIX_BFLOAT16", 0x4c00024c, BFLOAT),
    EXTENSION("MPIX_C_BF16", INTEL_BFLOAT16, BFLOAT),
    MARKER("MPI_LB", 0x4c000010, has_marked_lb),
    MARKER("MPI_UB", 0x4c000011, has_marked_ub),
#endif
};

type_node *node_named(MPI_Datatype handle)
{
    const uint32_t row = ROW(handle);

    return row < CAIRN_COUNT_OF(named) && named[row].head.handle == handle ? &named[row] : NULL;
}
