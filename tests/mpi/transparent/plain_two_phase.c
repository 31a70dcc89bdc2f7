/* Reads and writes of small pieces, in the working directory.
 *
 *   plain_two_phase views         compares each with the same access by every rank, piece by piece;
 *                                 also writes under the program's lock, and gives striping hints
 *   plain_two_phase calls         prints the system calls of all ranks for interleaved accesses
 *   plain_two_phase add ROUNDS    adds to numbers in a file, so that a round done twice shows
 *   plain_two_phase gaps ROUNDS   the same independently, while others write into the gaps */
#include "held.h"

#include <fcntl.h>
#include <mpi.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { COUNT = 3000, FILE_INTS = 32 * 4 * COUNT, VIEWS = 5, WAYS = 5 };

static int rank, size;
static int values[2 * COUNT], got[2][2 * COUNT];

static void require(bool holds, const char *what, int which)
{
    if (!holds) {
        fprintf(stderr, "rank %d, case %d: %s\n", rank, which, what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

typedef enum hints { NO_HINTS, SMALL_SECTIONS, NO_SIEVING, STRIPING } hints;

/* Small sections give several rounds on several aggregators. */
static MPI_File open_file(const char *name, int mode, hints given)
{
    MPI_File file;
    MPI_Info info;

    MPI_Info_create(&info);
    if (given == SMALL_SECTIONS) {
        MPI_Info_set(info, "cb_buffer_size", "12000");
        MPI_Info_set(info, "cb_nodes", "3");
    } else if (given == NO_SIEVING) {
        MPI_Info_set(info, "romio_ds_write", "disable");
    } else if (given == STRIPING) {
        MPI_Info_set(info, "striping_factor", "8");
    }
    require(MPI_File_open(MPI_COMM_WORLD, name, mode, info, &file) == MPI_SUCCESS, name, mode);
    MPI_Info_free(&info);
    return file;
}

/* View 0 has no holes. */
static MPI_Datatype tile_of(int view)
{
    const int shape[2] = {100, 7 * size + 1};
    const int lengths[3] = {1, 3, 2};
    const int places[3] = {rank, size + 3 * rank + 1, 4 * size + 2 * rank + 3};
    const int extents[VIEWS] = {size, 2 * size + 1, 6 * size + 5, shape[0] * shape[1], 50 * size};
    MPI_Datatype type;
    MPI_Datatype tile;

    if (view < 2) {
        MPI_Type_create_indexed_block(1, view + 1, &(int){rank * (view + 1)}, MPI_INT, &type);
    } else if (view == 2) {
        MPI_Type_indexed(3, lengths, places, MPI_INT, &type);
    } else if (view == 3) {
        MPI_Type_create_subarray(2, shape, (int[]){90, 7}, (int[]){5, 7 * rank}, MPI_ORDER_C, MPI_INT, &type);
    } else {
        MPI_Type_create_darray(size, rank, 1, &extents[4], (int[]){MPI_DISTRIBUTE_CYCLIC}, (int[]){5}, &size,
                               MPI_ORDER_C, MPI_INT, &type);
    }
    MPI_Type_create_resized(type, 0, extents[view] * (MPI_Aint)sizeof(int), &tile);
    MPI_Type_commit(&tile);
    MPI_Type_free(&type);
    return tile;
}

static void set_view(MPI_File file, int view)
{
    MPI_Datatype tile = tile_of(view);

    MPI_File_set_view(file, view, MPI_INT, tile, "native", MPI_INFO_NULL);
    MPI_Type_free(&tile);
}

static int count_of(const MPI_Status *status)
{
    int count;

    MPI_Get_count(status, MPI_INT, &count);
    return count;
}

/* The ways: at an offset, at the pointer, split, nonblocking, and in atomic mode. */
static void write_together(MPI_File file, int way, int at, int count, MPI_Datatype type, MPI_Status *status)
{
    MPI_Request request;
    MPI_Offset end;

    MPI_File_set_atomicity(file, way == 4);
    if (way == 1) {
        MPI_File_seek(file, at, MPI_SEEK_SET);
        MPI_File_write_all(file, values, count, type, status);
        MPI_File_get_position(file, &end);
        require(end == at + count, "the file pointer", way);
    } else if (way == 2) {
        MPI_File_write_at_all_begin(file, at, values, count, type);
        MPI_File_write_at_all_end(file, values, status);
    } else if (way == 3) {
        MPI_File_iwrite_at_all(file, at, values, count, type, &request);
        MPI_Wait(&request, status); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): it does not know that call
    } else {
        MPI_File_write_at_all(file, at, values, count, type, status);
    }
    MPI_File_set_atomicity(file, 0);
}

static void fill_files(void)
{
    for (int i = 0; i < 2 && rank == 0; i++) {
        static int marks[FILE_INTS];
        FILE *file = fopen(i == 0 ? "together" : "alone", "wb");
        const size_t count = (size_t)size * 2 * COUNT;

        memset(marks, 0x5a, count * sizeof *marks);
        require(file != NULL && fwrite(marks, sizeof *marks, count, file) == count && fclose(file) == 0, "filling", i);
    }
    MPI_Barrier(MPI_COMM_WORLD);
}

static void compare_files(int which)
{
    static int contents[2][FILE_INTS];
    size_t bytes[2] = {0};

    for (int i = 0; i < 2 && rank == 0; i++) {
        FILE *file = fopen(i == 0 ? "together" : "alone", "rb");

        require(file != NULL, "opening", which);
        bytes[i] = fread(contents[i], 1, sizeof contents[i], file);
        (void)fclose(file);
    }
    require(bytes[0] == bytes[1] && memcmp(contents[0], contents[1], bytes[0]) == 0, "the files differ", which);
}

/* Finds this rank's numbers in the file without MPI-IO. */
static void compare_values(int which, int at, int count, int step)
{
    static char contents[FILE_INTS * sizeof(int)];
    MPI_Datatype tile = tile_of(which % VIEWS);
    FILE *file = fopen("together", "rb");
    int bytes = 0;

    require(file != NULL && fread(contents, 1, sizeof contents, file) > 0 && fclose(file) == 0, "reading", which);
    MPI_Type_size(tile, &bytes);
    MPI_Pack(contents + (which % VIEWS), ((at + count) * (int)sizeof(int) / bytes) + 1, tile, got[0], sizeof got[0],
             &(int){0}, MPI_COMM_SELF);
    for (int i = 0; i < count; i++) {
        require(got[0][at + i] == values[(size_t)i * (size_t)step], "a number in the file", which);
    }
    MPI_Type_free(&tile);
    MPI_Barrier(MPI_COMM_WORLD);
}

static void compare_reads(MPI_File file, int at, int count, MPI_Datatype type, int which)
{
    MPI_Status statuses[2];

    memset(got, 0, sizeof got);
    MPI_File_read_at_all(file, at, got[0], count, type, &statuses[0]);
    MPI_File_read_at(file, at, got[1], count, type, &statuses[1]);
    require(count_of(&statuses[0]) == count_of(&statuses[1]), "the counts of the reads differ", which);
    require(memcmp(got[0], got[1], sizeof got[0]) == 0, "the reads differ", which);
}

static void try_view(int which, MPI_Datatype type)
{
    const int count = rank == which % (size + 2) ? 0 : COUNT - 7 * rank;
    const int at = which % 4 * 11;
    MPI_File files[2];
    MPI_Status status;

    fill_files();
    files[0] = open_file("together", MPI_MODE_RDWR, which % 3 != 0 ? SMALL_SECTIONS : NO_HINTS);
    files[1] = open_file("alone", MPI_MODE_RDWR, NO_SIEVING);
    set_view(files[0], which % VIEWS);
    set_view(files[1], which % VIEWS);
    write_together(files[0], (which + which / VIEWS) % WAYS, at, count, type, &status);
    require(count_of(&status) == count, "the count of a write", which);
    MPI_File_write_at(files[1], at, values, count, type, MPI_STATUS_IGNORE);
    MPI_File_close(&files[1]);
    compare_reads(files[0], at + 3, count / 2, type, which);
    compare_reads(files[0], COUNT + 100, COUNT, type, which); /* across the end of the file */
    MPI_File_close(&files[0]);
    compare_files(which);
    compare_values(which, at, count, type == MPI_INT ? 1 : 2);
}

/* A rank with a bad argument gets the error alone, and the others' data is written. */
static void try_errors(void)
{
    MPI_File file = open_file("together", MPI_MODE_RDWR, SMALL_SECTIONS);

    set_view(file, 0);
    const int code = MPI_File_write_at_all(file, 0, values + 1, rank == 1 ? -1 : COUNT, MPI_INT, MPI_STATUS_IGNORE);

    require((code != MPI_SUCCESS) == (rank == 1), "a bad count", code);
    MPI_File_read_at(file, 0, got[0], COUNT, MPI_INT, MPI_STATUS_IGNORE);
    require(rank == 1 || memcmp(got[0], values + 1, COUNT * sizeof(int)) == 0, "the data beside a bad count", 0);
    MPI_File_close(&file);
    file = open_file("together", MPI_MODE_RDONLY, SMALL_SECTIONS);
    set_view(file, 0);
    require(MPI_File_write_all(file, values, COUNT, MPI_INT, MPI_STATUS_IGNORE) != MPI_SUCCESS, "read-only", 0);
    MPI_File_close(&file);
}

static void try_views(void)
{
    MPI_Datatype gapped;

    MPI_Type_create_resized(MPI_INT, 0, 2 * sizeof(int), &gapped);
    MPI_Type_commit(&gapped);
    for (int which = 0; which < 3 * VIEWS; which++) {
        try_view(which, which % 2 == 0 ? MPI_INT : gapped);
    }
    MPI_Type_free(&gapped);
    try_errors();
}

/* The counter is "syscw:" or "syscr:". */
static long calls_so_far(const char *counter)
{
    FILE *file = fopen("/proc/thread-self/io", "r");
    char line[80];
    long calls = -1;

    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        calls = strncmp(line, counter, 6) == 0 ? strtol(line + 6, NULL, 10) : calls;
    }
    require(file != NULL && fclose(file) == 0 && calls >= 0, "/proc/thread-self/io", 0);
    return calls;
}

static void count_calls(void)
{
    enum { DENSE, WITH_GAPS, NONBLOCKING, INDEPENDENT, UNSIEVED, READ, KINDS };
    static const char *const names[KINDS] = {"write_all", "with_gaps", "iwrite_all", "write", "unsieved", "read"};

    for (int kind = 0; kind < KINDS; kind++) {
        const char *counter = kind == READ ? "syscr:" : "syscw:";
        const int mode = MPI_MODE_CREATE | (kind == READ ? MPI_MODE_RDWR : MPI_MODE_WRONLY);
        MPI_File file = open_file("counted", mode, kind == UNSIEVED ? NO_SIEVING : NO_HINTS);
        MPI_Request request;

        set_view(file, kind == DENSE ? 0 : 1);
        long calls = -calls_so_far(counter);

        if (kind == NONBLOCKING) {
            MPI_File_iwrite_all(file, values, COUNT, MPI_INT, &request);
            MPI_Wait(&request, MPI_STATUS_IGNORE); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): as above
        } else if (kind == READ) {
            MPI_File_read(file, got[0], COUNT, MPI_INT, MPI_STATUS_IGNORE);
        } else {
            (kind < NONBLOCKING ? MPI_File_write_all : MPI_File_write)(file, values, COUNT, MPI_INT, MPI_STATUS_IGNORE);
        }
        calls += calls_so_far(counter);
        MPI_File_close(&file);
        MPI_Allreduce(MPI_IN_PLACE, &calls, 1, MPI_LONG, MPI_SUM, MPI_COMM_WORLD);
        if (rank == 0) {
            printf("%s %ld\n", names[kind], calls);
        }
    }
}

