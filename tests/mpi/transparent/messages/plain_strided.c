/* Long messages of derived datatypes, which are packed and unpacked in pieces. On 2 ranks.
 *
 *   plain_strided CASE...
 *
 *   memory  messages of 32 MiB need little memory at either end; it must be the first case
 *   shapes  odd datatypes meet each other, so that messages end within a block or are truncated
 *   paused  rank 1 prints "paused" in the middle of a receive, and then waits for the file `go`
 *
 * MPI_Pack and MPI_Unpack give the expected results. Rank 0 prints "CASE: ok"; a wrong result ends
 * the run. */
#include <mpi.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define MIB         (1 << 20)
#define LONG_COUNT  ((4 * MIB) + 6) /* elements of the long message */
#define ARENA       ((size_t)2 * LONG_COUNT * sizeof(int64_t))
#define ALLOWED_MIB 16
#define FILLERS     9 /* messages of half a MiB, which exceed any window of flow control */

enum { TAG_DATA, TAG_FILLER };

static int rank, other;
static int64_t *out, *in; /* ARENA bytes each */

static void require(bool holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "rank %d: %s is wrong\n", rank, what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static void *allocate(size_t bytes)
{
    void *memory = malloc(bytes);

    require(memory != NULL, "malloc");
    return memory;
}

static int64_t value(int of, size_t index)
{
    return (int64_t)(((2 * index) + (size_t)of + 1) * UINT64_C(0x9e3779b97f4a7c15));
}

static void fill(int64_t *buffer, size_t bytes, int of)
{
    for (size_t i = 0; i < bytes / sizeof *buffer; i++) {
        buffer[i] = value(of, i);
    }
}

static MPI_Datatype committed(MPI_Datatype type)
{
    MPI_Type_commit(&type);
    return type;
}

/* ---------------------------------------------------------------- memory */

static long base_mib;

static long peak_mib(void)
{
    struct rusage usage;

    (void)getrusage(RUSAGE_SELF, &usage);
    return usage.ru_maxrss / 1024;
}

/* Its extent ends with a gap too. */
static MPI_Datatype every_other(int count)
{
    MPI_Datatype vector;
    MPI_Datatype type;

    MPI_Type_vector(count, 1, 2, MPI_INT64_T, &vector);
    MPI_Type_create_resized(vector, 0, 2 * (MPI_Aint)count * (MPI_Aint)sizeof *in, &type);
    MPI_Type_free(&vector);
    return committed(type);
}

/* Checks and clears `count` elements and their gaps, which began at element `first` of rank `of`. */
static void expect_every_other(const char *what, size_t at, size_t count, int of, size_t first)
{
    for (size_t i = 0; i < count; i++) {
        require(in[2 * (at + i)] == value(of, 2 * (first + i)) && in[(2 * (at + i)) + 1] == -1, what);
        in[2 * (at + i)] = -1;
    }
    if (base_mib > 0 && peak_mib() - base_mib > ALLOWED_MIB) {
        fprintf(stderr, "rank %d: %s has needed %ld MiB\n", rank, what, peak_mib() - base_mib);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static int class_of(int code)
{
    MPI_Error_class(code, &code);
    return code;
}

/* A receiver buffers a message that comes before its receive, whatever its datatype. The fillers
 * prevent that: while they are not received, flow control defers all long messages. */
static void memory(void)
{
    const size_t count = LONG_COUNT / 2;
    MPI_Datatype whole = every_other(LONG_COUNT);
    MPI_Datatype half = every_other((int)count);
    MPI_Datatype single = every_other(1);
    MPI_Request requests[2 + FILLERS];

    for (int i = 0; i < FILLERS; i++) {
        MPI_Isend(out, MIB / 2, MPI_BYTE, other, TAG_FILLER, MPI_COMM_WORLD, &requests[2 + i]);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    base_mib = peak_mib();
    MPI_Irecv(in, LONG_COUNT, single, other, TAG_DATA, MPI_COMM_WORLD, &requests[0]);
    MPI_Isend(out, 1, whole, other, TAG_DATA, MPI_COMM_WORLD, &requests[1]);
    MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);
    expect_every_other("an exchange", 0, LONG_COUNT, other, 0);

    const int code =
        MPI_Sendrecv(out, 1, whole, other, TAG_DATA, in, 1, half, other, TAG_DATA, MPI_COMM_WORLD, MPI_STATUS_IGNORE);

    require(class_of(code) == MPI_ERR_TRUNCATE && in[2 * count] == -1, "the end of a truncated message");
    expect_every_other("a truncated message", 0, count, other, 0);

    MPI_Sendrecv(out, 3, single, other, TAG_DATA, in, 1, whole, other, TAG_DATA, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    expect_every_other("a short message for a long element", 0, 3, other, 0);

    MPI_Bcast(rank == 0 ? out : in, 1, whole, 0, MPI_COMM_WORLD);
    expect_every_other("MPI_Bcast", 0, rank == 0 ? 0 : LONG_COUNT, 0, 0);

    MPI_Gather(out, 1, whole, in, 1, whole, 0, MPI_COMM_SELF);
    expect_every_other("a rank's own part", 0, LONG_COUNT, rank, 0);

    MPI_Alltoall(out, 1, half, in, (int)count, single, MPI_COMM_WORLD);
    for (int of = 0; of < 2; of++) {
        expect_every_other("MPI_Alltoall", (size_t)of * count, count, of, (size_t)rank * count);
    }
    base_mib = 0;
    for (int i = 0; i < FILLERS; i++) {
        MPI_Recv(in, MIB / 2, MPI_BYTE, other, TAG_FILLER, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    MPI_Waitall(FILLERS, &requests[2], MPI_STATUSES_IGNORE);
    MPI_Type_free(&whole);
    MPI_Type_free(&half);
    MPI_Type_free(&single);
}

/* ---------------------------------------------------------------- shapes */

enum { BYTES, BACKWARDS, RECORDS, PAIRS, BOX, FEW_BLOCKS, MANY_BLOCKS, NESTED, ABSOLUTE, SHAPES };

typedef struct shape {
    char *buffer;
    int count, bytes;
    MPI_Datatype type;
} shape;

/* 18 bytes in 31. */
static MPI_Datatype record(void)
{
    const MPI_Datatype types[] = {MPI_BYTE, MPI_BYTE, MPI_BYTE, MPI_BYTE};
    MPI_Datatype fields;
    MPI_Datatype type;

    MPI_Type_create_struct(4, (int[]){5, 0, 12, 1}, (MPI_Aint[]){20, 3, 4, 0}, types, &fields);
    MPI_Type_create_resized(fields, 0, 31, &type);
    MPI_Type_free(&fields);
    return type;
}

/* Blocks of different lengths, `mean` on average. */
static MPI_Datatype irregular(int bytes, int mean, MPI_Aint origin)
{
    const int count = bytes / mean;
    int *lengths = allocate((size_t)count * sizeof *lengths);
    MPI_Aint *places = allocate((size_t)count * sizeof *places);
    MPI_Datatype type;

    for (int i = 0; i < count; i++) {
        lengths[i] = (int)((uint64_t)value(0, (size_t)i) >> 40) % (2 * mean);
        places[i] = origin;
        origin += lengths[i] + (i % 3);
    }
    MPI_Type_create_hindexed(count, lengths, places, MPI_BYTE, &type);
    free(lengths);
    free(places);
    return type;
}

/* It has about so many bytes, within the first 3 * bytes of the arena. */
static shape shape_of(int kind, int bytes, void *arena)
{
    shape s = {.buffer = arena, .count = 1};
    MPI_Datatype part = record();
    MPI_Aint address;

    MPI_Get_address(arena, &address);
    switch (kind) {
    case BYTES:
    case PAIRS:
        s.type = kind == BYTES ? MPI_BYTE : MPI_SHORT_INT;
        s.count = kind == BYTES ? bytes : bytes / 6;
        break;
    case BACKWARDS:
        MPI_Type_vector(bytes / 3, 3, -7, MPI_BYTE, &s.type);
        s.buffer += 7 * (size_t)(bytes / 3);
        break;
    case RECORDS:
        MPI_Type_dup(part, &s.type);
        s.count = bytes / 18;
        break;
    case BOX:
        MPI_Type_create_subarray(3, (int[]){bytes / 407 + 1, 13, 50}, (int[]){bytes / 407, 11, 37}, (int[]){1, 2, 5},
                                 MPI_ORDER_C, MPI_BYTE, &s.type);
        break;
    case FEW_BLOCKS:
    case MANY_BLOCKS:
        s.type = irregular(bytes, kind == FEW_BLOCKS ? bytes / 20 : 300, 0);
        break;
    case NESTED: /* a long one has too many runs for a layout, and is packed whole */
        MPI_Type_vector(bytes / 36, 2, 3, part, &s.type);
        break;
    default:
        s.type = irregular(bytes, bytes / 50, address);
        s.buffer = MPI_BOTTOM;
    }
    MPI_Type_free(&part);
    MPI_Type_commit(&s.type);
    MPI_Type_size(s.type, &s.bytes);
    s.bytes *= s.count;
    return s;
}

static void drop(shape *s)
{
    if (s->type != MPI_BYTE && s->type != MPI_SHORT_INT) {
        MPI_Type_free(&s->type);
    }
}

/* MPICH's MPI_Pack does not take MPI_BOTTOM, so `arena` is that shape's buffer here. */
static char *pack(int kind, int bytes, void *arena, char *unpacked)
{
    shape s = shape_of(kind, bytes, kind == ABSOLUTE ? NULL : arena);
    char *packed = unpacked != NULL ? unpacked : allocate(2 * (size_t)bytes);
    char *buffer = kind == ABSOLUTE ? arena : s.buffer;

    if (unpacked != NULL) {
        MPI_Unpack(packed, s.bytes, &(int){0}, buffer, s.count, s.type, MPI_COMM_SELF);
    } else {
        MPI_Pack(buffer, s.count, s.type, packed, s.bytes, &(int){0}, MPI_COMM_SELF);
    }
    drop(&s);
    return packed;
}

/* What the receiver's arena must hold after it has got `taken` bytes. The caller frees it. */
static int64_t *expectation(int sent_kind, int received_kind, int bytes, size_t span, int taken)
{
    int64_t *arena = allocate(span);

    fill(arena, span, other);
    char *sent = pack(sent_kind, bytes, arena, NULL);

    memset(arena, -1, span);
    char *received = pack(received_kind, bytes, arena, NULL);

    memcpy(received, sent, (size_t)taken);
    free(pack(received_kind, bytes, arena, received));
    free(sent);
    return arena;
}

/* Each rank sends the message twice. The second one is received first, or after it has arrived, and
 * the datatypes are freed while the calls are open. */
static void exchange(int sent_kind, int received_kind, int bytes)
{
    const size_t span = 3 * (size_t)bytes / 8 * 8;
    const int way = (sent_kind + (2 * received_kind)) % 3;
    shape sent = shape_of(sent_kind, bytes, out);
    MPI_Request sends[2];
    MPI_Request receives[2];
    int capacity = 0;

    memset(in, -1, 2 * span);
    for (int i = 0; i < 2; i++) {
        (void)(way == 0 ? MPI_Issend : MPI_Isend)(sent.buffer, sent.count, sent.type, other, i, MPI_COMM_WORLD,
                                                  &sends[i]);
    }
    drop(&sent);
    if (way == 1) {
        MPI_Probe(other, 1, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    for (int i = 1; i >= 0; i--) {
        shape s = shape_of(received_kind, bytes, (char *)in + ((size_t)i * span));

        MPI_Irecv(s.buffer, s.count, s.type, other, i, MPI_COMM_WORLD, &receives[i]);
        capacity = s.bytes;
        drop(&s);
    }
    const int taken = sent.bytes < capacity ? sent.bytes : capacity;
    int codes[2];
    MPI_Status statuses[2];

    for (int i = 1; i >= 0; i--) {
        codes[i] = MPI_Wait(&receives[i], &statuses[i]);
    }
    MPI_Waitall(2, sends, MPI_STATUSES_IGNORE);
    int64_t *expected = expectation(sent_kind, received_kind, bytes, span, taken);
    char what[64];

    (void)snprintf(what, sizeof what, "shape %d into shape %d of %d bytes", sent_kind, received_kind, bytes);
    for (int i = 0; i < 2; i++) {
        int count;

        MPI_Get_count(&statuses[i], MPI_BYTE, &count);
        require(taken < sent.bytes ? class_of(codes[i]) == MPI_ERR_TRUNCATE : codes[i] == MPI_SUCCESS && count == taken,
                what);
        require(memcmp((char *)in + ((size_t)i * span), expected, span) == 0, what);
    }
    free(expected);
}

/* The longest messages wait for their receives on one host, and have more pieces than are open at a time. */
static void shapes(void)
{
    for (int sent = 0; sent < SHAPES; sent++) {
        for (int received = 0; received < SHAPES; received++) {
            exchange(sent, received, 6001);
            exchange(sent, received, 150001);
        }
        exchange(sent, (sent + 1) % SHAPES, 1500001);
        exchange(sent, (sent + SHAPES - 1) % SHAPES, 1500001);
    }
}

/* ---------------------------------------------------------------- paused */

static char *trap;

static void pause_at_trap(int signal_number)
{
    (void)signal(signal_number, SIG_DFL);
    (void)!write(STDOUT_FILENO, "paused\n", strlen("paused\n"));
    while (access("go", F_OK) != 0) {
        (void)poll(NULL, 0, 1);
    }
    (void)mprotect(trap, 1, PROT_READ | PROT_WRITE); // NOLINT(bugprone-signal-handler): a plain system call
}

/* The receive touches a protected page when a quarter of the message is unpacked. Most of the rest is
 * not packed by then. */
static void paused(void)
{
    MPI_Datatype whole = every_other(LONG_COUNT);

    if (rank == 0) {
        MPI_Send(out, 1, whole, other, TAG_DATA, MPI_COMM_WORLD);
    } else {
        trap = (char *)in + (ARENA / 4);
        trap -= (uintptr_t)trap % (uintptr_t)sysconf(_SC_PAGESIZE);
        require(signal(SIGSEGV, pause_at_trap) != SIG_ERR && mprotect(trap, 1, PROT_NONE) == 0, "the trap");
        MPI_Recv(in, 1, whole, other, TAG_DATA, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        expect_every_other("the paused message", 0, LONG_COUNT, other, 0);
    }
    MPI_Type_free(&whole);
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN);
    other = 1 - rank;
    out = allocate(ARENA);
    in = allocate(ARENA);
    fill(out, ARENA, rank);
    for (int i = 1; i < argc; i++) {
        memset(in, -1, ARENA);
        if (strcmp(argv[i], "memory") == 0) {
            memory();
        } else if (strcmp(argv[i], "shapes") == 0) {
            shapes();
        } else {
            require(strcmp(argv[i], "paused") == 0, "the case");
            paused();
        }
        MPI_Barrier(MPI_COMM_WORLD);
        if (rank == 0) {
            printf("%s: ok\n", argv[i]);
        }
    }
    free(in);
    free(out);
    return MPI_Finalize();
}
