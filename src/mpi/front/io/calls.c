/* Reading and writing files. Each call is done when it returns, so the nonblocking ones and those in
 * two parts are the same calls. A nonblocking one may not wait for other ranks, and so is never
 * aggregated. */
#include "mpi/front/io/file.h"

typedef int (*transfer)(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Status *status);

/* The program's buffer is read alone. */
static void *readable(const void *buffer)
{
    return (void *)(uintptr_t)buffer;
}

static int read_at(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    return PMPI_File_read_at(handle, at, buffer, count, type, status);
}

static int write_at(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    return PMPI_File_write_at(handle, at, buffer, count, type, status);
}

/* From the process's own pointer. */
static int read_next(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    (void)at;
    return PMPI_File_read(handle, buffer, count, type, status);
}

static int write_next(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    (void)at;
    return PMPI_File_write(handle, buffer, count, type, status);
}

static int move(transfer how, file *f, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    int code;

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    if (!f->atomic) {
        return how(f->handle, at, buffer, count, type, status);
    }
    if (!file_lock(f)) {
        return file_error(f, MPI_ERR_IO);
    }
    code = how(f->handle, at, buffer, count, type, status);
    file_unlock(f);
    return code;
}

static int move_together(transfer how, file *f, MPI_Offset at, void *buffer, int count, MPI_Datatype type,
                         MPI_Status *status)
{
    const bool has_pointer = how == read_next || how == write_next;
    file_access access = {how == write_at || how == write_next, at, buffer, count, type};
    MPI_Offset elements;

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    if (has_pointer && f->aggregators > 0 && count > 0) { /* an empty view has no position */
        (void)PMPI_File_get_position(f->handle, &access.at);
    }
    if (!file_two_phase(f, &access, &elements, status)) {
        return move(how, f, at, buffer, count, type, status);
    }
    return has_pointer && elements > 0 ? PMPI_File_seek(f->handle, access.at + elements, MPI_SEEK_SET) : MPI_SUCCESS;
}

/* A request that is complete. After an error there is none. */
static int hand_out(int code, const MPI_Status *status, MPI_Request *out)
{
    request *r;

    *out = MPI_REQUEST_NULL;
    if (code == MPI_SUCCESS) {
        r = request_new(REQUEST_SEND, communicator_of(MPI_COMM_WORLD, "MPI_File_iwrite"), NULL, 0, MPI_BYTE,
                        MPI_PROC_NULL, 0);
        request_hand_out(r, out);
        request_start(r);
        r->bytes = status_bytes(status);
    }
    return code;
}

static int move_later(transfer how, file *f, MPI_Offset at, void *buffer, int count, MPI_Datatype type,
                      MPI_Request *out)
{
    MPI_Status status = {0};

    return hand_out(move(how, f, at, buffer, count, type, &status), &status, out);
}

/* The second part of a call: what the first one has done. */
static int finish(const file *f, MPI_Status *status)
{
    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    if (status != MPI_STATUS_IGNORE) {
        *status = f->ahead;
    }
    return MPI_SUCCESS;
}

static MPI_Status *ahead_of(MPI_File handle)
{
    file *f = file_find(handle);

    return f == NULL ? MPI_STATUS_IGNORE : &f->ahead;
}

/* ---------------------------------------------------------------- reading */

int MPI_File_read(MPI_File handle, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    ENTER;

    return move(read_next, file_of(handle, __func__), 0, buffer, count, type, status);
}

int MPI_File_iread(MPI_File handle, void *buffer, int count, MPI_Datatype type, MPI_Request *out)
{
    ENTER;

    return move_later(read_next, file_of(handle, __func__), 0, buffer, count, type, out);
}

int MPI_File_read_all(MPI_File handle, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    ENTER;

    return move_together(read_next, file_of(handle, __func__), 0, buffer, count, type, status);
}

int MPI_File_iread_all(MPI_File handle, void *buffer, int count, MPI_Datatype type, MPI_Request *out)
{
    ENTER;

    return move_later(read_next, file_of(handle, __func__), 0, buffer, count, type, out);
}

int MPI_File_read_all_begin(MPI_File handle, void *buffer, int count, MPI_Datatype type)
{
    ENTER;

    return move_together(read_next, file_of(handle, __func__), 0, buffer, count, type, ahead_of(handle));
}

int MPI_File_read_all_end(MPI_File handle, void *buffer, MPI_Status *status)
{
    ENTER;

    (void)buffer;
    return finish(file_of(handle, __func__), status);
}

int MPI_File_read_at(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    ENTER;

    return move(read_at, file_of(handle, __func__), at, buffer, count, type, status);
}

int MPI_File_iread_at(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Request *out)
{
    ENTER;

    return move_later(read_at, file_of(handle, __func__), at, buffer, count, type, out);
}

int MPI_File_read_at_all(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    ENTER;

    return move_together(read_at, file_of(handle, __func__), at, buffer, count, type, status);
}

