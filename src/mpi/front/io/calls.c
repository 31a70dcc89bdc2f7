/* Reading and writing files. Each call is done when it returns, so the nonblocking ones and those
 * in two parts are the same calls. A nonblocking one may not wait for other ranks, and so is never
 * aggregated, but its pieces are sieved like those of any independent call. */
#include "mpi/front/io/file.h"
#include "mpi/front/large.h"
#include "mpi/front/p2p/await.h"

#define CHUNK_ELEMENTS (1 << 30)

/* How a call accesses the file. Without OWN_POINTER or SHARED_POINTER it has an offset. */
enum { READS = 0, WRITES = 1, OWN_POINTER = 2, SHARED_POINTER = 4, COLLECTIVE = 8 };

/* A committed datatype of so many elements, since MPI below the front may have no large counts. */
static MPI_Datatype type_of_many(MPI_Count count, MPI_Datatype type)
{
    const int lengths[2] = {(int)(count / CHUNK_ELEMENTS), (int)(count % CHUNK_ELEMENTS)};
    MPI_Datatype parts[2] = {MPI_DATATYPE_NULL, type};
    MPI_Aint places[2] = {0};
    MPI_Aint lower;
    MPI_Datatype whole;

    (void)PMPI_Type_get_extent(type, &lower, &places[1]);
    places[1] *= (MPI_Aint)(count - lengths[1]);
    (void)PMPI_Type_contiguous(CHUNK_ELEMENTS, type, &parts[0]);
    (void)PMPI_Type_create_struct(2, lengths, places, parts, &whole);
    (void)PMPI_Type_commit(&whole);
    (void)PMPI_Type_free(&parts[0]);
    return whole;
}

static int call_mpi(const file *f, unsigned how, const file_access *a, MPI_Status *status)
{
    const int count = a->count < 0 || a->count > INT_MAX ? -1 : (int)a->count;

    if ((how & OWN_POINTER) != 0) {
        return a->writes ? PMPI_File_write(f->handle, a->buffer, count, a->type, status)
                         : PMPI_File_read(f->handle, a->buffer, count, a->type, status);
    }
    return a->writes ? PMPI_File_write_at(f->handle, a->at, a->buffer, count, a->type, status)
                     : PMPI_File_read_at(f->handle, a->at, a->buffer, count, a->type, status);
}

static int leave_to_mpi(const file *f, unsigned how, file_access access, MPI_Status *status)
{
    const bool is_large =
        access.count > INT_MAX && access.count / CHUNK_ELEMENTS <= INT_MAX && !fault_is_bad_type(access.type);

    if (is_large) {
        access.type = type_of_many(access.count, access.type);
        access.count = 1;
    }
    const int code = call_mpi(f, how, &access, status);

    if (is_large) {
        (void)PMPI_Type_free(&access.type);
    }
    return code;
}

static void advance_pointer(file *f, unsigned how, int64_t bytes)
{
    f->position += (how & OWN_POINTER) != 0 ? bytes : 0;
}

static int move_unlocked(file *f, unsigned how, const file_access *access, MPI_Status *status)
{
    const int64_t bytes = file_access_bytes(f, access);
    int64_t done = 0;

    if (bytes <= 0) {
        return leave_to_mpi(f, how, *access, status);
    }
    const int code = file_move_alone(f, access, bytes, &done);

    advance_pointer(f, how, ABI_POINTER_PASSES_END ? bytes : done);
    if (status != MPI_STATUS_IGNORE && status != NULL) {
        status_set(status, (size_t)done, false);
    }
    return code == MPI_SUCCESS ? code : file_error(f, code);
}

static int move_alone(file *f, unsigned how, const file_access *access, MPI_Status *status)
{
    if (!f->atomic) {
        return move_unlocked(f, how, access, status);
    }
    if (!file_lock(f)) {
        return file_error(f, MPI_ERR_IO);
    }
    const int code = move_unlocked(f, how, access, status);

    file_unlock(f);
    return code;
}

/* A rank with a wrong count or type still takes part in a collective call. */
static int move(file *f, unsigned how, MPI_Offset at, const void *buffer, MPI_Count count, MPI_Datatype type,
                MPI_Status *status)
{
    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    file_access access = {.writes = (how & WRITES) != 0,
                          .at = at,
                          .buffer = (void *)(uintptr_t)buffer, /* one that is const is only read */
                          .count = count,
                          .type = type};
    int64_t bytes;

    if ((how & SHARED_POINTER) != 0) {
        const int code = file_shared_claim(f, (how & COLLECTIVE) != 0, &access);

        if (code != MPI_SUCCESS) {
            return code;
        }
    } else if ((how & OWN_POINTER) != 0 && file_is_moved_here(f)) {
        access.at = f->position / f->shape.element;
        access.rest = f->position % f->shape.element;
    }
    if ((how & COLLECTIVE) != 0 && file_two_phase(f, &access, &bytes, status)) {
        advance_pointer(f, how, bytes);
        return MPI_SUCCESS;
    }
    return move_alone(f, how, &access, status);
}

/* The request is complete, so its wait will serve nothing, and this call does that instead. After an
 * error there is no request. */
