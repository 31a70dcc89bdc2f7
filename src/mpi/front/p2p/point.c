/* MPI's point-to-point calls. A ready send is a standard one. So is a buffered send, except that
 * it never waits for its receiver. */
#include "mpi/front/large.h"
#include "mpi/front/p2p/audit.h"
#include "mpi/front/types.h"

enum mode { PLAIN, SYNCHRONOUS, BUFFERED };

/* NULL: *code is what the program gets. */
static inline __attribute__((always_inline)) communicator *check(const char *call, MPI_Comm comm, const void *buffer,
                                                                 int64_t count, MPI_Datatype type, int peer, int tag,
                                                                 bool receives, int *code)
{
    communicator *c = communicator_of(comm, call);

    *code = MPI_SUCCESS;
    if (c == NULL) {
        *code = MPI_ERR_COMM;
        return NULL;
    }
    if (count < 0) {
        *code = fault_count(count);
    } else if ((type == MPI_DATATYPE_NULL || types_known_flat(type) == 0) && fault_is_bad_type(type)) {
        *code = MPI_ERR_TYPE;
    } else if (LACKS_BUFFER(buffer, count, type) && peer != MPI_PROC_NULL) {
        *code = fault_buffer(MPI_ERR_BUFFER, count, type);
    } else if (tag < 0 && !(receives && tag == MPI_ANY_TAG)) {
        *code = fault_tag(tag);
    } else if ((peer < 0 || peer >= c->peers) && peer != MPI_PROC_NULL && !(receives && peer == MPI_ANY_SOURCE)) {
        *code = fault_rank(MPI_ERR_RANK, peer, c);
    }
    if (*code != MPI_SUCCESS) {
        *code = communicator_error(c, *code, call);
        return NULL;
    }
    return c;
}

/* ---------------------------------------------------------------- blocking */

static int send_now(const char *call, enum mode mode, const void *buffer, int64_t count, MPI_Datatype type, int to,
                    int tag, MPI_Comm comm)
{
    int code;
    communicator *c = check(call, comm, buffer, count, type, to, tag, false, &code);
    request *r;

    if (c == NULL) {
        return code;
    }
    const bool is_audited = audit_is_on() && audit_examines(count, type);

    if (mode == PLAIN && !is_audited && message_try_send(c, c->context, buffer, count, type, to, tag)) {
        return MPI_SUCCESS;
    }
    r = request_new(REQUEST_SEND, c, buffer, count, type, to, tag);
    r->synchronous = mode == SYNCHRONOUS;
    r->buffered = r->is_local = mode == BUFFERED;
    if (is_audited) {
        audit_made_blocking_send(r);
    }
    request_do_send(r);
    return MPI_SUCCESS;
}

/* `handle`: NULL, or where the program gets the request. */
static inline request *receive_begin(communicator *c, void *buffer, int64_t count, MPI_Datatype type, int from, int tag,
                                     MPI_Request *handle)
{
    request *r = request_new(REQUEST_RECEIVE, c, buffer, count, type, from, tag);

    if (handle != NULL) {
        request_hand_out(r, handle);
    } else if (finding_checks_mpi()) {
        audit_made(r);
    }
    request_start(r);
    return r;
}

static int receive_rest(const char *call, request *receive, MPI_Status *status)
{
    int code;

    request_wait(receive);
    request_status(receive, status);
    code = receive->error;
    if (code != MPI_SUCCESS) {
        (void)communicator_error(receive->on, fault_buffer(code, (int64_t)receive->count, receive->type), call);
    }
    request_free(receive);
    return code;
}

