/* MPI's point-to-point calls. A ready send is a standard one. So is a buffered send, except that
 * flow control never makes it wait for its receiver. */
#include "mpi/front/p2p/audit.h"
#include "mpi/front/types.h"

enum mode { PLAIN, SYNCHRONOUS, BUFFERED };

/* NULL: *code is what the program gets. */
static inline __attribute__((always_inline)) communicator *check(const char *call, MPI_Comm comm, const void *buffer,
                                                                 int count, MPI_Datatype type, int peer, int tag,
                                                                 bool receives, int *code)
{
    communicator *c = communicator_of(comm, call);

    *code = MPI_SUCCESS;
    if (c == NULL) {
        *code = MPI_ERR_COMM;
        return NULL;
    }
    if (count < 0) {
        *code = MPI_ERR_COUNT;
    } else if ((type == MPI_DATATYPE_NULL || types_flat(type) == 0) && fault_is_bad_type(type)) {
        *code = MPI_ERR_TYPE;
    } else if (buffer == NULL && count > 0 && peer != MPI_PROC_NULL && types_flat(type) != 0) {
        *code = MPI_ERR_BUFFER; /* with other datatypes it may be MPI_BOTTOM */
    } else if (tag < 0 && !(receives && tag == MPI_ANY_TAG)) {
        *code = MPI_ERR_TAG;
    } else if ((peer < 0 || peer >= c->peers) && peer != MPI_PROC_NULL && !(receives && peer == MPI_ANY_SOURCE)) {
        *code = MPI_ERR_RANK;
    }
    if (*code != MPI_SUCCESS) {
        *code = communicator_error(c, *code, call);
        return NULL;
    }
    return c;
}

/* ---------------------------------------------------------------- blocking */

static int send_now(const char *call, enum mode mode, const void *buffer, int count, MPI_Datatype type, int to, int tag,
                    MPI_Comm comm)
{
    int code;
    communicator *c = check(call, comm, buffer, count, type, to, tag, false, &code);
    request *r;

    if (c == NULL) {
        return code;
    }
    const bool is_audited = audit_is_on() && audit_examines(count, type);

    if (mode != SYNCHRONOUS && !is_audited && message_send_now(c, buffer, count, type, to, tag)) {
        return MPI_SUCCESS;
    }
    r = request_new(REQUEST_SEND, c, buffer, count, type, to, tag);
    r->synchronous = mode == SYNCHRONOUS;
    r->buffered = mode == BUFFERED;
    if (is_audited) {
        audit_made_blocking_send(r);
    }
    return request_do(r, MPI_STATUS_IGNORE);
}

static request *receive_begin(communicator *c, void *buffer, int count, MPI_Datatype type, int from, int tag)
{
    request *r = request_new(REQUEST_RECEIVE, c, buffer, count, type, from, tag);

    if (finding_checks_mpi()) {
        audit_made(r);
    }
    request_start(r);
    return r;
}

static int receive_rest(const char *call, request *receive, MPI_Status *status)
{
    int code;

    (void)request_complete(receive, true);
    request_status(receive, status);
    code = receive->error == MPI_SUCCESS ? MPI_SUCCESS : communicator_error(receive->on, receive->error, call);
    request_free(receive);
    return code;
}

int MPI_Recv(void *buffer, int count, MPI_Datatype type, int from, int tag, MPI_Comm comm, MPI_Status *status)
{
    ENTER;
    int code;
    communicator *c = check("MPI_Recv", comm, buffer, count, type, from, tag, true, &code);

    if (c == NULL) {
        return code;
    }
    if (finding_checks_mpi()) {
        return receive_rest("MPI_Recv", receive_begin(c, buffer, count, type, from, tag), status);
    }
    code = message_receive_now(c, c->context, buffer, count, type, from, tag, status);
    return code == MPI_SUCCESS ? code : communicator_error(c, code, "MPI_Recv");
}

int MPI_Send(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm)
{
    ENTER;

    return send_now("MPI_Send", PLAIN, buffer, count, type, to, tag, comm);
}

int MPI_Ssend(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm)
{
    ENTER;

    return send_now("MPI_Ssend", SYNCHRONOUS, buffer, count, type, to, tag, comm);
}

int MPI_Bsend(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm)
{
    ENTER;

    return send_now("MPI_Bsend", BUFFERED, buffer, count, type, to, tag, comm);
}

int MPI_Rsend(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm)
{
    ENTER;

    return send_now("MPI_Rsend", PLAIN, buffer, count, type, to, tag, comm);
}

