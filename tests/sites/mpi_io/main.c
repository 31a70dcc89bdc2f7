/* Ranks share files in out/ by MPI-IO, and check all that the standard promises them.
 *
 *     mpi_io STEPS LOCKS [GATES]
 *
 * With LOCKS 0 it uses nothing that needs file locks. The gates are those of ../churn.c. After the
 * last step it uses HDF5 and PnetCDF, if it is compiled with -DLIBRARIES. */
#include "libraries.h"

#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FIELD = 3001, RECORD = 12, CELLS = 30, BLOCK = 2500 };

int rank;
int ranks;

static int step;
static int numbers[FIELD];

void require(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "rank %d, step %d: wrong: %s\n", rank, step, what);
        MPI_Abort(MPI_COMM_WORLD, 9);
    }
}

void fill_columns(int *values, int owner)
{
    for (int i = 0; i < ROWS * COLUMNS; i++) {
        values[i] = (owner * 1000000) + i + 1;
    }
}

void compare_columns(const int *values, int owner, const char *what)
{
    for (int i = 0; i < ROWS * COLUMNS; i++) {
        require(values[i] == (owner * 1000000) + i + 1, what);
    }
}

static MPI_Offset bytes_of(int count)
{
    return (MPI_Offset)sizeof(int) * count;
}

static MPI_File open_file(const char *name, int mode)
{
    MPI_File file;

    require(MPI_File_open(MPI_COMM_WORLD, name, mode, MPI_INFO_NULL, &file) == MPI_SUCCESS, name);
    MPI_File_set_errhandler(file, MPI_ERRORS_ARE_FATAL);
    return file;
}

static MPI_File create(const char *name)
{
    return open_file(name, MPI_MODE_CREATE | MPI_MODE_RDWR);
}

/* The rank sees one number of every `period`. */
static void view_column(MPI_File file, int column, int period)
{
    MPI_Datatype tile;

    MPI_Type_create_resized(MPI_INT, 0, (MPI_Aint)bytes_of(period), &tile);
    MPI_Type_commit(&tile);
    MPI_File_set_view(file, bytes_of(column), MPI_INT, tile, "native", MPI_INFO_NULL);
    MPI_Type_free(&tile);
}

static void settle(MPI_File file)
{
    MPI_File_sync(file);
    MPI_Barrier(MPI_COMM_WORLD);
    MPI_File_sync(file);
}

static const int *counting_from(int first)
{
    for (int i = 0; i < FIELD; i++) {
        numbers[i] = first + i + 1;
    }
    return numbers;
}

/* The ranks' bytes meet within pages: in long blocks, in short records, and number by number. */
static void write_new_bytes(void)
{
    const int turn = (step * ranks) + rank;
    MPI_File file = create("out/field");

    MPI_File_write_at_all(file, bytes_of(turn * FIELD), counting_from(turn * FIELD), FIELD, MPI_INT, MPI_STATUS_IGNORE);
    MPI_File_close(&file);
    file = create("out/records");
    for (int i = 0; i < 3; i++) {
        const int first = ((((step * 3) + i) * ranks) + rank) * RECORD;

        MPI_File_write_at(file, bytes_of(first), counting_from(first), RECORD, MPI_INT, MPI_STATUS_IGNORE);
    }
    MPI_File_close(&file);
    file = create("out/sieved");
    view_column(file, rank, ranks);
    MPI_File_write_at(file, (MPI_Offset)step * FIELD, counting_from(turn), FIELD, MPI_INT, MPI_STATUS_IGNORE);
    MPI_File_close(&file);
}

/* A rollback that restores a wrong byte shows here. The collective writes of one half of the
 * columns have the other half in their gaps. */
static void add_up(MPI_File file)
{
    for (int half = 0; half < 2; half++) {
        int cells[CELLS] = {0};

        view_column(file, (half * ranks) + rank, 2 * ranks);
        MPI_File_read_at(file, 0, cells, step == 0 ? 0 : CELLS, MPI_INT, MPI_STATUS_IGNORE);
        for (int i = 0; i < CELLS; i++) {
            require(cells[i]++ == step, "a sum");
        }
        (half == 0 ? MPI_File_write_at_all : MPI_File_write_at)(file, 0, cells, CELLS, MPI_INT, MPI_STATUS_IGNORE);
        settle(file);
    }
}

static void expect_size(MPI_File file, MPI_Offset expected, const char *what)
{
    MPI_Offset size = 0;
    MPI_Offset end = 0;

    MPI_File_seek(file, 0, MPI_SEEK_END);
    MPI_File_get_position(file, &end);
    MPI_File_get_size(file, &size);
    require(size == expected && end == expected, what);
    MPI_Barrier(MPI_COMM_WORLD);
}

static void pass_number(MPI_File file, int writer, MPI_Offset at, int number)
{
    int seen = 0;

    if (rank == writer) {
        MPI_File_write_at(file, at, &number, 1, MPI_INT, MPI_STATUS_IGNORE);
    }
    settle(file);
    MPI_File_read_at(file, at, &seen, 1, MPI_INT, MPI_STATUS_IGNORE);
    require(seen == number, "a number after sync, barrier, sync");
    settle(file);
}

