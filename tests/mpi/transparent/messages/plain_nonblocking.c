/* No nonblocking call waits for another rank. On 4 ranks, in an empty directory.
 *
 *   plain_nonblocking CASE...
 *
 *   long       all collective calls, with messages that wait for their receives
 *   congested  the same with shorter messages, while flow control holds all of them back
 *   others     point-to-point calls, MPI_Comm_idup, one-sided calls and files
 *   paused     one reduction, which prints "paused" when half of the ranks have started it, and then
 *              waits for the file `go`
 *
 * The ranks start each call one after the other, and each rank is the first once. Before and after
 * its turn a rank waits outside MPI, for a file. So a call that needs another rank's program hangs.
 * Rank 0 prints "CASE: ok"; a wrong result ends the run. */
#include <fcntl.h>
#include <mpi.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#if defined(OPEN_MPI) && OMPI_MAJOR_VERSION < 5
#include <mpi-ext.h>
#define PERSISTENT(name) MPIX_##name##_init
#else
#define PERSISTENT(name) MPI_##name##_init
#endif

#define RANKS       4
#define LONG_PIECE  ((1 << 17) + 3) /* elements for each peer: a little more than 1 MiB */
#define TOTAL       (RANKS * LONG_PIECE)
#define WORD        MPI_INT64_T
#define FLOOD_SHORT 1200 /* messages of 500 elements for each peer, which exceed any window */
#define FLOOD_LONG  10   /* the same of 65,536 elements */
#define FLOOD       (FLOOD_SHORT + FLOOD_LONG)

enum { TAG_DATA, TAG_DONE, TAG_FLOOD, TAG_NEVER };

static int rank, next, previous;
static int64_t in[TOTAL], out[TOTAL], expected[TOTAL];
static bool pauses;

