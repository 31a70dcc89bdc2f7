/* The named datatypes of all releases of MPICH's family. Their handles are given as numbers, since
 * the mpi.h of the build may lack some. The second byte of a handle is the type's size. */
#include "foundation/base/array.h"
#include "mpi/local/datatype/node.h"

#include <limits.h>

_Static_assert(sizeof(long) == 8 && sizeof(long double) == 16, "the handles hold these sizes");

#define NUMBER_CHAR (CHAR_MIN < 0 ? NUMBER_I8 : NUMBER_U8)

/* The last byte of a handle is its row. The C pairs have handles from 0x8c000000 on and come behind
 * the others. A type of Intel MPI has the last byte of MPI_LOGICAL1, and gets the unused row 0. */
#define PAIR_ROWS      0x50
#define INTEL_BFLOAT16 0x4c000247
#define ROW(handle)                                                                                                    \
    ((handle) == INTEL_BFLOAT16 ? 0 : ((uint32_t)(handle)&0xffU) + ((uint32_t)(handle) >> 31) * PAIR_ROWS)
#define SIZE(handle) ((handle) >> 8 & 0xff)

#define NAMED(text, number_, handle_, size_, extent_, true_extent_, external)                                          \
    .head = {.handle = (MPI_Datatype)(handle_),                                                                        \
             .size = (size_),                                                                                          \
             .extent = (extent_),                                                                                      \
             .true_extent = (true_extent_),                                                                            \
             .external_size = (external),                                                                              \
             .is_dense = (size_) == (extent_),                                                                         \
             .is_committed = true},                                                                                    \
    .is_permanent = true, .number = (number_), .arguments.combiner = MPI_COMBINER_NAMED, .default_name = (text)