static inline __attribute__((always_inline)) int receive_now(const char *call, void *buffer, int64_t count,
                                                             MPI_Datatype type, int from, int tag, MPI_Comm comm,
                                                             MPI_Status *status)
{
    int code;
    communicator *c = check(call, comm, buffer, count, type, from, tag, true, &code);

    if (c == NULL) {
        return code;
    }
    if (LACKS_STATUS(status)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (finding_checks_mpi()) {
        return receive_rest(call, receive_begin(c, buffer, count, type, from, tag, NULL), status);
    }
    code = message_receive_now(c, c->context, buffer, count, type, from, tag, status);
    return code == MPI_SUCCESS ? code : communicator_error(c, fault_buffer(code, count, type), call);
}

#define MESSAGE(COUNT)     void *buffer, COUNT count, MPI_Datatype type, int peer, int tag, MPI_Comm comm
#define SEND(COUNT, PLACE) const MESSAGE(COUNT)
#define RECV(COUNT, PLACE) MESSAGE(COUNT), MPI_Status *status
#define ARGUMENTS          buffer, count, TYPE_OF_BUFFER(count, type), peer, tag, comm
BOTH_COUNTS(MPI_Recv, RECV, receive_now(__func__, ARGUMENTS, status))
BOTH_COUNTS(MPI_Send, SEND, send_now(__func__, PLAIN, ARGUMENTS))
BOTH_COUNTS(MPI_Ssend, SEND, send_now(__func__, SYNCHRONOUS, ARGUMENTS))
BOTH_COUNTS(MPI_Bsend, SEND, send_now(__func__, BUFFERED, ARGUMENTS))
BOTH_COUNTS(MPI_Rsend, SEND, send_now(__func__, PLAIN, ARGUMENTS))

/* ---------------------------------------------------------------- a send and a receive at once */

#define SENDRECV(COUNT)                                                                                                \
    const void *out, COUNT out_count, MPI_Datatype out_type, int to, int out_tag, void *in, COUNT in_count,            \
        MPI_Datatype in_type, int from, int in_tag, MPI_Comm comm

/* `replaces`: the receive overwrites what is sent. `handle` is NULL in the blocking forms. */
static inline __attribute__((always_inline)) int exchange(const char *call, bool replaces, SENDRECV(int64_t),
                                                          MPI_Status *status, MPI_Request *handle)
{
    int code;
    communicator *c = check(call, comm, out, out_count, out_type, to, out_tag, false, &code);
    size_t bytes = 0;

    if (c == NULL || check(call, comm, in, in_count, in_type, from, in_tag, true, &code) == NULL) {
        return code;
    }
    if (LACKS_STATUS(status)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    /* Packed, since an element may reach from static memory to the stack. */
    void *copy = replaces && to != MPI_PROC_NULL ? types_pack(out, (size_t)out_count, out_type, &bytes) : NULL;
    request *receive = receive_begin(c, in, in_count, in_type, from, in_tag, handle);

    if (copy != NULL || finding_checks_mpi() || handle != NULL ||
        !message_try_send(c, c->context, out, out_count, out_type, to, out_tag)) {
        request *send = copy != NULL ? request_new(REQUEST_SEND, c, copy, (int64_t)bytes, MPI_BYTE, to, out_tag)
                                     : request_new(REQUEST_SEND, c, out, out_count, out_type, to, out_tag);

        send->packed = copy; /* freed with it */
        if (finding_checks_mpi()) {
            audit_made_send(send, out_count, out_type);
        }
        if (handle != NULL) {
            send->strict = false; /* only a request of its own can wait for an answer */
            request_start(send);
            request_join(receive, send);
            return MPI_SUCCESS;
        }
        request_do_send(send);
    }
    return receive_rest(call, receive, status);
}

#define REPLACE(COUNT)                                                                                                 \
    void *buffer, COUNT count, MPI_Datatype type, int to, int out_tag, int from, int in_tag, MPI_Comm comm
#define SENDRECV_NOW(COUNT, PLACE)   SENDRECV(COUNT), MPI_Status *status
#define SENDRECV_LATER(COUNT, PLACE) SENDRECV(COUNT), MPI_Request *handle
#define REPLACE_NOW(COUNT, PLACE)    REPLACE(COUNT), MPI_Status *status
#define REPLACE_LATER(COUNT, PLACE)  REPLACE(COUNT), MPI_Request *handle
#define BUFFER(at, count, type)      at, count, TYPE_OF_BUFFER(count, type)
#define TWO_BUFFERS                                                                                                    \
    false, BUFFER(out, out_count, out_type), to, out_tag, BUFFER(in, in_count, in_type), from, in_tag, comm
#define ONE_BUFFER true, BUFFER(buffer, count, type), to, out_tag, BUFFER(buffer, count, type), from, in_tag, comm
BOTH_COUNTS(MPI_Sendrecv, SENDRECV_NOW, exchange(__func__, TWO_BUFFERS, status, NULL))
BOTH_COUNTS(MPI_Sendrecv_replace, REPLACE_NOW, exchange(__func__, ONE_BUFFER, status, NULL))
BOTH_COUNTS(MPI_Isendrecv, SENDRECV_LATER,
            handle == NULL ? fault_null_on(comm, MPI_ERR_REQUEST)
                           : exchange(__func__, TWO_BUFFERS, MPI_STATUS_IGNORE, handle))
BOTH_COUNTS(MPI_Isendrecv_replace, REPLACE_LATER,
            handle == NULL ? fault_null_on(comm, MPI_ERR_REQUEST)
                           : exchange(__func__, ONE_BUFFER, MPI_STATUS_IGNORE, handle))

/* ---------------------------------------------------------------- nonblocking and persistent */

typedef enum begin { AT_ONCE, LATER } begin;

static inline __attribute__((always_inline)) int hand_out_inline(const char *call, request_kind kind, enum mode mode,
                                                                 begin when, const void *buffer, int64_t count,
                                                                 MPI_Datatype type, int peer, int tag, MPI_Comm comm,
                                                                 MPI_Request *out)
{
    int code;
    communicator *c = check(call, comm, buffer, count, type, peer, tag, kind == REQUEST_RECEIVE, &code);
    request *r;

    if (c == NULL) {
        return code;
    }
    if (out == NULL) {
        return fault_null_on(comm, MPI_ERR_REQUEST);
    }
    r = request_new(kind, c, buffer, count, type, peer, tag);
    if (mode != PLAIN) { /* the flags are loaded as one word, which would wait for stores to its bytes */
        r->synchronous = mode == SYNCHRONOUS;
        r->buffered = r->is_local = mode == BUFFERED;
    }
    r->persistent = when == LATER;
    request_hand_out(r, out);
    if (finding_checks_mpi() && kind == REQUEST_SEND) {
        audit_made_send(r, count, type);
    }
    if (when == AT_ONCE) {
        request_start(r);
    }
    return MPI_SUCCESS;
}

static int hand_out(const char *call, request_kind kind, enum mode mode, begin when, const void *buffer, int64_t count,
                    MPI_Datatype type, int peer, int tag, MPI_Comm comm, MPI_Request *out)
{
    return hand_out_inline(call, kind, mode, when, buffer, count, type, peer, tag, comm, out);
}

#define ISEND(COUNT, PLACE) const MESSAGE(COUNT), MPI_Request *handle
#define IRECV(COUNT, PLACE) MESSAGE(COUNT), MPI_Request *handle
BOTH_COUNTS(MPI_Isend, ISEND, hand_out_inline(__func__, REQUEST_SEND, PLAIN, AT_ONCE, ARGUMENTS, handle))
BOTH_COUNTS(MPI_Issend, ISEND, hand_out(__func__, REQUEST_SEND, SYNCHRONOUS, AT_ONCE, ARGUMENTS, handle))
BOTH_COUNTS(MPI_Ibsend, ISEND, hand_out(__func__, REQUEST_SEND, BUFFERED, AT_ONCE, ARGUMENTS, handle))
BOTH_COUNTS(MPI_Irsend, ISEND, hand_out(__func__, REQUEST_SEND, PLAIN, AT_ONCE, ARGUMENTS, handle))
BOTH_COUNTS(MPI_Irecv, IRECV, hand_out_inline(__func__, REQUEST_RECEIVE, PLAIN, AT_ONCE, ARGUMENTS, handle))
BOTH_COUNTS(MPI_Send_init, ISEND, hand_out(__func__, REQUEST_SEND, PLAIN, LATER, ARGUMENTS, handle))
BOTH_COUNTS(MPI_Ssend_init, ISEND, hand_out(__func__, REQUEST_SEND, SYNCHRONOUS, LATER, ARGUMENTS, handle))
BOTH_COUNTS(MPI_Bsend_init, ISEND, hand_out(__func__, REQUEST_SEND, BUFFERED, LATER, ARGUMENTS, handle))
BOTH_COUNTS(MPI_Rsend_init, ISEND, hand_out(__func__, REQUEST_SEND, PLAIN, LATER, ARGUMENTS, handle))
BOTH_COUNTS(MPI_Recv_init, IRECV, hand_out(__func__, REQUEST_RECEIVE, PLAIN, LATER, ARGUMENTS, handle))

int MPI_Start(MPI_Request *handle)
{
    ENTER;

    if (handle == NULL) {
        return fault_null(MPI_ERR_REQUEST);
    }
    if (*handle == MPI_REQUEST_NULL || request_of(*handle) == NULL || !request_of(*handle)->persistent) {
        return fault_without_object(MPI_ERR_REQUEST, "MPI_Start");
    }
    if (finding_checks_mpi()) {
        audit_start(request_of(*handle));
    }
    request_start(request_of(*handle));
    return MPI_SUCCESS;
}

int MPI_Startall(int count, MPI_Request *requests)
{
    ENTER;
    int code = MPI_SUCCESS;

    if (LACKS_ARRAY(requests, count)) {
        return fault_null(MPI_ERR_REQUEST);
    }
    for (int i = 0; i < count && code == MPI_SUCCESS; i++) {
        code = MPI_Start(&requests[i]);
    }
    return code;
}