static int move_later(file *f, unsigned how, MPI_Offset at, const void *buffer, MPI_Count count, MPI_Datatype type,
                      MPI_Request *out)
{
    if (out == NULL) {
        return f == NULL ? MPI_ERR_FILE : file_error(f, ABI_CLASS_OF_NULL(MPI_ERR_REQUEST));
    }
    MPI_Status status = {0};
    const int code = move(f, how & ~(unsigned)COLLECTIVE, at, buffer, count, type, &status);

    *out = MPI_REQUEST_NULL;
    if (code == MPI_SUCCESS) {
        request *r =
            request_new(REQUEST_SEND, communicator_of(MPI_COMM_WORLD, f->call), NULL, 0, MPI_BYTE, MPI_PROC_NULL, 0);

        request_hand_out(r, out);
        request_start(r);
        r->bytes = status_bytes(&status);
        (void)await_poll(BACK_ANY);
    }
    return code;
}

static int begin_split(file *f, unsigned how, MPI_Offset at, const void *buffer, MPI_Count count, MPI_Datatype type)
{
    return f == NULL ? MPI_ERR_FILE : move(f, how, at, buffer, count, type, &f->ahead);
}

static int end_split(const file *f, const void *buffer, MPI_Status *status)
{
    (void)buffer;
    if (f != NULL && status != MPI_STATUS_IGNORE && status != NULL) {
        *status = f->ahead;
    }
    return f == NULL ? MPI_ERR_FILE : MPI_SUCCESS;
}

/* ---------------------------------------------------------------- MPI's functions */

/* The parameters that the calls begin with. A name of these is also that of a way to access. */
#define READ(COUNT)       MPI_File handle, void *buffer, COUNT count, MPI_Datatype type
#define WRITE(COUNT)      MPI_File handle, const void *buffer, COUNT count, MPI_Datatype type
#define READ_AT(COUNT)    MPI_File handle, MPI_Offset at, void *buffer, COUNT count, MPI_Datatype type
#define WRITE_AT(COUNT)   MPI_File handle, MPI_Offset at, const void *buffer, COUNT count, MPI_Datatype type
#define HOW_READ(how)     READS | (how), 0
#define HOW_WRITE(how)    WRITES | (how), 0
#define HOW_READ_AT(how)  READS | (how), at
#define HOW_WRITE_AT(how) WRITES | (how), at

#define ARGUMENTS(FORM, how) file_of(handle, __func__), HOW_##FORM(how), buffer, count, type
#define WITH_LAST(name, FORM, result, last)                                                                            \
    ONE_FORM(name, result, FORM(int), last)                                                                            \
    ONE_FORM(name##_c, result, FORM(MPI_Count), last)

#define BLOCKING(name, FORM, how)                                                                                      \
    WITH_LAST(MPI_File_##name, FORM, move(ARGUMENTS(FORM, how), status), MPI_Status *status)
#define NONBLOCKING(name, FORM, how)                                                                                   \
    WITH_LAST(MPI_File_i##name, FORM, move_later(ARGUMENTS(FORM, how), out), MPI_Request *out)
#define SPLIT(name, FORM, how, BUFFER)                                                                                 \
    ONE_FORM(MPI_File_##name##_begin, begin_split(ARGUMENTS(FORM, how)), FORM(int))                                    \
    ONE_FORM(MPI_File_##name##_begin_c, begin_split(ARGUMENTS(FORM, how)), FORM(MPI_Count))                            \
    ONE_FORM(MPI_File_##name##_end, end_split(file_of(handle, __func__), buffer, status), MPI_File handle,             \
             BUFFER buffer, MPI_Status *status)

/* All the calls that read, or that write. */
#define CALLS(verb, FORM, BUFFER)                                                                                      \
    BLOCKING(verb, FORM, OWN_POINTER)                                                                                  \
    NONBLOCKING(verb, FORM, OWN_POINTER)                                                                               \
    BLOCKING(verb##_all, FORM, OWN_POINTER | COLLECTIVE)                                                               \
    NONBLOCKING(verb##_all, FORM, OWN_POINTER | COLLECTIVE)                                                            \
    SPLIT(verb##_all, FORM, OWN_POINTER | COLLECTIVE, BUFFER)                                                          \
    BLOCKING(verb##_at, FORM##_AT, 0)                                                                                  \
    NONBLOCKING(verb##_at, FORM##_AT, 0)                                                                               \
    BLOCKING(verb##_at_all, FORM##_AT, COLLECTIVE)                                                                     \
    NONBLOCKING(verb##_at_all, FORM##_AT, COLLECTIVE)                                                                  \
    SPLIT(verb##_at_all, FORM##_AT, COLLECTIVE, BUFFER)                                                                \
    BLOCKING(verb##_shared, FORM, SHARED_POINTER)                                                                      \
    NONBLOCKING(verb##_shared, FORM, SHARED_POINTER)                                                                   \
    BLOCKING(verb##_ordered, FORM, SHARED_POINTER | COLLECTIVE)                                                        \
    SPLIT(verb##_ordered, FORM, SHARED_POINTER | COLLECTIVE, BUFFER)

CALLS(read, READ, void *)
CALLS(write, WRITE, const void *)