int MPI_Sendrecv(const void *out, int out_count, MPI_Datatype out_type, int to, int out_tag, void *in, int in_count,
                 MPI_Datatype in_type, int from, int in_tag, MPI_Comm comm, MPI_Status *status)
{
    ENTER;
    int code;
    communicator *c = check("MPI_Sendrecv", comm, out, out_count, out_type, to, out_tag, false, &code);
    request *receive;

    if (c == NULL || check("MPI_Sendrecv", comm, in, in_count, in_type, from, in_tag, true, &code) == NULL) {
        return code;
    }
    receive = receive_begin(c, in, in_count, in_type, from, in_tag);
    if (finding_checks_mpi() || !message_send_short(c, c->context, out, out_count, out_type, to, out_tag)) {
        request *send = request_new(REQUEST_SEND, c, out, out_count, out_type, to, out_tag);

        if (finding_checks_mpi()) {
            audit_made_send(send, out_count, out_type);
        }
        (void)request_do(send, MPI_STATUS_IGNORE);
    }
    return receive_rest("MPI_Sendrecv", receive, status);
}

int MPI_Sendrecv_replace(void *buffer, int count, MPI_Datatype type, int to, int out_tag, int from, int in_tag,
                         MPI_Comm comm, MPI_Status *status)
{
    ENTER;
    int code;
    communicator *c = check("MPI_Sendrecv_replace", comm, buffer, count, type, to, out_tag, false, &code);
    request *receive;
    size_t bytes;
    void *out;

    if (c == NULL || check("MPI_Sendrecv_replace", comm, buffer, count, type, from, in_tag, true, &code) == NULL) {
        return code;
    }
    if (to == MPI_PROC_NULL) {
        receive = receive_begin(c, buffer, count, type, from, in_tag);
    } else { /* packed, since an element may reach from static memory to the stack */
        out = types_pack(buffer, (size_t)count, type, &bytes);
        request *send = request_new(REQUEST_SEND, c, out, 0, MPI_BYTE, to, out_tag);

        send->count = bytes;
        send->packed = out; /* freed with it */
        if (finding_checks_mpi()) {
            audit_made_send(send, count, type);
        }
        receive = receive_begin(c, buffer, count, type, from, in_tag);
        (void)request_do(send, MPI_STATUS_IGNORE);
    }
    return receive_rest("MPI_Sendrecv_replace", receive, status);
}

/* ---------------------------------------------------------------- nonblocking and persistent */

typedef enum begin { AT_ONCE, LATER } begin;

static int hand_out(const char *call, request_kind kind, enum mode mode, begin when, const void *buffer, int count,
                    MPI_Datatype type, int peer, int tag, MPI_Comm comm, MPI_Request *out)
{
    int code;
    communicator *c = check(call, comm, buffer, count, type, peer, tag, kind == REQUEST_RECEIVE, &code);
    request *r;

    if (c == NULL) {
        return code;
    }
    r = request_new(kind, c, buffer, count, type, peer, tag);
    r->synchronous = mode == SYNCHRONOUS;
    r->buffered = mode == BUFFERED;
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

int MPI_Isend(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Isend", REQUEST_SEND, PLAIN, AT_ONCE, buffer, count, type, to, tag, comm, handle);
}

int MPI_Issend(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Issend", REQUEST_SEND, SYNCHRONOUS, AT_ONCE, buffer, count, type, to, tag, comm, handle);
}

int MPI_Ibsend(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Ibsend", REQUEST_SEND, BUFFERED, AT_ONCE, buffer, count, type, to, tag, comm, handle);
}

int MPI_Irsend(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Irsend", REQUEST_SEND, PLAIN, AT_ONCE, buffer, count, type, to, tag, comm, handle);
}

int MPI_Irecv(void *buffer, int count, MPI_Datatype type, int from, int tag, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Irecv", REQUEST_RECEIVE, PLAIN, AT_ONCE, buffer, count, type, from, tag, comm, handle);
}

int MPI_Send_init(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Send_init", REQUEST_SEND, PLAIN, LATER, buffer, count, type, to, tag, comm, handle);
}

int MPI_Ssend_init(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm,
                   MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Ssend_init", REQUEST_SEND, SYNCHRONOUS, LATER, buffer, count, type, to, tag, comm, handle);
}

int MPI_Bsend_init(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm,
                   MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Bsend_init", REQUEST_SEND, BUFFERED, LATER, buffer, count, type, to, tag, comm, handle);
}

int MPI_Rsend_init(const void *buffer, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm,
                   MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Rsend_init", REQUEST_SEND, PLAIN, LATER, buffer, count, type, to, tag, comm, handle);
}

int MPI_Recv_init(void *buffer, int count, MPI_Datatype type, int from, int tag, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;

    return hand_out("MPI_Recv_init", REQUEST_RECEIVE, PLAIN, LATER, buffer, count, type, from, tag, comm, handle);
}

int MPI_Start(MPI_Request *handle)
{
    ENTER;

    if (*handle == MPI_REQUEST_NULL || !request_of(*handle)->persistent) {
        return communicator_error(communicator_of(MPI_COMM_WORLD, "MPI_Start"), MPI_ERR_REQUEST, "MPI_Start");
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

    for (int i = 0; i < count && code == MPI_SUCCESS; i++) {
        code = MPI_Start(&requests[i]);
    }
    return code;
}