int MPI_File_iread_at_all(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type, MPI_Request *out)
{
    ENTER;

    return move_later(read_at, file_of(handle, __func__), at, buffer, count, type, out);
}

int MPI_File_read_at_all_begin(MPI_File handle, MPI_Offset at, void *buffer, int count, MPI_Datatype type)
{
    ENTER;

    return move_together(read_at, file_of(handle, __func__), at, buffer, count, type, ahead_of(handle));
}

int MPI_File_read_at_all_end(MPI_File handle, void *buffer, MPI_Status *status)
{
    ENTER;

    (void)buffer;
    return finish(file_of(handle, __func__), status);
}

int MPI_File_read_ordered_begin(MPI_File handle, void *buffer, int count, MPI_Datatype type)
{
    ENTER;

    return MPI_File_read_ordered(handle, buffer, count, type, ahead_of(handle));
}

int MPI_File_read_ordered_end(MPI_File handle, void *buffer, MPI_Status *status)
{
    ENTER;

    (void)buffer;
    return finish(file_of(handle, __func__), status);
}

int MPI_File_iread_shared(MPI_File handle, void *buffer, int count, MPI_Datatype type, MPI_Request *out)
{
    ENTER;
    MPI_Status status = {0};

    return hand_out(MPI_File_read_shared(handle, buffer, count, type, &status), &status, out);
}

/* ---------------------------------------------------------------- writing */

int MPI_File_write(MPI_File handle, const void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    ENTER;

    return move(write_next, file_of(handle, __func__), 0, readable(buffer), count, type, status);
}

int MPI_File_iwrite(MPI_File handle, const void *buffer, int count, MPI_Datatype type, MPI_Request *out)
{
    ENTER;

    return move_later(write_next, file_of(handle, __func__), 0, readable(buffer), count, type, out);
}

int MPI_File_write_all(MPI_File handle, const void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    ENTER;

    return move_together(write_next, file_of(handle, __func__), 0, readable(buffer), count, type, status);
}

int MPI_File_iwrite_all(MPI_File handle, const void *buffer, int count, MPI_Datatype type, MPI_Request *out)
{
    ENTER;

    return move_later(write_next, file_of(handle, __func__), 0, readable(buffer), count, type, out);
}

int MPI_File_write_all_begin(MPI_File handle, const void *buffer, int count, MPI_Datatype type)
{
    ENTER;

    return move_together(write_next, file_of(handle, __func__), 0, readable(buffer), count, type, ahead_of(handle));
}

int MPI_File_write_all_end(MPI_File handle, const void *buffer, MPI_Status *status)
{
    ENTER;

    (void)buffer;
    return finish(file_of(handle, __func__), status);
}

int MPI_File_write_at(MPI_File handle, MPI_Offset at, const void *buffer, int count, MPI_Datatype type,
                      MPI_Status *status)
{
    ENTER;

    return move(write_at, file_of(handle, __func__), at, readable(buffer), count, type, status);
}

int MPI_File_iwrite_at(MPI_File handle, MPI_Offset at, const void *buffer, int count, MPI_Datatype type,
                       MPI_Request *out)
{
    ENTER;

    return move_later(write_at, file_of(handle, __func__), at, readable(buffer), count, type, out);
}

int MPI_File_write_at_all(MPI_File handle, MPI_Offset at, const void *buffer, int count, MPI_Datatype type,
                          MPI_Status *status)
{
    ENTER;

    return move_together(write_at, file_of(handle, __func__), at, readable(buffer), count, type, status);
}

int MPI_File_iwrite_at_all(MPI_File handle, MPI_Offset at, const void *buffer, int count, MPI_Datatype type,
                           MPI_Request *out)
{
    ENTER;

    return move_later(write_at, file_of(handle, __func__), at, readable(buffer), count, type, out);
}

int MPI_File_write_at_all_begin(MPI_File handle, MPI_Offset at, const void *buffer, int count, MPI_Datatype type)
{
    ENTER;

    return move_together(write_at, file_of(handle, __func__), at, readable(buffer), count, type, ahead_of(handle));
}

int MPI_File_write_at_all_end(MPI_File handle, const void *buffer, MPI_Status *status)
{
    ENTER;

    (void)buffer;
    return finish(file_of(handle, __func__), status);
}

int MPI_File_write_ordered_begin(MPI_File handle, const void *buffer, int count, MPI_Datatype type)
{
    ENTER;

    return MPI_File_write_ordered(handle, buffer, count, type, ahead_of(handle));
}

int MPI_File_write_ordered_end(MPI_File handle, const void *buffer, MPI_Status *status)
{
    ENTER;

    (void)buffer;
    return finish(file_of(handle, __func__), status);
}

int MPI_File_iwrite_shared(MPI_File handle, const void *buffer, int count, MPI_Datatype type, MPI_Request *out)
{
    ENTER;
    MPI_Status status = {0};

    return hand_out(MPI_File_write_shared(handle, buffer, count, type, &status), &status, out);
}
