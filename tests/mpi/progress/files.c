/* Collective calls on files.
 *
 * The file has a block for each rank of the communicator. At the end the subject reads all of it
 * into the digest, and deletes it. */
#include "progress.h"

#include <stdio.h>

enum { WRITE_AT_ALL, WRITE_ALL, WRITE_ORDERED, READ_AT_ALL, SYNC };
enum { NAME_BYTES = 32, INTERLEAVED_RUNS = 2 };

static void open_as(const operation *op, MPI_Comm comm, int mode, MPI_File *file)
{
    char name[NAME_BYTES];

    (void)snprintf(name, sizeof name, "file-%d", op->scenario->seed);
    require(MPI_File_open(comm, name, mode, MPI_INFO_NULL, file) == MPI_SUCCESS, "the file cannot be opened");
    MPI_File_set_errhandler(*file, MPI_ERRORS_ARE_FATAL);
}

static void open_file(operation *op)
{
    open_as(op, op->comm, MPI_MODE_CREATE | MPI_MODE_RDWR, &op->file);
}

static MPI_Offset block_offset(const operation *op, int rank)
{
    return (MPI_Offset)rank * op->choice->words * (MPI_Offset)sizeof(uint32_t);
}

/* It is opened anew, so that each rank is sure to see what the others have written. */
static void open_filled_file(operation *op)
{
    open_file(op);
    MPI_File_write_at(op->file, block_offset(op, op->rank), data_out(op), op->count, op->type, MPI_STATUS_IGNORE);
    MPI_File_close(&op->file);
    MPI_Barrier(op->comm);
    open_file(op);
}

/* The ranks' data is interleaved, which makes an MPI exchange it before it writes. */
static void write_interleaved(operation *op)
{
    const int run = op->choice->words / INTERLEAVED_RUNS;
    MPI_Datatype view;

    MPI_Type_vector(INTERLEAVED_RUNS, run, run * op->size, MPI_UINT32_T, &view);
    MPI_Type_commit(&view);
    MPI_File_set_view(op->file, block_offset(op, op->rank) / INTERLEAVED_RUNS, MPI_UINT32_T, view, "native",
                      MPI_INFO_NULL);
    MPI_File_write_all(op->file, data_out(op), op->count, op->type, MPI_STATUS_IGNORE);
    MPI_Type_free(&view);
}

static void call_on_file(operation *op)
{
    const uint32_t *out = data_out(op);

    switch (op->variant) {
    case WRITE_AT_ALL:
        MPI_File_write_at_all(op->file, block_offset(op, op->rank), out, op->count, op->type, MPI_STATUS_IGNORE);
        break;
    case WRITE_ALL:
        write_interleaved(op);
        break;
    case WRITE_ORDERED:
        MPI_File_write_ordered(op->file, out, op->count, op->type, MPI_STATUS_IGNORE);
        break;
    case READ_AT_ALL:
        MPI_File_read_at_all(op->file, block_offset(op, (op->rank + 1) % op->size), op->in, op->count, op->type,
                             MPI_STATUS_IGNORE);
        data_absorb(op->in, (size_t)op->span);
        break;
    default:
        MPI_File_sync(op->file);
    }
}

static void close_file(operation *op)
{
    MPI_File_close(&op->file);
}

static void collect_file(operation *op)
{
    const int words = op->size * op->choice->words;
    MPI_File file;

    if (op->file != MPI_FILE_NULL) {
        close_file(op);
    }
    MPI_Barrier(op->comm);
    if (world_rank != op->scenario->subject) {
        return;
    }
    open_as(op, MPI_COMM_SELF, MPI_MODE_RDONLY | MPI_MODE_DELETE_ON_CLOSE, &file);
    MPI_File_read_at(file, 0, op->in, words, MPI_UINT32_T, MPI_STATUS_IGNORE);
    MPI_File_close(&file);
    data_absorb(op->in, (size_t)words);
}

#define ON_EMPTY_FILE  .open = open_file, .close = collect_file
#define ON_FILLED_FILE .open = open_filled_file, .close = collect_file

const kind file_calls[] = {
    {"MPI_File_open", COLLECTIVE | BLOCKS | CREATES, 0, .begin = open_filled_file, .close = collect_file},
    {"MPI_File_write_at_all", COLLECTIVE | BLOCKS, WRITE_AT_ALL, ON_EMPTY_FILE, .begin = call_on_file},
    {"MPI_File_write_all", COLLECTIVE | BLOCKS, WRITE_ALL, ON_EMPTY_FILE, .begin = call_on_file},
    {"MPI_File_write_ordered", COLLECTIVE | BLOCKS, WRITE_ORDERED, ON_EMPTY_FILE, .begin = call_on_file},
    {"MPI_File_read_at_all", COLLECTIVE | BLOCKS, READ_AT_ALL, ON_FILLED_FILE, .begin = call_on_file},
    {"MPI_File_sync", COLLECTIVE | BLOCKS, SYNC, ON_FILLED_FILE, .begin = call_on_file},
    {"MPI_File_close", COLLECTIVE | BLOCKS, 0, ON_FILLED_FILE, .begin = close_file},
    {0},
};