static void use_mailbox(MPI_File file)
{
    const int last = ranks - 1;

    MPI_File_set_size(file, 8);
    expect_size(file, 8, "the size after MPI_File_set_size");
    pass_number(file, 0, 0, step + 1);
    pass_number(file, last, 0, step + 2);
    pass_number(file, last, 9000, step + 3);
    expect_size(file, 9004, "the size after another rank's write");
    if (rank == last) { /* the host of rank 0 takes the next size for the present one */
        MPI_File_write_at(file, 12000, &step, 1, MPI_INT, MPI_STATUS_IGNORE);
    }
    MPI_File_set_size(file, 9004);
    expect_size(file, 9004, "the size after a truncation");
    MPI_File_preallocate(file, 20000);
    expect_size(file, 20000, "the size after MPI_File_preallocate");
    pass_number(file, last, 16380, step + 4);
}

/* One rank makes a file that the others have just failed to open. */
static void reopen(void)
{
    char name[32];
    MPI_File file;
    int seen = -1;

    (void)snprintf(name, sizeof name, "out/new-%d", step);
    require(MPI_File_open(MPI_COMM_SELF, name, MPI_MODE_RDONLY, MPI_INFO_NULL, &file) != MPI_SUCCESS,
            "a file is there");
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == (step / 4) % ranks) {
        MPI_File_open(MPI_COMM_SELF, name, MPI_MODE_CREATE | MPI_MODE_WRONLY, MPI_INFO_NULL, &file);
        MPI_File_write(file, &step, 1, MPI_INT, MPI_STATUS_IGNORE);
        MPI_File_close(&file);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    file = open_file(name, MPI_MODE_RDONLY);
    MPI_File_read(file, &seen, 1, MPI_INT, MPI_STATUS_IGNORE);
    require(seen == step, "a number after close and open");
    MPI_File_close(&file);
}

static void write_in_order(void)
{
    MPI_File file = open_file("out/ordered", MPI_MODE_CREATE | MPI_MODE_WRONLY | MPI_MODE_APPEND);

    for (int i = 0; i < 2; i++) {
        MPI_File_write_ordered(file, counting_from(step + rank), 3 + rank, MPI_INT, MPI_STATUS_IGNORE);
    }
    MPI_File_close(&file);
}

/* The contents depend on the order of the ranks, so the file is removed. */
static void compete(void)
{
    MPI_File file = open_file("out/contested", MPI_MODE_CREATE | MPI_MODE_RDWR | MPI_MODE_DELETE_ON_CLOSE);
    int sum = 0;

    for (int i = 0; i < 3; i++) {
        MPI_File_write_shared(file, &(int){1 << (3 * rank + i)}, 1, MPI_INT, MPI_STATUS_IGNORE);
    }
    settle(file);
    MPI_File_read_at(file, 0, numbers, 3 * ranks, MPI_INT, MPI_STATUS_IGNORE);
    for (int i = 0; i < 3 * ranks; i++) {
        sum += numbers[i];
    }
    require(sum == (1 << (3 * ranks)) - 1, "the writes at the shared pointer");
    MPI_File_set_atomicity(file, 1);
    for (int turn = 0; turn < 3; turn++) {
        MPI_File_write_at(file, 0, counting_from((turn * ranks) + rank), BLOCK, MPI_INT, MPI_STATUS_IGNORE);
        MPI_File_read_at(file, 0, numbers, BLOCK, MPI_INT, MPI_STATUS_IGNORE);
        for (int i = 0; i < BLOCK; i++) {
            require(numbers[i] == numbers[0] + i, "a block in atomic mode");
        }
    }
    MPI_File_close(&file);
}

static void write_portably(void)
{
    MPI_File file = create("out/external32");

    MPI_File_set_view(file, 0, MPI_INT, MPI_INT, "external32", MPI_INFO_NULL);
    for (int i = 0; i < 2; i++) {
        const int first = ((((step * 2) + i) * ranks) + rank) * RECORD;

        MPI_File_write_at(file, first, counting_from(first), RECORD, MPI_INT, MPI_STATUS_IGNORE);
    }
    MPI_File_close(&file);
}

static void pass_gate(const char *gates)
{
    char path[4096];

    (void)snprintf(path, sizeof path, "%s/%d", gates, step);
    for (bool is_first = true;; is_first = false) {
        int is_closed = rank == 0 && access(path, F_OK) == 0;

        if (is_closed && is_first) {
            (void)fprintf(stderr, "gate %d\n", step);
        }
        MPI_Allreduce(MPI_IN_PLACE, &is_closed, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
        if (!is_closed) {
            return;
        }
        (void)usleep(200000);
    }
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    require(argc > 2 && ranks <= 10 && (rank != 0 || mkdir("out", 0777) == 0), "the start");
    const bool has_locks = argv[2][0] != '0';
    const bool is_under_test = argc > 3; /* OMPIO itself fails in atomic mode and in MPI_File_preallocate */
    MPI_File sums = create("out/sums");
    MPI_File mailbox = open_file("out/mailbox", MPI_MODE_CREATE | MPI_MODE_RDWR | MPI_MODE_DELETE_ON_CLOSE);

    for (const long steps = strtol(argv[1], NULL, 10); step < steps; step++) {
        if (is_under_test) {
            pass_gate(argv[3]);
        }
        add_up(sums);
        if (step % 4 != 0) {
            continue; /* emulated hosts are slow */
        }
        write_new_bytes();
        reopen();
        write_in_order();
        if (is_under_test) {
            use_mailbox(mailbox);
        }
        if (is_under_test && has_locks) {
            compete();
        }
        if (has_locks) {
            write_portably();
        }
    }
    MPI_File_close(&sums);
    MPI_File_close(&mailbox);
#ifdef LIBRARIES
    use_hdf5();
    use_pnetcdf();
#endif
    return MPI_Finalize();
}
