/* The buffers of MPI_Bsend, of the process and of each communicator. The front only remembers them:
 * a buffered send never waits for its receiver anyway (point.c), and needs none of the program's
 * memory once it is complete. So a buffer is always empty, and a flush has nothing to wait for. */
#include "mpi/front/front.h"
#include "mpi/front/large.h"

#include <string.h>

static attached_buffer of_process;

static int fail(const communicator *c, int code, const char *call)
{
    return c != NULL ? communicator_error(c, code, call) : fault_without_object(code, call);
}

/* In these functions, `c` is NULL for the buffer of the process. */
static int attach(const char *call, communicator *c, void *address, int64_t size)
{
    attached_buffer *buffer = c != NULL ? &c->buffer : &of_process;
    const bool is_automatic = address == ABI_BUFFER_AUTOMATIC;

    if (size < 0 && !is_automatic) {
        return fail(c, MPI_ERR_ARG, call);
    }
    if (buffer->address != NULL || (address == NULL && size > 0)) {
        return fail(c, MPI_ERR_BUFFER, call);
    }
    *buffer = (attached_buffer){.address = address, .size = is_automatic ? 0 : size};
    return MPI_SUCCESS;
}

/* `size` points to an int or an MPI_Count, which has `size_bytes`. Without a buffer the result is
 * NULL. */
static int detach(const char *call, communicator *c, void *address, void *size, size_t size_bytes)
{
    attached_buffer *buffer = c != NULL ? &c->buffer : &of_process;

    if (address == NULL || size == NULL) {
        return fail(c, MPI_ERR_ARG, call);
    }
    memcpy(address, (const void *)&buffer->address, sizeof buffer->address);
    large_store(size, size_bytes, buffer->size);
    *buffer = (attached_buffer){0};
    return MPI_SUCCESS;
}

/* The program gets a request that is complete. */
static int flush_later(communicator *c, MPI_Request *handle)
{
    request *r = request_new(REQUEST_SEND, c, NULL, 0, MPI_BYTE, MPI_PROC_NULL, 0);

    request_hand_out(r, handle);
    request_start(r);
    return MPI_SUCCESS;
}

#define ATTACH(COUNT, PLACE) void *address, COUNT size
#define DETACH(COUNT, PLACE) void *address, COUNT *size // NOLINT(bugprone-macro-parentheses): a type
BOTH_COUNTS(MPI_Buffer_attach, ATTACH, attach(__func__, NULL, address, size))
BOTH_COUNTS(MPI_Buffer_detach, DETACH, detach(__func__, NULL, address, size, sizeof *size))
ONE_FORM(MPI_Buffer_flush, MPI_SUCCESS, void)
ONE_FORM(MPI_Buffer_iflush, flush_later(communicator_of(MPI_COMM_WORLD, __func__), handle), MPI_Request *handle)

static int attach_to(const char *call, communicator *c, void *address, int64_t size)
{
    return c == NULL ? MPI_ERR_COMM : attach(call, c, address, size);
}

static int detach_from(const char *call, communicator *c, void *address, void *size, size_t size_bytes)
{
    return c == NULL ? MPI_ERR_COMM : detach(call, c, address, size, size_bytes);
}

#define COMM_ATTACH(COUNT, PLACE) MPI_Comm comm, ATTACH(COUNT, PLACE)
#define COMM_DETACH(COUNT, PLACE) MPI_Comm comm, DETACH(COUNT, PLACE)
BOTH_COUNTS(MPI_Comm_attach_buffer, COMM_ATTACH, attach_to(__func__, communicator_of(comm, __func__), address, size))
BOTH_COUNTS(MPI_Comm_detach_buffer, COMM_DETACH,
            detach_from(__func__, communicator_of(comm, __func__), address, size, sizeof *size))
ONE_FORM(MPI_Comm_flush_buffer, communicator_of(comm, __func__) == NULL ? MPI_ERR_COMM : MPI_SUCCESS, MPI_Comm comm)

NEWER_FUNCTION(MPI_Comm_iflush_buffer, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    communicator *c = communicator_of(comm, __func__);

    return c == NULL ? MPI_ERR_COMM : flush_later(c, handle);
}
