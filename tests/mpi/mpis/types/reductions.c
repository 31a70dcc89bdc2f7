/* Compares every named datatype, and its result in every predefined operation. */
#include "compare.h"

#include "mpi/local/datatype/node.h"

#include <stdio.h>
#include <string.h>

#define COUNT 67 /* more than a vectorised loop takes at once, with a rest */

typedef union elements {
    long double aligned;
    unsigned char bytes[(COUNT + 1) * 32];
} elements;

#define STORE(type, value) memcpy(to, &(type){(type)(value)}, sizeof(type))

/* Small values, so that many are equal or 0, and large ones that overflow or are rounded. */
static void randomise(const type_node *node, unsigned char *to)
{
    const int small = pick(-3, 3);
    const double real = pick(0, 1) ? small : pick(-1000, 1000) / 7.0;

    switch (node->number) {
    case NUMBER_FLOAT:
    case NUMBER_COMPLEX_FLOAT:
        STORE(float, real);
        break;
    case NUMBER_DOUBLE:
    case NUMBER_COMPLEX_DOUBLE:
        STORE(double, real);
        break;
    case NUMBER_LONG_DOUBLE:
    case NUMBER_COMPLEX_LONG_DOUBLE:
        STORE(long double, real);
        break;
    default:
        if (node->number >= NUMBER_LOGICAL8 && node->number <= NUMBER_LOGICAL128) {
            *to = small > 0;
            break;
        }
        for (int64_t i = 0, is_small = pick(0, 1); i < node->head.size; i++) {
            to[i] = (unsigned char)(is_small ? small >> (i == 0 ? 0 : 8) : pick(0, 255));
        }
        if (real_release == 4 && node->number >= NUMBER_U8 && node->number <= NUMBER_U64) {
            to[node->head.size - 1] &= 0x7f; /* MPICH 4.0 compares them as signed */
        }
    }
}

static void fill(const type_node *node, unsigned char *to)
{
    for (int i = 0; i < COUNT; i++, to += node->head.extent) {
        for (size_t k = 0; k < node->block_count; k++) {
            randomise(node->blocks[k].part, to + node->blocks[k].offset);
        }
        for (int k = 0; k < NUMBER_COMPONENTS(node->number) && node->block_count == 0; k++) {
            randomise(node, to + k * node->head.size / 2);
        }
    }
}

/* Compares in external32, which leaves out the padding of pairs and of long doubles. */
static bool are_equal(const datatype *type, const void *left, const void *right)
{
    elements packed[2] = {0};
    const bool is_narrowed = type->external_size < type->size;

    for (int i = 0; i < 2; i++) {
        if (is_narrowed) {
            datatype_pack(type, i == 0 ? left : right, 0, COUNT * type->size, packed[i].bytes);
        } else {
            datatype_pack_external(type, i == 0 ? left : right, COUNT, packed[i].bytes);
        }
    }
    return memcmp(packed[0].bytes, packed[1].bytes, sizeof packed[0].bytes) == 0;
}

/* Returns whether both sides allow the pair. */
static bool compare_operation(const type_node *node, MPI_Op op)
{
    const MPI_Datatype type = node->head.handle;
    elements in = {0};
    elements real = {0};
    elements own[2] = {0}; /* these are not aligned */

    fill(node, in.bytes);
    fill(node, real.bytes);
    memcpy(own[0].bytes + 1, in.bytes, COUNT * 32);
    memcpy(own[1].bytes + 1, real.bytes, COUNT * 32);
    describe(NULL);
    describe("%s in operation %d", node->default_name, op - MPI_MAX + 1);
    const int code = MPI_Reduce_local(own[0].bytes + 1, own[1].bytes + 1, COUNT, type, op);

    EXPECT((code == MPI_SUCCESS || code == MPI_ERR_OP) && MPI_Reduce_local(NULL, NULL, 0, type, op) == code);
    /* Some releases accept these and then abort. */
    if (node->number >= NUMBER_HALF && node->number <= NUMBER_QUAD && op >= MPI_LAND && op <= MPI_LXOR) {
        return false;
    }
    if (REAL(Reduce_local)(in.bytes, real.bytes, COUNT, type, op) != MPI_SUCCESS) {
        EXPECT(code != MPI_SUCCESS || real_release >= 5); /* which allows less than the others */
        return false;
    }
    EXPECT(code == MPI_SUCCESS && are_equal(&node->head, own[1].bytes + 1, real.bytes));
    return true;
}

static void compare_named(const type_node *node)
{
    const MPI_Datatype type = node->head.handle;
    char name[MPI_MAX_OBJECT_NAME];
    MPI_Datatype padded[2];
    MPI_Aint lb;
    MPI_Aint extent;
    int size;

    describe(NULL);
    describe("%s", node->default_name);
    EXPECT(REAL(Type_get_name)(type, name, &size) == 0 && strcmp(name, node->default_name) == 0);
    EXPECT(REAL(Type_size)(type, &size) == 0 && size == node->head.size);
    EXPECT(REAL(Type_get_extent)(type, &lb, &extent) == 0 && extent == node->head.extent);
    EXPECT(REAL(Type_get_true_extent)(type, &lb, &extent) == 0 && extent == node->head.true_extent);

    /* The padding of a struct shows the alignment. MPICH 3 has some that C does not. */
    if (real_release < 4) {
        return;
    }
    const int lengths[] = {1, 1};
    const MPI_Aint offsets[] = {0, 64};
    const MPI_Datatype types[] = {type, type == MPI_BYTE ? MPI_CHAR : MPI_BYTE};

    EXPECT(MPI_Type_create_struct(2, lengths, offsets, types, &padded[0]) == 0);
    EXPECT(REAL(Type_create_struct)(2, lengths, offsets, types, &padded[1]) == 0);
    EXPECT(REAL(Type_get_extent)(padded[1], &lb, &extent) == 0 && extent == datatype_of(padded[0])->extent);
    free_twin((twin){.own = padded[0], .real = padded[1]});
}

/* Releases lack some of these kinds, or compute them in another format. fixed.c tests them. */
static bool is_in_all_releases(const type_node *node)
{
    const unsigned row = (unsigned)node->head.handle & 0xff;

    return row <= (MPI_COUNT & 0xff) && node->head.size > 0 && node->number != NUMBER_I128 &&
           node->number != NUMBER_HALF && node->number != NUMBER_COMPLEX_HALF && node->number != NUMBER_QUAD &&
           node->number != NUMBER_COMPLEX_QUAD && (node->number != NUMBER_NONE || node->block_count == 0);
}

void compare_reductions(void)
{
    int types = 0;
    int pairs = 0;

    for (unsigned i = 0; i < 0x4000 + 5; i++) {
        const type_node *node = node_named((MPI_Datatype)(i < 0x4000 ? 0x4c000000 + i : 0x8c000000 + i - 0x4000));

        if (node != NULL && is_in_all_releases(node)) {
            compare_named(node);
            for (MPI_Op op = MPI_MAX; op <= MPI_NO_OP; op++) {
                pairs += compare_operation(node, op);
            }
            types++;
        }
    }
    printf("%d named datatypes, %d reductions\n", types, pairs);
}