static void require(bool holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "rank %d: %s is wrong\n", rank, what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static int64_t value(int of, int index)
{
    return ((int64_t)index * 8) + of + 1;
}

static void require_values(const int64_t *buffer, int count, int of, const char *what)
{
    for (int i = 0; i < count; i++) {
        require(buffer[i] == value(of, i), what);
    }
}

/* ---------------------------------------------------------------- taking turns */

static int turns; /* of all ranks, in the rounds so far */

static const char *file_of_turn(int turn)
{
    static char name[32];

    (void)snprintf(name, sizeof name, "turn.%d", turn);
    return name;
}

static void await_file(const char *name)
{
    while (access(name, F_OK) != 0) {
        (void)usleep(200);
    }
}

static int place_after(int first)
{
    return (rank + RANKS - first) % RANKS;
}

/* The file `waiting` tells which call hangs. */
static void begin_turn(int first, const char *what)
{
    /* No rank may still be in MPI when the first one starts. */
    for (int i = 0; i < RANKS + place_after(first); i++) {
        if (i == rank) {
            require(close(creat(file_of_turn(turns + i), 0600)) == 0, "a file");
        }
        await_file(file_of_turn(turns + i));
    }
    if (rank == first) {
        FILE *note = fopen("waiting", "w");

        require(note != NULL && fprintf(note, "%s, rank %d first\n", what, first) > 0 && fclose(note) == 0, "a file");
    }
    if (pauses && first == 0 && rank == RANKS / 2) {
        (void)puts("paused");
        (void)fflush(stdout);
        await_file("go");
    }
}

/* The calls that only look must not wait either. */
static void end_turn(int first, int count, MPI_Request *requests)
{
    int flag;

    for (int i = 0; i < count; i++) {
        MPI_Request_get_status(requests[i], &flag, MPI_STATUS_IGNORE);
    }
    MPI_Testall(count, requests, &flag, MPI_STATUSES_IGNORE);
    MPI_Iprobe(MPI_ANY_SOURCE, TAG_NEVER, MPI_COMM_WORLD, &flag, MPI_STATUS_IGNORE);
    require(!flag, "MPI_Iprobe");
    require(close(creat(file_of_turn(turns + RANKS + place_after(first)), 0600)) == 0, "a file");
    turns += 2 * RANKS;
    await_file(file_of_turn(turns - 1));
}

/* The first rank waits for its requests only when the others are done. Its part of a collective call
 * must therefore advance within an unrelated receive. */
static void complete(int first, int count, MPI_Request *requests)
{
    for (int i = 0; rank == first && i < RANKS; i++) {
        MPI_Recv(NULL, 0, MPI_BYTE, i == rank ? MPI_PROC_NULL : i, TAG_DONE, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    MPI_Waitall(count, requests, MPI_STATUSES_IGNORE);
    MPI_Send(NULL, 0, MPI_BYTE, rank == first ? MPI_PROC_NULL : first, TAG_DONE, MPI_COMM_WORLD);
}

/* ---------------------------------------------------------------- collective calls */

typedef enum form { BLOCKING, NONBLOCKING, PERSISTENT_FORM } form;
typedef enum kinds { INTRA = 1, INTER = 2, GRID = 4 } kinds;

static MPI_Comm comm, between, ring;
static int root, piece, total, counts[RANKS], places[RANKS], byte_places[RANKS];
static MPI_Aint wide_places[RANKS];
static MPI_Datatype words[RANKS];

#define SAME(at)   at, piece, WORD
#define VARIED(at) at, counts, places, WORD

/* clang-format off */
#define CALLS(X) \
    X(Barrier, barrier, INTRA | INTER, comm) \
    X(Bcast, bcast, INTRA | INTER, rank == 0 ? in : out, total, WORD, root, comm) \
    X(Reduce, reduce, INTRA | INTER, in, out, total, WORD, MPI_SUM, root, comm) \
    X(Allreduce, allreduce, INTRA | INTER, in, out, total, WORD, MPI_SUM, comm) \
    X(Scan, scan, INTRA, in, out, total, WORD, MPI_SUM, comm) \
    X(Exscan, exscan, INTRA, in, out, total, WORD, MPI_SUM, comm) \
    X(Reduce_scatter, reduce_scatter, INTRA | INTER, in, out, counts, WORD, MPI_SUM, comm) \
    X(Reduce_scatter_block, reduce_scatter_block, INTRA | INTER, in, out, piece, WORD, MPI_SUM, comm) \
    X(Gather, gather, INTRA | INTER, SAME(in), SAME(out), root, comm) \
    X(Gatherv, gatherv, INTRA | INTER, SAME(in), VARIED(out), root, comm) \
    X(Scatter, scatter, INTRA | INTER, SAME(in), SAME(out), root, comm) \
    X(Scatterv, scatterv, INTRA | INTER, VARIED(in), SAME(out), root, comm) \
    X(Allgather, allgather, INTRA | INTER, SAME(in), SAME(out), comm) \
    X(Allgatherv, allgatherv, INTRA | INTER, SAME(in), VARIED(out), comm) \
    X(Alltoall, alltoall, INTRA | INTER, SAME(in), SAME(out), comm) \
    X(Alltoallv, alltoallv, INTRA | INTER, VARIED(in), VARIED(out), comm) \
    X(Alltoallw, alltoallw, INTRA | INTER, in, counts, byte_places, words, out, counts, byte_places, words, comm) \
    X(Neighbor_allgather, neighbor_allgather, GRID, SAME(in), SAME(out), comm) \
    X(Neighbor_allgatherv, neighbor_allgatherv, GRID, SAME(in), VARIED(out), comm) \
    X(Neighbor_alltoall, neighbor_alltoall, GRID, SAME(in), SAME(out), comm) \
    X(Neighbor_alltoallv, neighbor_alltoallv, GRID, VARIED(in), VARIED(out), comm) \
    X(Neighbor_alltoallw, neighbor_alltoallw, GRID, in, counts, wide_places, words, out, counts, wide_places, words, \
      comm)

#define DEFINE(name, lower, on, ...) \
    static int call_##lower(form how, MPI_Request *request) \
    { \
        return how == BLOCKING    ? MPI_##name(__VA_ARGS__) \
             : how == NONBLOCKING ? MPI_I##lower(__VA_ARGS__, request) \
                                  : PERSISTENT(name)(__VA_ARGS__, MPI_INFO_NULL, request); \
    }
#define ROW(name, lower, on, ...) {"MPI_I" #lower, on, call_##lower},
/* clang-format on */

CALLS(DEFINE)

typedef struct collective {
    const char *name;
    unsigned on;
    int (*call)(form how, MPI_Request *request);
} collective;

static const collective collectives[] = {CALLS(ROW)};

static void set_piece(int elements)
{
    piece = elements;
    total = RANKS * piece;
    for (int i = 0; i < RANKS; i++) {
        counts[i] = piece;
        places[i] = i * piece;
        byte_places[i] = places[i] * (int)sizeof *in;
        wide_places[i] = byte_places[i];
        words[i] = WORD;
    }
}

/* The blocking form gives the expected result. The persistent form has one more turn. */
static void try_collective(const collective *c, kinds kind)
{
    const size_t bytes = (size_t)total * sizeof *out;

    comm = kind == INTRA ? MPI_COMM_WORLD : kind == INTER ? between : ring;
    root = kind != INTER || rank >= RANKS / 2 ? 0 : rank == 0 ? MPI_ROOT : MPI_PROC_NULL;
    memset(out, 0, bytes);
    (void)c->call(BLOCKING, NULL);
    memcpy(expected, out, bytes);
    for (int round = 0; round <= RANKS; round++) {
        const bool is_persistent = round == RANKS;
        const int first = is_persistent ? turns / (2 * RANKS) % RANKS : round;
        MPI_Request request;

        memset(out, 0, bytes);
        if (is_persistent) {
            (void)c->call(PERSISTENT_FORM, &request);
        }
        begin_turn(first, c->name);
        (void)(is_persistent ? MPI_Start(&request) : c->call(NONBLOCKING, &request));
        end_turn(first, 1, &request);
        complete(first, 1, &request);
        require(memcmp(out, expected, bytes) == 0, c->name);
        if (is_persistent) {
            MPI_Request_free(&request);
        }
    }
}

static void try_collectives(int elements)
{
    set_piece(elements);
    for (size_t i = 0; i < sizeof collectives / sizeof collectives[0]; i++) {
        for (unsigned kind = INTRA; kind <= GRID; kind *= 2) {
            if ((collectives[i].on & kind) != 0) {
                try_collective(&collectives[i], (kinds)kind);
            }
        }
    }
}

/* ---------------------------------------------------------------- flow control */

static int flood_count(int index)
{
    return index < FLOOD_SHORT ? 500 : 65536;
}

/* No rank receives the flood before the collective calls are over. */
static void congested(void)
{
    static MPI_Request sends[RANKS * FLOOD];

    begin_turn(0, "MPI_Isend under flow control");
    for (int i = 0; i < RANKS * FLOOD; i++) {
        const int to = i % RANKS == rank ? MPI_PROC_NULL : i % RANKS;

        MPI_Isend(in, flood_count(i / RANKS), WORD, to, TAG_FLOOD, MPI_COMM_WORLD, &sends[i]);
    }
    end_turn(0, 0, NULL);
    try_collectives(1);
    try_collectives(8200);
    for (int i = 0; i < RANKS * FLOOD; i++) {
        if (i % RANKS != rank) {
            MPI_Recv(out, TOTAL, WORD, i % RANKS, TAG_FLOOD, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
            require_values(out, flood_count(i / RANKS), i % RANKS, "the flood");
        }
    }
    MPI_Waitall(RANKS * FLOOD, sends, MPI_STATUSES_IGNORE);
}

/* ---------------------------------------------------------------- other calls */

#define TO_NEXT       in, TOTAL, WORD, next, TAG_DATA, MPI_COMM_WORLD
#define FROM_PREVIOUS out, TOTAL, WORD, previous, TAG_DATA, MPI_COMM_WORLD

enum { ISEND, ISSEND, IBSEND, BSEND, STARTED, FREED, MATCHED, ISENDRECV, WAYS };

static void start_send(int way, MPI_Request *request)
{
    if (way == BSEND) {
        MPI_Bsend(TO_NEXT);
    } else if (way == STARTED) {
        MPI_Send_init(TO_NEXT, request);
        MPI_Start(request);
    } else {
        (void)(way == ISSEND ? MPI_Issend : way == IBSEND ? MPI_Ibsend : MPI_Isend)(TO_NEXT, request);
    }
    if (way == FREED) {
        MPI_Request_free(request);
    }
}

static void exchange(int way, MPI_Request requests[2])
{
    MPI_Message message;
    int is_found = 0;

#if MPI_VERSION >= 4
    if (way == ISENDRECV) {
        MPI_Isendrecv(in, TOTAL, WORD, next, TAG_DATA, FROM_PREVIOUS, &requests[0]);
        return;
    }
#endif
    start_send(way, &requests[0]);
    if (way == MATCHED) {
        MPI_Improbe(previous, TAG_DATA, MPI_COMM_WORLD, &is_found, &message, MPI_STATUS_IGNORE);
    }
    if (is_found) {
        MPI_Imrecv(out, TOTAL, WORD, &message, &requests[1]);
    } else {
        MPI_Irecv(FROM_PREVIOUS, &requests[1]);
    }
}

static void try_messages(int first)
{
    for (int way = 0; way < WAYS; way++) {
        MPI_Request requests[2] = {MPI_REQUEST_NULL, MPI_REQUEST_NULL};

        memset(out, 0, sizeof out);
        begin_turn(first, "a send and a receive");
        exchange(way, requests);
        end_turn(first, 2, requests);
        complete(first, 2, requests);
        require_values(out, TOTAL, previous, "a message");
        if (way == STARTED) {
            MPI_Request_free(&requests[0]);
        }
    }
}

static void try_duplicates(int first)
{
    MPI_Comm copies[2];
    MPI_Request requests[2];

    begin_turn(first, "MPI_Comm_idup");
    MPI_Comm_idup(MPI_COMM_WORLD, &copies[0], &requests[0]);
    MPI_Comm_idup(between, &copies[1], &requests[1]);
    end_turn(first, 2, requests);
    complete(first, 2, requests);
    for (int i = 0; i < 2; i++) {
        MPI_Allreduce(&(int64_t){1}, out, 1, WORD, MPI_SUM, copies[i]);
        require(out[0] == (i == 0 ? RANKS : RANKS / 2), "a duplicate");
        MPI_Comm_free(&copies[i]);
    }
}

static void add(void *operands, void *sums, int *count, MPI_Datatype *type)
{
    (void)type;
    require(gettid() == getpid(), "the thread of an operation");
    for (int i = 0; i < *count; i++) {
        ((int64_t *)sums)[i] += ((const int64_t *)operands)[i];
    }
}

/* A reduction by an operation of the program is open meanwhile, which the thread that serves the
 * window must leave alone. */
static void try_window(int first, MPI_Win window, MPI_Op op)
{
    MPI_Request requests[4];
    int64_t sum = 0;

    memset(out, 0, sizeof out);
    begin_turn(first, "MPI_Rput and its kin");
    MPI_Iallreduce(in, &sum, 1, WORD, op, MPI_COMM_WORLD, &requests[0]);
    MPI_Rput(in, TOTAL, WORD, previous, 0, TOTAL, WORD, window, &requests[1]);
    MPI_Raccumulate(in, TOTAL, WORD, previous, TOTAL, TOTAL, WORD, MPI_REPLACE, window, &requests[2]);
    MPI_Rget_accumulate(NULL, 0, WORD, out, TOTAL, WORD, previous, TOTAL, TOTAL, WORD, MPI_NO_OP, window, &requests[3]);
    end_turn(first, 4, requests);
    complete(first, 4, requests);
    require(sum == RANKS * (RANKS + 1) / 2, "the program's operation");
    require_values(out, TOTAL, rank, "MPI_Rget_accumulate");
    MPI_Win_flush(previous, window);
    memset(out, 0, sizeof out);
    begin_turn(first, "MPI_Rget");
    MPI_Rget(out, TOTAL, WORD, previous, 0, TOTAL, WORD, window, &requests[0]);
    end_turn(first, 1, requests);
    complete(first, 1, requests);
    require_values(out, TOTAL, rank, "MPI_Rget");
}

static void try_file(int first, MPI_File file)
{
    const MPI_Offset at = (MPI_Offset)(1 + rank) * LONG_PIECE * (MPI_Offset)sizeof *in;
    MPI_Request requests[2];

    memset(out, 0, sizeof out);
    begin_turn(first, "MPI_File_iwrite_at_all and MPI_File_iwrite_shared");
    MPI_File_iwrite_at_all(file, at, in, LONG_PIECE, WORD, &requests[0]);
    MPI_File_iwrite_shared(file, in, 1, WORD, &requests[1]);
    end_turn(first, 2, requests);
    complete(first, 2, requests);
    begin_turn(first, "MPI_File_iread_at_all");
    MPI_File_iread_at_all(file, at, out, LONG_PIECE, WORD, &requests[0]);
    end_turn(first, 1, requests);
    complete(first, 1, requests);
    require_values(out, LONG_PIECE, rank, "MPI_File_iread_at_all");
}

static void others(void)
{
    static int64_t exposed[2 * TOTAL];
    static char attached[2 * (sizeof in + MPI_BSEND_OVERHEAD)];
    MPI_File file;
    MPI_Win window;
    MPI_Op op;

    MPI_Buffer_attach(attached, sizeof attached);
    MPI_File_open(MPI_COMM_WORLD, "file", MPI_MODE_CREATE | MPI_MODE_RDWR, MPI_INFO_NULL, &file);
    for (int first = 0; first < RANKS; first++) {
        try_messages(first);
        try_duplicates(first);
        try_file(first, file);
    }
    MPI_File_close(&file);
    MPI_Op_create(add, 1, &op);
    MPI_Win_create(exposed, sizeof exposed, sizeof *exposed, MPI_INFO_NULL, MPI_COMM_WORLD, &window);
    MPI_Win_lock_all(0, window);
    for (int first = 0; first < RANKS; first++) {
        try_window(first, window, op);
    }
    MPI_Win_unlock_all(window);
    MPI_Win_free(&window);
    MPI_Op_free(&op);
}

static void run_case(const char *name)
{
    if (strcmp(name, "long") == 0) {
        try_collectives(LONG_PIECE);
    } else if (strcmp(name, "congested") == 0) {
        congested();
    } else if (strcmp(name, "others") == 0) {
        others();
    } else {
        require(strcmp(name, "paused") == 0, "the case");
        pauses = true;
        set_piece(LONG_PIECE);
        try_collective(&(collective){"MPI_Iallreduce", INTRA, call_allreduce}, INTRA);
        pauses = false;
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        printf("%s: ok\n", name);
    }
}

int main(int argc, char **argv)
{
    MPI_Comm half;
    int size;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    require(size == RANKS, "the number of ranks");
    next = (rank + 1) % RANKS;
    previous = (rank + RANKS - 1) % RANKS;
    for (int i = 0; i < TOTAL; i++) {
        in[i] = value(rank, i);
    }
    MPI_Comm_split(MPI_COMM_WORLD, rank < RANKS / 2, 0, &half);
    MPI_Intercomm_create(half, 0, MPI_COMM_WORLD, rank < RANKS / 2 ? RANKS / 2 : 0, TAG_DATA, &between);
    MPI_Cart_create(MPI_COMM_WORLD, 1, &(int){RANKS}, &(int){1}, 0, &ring);
    for (int i = 1; i < argc; i++) {
        run_case(argv[i]);
    }
    return MPI_Finalize();
}
