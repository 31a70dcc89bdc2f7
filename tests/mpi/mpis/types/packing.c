/* Compares what both sides pack, unpack and count with random datatypes. */
#include "compare.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MAX_BYTES (1 << 18)

/* `count` elements in memory. Every array has its exact size, for the sake of the sanitizers. */
typedef struct sample {
    twin type;
    const datatype *own;
    int count, bytes;
    size_t span;
    int64_t first; /* the offset of the lowest byte */
    char *memory;
    char *packed; /* by the library */
} sample;

typedef struct walk_state {
    const sample *of;
    int64_t position, end_of_last;
} walk_state;

static char *zeroed(size_t size)
{
    char *memory = calloc(size == 0 ? 1 : size, 1);

    EXPECT(memory != NULL);
    return memory;
}

static void *origin(const sample *s, const char *memory)
{
    return (void *)((uintptr_t)memory - (uintptr_t)s->first);
}

static void compare_native(sample *s)
{
    char *packed = zeroed((size_t)s->bytes);
    char *own = zeroed(s->span);
    char *real = zeroed(s->span);
    int at[4] = {0};

    EXPECT(REAL(Pack)(origin(s, s->memory), s->count, s->type.real, s->packed, s->bytes, &at[0], MPI_COMM_SELF) == 0);
    EXPECT(MPI_Pack(origin(s, s->memory), s->count, s->type.own, packed, s->bytes, &at[1], MPI_COMM_SELF) == 0);
    EXPECT(memcmp(packed, s->packed, (size_t)s->bytes) == 0);
    EXPECT(REAL(Unpack)(packed, s->bytes, &at[2], origin(s, real), s->count, s->type.real, MPI_COMM_SELF) == 0);
    EXPECT(MPI_Unpack(packed, s->bytes, &at[3], origin(s, own), s->count, s->type.own, MPI_COMM_SELF) == 0);
    EXPECT(memcmp(own, real, s->span) == 0 && at[1] == s->bytes && at[3] == s->bytes);

    /* The same in ranges that begin and end anywhere. */
    memset(own, 0, s->span);
    for (int position = 0, bytes; position < s->bytes; position += bytes) {
        bytes = pick(1, s->bytes - position);
        datatype_pack(s->own, origin(s, s->memory), position, bytes, packed);
        EXPECT(memcmp(packed, s->packed + position, (size_t)bytes) == 0);
        datatype_unpack(s->own, origin(s, own), position, bytes, packed);
    }
    EXPECT(memcmp(own, real, s->span) == 0);
    free(real);
    free(own);
    free(packed);
}

static bool check_piece(void *context, int64_t offset, int64_t length)
{
    walk_state *w = context;

    EXPECT(length > 0 && offset != w->end_of_last && offset == datatype_offset_at(w->of->own, w->position));
    EXPECT(memcmp(w->of->memory + (offset - w->of->first), w->of->packed + w->position, (size_t)length) == 0);
    w->position += length;
    w->end_of_last = offset + length;
    return true;
}

static void check_walk(const sample *s)
{
    const int position = pick(0, s->bytes);
    const int bytes = pick(0, s->bytes - position);
    walk_state w = {s, position, INT64_MIN};

    EXPECT(datatype_walk(s->own, position, bytes, check_piece, &w) && w.position == position + bytes);
}

/* Checks the counts for each length of a message, and that external32 reverses each basic
 * element. */
static void compare_elements(const sample *s)
{
    char *external = zeroed((size_t)s->bytes);
    char *reference = zeroed((size_t)s->bytes);
    char *again = zeroed(s->span);
    MPI_Aint at[2] = {0};
    MPI_Status status = {0};
    int elements = 0;

    EXPECT(MPI_Pack_external("external32", origin(s, s->memory), s->count, s->type.own, external, s->bytes, at) == 0);
    /* MPICH crashes on elements of other sizes. */
    if (!s->type.has_struct && s->bytes > 0 && s->type.sizes[0] == 4) {
        EXPECT(REAL(Pack_external)("external32", origin(s, s->memory), s->count, s->type.real, reference, s->bytes,
                                   &(MPI_Aint){0}) == 0);
        EXPECT(memcmp(external, reference, (size_t)s->bytes) == 0);
    }
    for (int end = 1, start = 0; end <= s->bytes && elements < (int)sizeof s->type.sizes; end++) {
        int own;
        int real;

        status_set(&status, (size_t)end, false);
        EXPECT(MPI_Get_count(&status, s->type.own, &own) == 0);
        EXPECT(REAL(Get_count)(&status, s->type.real, &real) == 0 && own == real);
        EXPECT(MPI_Get_elements(&status, s->type.own, &own) == 0);
        if (end < start + s->type.sizes[elements]) {
            EXPECT(own == MPI_UNDEFINED);
            continue;
        }
        elements++;
        EXPECT(own == elements);
        if (!s->type.has_struct) {
            EXPECT(REAL(Get_elements)(&status, s->type.real, &real) == 0 && own == real);
        }
        for (int i = start; i < end; i++) {
            EXPECT(external[i] == s->packed[start + end - 1 - i]);
        }
        start = end;
    }
    EXPECT(MPI_Unpack_external("external32", external, s->bytes, &at[1], origin(s, again), s->count, s->type.own) == 0);
    datatype_pack(s->own, origin(s, again), 0, s->bytes, external);
    EXPECT(at[0] == s->bytes && at[1] == s->bytes && memcmp(external, s->packed, (size_t)s->bytes) == 0);
    free(again);
    free(reference);
    free(external);
}

/* Returns false if the elements are too large to try. */
static bool compare_sample(twin type)
{
    const datatype *own = datatype_of(type.own);
    const int count = pick(1, 4);
    const int64_t last = (count - 1) * own->extent;

    if (own->size * count > MAX_BYTES || own->true_extent + llabs(last) > MAX_BYTES) {
        return false;
    }
    sample s = {.type = type, .own = own, .count = count, .bytes = (int)own->size * count};

    s.span = (size_t)(own->true_extent + llabs(last));
    s.first = own->true_lb + (last < 0 ? last : 0);
    s.memory = zeroed(s.span);
    s.packed = zeroed((size_t)s.bytes);
    for (size_t i = 0, value = (size_t)random(); i < s.span; i++) {
        value = value * 6364136223846793005U + 1;
        s.memory[i] = (char)(value >> 56);
    }
    describe("%d elements\n", count);
    compare_native(&s);
    check_walk(&s);
    compare_elements(&s);
    free(s.packed);
    free(s.memory);
    return true;
}

void compare_packing(int rounds)
{
    for (int done = 0; done < rounds;) {
        describe(NULL);
        const twin type = random_twin(pick(0, 4));

        done += compare_sample(type);
        free_twin(type);
    }
    printf("%d datatypes\n", rounds);
}
