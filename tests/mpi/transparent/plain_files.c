/* A plain MPI program that works on files together: with a shared pointer, in atomic mode, and with
 * views. It checks the files whose contents depend on the order of the ranks, and removes them.
 *
 *     plain_files ROUNDS */
#include "held.h"

#include <mpi.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

enum { RECORDS = 40, BLOCK = 3000 };

static int rank;
static int size;

static void require(bool is_right, const char *what)
{
    if (!is_right) {
        (void)fprintf(stderr, "files: wrong %s\n", what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static MPI_File create(const char *name, int mode)
{
    MPI_File file;

    MPI_File_open(MPI_COMM_WORLD, name, MPI_MODE_CREATE | MPI_MODE_EXCL | MPI_MODE_RDWR | mode, MPI_INFO_NULL, &file);
    return file;
}

/* Only the lock of the shared pointer orders these writes. Each record must be there once. */
static void append(MPI_File file, int round)
{
    int *next = calloc((size_t)size, sizeof *next);
    MPI_Offset end;
    int record[2] = {rank, 0};

    require(next != NULL, "allocation");
    for (int i = 0; i < RECORDS; i++) {
        record[1] = (round * RECORDS) + i;
        MPI_File_write_shared(file, record, 2, MPI_INT, MPI_STATUS_IGNORE);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    MPI_File_get_size(file, &end);
    const MPI_Offset bytes = (MPI_Offset)sizeof record * RECORDS * size;

    require(end == bytes * (round + 1), "size after MPI_File_write_shared");
    for (MPI_Offset at = end - bytes; at < end; at += (MPI_Offset)sizeof record) {
        MPI_File_read_at(file, at, record, 2, MPI_INT, MPI_STATUS_IGNORE);
        require(record[0] >= 0 && record[0] < size && record[1] == (round * RECORDS) + next[record[0]]++, "record");
    }
    MPI_Barrier(MPI_COMM_WORLD);
    free(next);
}

/* All ranks overwrite the same block, and none may see a mixture. */
static void overwrite(MPI_File file, int round)
{
    static int block[BLOCK];

    for (int i = 0; i < 5; i++) {
        for (int at = 0; at < BLOCK; at++) {
            block[at] = (round * size) + rank;
        }
        MPI_File_write_at(file, 0, block, BLOCK, MPI_INT, MPI_STATUS_IGNORE);
        MPI_File_read_at(file, 0, block, BLOCK, MPI_INT, MPI_STATUS_IGNORE);
        for (int at = 0; at < BLOCK; at++) {
            require(block[at] == block[0] && block[0] / size == round, "block in atomic mode");
        }
    }
}

/* Each rank reads and changes its own elements, so a change that is not undone stays in the
 * file. */
static void update(MPI_File file, int round)
{
    int values[64] = {0};

    MPI_File_read_at_all(file, 0, values, round == 0 ? 0 : 64, MPI_INT, MPI_STATUS_IGNORE);
    for (int i = 0; i < 64; i++) {
        values[i] += round + (rank * i);
    }
    MPI_File_write_at_all(file, 0, values, 64, MPI_INT, MPI_STATUS_IGNORE);
}

static void write_frame(int round)
{
    char name[32];

    (void)snprintf(name, sizeof name, "frame.%d", round);
    MPI_File file = create(name, round % 10 == 0 ? 0 : MPI_MODE_DELETE_ON_CLOSE);

    MPI_File_write_ordered(file, (int[]){rank, round}, 2, MPI_INT, MPI_STATUS_IGNORE);
    MPI_File_close(&file);
}

int main(int argc, char **argv)
{
    MPI_Datatype strided;

    MPI_Init(&argc, &argv);
    require(argc == 2, "arguments");
    const int rounds = (int)strtol(argv[1], NULL, 10);

    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_File_set_errhandler(MPI_FILE_NULL, MPI_ERRORS_ARE_FATAL);
    MPI_File records = create("records", MPI_MODE_DELETE_ON_CLOSE);
    MPI_File block = create("block", MPI_MODE_DELETE_ON_CLOSE);
    MPI_File sums = create("sums", 0);
    double time = MPI_Wtime();

    MPI_File_set_atomicity(block, 1);
    MPI_Type_create_resized(MPI_INT, 0, size * (MPI_Aint)sizeof(int), &strided);
    MPI_Type_commit(&strided);
    MPI_File_set_view(sums, rank * (MPI_Offset)sizeof(int), MPI_INT, strided, "native", MPI_INFO_NULL);
    for (int round = 0; round < rounds || is_held(); round++) {
        const double now = MPI_Wtime();

        require(now >= time, "MPI_Wtime");
        time = now;
        append(records, round);
        overwrite(block, round);
        if (round < rounds) { /* these files stay */
            update(sums, round);
            write_frame(round);
        }
    }
    MPI_File_close(&records);
    MPI_File_close(&block);
    MPI_File_close(&sums);
    MPI_Type_free(&strided);
    MPI_Finalize();
    return 0;
}