/* In every third round the ranks write alone what aggregators write in the others. */
/* Subtracts what the rounds of a held program have added, so that its file is that of any other. */
static void subtract(MPI_File file, int count, int extra)
{
    MPI_File_read_at(file, 0, got[0], count, MPI_INT, MPI_STATUS_IGNORE);
    for (int i = 0; i < count; i++) {
        got[0][i] -= extra;
    }
    MPI_File_write_at(file, 0, got[0], count, MPI_INT, MPI_STATUS_IGNORE);
}

static void add_up(int rounds)
{
    int round = 0;
    MPI_File file = open_file("sums", MPI_MODE_RDWR | MPI_MODE_CREATE, SMALL_SECTIONS);

    set_view(file, 4);
    MPI_File_write_at_all(file, 0, values, 1000, MPI_INT, MPI_STATUS_IGNORE);
    for (; round < rounds || is_held(); round++) {
        MPI_File_read_at_all(file, 0, got[0], 1000, MPI_INT, MPI_STATUS_IGNORE);
        for (int i = 0; i < 1000; i++) {
            require(got[0][i]++ == values[i] + round, "a sum", round);
        }
        (round % 3 == 2 ? MPI_File_write_at : MPI_File_write_at_all)(file, 0, got[0], 1000, MPI_INT, MPI_STATUS_IGNORE);
        (void)usleep(20000);
    }
    subtract(file, 1000, round - rounds);
    MPI_File_close(&file);
}

