/* Messages of random nested datatypes. The front copies these by its own layouts, and must have the
 * bytes of MPI_Pack and MPI_Unpack, which it leaves to MPI. */
#include "calls.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CASES = 400, DEPTH = 3, PARTS = 3, BYTES_MAX = 1 << 16, REACH_MAX = 1 << 18 };

static uint32_t state = 1;

static int pick(int low, int high)
{
    state = (state * 1664525U) + 1013904223U;
    return low + (int)((state >> 8) % (uint32_t)(high - low + 1));
}

static MPI_Aint extent_of(MPI_Datatype type)
{
    MPI_Aint first;
    MPI_Aint extent;

    MPI_Type_get_extent(type, &first, &extent);
    return extent;
}

static MPI_Datatype make(int depth);

static MPI_Datatype make_struct(int depth)
{
    MPI_Datatype parts[PARTS];
    MPI_Aint offsets[PARTS];
    int lengths[PARTS];
    MPI_Aint end = 0;
    MPI_Datatype made;

    for (int i = PARTS - 1; i >= 0; i--) { /* packed in another order than that of their addresses */
        MPI_Aint first;
        MPI_Aint extent;

        parts[i] = make(depth - 1);
        MPI_Type_get_extent(parts[i], &first, &extent);
        lengths[i] = pick(1, 3);
        offsets[i] = end + pick(0, 2) - first;
        end = offsets[i] + first + (lengths[i] * extent);
    }
    MPI_Type_create_struct(PARTS, lengths, offsets, parts, &made);
    for (int i = 0; i < PARTS; i++) {
        MPI_Type_free(&parts[i]);
    }
    MPI_Datatype whole;

    MPI_Type_create_resized(made, 0, end, &whole); /* the MPIs disagree about the bounds */
    MPI_Type_free(&made);
    return whole;
}

/* No two of its bytes overlap, even among several elements. */
static MPI_Datatype make_from(MPI_Datatype part)
{
    const int count = pick(1, 9);
    const int length = pick(1, 5);
    const int stride = length + pick(0, 2);
    const int sizes[] = {count + 2, stride, 3};
    MPI_Aint first;
    MPI_Aint extent;
    MPI_Datatype made;

    MPI_Type_get_extent(part, &first, &extent);
    switch (pick(0, 6)) {
    case 0:
        MPI_Type_contiguous(count, part, &made);
        break;
    case 1:
        MPI_Type_vector(count, length, stride, part, &made);
        break;
    case 2:
        MPI_Type_create_hvector(count, length, -(stride + 1) * extent, part, &made);
        break;
    case 3:
        MPI_Type_indexed(3, (int[]){count, 0, length}, (int[]){stride, 1, 0}, part, &made);
        break;
    case 4:
        MPI_Type_create_indexed_block(3, length, (int[]){0, stride, (2 * stride) + count - 1}, part, &made);
        break;
    case 5:
        MPI_Type_create_resized(part, first, extent + pick(0, 9), &made);
        break;
    default:
        if (first != 0) {
            MPI_Type_dup(part, &made);
            break;
        }
        MPI_Type_create_subarray(3, sizes, (int[]){count, length, 2}, (int[]){pick(0, 2), 0, 1},
                                 count % 2 == 0 ? MPI_ORDER_C : MPI_ORDER_FORTRAN, part, &made);
    }
    return made;
}

/* Complex numbers are left out: the MPI_Pack of Open MPI 5.0 is wrong for those 24 bytes apart. */
static MPI_Datatype make(int depth)
{
    const MPI_Datatype named[] = {MPI_CHAR, MPI_SHORT, MPI_INT, MPI_DOUBLE, MPI_FLOAT, MPI_SHORT_INT, MPI_DOUBLE_INT};
    MPI_Datatype made;

    if (depth == 0) {
        MPI_Type_dup(named[pick(0, 6)], &made);
        return made;
    }
    if (pick(0, 4) == 0) {
        return make_struct(depth);
    }
    MPI_Datatype part = make(depth - 1);

    made = make_from(part);
    MPI_Type_free(&part);
    return made;
}

static void expect(bool is_right, const char *what, int number)
{
    if (!is_right) {
        (void)fprintf(stderr, "datatype %d is not %s as by MPI\n", number, what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static void transfer(const void *out, int out_count, MPI_Datatype out_type, void *in, int in_count,
                     MPI_Datatype in_type)
{
    MPI_Sendrecv(out, out_count, out_type, 0, 0, in, in_count, in_type, 0, 0, MPI_COMM_SELF, MPI_STATUS_IGNORE);
}

/* The elements begin in the middle of the memory. The receive has space for one more. */
static void compare(MPI_Datatype type, int count, int bytes, int number)
{
    static char memory[2 * REACH_MAX];
    static char by_mpi[2 * REACH_MAX];
    static char by_front[2 * REACH_MAX];
    static char packed[BYTES_MAX];
    static char sent[BYTES_MAX];

    for (size_t i = 0; number == 0 && i < sizeof memory; i++) {
        memory[i] = (char)(1 + (i % 251));
    }
    MPI_Pack(memory + REACH_MAX, count, type, packed, bytes, &(int){0}, MPI_COMM_SELF);
    transfer(memory + REACH_MAX, count, type, sent, bytes, MPI_PACKED);
    expect(memcmp(sent, packed, (size_t)bytes) == 0, "sent", number);
    MPI_Unpack(packed, bytes, &(int){0}, by_mpi + REACH_MAX, count, type, MPI_COMM_SELF);
    transfer(packed, bytes, MPI_PACKED, by_front + REACH_MAX, count + 1, type);
    expect(memcmp(by_front, by_mpi, sizeof by_mpi) == 0, "received", number);
}

/* A message may end within an element, and within a block. */
static void receive_part(void)
{
    enum { BLOCKS = 50, LENGTH = 3, STRIDE = 5 };
    int out[2 * BLOCKS * LENGTH];
    MPI_Datatype type;

    MPI_Type_vector(BLOCKS, LENGTH, STRIDE, MPI_INT, &type);
    MPI_Type_commit(&type);
    for (int count = 1; count <= 2 * BLOCKS * LENGTH; count++) {
        int in[2 * BLOCKS * STRIDE] = {0};

        out[count - 1] = count;
        transfer(out, count, MPI_INT, in, 2, type);
        add(in, sizeof in);
    }
    MPI_Type_free(&type);
}

void nested_datatypes(void)
{
    for (int number = 0; rank == 0 && number < CASES;) {
        MPI_Datatype type = make(pick(1, DEPTH));
        const int count = pick(1, 40);
        int each;

        MPI_Type_commit(&type);
        MPI_Type_size(type, &each);
        if (each <= BYTES_MAX / count && extent_of(type) <= REACH_MAX / (count + 2)) {
            compare(type, count, each * count, number++);
        }
        MPI_Type_free(&type);
    }
    receive_part();
    say("nested datatypes");
}
