/* Makes random nested datatypes on both sides, and compares their bounds and contents. It avoids
 * the cases in which releases of MPICH disagree with each other; fixed.c has those. */
#include "compare.h"

#include "foundation/base/array.h"

#define MAX_BLOCKS 20
#define MAX_SPAN   20000 /* a larger datatype is not nested any further */

/* A list of arguments in each of the widths that constructors take. */
typedef struct list {
    int small[MAX_BLOCKS];
    MPI_Aint address[MAX_BLOCKS];
    MPI_Count large[MAX_BLOCKS];
} list;

static void set(list *to, int index, int value)
{
    to->small[index] = value;
    to->address[index] = value;
    to->large[index] = value;
    describe("%d,", value);
}

static list random_list(int count, int low, int high)
{
    list made = {0};

    describe(" ");
    for (int i = 0; i < count; i++) {
        set(&made, i, pick(low, high));
    }
    return made;
}

/* Calls a constructor on both sides. Its arguments name the old type as OLD. */
#define MAKE(name, ...)                                                                                                \
    for (int side = 0; side < 2; side++) {                                                                             \
        const MPI_Datatype OLD = side == 0 ? old.own : old.real;                                                       \
                                                                                                                       \
        (void)OLD;                                                                                                     \
        describe("%s", side == 0 ? " " #name : ";\n");                                                                 \
        EXPECT((side == 0 ? MPI_##name : REAL(name))(__VA_ARGS__, side == 0 ? &made.own : &made.real) == MPI_SUCCESS); \
    }
#define UNWRAP(...) __VA_ARGS__
#define MAKE_EITHER(name, small, large)                                                                                \
    if (REAL(name##_c) != NULL && pick(0, 2) == 0) {                                                                   \
        MAKE(name##_c, UNWRAP large)                                                                                   \
    } else {                                                                                                           \
        MAKE(name, UNWRAP small)                                                                                       \
    }

static twin named(MPI_Datatype type)
{
    const bool is_pair = type == MPI_FLOAT_INT || type == MPI_SHORT_INT || type == MPI_DOUBLE_INT;
    twin made = {.own = type, .real = type, .has_struct = is_pair};
    int size;

    describe("named %x;\n", (unsigned)type);
    EXPECT(REAL(Type_size)(type, &size) == MPI_SUCCESS);
    for (size_t i = 0; i < sizeof made.sizes; i++) {
        made.sizes[i] = (unsigned char)(!is_pair ? size : i % 2 == 0 ? size - 4 : 4);
    }
    return made;
}

static twin random_named(void)
{
    static const MPI_Datatype TYPES[] = {MPI_CHAR,   MPI_SHORT,     MPI_INT,       MPI_FLOAT,
                                         MPI_DOUBLE, MPI_UINT16_T,  MPI_LONG_LONG, MPI_FLOAT_INT,
                                         MPI_BYTE,   MPI_SHORT_INT, MPI_DOUBLE_INT};

    return named(TYPES[pick(0, (int)CAIRN_COUNT_OF(TYPES) - 1)]);
}

static twin make_strided(twin old)
{
    const list counts = random_list(2, 1, 5);
    const list stride = random_list(1, -4, 7);
    const int *n = counts.small;
    twin made = old;

    switch (pick(0, 3)) {
    case 0:
        MAKE_EITHER(Type_contiguous, (n[0] - 1, OLD), (n[0] - 1, OLD))
        made.has_empty_part |= n[0] == 1;
        break;
    case 1:
        MAKE_EITHER(Type_create_hvector, (n[0], n[1], stride.small[0] * 12L, OLD),
                    (n[0], n[1], stride.small[0] * 12L, OLD))
        break;
    default:
        MAKE_EITHER(Type_vector, (n[0], n[1], stride.small[0], OLD), (n[0], n[1], stride.small[0], OLD))
    }
    return made;
}

static twin make_indexed(twin old)
{
    const int count = pick(1, pick(0, 3) == 0 ? MAX_BLOCKS : 4);
    const int length = pick(1, 3);
    list lengths = random_list(count, 0, 3);
    const list offsets = random_list(count, -8, 3 * count);
    twin made = old;

    set(&lengths, pick(0, count - 1), length);
    switch (pick(0, 3)) {
    case 0:
        MAKE_EITHER(Type_indexed, (count, lengths.small, offsets.small, OLD),
                    (count, lengths.large, offsets.large, OLD))
        break;
    case 1:
        MAKE_EITHER(Type_create_hindexed, (count, lengths.small, offsets.address, OLD),
                    (count, lengths.large, offsets.large, OLD))
        break;
    case 2:
        MAKE_EITHER(Type_create_indexed_block, (count, length, offsets.small, OLD), (count, length, offsets.large, OLD))
        break;
    default:
        MAKE_EITHER(Type_create_hindexed_block, (count, length, offsets.address, OLD),
                    (count, length, offsets.large, OLD))
    }
    return made;
}

static twin make_struct(twin old, int depth)
{
    const int count = pick(2, 4);
    twin parts[4] = {old, named(MPI_UINT8_T)};
    MPI_Datatype types[2][4];
    twin made = {.has_struct = true};

    for (int i = 0; i < count; i++) {
        parts[i] = i < 2 ? parts[i] : random_twin(depth - 1);
        types[0][i] = parts[i].own;
        types[1][i] = parts[i].real;
        made.has_empty_part |= parts[i].has_empty_part;
    }
    const list lengths = random_list(count, 1, 3);
    const list offsets = random_list(count, -16, 64);

    MAKE_EITHER(Type_create_struct, (count, lengths.small, offsets.address, types[side]),
                (count, lengths.large, offsets.large, types[side]))
    for (size_t i = 0, known = 0; known < sizeof made.sizes; i = (i + 1) % (size_t)count) {
        int64_t bytes = lengths.small[i] * datatype_of(parts[i].own)->size;

        for (size_t k = 0; bytes > 0 && known < sizeof made.sizes; bytes -= parts[i].sizes[k++]) {
            made.sizes[known++] = parts[i].sizes[k];
        }
    }
    for (int i = 2; i < count; i++) {
        free_twin(parts[i]);
    }
    return made;
}

static twin make_subarray(twin old)
{
    const int count = pick(1, 3);
    const int order = pick(0, 1) ? MPI_ORDER_C : MPI_ORDER_FORTRAN;
    const list sizes = random_list(count, 1, 5);
    list lengths = {0};
    list starts = {0};
    twin made = old;

    describe(" order %d, lengths and starts ", order);
    for (int i = 0; i < count; i++) {
        set(&lengths, i, pick(1, sizes.small[i]));
        set(&starts, i, pick(0, sizes.small[i] - lengths.small[i]));
    }
    MAKE_EITHER(Type_create_subarray, (count, sizes.small, lengths.small, starts.small, order, OLD),
                (count, sizes.large, lengths.large, starts.large, order, OLD))
    return made;
}

static twin make_darray(twin old)
{
    const int count = pick(1, 3);
    const int order = pick(0, 1) ? MPI_ORDER_C : MPI_ORDER_FORTRAN;
    const list sizes = random_list(count, 1, 9);
    const list grid = random_list(count, 1, 3);
    int kinds[3];
    int blocks[3];
    int ranks = 1;
    twin made = old;

    for (int i = 0; i < count; i++) {
        const int share = (sizes.small[i] + grid.small[i] - 1) / grid.small[i];

        kinds[i] = pick(MPI_DISTRIBUTE_BLOCK, grid.small[i] == 1 ? MPI_DISTRIBUTE_NONE : MPI_DISTRIBUTE_CYCLIC);
        blocks[i] = pick(0, 1) ? MPI_DISTRIBUTE_DFLT_DARG : pick(0, 2) + (kinds[i] == MPI_DISTRIBUTE_BLOCK ? share : 1);
        made.has_empty_part |= kinds[i] == MPI_DISTRIBUTE_CYCLIC; /* inside MPICH */
        ranks *= grid.small[i];
        describe(" %d:%d", kinds[i], blocks[i]);
    }
    const int rank = pick(0, ranks - 1);

    describe(" order %d, rank %d", order, rank);
    MAKE_EITHER(Type_create_darray, (ranks, rank, count, sizes.small, kinds, blocks, grid.small, order, OLD),
                (ranks, rank, count, sizes.large, kinds, blocks, grid.small, order, OLD))
    made.has_empty_part |= datatype_of(made.own)->size == 0;
    made.has_struct = true; /* inside MPICH */
    return made;
}

static twin make_alias(twin old)
{
    const list lb = random_list(1, -8, 40);
    const list extent = random_list(1, 1, 40); /* MPICH packs wrongly with a negative one */
    twin made = old;

    if (pick(0, 2) == 0) {
        MAKE(Type_dup, OLD)
    } else {
        MAKE_EITHER(Type_create_resized, (OLD, lb.small[0], extent.small[0]), (OLD, lb.small[0], extent.small[0]))
    }
    return made;
}

typedef struct facts {
    MPI_Count size, lb, extent, true_lb, true_extent;
    MPI_Count numbers[4];
    int combiner;
    int integers[2 * MAX_BLOCKS + 1];
    MPI_Aint addresses[MAX_BLOCKS];
    MPI_Count counts[2 * MAX_BLOCKS + 1];
    MPI_Datatype types[4];
} facts;

#define CALL(name, ...) EXPECT((is_own ? MPI_##name : REAL(name))(__VA_ARGS__) == MPI_SUCCESS)

static void learn(MPI_Datatype type, bool is_own, facts *f)
{
    MPI_Count *n = f->numbers;
    int small[3];

    CALL(Type_size_x, type, &f->size);
    CALL(Type_get_extent_x, type, &f->lb, &f->extent);
    CALL(Type_get_true_extent_x, type, &f->true_lb, &f->true_extent);
    if (REAL(Type_get_envelope_c) != NULL) {
        CALL(Type_get_envelope_c, type, &n[0], &n[1], &n[2], &n[3], &f->combiner);
    }
    if (n[2] > 0) {
        CALL(Type_get_contents_c, type, n[0], n[1], n[2], n[3], f->integers, f->addresses, f->counts, f->types);
    } else {
        CALL(Type_get_envelope, type, &small[0], &small[1], &small[2], &f->combiner);
        CALL(Type_get_contents, type, small[0], small[1], small[2], f->integers, f->addresses, f->types);
    }
    describe(" %s: size %ld, bounds %ld+%ld, true %ld+%ld\n", is_own ? "own" : "real", (long)f->size, (long)f->lb,
             (long)f->extent, (long)f->true_lb, (long)f->true_extent);
}

static void compare_facts(twin type)
{
    facts own = {0};
    facts real = {0};

    learn(type.own, true, &own);
    learn(type.real, false, &real);
    EXPECT(own.size == real.size && own.lb == real.lb && own.extent == real.extent);
    EXPECT(type.has_empty_part || (own.true_lb == real.true_lb && own.true_extent == real.true_extent));
    EXPECT(own.combiner == real.combiner && memcmp(own.numbers, real.numbers, sizeof own.numbers) == 0);
    EXPECT(memcmp(own.integers, real.integers, sizeof own.integers) == 0);
    EXPECT(memcmp(own.addresses, real.addresses, sizeof own.addresses) == 0);
    EXPECT(memcmp(own.counts, real.counts, sizeof own.counts) == 0);
    for (size_t i = 0; i < CAIRN_COUNT_OF(own.types) && own.types[i] != 0; i++) {
        int size;

        EXPECT(REAL(Type_size)(real.types[i], &size) == MPI_SUCCESS && size == datatype_of(own.types[i])->size);
        free_twin((twin){.own = own.types[i], .real = real.types[i]});
    }
}

twin random_twin(int depth)
{
    const twin old = depth <= 1 ? random_named() : random_twin(depth - 1);
    const datatype *inner = datatype_of(old.own);
    twin made;

    if (depth == 0 || inner->size + inner->true_extent + llabs(inner->extent) > MAX_SPAN) {
        return old;
    }
    switch (inner->size == 0 ? 4 : pick(0, 8)) {
    case 0:
    case 1:
        made = make_strided(old);
        break;
    case 2:
    case 3:
        made = make_indexed(old);
        break;
    case 4:
    case 5:
        made = make_struct(old, depth);
        break;
    case 6:
        made = make_subarray(old);
        break;
    case 7:
        made = make_darray(old);
        break;
    default:
        made = make_alias(old);
    }
    free_twin(old);
    EXPECT(MPI_Type_commit(&made.own) == MPI_SUCCESS && REAL(Type_commit)(&made.real) == MPI_SUCCESS);
    compare_facts(made);
    return made;
}

void free_twin(twin type)
{
    int unused;
    int combiner = 0;

    (void)MPI_Type_get_envelope(type.own, &unused, &unused, &unused, &combiner); /* fails for large counts */
    if (combiner != MPI_COMBINER_NAMED) {
        EXPECT(MPI_Type_free(&type.own) == MPI_SUCCESS && REAL(Type_free)(&type.real) == MPI_SUCCESS);
    }
}