/* Each rank opens the file for itself, and has one column of it. The last rank writes single
 * numbers, and the others whole columns, whose gaps have the numbers of all others. */
static void add_in_gaps(int rounds)
{
    const int count = rank == size - 1 ? 1 : COUNT;
    int round = 0;
    MPI_File file;

    MPI_File_open(MPI_COMM_SELF, "columns", MPI_MODE_RDWR | MPI_MODE_CREATE, MPI_INFO_NULL, &file);
    set_view(file, 0);
    MPI_File_write_at(file, 0, got[0], COUNT, MPI_INT, MPI_STATUS_IGNORE);
    for (; round < rounds || is_held(); round++) {
        MPI_Barrier(MPI_COMM_WORLD);
        for (int turn = 0; turn < 100; turn++) {
            MPI_File_read_at(file, 0, got[0], count, MPI_INT, MPI_STATUS_IGNORE);
            for (int i = 0; i < count; i++) {
                require(got[0][i]++ == (round * 100) + turn, "a number has been lost", round);
            }
            MPI_File_write_at(file, 0, got[0], count, MPI_INT, MPI_STATUS_IGNORE);
            (void)usleep(20);
        }
    }
    subtract(file, count, (round - rounds) * 100);
    MPI_File_close(&file);
}

/* The writes must neither wait for the program's lock nor end it. */
static void write_under_lock(void)
{
    MPI_File file = open_file("locked", MPI_MODE_RDWR | MPI_MODE_CREATE, NO_HINTS);
    const int own = open("locked", O_RDWR | O_CLOEXEC);
    struct flock whole = {.l_type = F_WRLCK};

    require(rank != 0 || fcntl(own, F_SETLK, &whole) == 0, "locking", 0);
    set_view(file, 1);
    require(MPI_File_write(file, values, COUNT, MPI_INT, MPI_STATUS_IGNORE) == MPI_SUCCESS, "writing", 0);
    MPI_Barrier(MPI_COMM_WORLD);
    MPI_File_read_at(file, 0, got[0], COUNT, MPI_INT, MPI_STATUS_IGNORE);
    require(memcmp(got[0], values, COUNT * sizeof(int)) == 0, "the numbers under a lock", 0);
    require(rank == 0 || (fcntl(own, F_GETLK, &whole) == 0 && whole.l_type == F_WRLCK && whole.l_len == 0), "the lock",
            0);
    MPI_Barrier(MPI_COMM_WORLD);
    MPI_File_close(&file);
    (void)close(own);
}

static void create_striped(void)
{
    for (int i = 0; i < 2; i++) {
        MPI_File file = open_file(i == 0 ? "striped" : "striped_too", MPI_MODE_WRONLY | MPI_MODE_CREATE, STRIPING);

        MPI_File_close(&file);
    }
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    require(argc > 1 && size <= 32, "usage", 0);
    for (int i = 0; i < 2 * COUNT; i++) {
        values[i] = rank * 100000 + i;
    }
    const int rounds = argc > 2 ? (int)strtol(argv[2], NULL, 10) : 1;

    if (strcmp(argv[1], "views") == 0) {
        try_views();
        write_under_lock();
        create_striped();
    } else if (strcmp(argv[1], "calls") == 0) {
        count_calls();
    } else if (strcmp(argv[1], "gaps") == 0) {
        add_in_gaps(rounds);
    } else {
        add_up(rounds);
    }
    MPI_Finalize();
    return 0;
}