/* A type that has fewer bytes in external32. */
#define NARROWED(text, handle, kind, external)                                                                         \
    [ROW(handle)] = {NAMED(text, NUMBER_##kind, handle, SIZE(handle), SIZE(handle), SIZE(handle), external),           \
                     .steps = {1, (type_place[]){{0, 0}, {0, SIZE(handle)}}, NULL, SIZE(handle)}, .basic_count = 1,    \
                     .alignment = SIZE(handle) / NUMBER_COMPONENTS(NUMBER_##kind)}
#define BASIC(text, handle, kind) NARROWED(text, handle, kind, SIZE(handle))

#define MARKER(text, handle, bound)                                                                                    \
    [ROW(handle)] = {NAMED(text, NUMBER_NONE, handle, 0, 0, 0, 0), .alignment = 1, .bound = true}

/* A value and an index, which begins at offset `second`. Only MPI_SHORT_INT has a gap there. */
#define PAIR(text, handle, kind, value, index, second, extent, alignment_, external)                                   \
    [ROW(handle)] = {                                                                                                  \
        NAMED(text, NUMBER_##kind, handle, SIZE(value) + SIZE(index), extent, (second) + SIZE(index), external),       \
        .steps = {(second) == SIZE(value) ? 1 : 2,                                                                     \
                  (type_place[]){{0, 0},                                                                               \
                                 {second, SIZE(value) + ((second) == SIZE(value)) * SIZE(index)},                      \
                                 {0, SIZE(value) + SIZE(index)}},                                                      \
                  NULL, 0},                                                                                            \
        .blocks = (type_block[]){{0, 1, 0, &named[ROW(value)]}, {second, 1, 0, &named[ROW(index)]}},                   \
        .block_count = 2,                                                                                              \
        .basic_count = 2,                                                                                              \
        .alignment = (alignment_)}
#define TWICE(text, handle, kind, part, alignment)                                                                     \
    PAIR(text, handle, kind, part, part, SIZE(part), SIZE(handle), alignment, SIZE(handle))

static type_node named[PAIR_ROWS + 5] = {
    BASIC("MPI_CHAR", 0x4c000101, CHAR),
    BASIC("MPI_UNSIGNED_CHAR", 0x4c000102, U8),
    BASIC("MPI_SHORT", 0x4c000203, I16),
    BASIC("MPI_UNSIGNED_SHORT", 0x4c000204, U16),
    BASIC("MPI_INT", 0x4c000405, I32),
    BASIC("MPI_UNSIGNED", 0x4c000406, U32),
    NARROWED("MPI_LONG", 0x4c000807, I64, 4),
    NARROWED("MPI_UNSIGNED_LONG", 0x4c000808, U64, 4),
    BASIC("MPI_LONG_LONG_INT", 0x4c000809, I64),
    BASIC("MPI_FLOAT", 0x4c00040a, FLOAT),
    BASIC("MPI_DOUBLE", 0x4c00080b, DOUBLE),
    BASIC("MPI_LONG_DOUBLE", 0x4c00100c, LONG_DOUBLE),
    BASIC("MPI_BYTE", 0x4c00010d, BYTE),
    NARROWED("MPI_WCHAR", 0x4c00040e, NONE, 2),
    BASIC("MPI_PACKED", 0x4c00010f, NONE),
    BASIC("MPI_SIGNED_CHAR", 0x4c000118, I8),
    BASIC("MPI_UNSIGNED_LONG_LONG", 0x4c000819, U64),
    BASIC("MPI_CHARACTER", 0x4c00011a, CHAR),
    BASIC("MPI_INTEGER", 0x4c00041b, I32),
    BASIC("MPI_REAL", 0x4c00041c, FLOAT),
    BASIC("MPI_LOGICAL", 0x4c00041d, LOGICAL32),
    BASIC("MPI_COMPLEX", 0x4c00081e, COMPLEX_FLOAT),
    BASIC("MPI_DOUBLE_PRECISION", 0x4c00081f, DOUBLE),
    BASIC("MPI_DOUBLE_COMPLEX", 0x4c001022, COMPLEX_DOUBLE),
    BASIC("MPI_REAL2", 0x4c000226, HALF),
    BASIC("MPI_REAL4", 0x4c000427, FLOAT),
    BASIC("MPI_COMPLEX8", 0x4c000828, COMPLEX_FLOAT),
    BASIC("MPI_REAL8", 0x4c000829, DOUBLE),
    BASIC("MPI_COMPLEX16", 0x4c00102a, COMPLEX_DOUBLE),
    BASIC("MPI_REAL16", 0x4c00102b, QUAD),
    BASIC("MPI_COMPLEX32", 0x4c00202c, COMPLEX_QUAD),
    BASIC("MPI_INTEGER1", 0x4c00012d, I8),
    BASIC("MPI_COMPLEX4", 0x4c00042e, COMPLEX_HALF),
    BASIC("MPI_INTEGER2", 0x4c00022f, I16),
    BASIC("MPI_INTEGER4", 0x4c000430, I32),
    BASIC("MPI_INTEGER8", 0x4c000831, I64),
    BASIC("MPI_INTEGER16", 0x4c001032, I128),
    BASIC("MPI_CXX_BOOL", 0x4c000133, LOGICAL8),
    BASIC("MPI_CXX_FLOAT_COMPLEX", 0x4c000834, COMPLEX_FLOAT),
    BASIC("MPI_CXX_DOUBLE_COMPLEX", 0x4c001035, COMPLEX_DOUBLE),
    BASIC("MPI_CXX_LONG_DOUBLE_COMPLEX", 0x4c002036, COMPLEX_LONG_DOUBLE),
    BASIC("MPI_INT8_T", 0x4c000137, I8),
    BASIC("MPI_INT16_T", 0x4c000238, I16),
    BASIC("MPI_INT32_T", 0x4c000439, I32),
    BASIC("MPI_INT64_T", 0x4c00083a, I64),
    BASIC("MPI_UINT8_T", 0x4c00013b, U8),
    BASIC("MPI_UINT16_T", 0x4c00023c, U16),
    BASIC("MPI_UINT32_T", 0x4c00043d, U32),
    BASIC("MPI_UINT64_T", 0x4c00083e, U64),
    BASIC("MPI_C_BOOL", 0x4c00013f, LOGICAL8),
    BASIC("MPI_C_COMPLEX", 0x4c000840, COMPLEX_FLOAT),
    BASIC("MPI_C_DOUBLE_COMPLEX", 0x4c001041, COMPLEX_DOUBLE),
    BASIC("MPI_C_LONG_DOUBLE_COMPLEX", 0x4c002042, COMPLEX_LONG_DOUBLE),
    BASIC("MPI_AINT", 0x4c000843, I64),
    BASIC("MPI_OFFSET", 0x4c000844, I64),
    BASIC("MPI_COUNT", 0x4c000845, I64),
    BASIC("MPIX_C_FLOAT16", 0x4c000246, HALF),
    BASIC("MPI_LOGICAL1", 0x4c000147, LOGICAL8),
    BASIC("MPI_LOGICAL2", 0x4c000248, LOGICAL16),
    BASIC("MPI_LOGICAL4", 0x4c000449, LOGICAL32),
    BASIC("MPI_LOGICAL8", 0x4c00084a, LOGICAL64),
    BASIC("MPI_LOGICAL16", 0x4c00104b, LOGICAL128),
    BASIC("MPIX_BFLOAT16", 0x4c00024c, BFLOAT),
    BASIC("MPIX_C_BF16", INTEL_BFLOAT16, BFLOAT),
    MARKER("MPI_LB", 0x4c000010, has_marked_lb),
    MARKER("MPI_UB", 0x4c000011, has_marked_ub),
    TWICE("MPI_2INT", 0x4c000816, INT_INT, MPI_INT, 4),
    TWICE("MPI_2INTEGER", 0x4c000820, INT_INT, 0x4c00041b, 4),
    TWICE("MPI_2REAL", 0x4c000821, FLOAT_FLOAT, 0x4c00041c, 4),
    TWICE("MPI_2DOUBLE_PRECISION", 0x4c001023, DOUBLE_DOUBLE, 0x4c00081f, 8),
    TWICE("MPI_2COMPLEX", 0x4c001024, NONE, 0x4c00081e, 4),
    TWICE("MPI_2DOUBLE_COMPLEX", 0x4c002025, NONE, 0x4c001022, 8),
    PAIR("MPI_FLOAT_INT", 0x8c000000, FLOAT_INT, MPI_FLOAT, MPI_INT, 4, 8, 4, 8),
    PAIR("MPI_DOUBLE_INT", 0x8c000001, DOUBLE_INT, MPI_DOUBLE, MPI_INT, 8, 16, 8, 12),
    PAIR("MPI_LONG_INT", 0x8c000002, LONG_INT, MPI_LONG, MPI_INT, 8, 16, 8, 8),
    PAIR("MPI_SHORT_INT", 0x8c000003, SHORT_INT, MPI_SHORT, MPI_INT, 4, 8, 4, 6),
    PAIR("MPI_LONG_DOUBLE_INT", 0x8c000004, LONG_DOUBLE_INT, MPI_LONG_DOUBLE, MPI_INT, 16, 32, 16, 20),
};

type_node *node_named(MPI_Datatype handle)
{
    const uint32_t row = ROW(handle);

    return row < CAIRN_COUNT_OF(named) && named[row].head.handle == handle ? &named[row] : NULL;
}
