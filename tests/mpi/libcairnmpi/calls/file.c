/* Files: views, pointers of each process and the shared one, sizes and errors. */
#include "calls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { COUNT = 6 };

static char name[200]; /* one for each size, in the folder that $CALLS_ROOM names */

static void add_count(const MPI_Status *status)
{
    int count;

    MPI_Get_count(status, MPI_INT, &count);
    add_int(count);
}

static void add_size(MPI_File file)
{
    MPI_Offset bytes;

    MPI_File_get_size(file, &bytes);
    add(&bytes, sizeof bytes);
}

/* What one process did is seen by the others only after this. */
static void settle(MPI_File file)
{
    MPI_File_sync(file);
    MPI_Barrier(on);
    MPI_File_sync(file);
}

/* All that is in the file, as this process sees it; sorted: in no fixed order. */
static void add_content(MPI_File file, int count, int sorted)
{
    int *all = calloc((size_t)count, sizeof *all);
    int sum = 0;
    MPI_Status status;

    settle(file);
    MPI_File_set_view(file, 0, MPI_INT, MPI_INT, "native", MPI_INFO_NULL);
    MPI_File_read_at_all(file, 0, all, count, MPI_INT, &status);
    add_count(&status);
    for (int i = 0; i < count; i++) {
        sum += all[i] * all[i];
    }
    add(sorted ? &sum : all, sorted ? sizeof sum : (size_t)count * sizeof *all);
    free(all);
}

/* Each process has every size-th number of the file. */
static void views(void)
{
    int out[COUNT];
    int in[COUNT] = {0};
    MPI_Datatype one;
    MPI_Datatype mine;
    MPI_Offset at;
    MPI_File file;
    MPI_Status status;
    MPI_Request request;

    for (int i = 0; i < COUNT; i++) {
        out[i] = rank * 10 + i;
    }
    MPI_File_open(on, name, MPI_MODE_CREATE | MPI_MODE_EXCL | MPI_MODE_RDWR, MPI_INFO_NULL, &file);
    MPI_Type_create_resized(MPI_INT, 0, (MPI_Aint)sizeof(int) * size, &mine);
    MPI_Type_dup(MPI_INT, &one);
    MPI_Type_commit(&mine);
    MPI_File_set_view(file, (MPI_Offset)sizeof(int) * rank, one, mine, "native", MPI_INFO_NULL);
    MPI_File_write_all(file, out, COUNT - 2, MPI_INT, &status);
    add_count(&status);
    MPI_File_iwrite(file, out + COUNT - 2, 1, MPI_INT, &request);
    MPI_Wait(&request, &status);
    add_count(&status);
    MPI_File_write_at_all_begin(file, COUNT - 1, out + COUNT - 1, 1, MPI_INT);
    MPI_File_write_at_all_end(file, out + COUNT - 1, &status);
    add_count(&status);
    MPI_File_get_position(file, &at);
    add(&at, sizeof at);
    settle(file);
    MPI_File_seek(file, 1, MPI_SEEK_SET);
    MPI_File_read(file, in, 2, MPI_INT, &status);
    MPI_File_iread_at(file, 3, in + 2, 1, MPI_INT, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    add(in, sizeof in);
    add_content(file, size * COUNT, 0);
    add_size(file);
    MPI_File_close(&file);
    add_int(file == MPI_FILE_NULL);
    MPI_Type_free(&mine);
    MPI_Type_free(&one);
    say("views of files");
}

static void shared_pointer(void)
{
    const int values[3] = {rank + 1, rank + 2, rank + 3};
    int in[3] = {0};
    MPI_Offset at;
    MPI_File file;
    MPI_Status status;

    MPI_File_open(on, name, MPI_MODE_RDWR, MPI_INFO_NULL, &file);
    MPI_File_set_size(file, 0);
    settle(file);
    add_size(file);
    MPI_File_set_view(file, 0, MPI_INT, MPI_INT, "native", MPI_INFO_NULL);
    MPI_File_write_ordered(file, values, 1 + rank % 3, MPI_INT, &status);
    add_count(&status);
    settle(file);
    MPI_File_get_position_shared(file, &at);
    add(&at, sizeof at);
    settle(file); /* Open MPI's first process moves the pointer without waiting */
    MPI_File_seek_shared(file, 0, MPI_SEEK_SET);
    settle(file);
    MPI_File_read_ordered(file, in, 1 + rank % 3, MPI_INT, &status);
    add(in, sizeof in);
    add_content(file, (int)at, 0);
    MPI_File_seek_shared(file, 0, MPI_SEEK_SET);
    settle(file);
    for (int i = 0; i < 3; i++) { /* in any order, but none over another one */
        MPI_File_write_shared(file, &values[i], 1, MPI_INT, &status);
    }
    add_content(file, 3 * size, 1);
    MPI_File_preallocate(file, 1000);
    settle(file);
    add_size(file);
    MPI_File_close(&file);
    say("the shared pointer of a file");
}

/* A head, and behind it a number for each process: the view begins where the shared pointer is. */
static void sequential(void)
{
    int in = rank + 50;
    MPI_File file;

    MPI_File_open(on, name, MPI_MODE_RDWR, MPI_INFO_NULL, &file);
    MPI_File_write_at(file, (MPI_Offset)sizeof in * (rank + 1), &in, 1, MPI_INT, MPI_STATUS_IGNORE);
    MPI_File_close(&file);
    MPI_File_open(on, name, MPI_MODE_RDONLY | MPI_MODE_SEQUENTIAL, MPI_INFO_NULL, &file);
    if (rank == 0) {
        MPI_File_read_shared(file, &in, 1, MPI_INT, MPI_STATUS_IGNORE);
    }
    MPI_Barrier(on);
    MPI_File_set_view(file, MPI_DISPLACEMENT_CURRENT, MPI_INT, MPI_INT, "native", MPI_INFO_NULL);
    MPI_File_read_ordered(file, &in, 1, MPI_INT, MPI_STATUS_IGNORE);
    add_int(in);
    MPI_File_close(&file);
    say("a file that is read once");
}

static void modes_and_errors(void)
{
    int class;
    int mode;
    MPI_Offset at;
    MPI_File file;
    MPI_Group group;

    MPI_Error_class(MPI_File_open(on, name, MPI_MODE_CREATE | MPI_MODE_EXCL | MPI_MODE_RDWR, MPI_INFO_NULL, &file),
                    &class);
    add_int(class != MPI_SUCCESS);
    MPI_File_open(on, name, MPI_MODE_WRONLY | MPI_MODE_APPEND | MPI_MODE_DELETE_ON_CLOSE, MPI_INFO_NULL, &file);
    MPI_File_get_position(file, &at);
    add(&at, sizeof at);
    MPI_File_get_amode(file, &mode);
    add_int(mode);
    MPI_File_get_group(file, &group);
    MPI_Group_size(group, &mode);
    add_int(mode);
    MPI_Group_free(&group);
    MPI_File_close(&file);
    MPI_Error_class(MPI_File_open(on, name, MPI_MODE_RDONLY, MPI_INFO_NULL, &file), &class);
    add_int(class);
    say("modes and errors of files");
}

void files(void)
{
    const char *room = getenv("CALLS_ROOM");

    (void)snprintf(name, sizeof name, "%s/of%d", room == NULL ? "." : room, size);
    views();
    shared_pointer();
    sequential();
    modes_and_errors();
}
