/* MPI's probes. A matched probe takes a message out of the core, for an MPI_Message. */
#include "mpi/front/large.h"
#include "mpi/front/p2p/audit.h"
#include "mpi/front/p2p/await.h"
#include "mpi/front/types.h"
#include "mpi/front/waits.h"

#include <stdlib.h>

/* The object of an MPI_Message. */
typedef struct claimed {
    message *message;
    communicator *on;
    int number; /* abi.h */
} claimed;

/* NULL: *code is what the program gets. */
static communicator *check(const char *call, MPI_Comm comm, int from, int tag, int *code)
{
    communicator *c = communicator_of(comm, call);

    *code = MPI_SUCCESS;
    if (c == NULL) {
        *code = MPI_ERR_COMM;
        return NULL;
    }
    if (tag < 0 && tag != MPI_ANY_TAG) {
        *code = fault_tag(tag);
    } else if ((from < 0 || from >= c->peers) && from != MPI_PROC_NULL && from != MPI_ANY_SOURCE) {
        *code = fault_rank(MPI_ERR_RANK, from, c);
    }
    if (*code != MPI_SUCCESS) {
        *code = communicator_error(c, *code, call);
        return NULL;
    }
    return c;
}

static void describe_nobody(MPI_Status *status)
{
    if (status != MPI_STATUS_IGNORE) {
        status->MPI_SOURCE = MPI_PROC_NULL;
        status->MPI_TAG = MPI_ANY_TAG;
        status_set(status, 0, false);
    }
}

static message *find(const communicator *c, int from, int tag, bool wait)
{
    const uint32_t process = from == MPI_ANY_SOURCE ? BACK_ANY : c->members[from];
    message *m = message_find(c, from, tag);

    if (m == NULL && wait) {
        WAIT_FOR_PEER(BLOCKED_PROBE, c, from, tag);

        while (m == NULL) {
            await_message(process);
            m = message_find(c, from, tag);
        }
    }
    while (m == NULL && await_poll(process)) {
        m = message_find(c, from, tag);
    }
    return m;
}

static int probe(const char *call, int from, int tag, MPI_Comm comm, bool wait, int *flag, MPI_Status *status)
{
    int code;
    const communicator *c = check(call, comm, from, tag, &code);
    const message *m;

    if (c == NULL) {
        return code;
    }
    if (flag == NULL || LACKS_STATUS(status)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    *flag = 1;
    if (from == MPI_PROC_NULL) {
        describe_nobody(status);
        return MPI_SUCCESS;
    }
    m = find(c, from, tag, wait);
    *flag = m != NULL;
    if (m != NULL) {
        message_describe(c, m, status);
    }
    return MPI_SUCCESS;
}

int MPI_Iprobe(int from, int tag, MPI_Comm comm, int *flag, MPI_Status *status)
{
    ENTER;

    return probe(__func__, from, tag, comm, false, flag, status);
}

int MPI_Probe(int from, int tag, MPI_Comm comm, MPI_Status *status)
{
    ENTER;

    return probe(__func__, from, tag, comm, true, &(int){0}, status);
}

static int claim(const char *call, int from, int tag, MPI_Comm comm, bool wait, int *flag, MPI_Message *out,
                 MPI_Status *status)
{
    int code;
    communicator *c = check(call, comm, from, tag, &code);
    message *m;
    claimed *one;

    if (c == NULL) {
        return code;
    }
    if (flag == NULL || out == NULL || LACKS_STATUS(status)) {
        return fault_null_on(comm, MPI_ERR_REQUEST);
    }
    *flag = 1;
    if (from == MPI_PROC_NULL) {
        *out = MPI_MESSAGE_NO_PROC;
        describe_nobody(status);
        return MPI_SUCCESS;
    }
    m = find(c, from, tag, wait);
    *flag = m != NULL;
    if (m == NULL) {
        return MPI_SUCCESS;
    }
    one = memory_alloc(sizeof *one);
    *one = (claimed){.message = m, .on = c};
    c->users++;
    message_describe(c, m, status);
    message_claim(m);
    *out = HANDLE_OF(MESSAGE, one);
    return MPI_SUCCESS;
}

int MPI_Improbe(int from, int tag, MPI_Comm comm, int *flag, MPI_Message *out, MPI_Status *status)
{
    ENTER;

    return claim("MPI_Improbe", from, tag, comm, false, flag, out, status);
}

int MPI_Mprobe(int from, int tag, MPI_Comm comm, MPI_Message *out, MPI_Status *status)
{
    ENTER;
    int flag;

    return claim("MPI_Mprobe", from, tag, comm, true, &flag, out, status);
}

/* A receive that has its message. `out` is NULL in the blocking form. */
static int receive(const char *call, void *buffer, int64_t count, MPI_Datatype type, MPI_Message *from,
                   MPI_Status *status, MPI_Request *out)
{
    if (from == NULL || LACKS_STATUS(status)) {
        return fault_null(MPI_ERR_REQUEST);
    }
    const bool nobody = *from == MPI_MESSAGE_NO_PROC;
    claimed *one = nobody || *from == MPI_MESSAGE_NULL ? NULL : OBJECT_OF(MESSAGE, *from);
    communicator *c = one == NULL ? communicator_of(MPI_COMM_WORLD, call) : one->on;
    int code = MPI_SUCCESS;

    if (one == NULL && !nobody) {
        code = MPI_ERR_REQUEST;
    } else if (count < 0) {
        code = fault_count(count);
    } else if (fault_is_bad_type(type)) {
        code = MPI_ERR_TYPE;
    } else if (LACKS_BUFFER(buffer, count, type) && !nobody) {
        code = fault_buffer(MPI_ERR_BUFFER, count, type);
    }
    if (code != MPI_SUCCESS) {
        return one == NULL ? fault_without_object(code, call) : communicator_error(c, code, call);
    }
    request *r = request_new(REQUEST_RECEIVE, c, buffer, count, type, MPI_PROC_NULL, 0);

    if (out != NULL) {
        request_hand_out(r, out);
    } else if (finding_checks_mpi()) {
        audit_made(r);
    }
    request_start(r);
    if (!nobody) {
        r->open = 1;
        message_give(one->message, r);
        communicator_leave(one->on);
        HANDLE_DROP(MESSAGE, one);
        free(one);
    }
    *from = MPI_MESSAGE_NULL;
    if (out == NULL) {
        code = r->error == MPI_SUCCESS ? MPI_SUCCESS : communicator_error(c, r->error, call);
        request_status(r, status);
        request_free(r);
    }
    return code;
}

#define MRECV(COUNT, PLACE)  void *buffer, COUNT count, MPI_Datatype type, MPI_Message *from, MPI_Status *status
#define IMRECV(COUNT, PLACE) void *buffer, COUNT count, MPI_Datatype type, MPI_Message *from, MPI_Request *out
BOTH_COUNTS(MPI_Mrecv, MRECV, receive(__func__, buffer, count, TYPE_OF_BUFFER(count, type), from, status, NULL))
BOTH_COUNTS(MPI_Imrecv, IMRECV,
            out == NULL ? fault_null(MPI_ERR_REQUEST)
                        : receive(__func__, buffer, count, TYPE_OF_BUFFER(count, type), from, MPI_STATUS_IGNORE, out))
