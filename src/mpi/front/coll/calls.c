/* MPI's collective calls that move data. */
#include "mpi/front/coll/define.h"

static bool is_root(const communicator *c, int root)
{
    return (root >= 0 && root < c->peers) || (c->local != NULL && (root == MPI_ROOT || root == MPI_PROC_NULL));
}

schedule *collective_begin(const char *call, MPI_Comm comm, int64_t count, int root, int *code)
{
    communicator *c = communicator_of(comm, call);

    if (c == NULL) {
        *code = MPI_ERR_COMM;
        return NULL;
    }
    if (count < 0 || !is_root(c, root)) {
        *code = communicator_error(c, count < 0 ? fault_count(count) : fault_rank(MPI_ERR_ROOT, root, c), call);
        return NULL;
    }
    *code = MPI_SUCCESS;
    back_trace_call(call);
    return schedule_new(c);
}

schedule *collective_begin_within(const char *call, MPI_Comm comm, int64_t count, int *code)
{
    *code = MPI_ERR_COMM;
    return communicator_within(comm, call) == NULL ? NULL : collective_begin(call, comm, count, 0, code);
}

schedule *collective_declare(schedule *s, const collective_call *call, int *code)
{
    if (s == NULL || schedule_checked(s, call->function, code) == NULL) {
        return NULL;
    }
    schedule_describe(s, call);
    return s;
}

/* A datatype that the call does not look at. */
#define UNUSED_TYPE MPI_BYTE

/* collective_begin for a call in which each process has `own` as its datatype, and the root has
 * `roots` as well. The root of an intercommunicator has `roots` alone. */
static schedule *begin_rooted(const char *call, MPI_Comm comm, int64_t count, MPI_Datatype own, MPI_Datatype roots,
                              int root, int *code)
{
    const communicator *c = communicator_of(comm, call);

    if (c == NULL) {
        *code = MPI_ERR_COMM;
        return NULL;
    }
    if ((root >= 0 && fault_is_bad_type(own)) ||
        (root == (c->local != NULL ? MPI_ROOT : c->rank) && fault_is_bad_type(roots))) {
        *code = communicator_error(c, MPI_ERR_TYPE, call);
        return NULL;
    }
    return collective_begin(call, comm, count, root, code);
}

/* The same for a call in which all send and receive. */
static schedule *begin_mutual(const char *call, MPI_Comm comm, const pieces *in, const pieces *out, int *code)
{
    const bool lacks_in_type = in->buffer != MPI_IN_PLACE && fault_is_bad_type(in->type);

    return begin_rooted(call, comm, out->count, lacks_in_type ? in->type : out->type, UNUSED_TYPE, 0, code);
}

static schedule *barrier(const char *call, int *code, MPI_Comm comm)
{
    schedule *s = collective_begin(call, comm, 0, 0, code);

    if (s != NULL) {
        collective_barrier(s);
    }
    return collective_declare(s, &(collective_call){.kind = KIND_BARRIER, .function = call}, code);
}

COLLECTIVE_BLOCKING(MPI_Barrier, barrier, (comm), MPI_Comm comm)
COLLECTIVE_REQUESTS(MPI_Ibarrier, MPI_Barrier_init, barrier, (comm), MPI_Comm comm)
COLLECTIVE_ALIAS(MPIX_Barrier_init, MPI_Barrier_init);

static schedule *broadcast(const char *call, int *code, const pieces *data, int root, MPI_Comm comm)
{
    schedule *s = begin_rooted(call, comm, data->count, data->type, data->type, root, code);

    if (s != NULL && (root == MPI_PROC_NULL || pieces_check_buffer(s, data))) {
        collective_broadcast(s, data->buffer, data->count, data->type, root);
    }
    return collective_declare(s, &(collective_call){KIND_BCAST, call, data, data, .root = root}, code);
}

#define BCAST(COUNT, PLACE) OUT_SAME(COUNT), int root, MPI_Comm comm
COLLECTIVE(MPI_Bcast, MPI_Ibcast, MPIX_Bcast_init, BCAST, broadcast, (RECEIVED_SAME, root, comm));

static schedule *gather_or_scatter(const char *call, int *code, collective_kind kind, const pieces *in,
                                   const pieces *out, int root, MPI_Comm comm)
{
    const bool gathers = kind == KIND_GATHER || kind == KIND_GATHERV;
    const pieces *own = gathers ? in : out;
    const bool is_in_place = own->buffer == MPI_IN_PLACE;
    schedule *s = begin_rooted(call, comm, is_in_place ? 0 : own->count, is_in_place ? UNUSED_TYPE : own->type,
                               gathers ? out->type : in->type, root, code);

    if (s == NULL) {
        return NULL;
    }
    const communicator *const c = schedule_on(s);

    if ((root >= 0 && !pieces_check_buffer(s, own)) ||
        (root == (c->local != NULL ? MPI_ROOT : c->rank) &&
         !pieces_check_pointers(s, gathers ? out : in, c->peers, MPI_ERR_COUNT, MPI_ERR_ARG))) {
        return schedule_checked(s, call, code);
    }
    if (gathers) {
        collective_gather(s, own->buffer, own->count, own->type, out, root);
    } else {
        collective_scatter(s, in, own->buffer, own->count, own->type, root);
    }
    if (ABI_REFUSES_ALIASES && root == c->rank) {
        pieces_check_apart(s, in, gathers ? 0 : root, out, gathers ? root : 0);
    }
    return collective_declare(s, &(collective_call){kind, call, in, out, .root = root}, code);
}

#define GATHER(COUNT, PLACE)   IN_SAME(COUNT), OUT_SAME(COUNT), int root, MPI_Comm comm
#define GATHERV(COUNT, PLACE)  IN_SAME(COUNT), OUT_VARIED(COUNT, PLACE), int root, MPI_Comm comm
#define SCATTERV(COUNT, PLACE) IN_VARIED(COUNT, PLACE), OUT_SAME(COUNT), int root, MPI_Comm comm
COLLECTIVE(MPI_Gather, MPI_Igather, MPIX_Gather_init, GATHER, gather_or_scatter,
           (KIND_GATHER, SENT_SAME, RECEIVED_SAME, root, comm));
COLLECTIVE(MPI_Gatherv, MPI_Igatherv, MPIX_Gatherv_init, GATHERV, gather_or_scatter,
           (KIND_GATHERV, SENT_SAME, RECEIVED_VARIED, root, comm));
COLLECTIVE(MPI_Scatter, MPI_Iscatter, MPIX_Scatter_init, GATHER, gather_or_scatter,
           (KIND_SCATTER, SENT_SAME, RECEIVED_SAME, root, comm));
COLLECTIVE(MPI_Scatterv, MPI_Iscatterv, MPIX_Scatterv_init, SCATTERV, gather_or_scatter,
           (KIND_SCATTERV, SENT_VARIED, RECEIVED_SAME, root, comm));

static schedule *allgather(const char *call, int *code, collective_kind kind, const pieces *in, const pieces *out,
                           MPI_Comm comm)
{
    schedule *s = begin_mutual(call, comm, in, out, code);

    if (s != NULL && pieces_check_buffer(s, in) &&
        pieces_check_pointers(s, out, schedule_on(s)->peers, MPI_ERR_COUNT, MPI_ERR_BUFFER)) {
        collective_allgather(s, in->buffer, in->count, in->type, out);
        pieces_check_apart(s, in, 0, out, schedule_on(s)->rank);
    }
    return collective_declare(s, &(collective_call){kind, call, in, out, .root = 0}, code);
}

COLLECTIVE(MPI_Allgather, MPI_Iallgather, MPIX_Allgather_init, ALLTOALL, allgather,
           (KIND_ALLGATHER, SENT_SAME, RECEIVED_SAME, comm));
COLLECTIVE(MPI_Allgatherv, MPI_Iallgatherv, MPIX_Allgatherv_init, ALLGATHERV, allgather,
           (KIND_ALLGATHERV, SENT_SAME, RECEIVED_VARIED, comm));

static schedule *alltoall(const char *call, int *code, collective_kind kind, const pieces *in, const pieces *out,
                          MPI_Comm comm)
{
    schedule *s =
        kind == KIND_ALLTOALLW ? collective_begin(call, comm, 0, 0, code) : begin_mutual(call, comm, in, out, code);

    if (s != NULL && pieces_check_pointers(s, in, schedule_on(s)->peers, MPI_ERR_ARG, MPI_ERR_ARG) &&
        pieces_check_pointers(s, out, schedule_on(s)->peers, MPI_ERR_ARG, MPI_ERR_ARG)) {
        collective_alltoall(s, in, out);
        pieces_check_apart(s, in, schedule_on(s)->rank, out, schedule_on(s)->rank);
    }
    return collective_declare(s, &(collective_call){kind, call, in, out, .root = 0}, code);
}

COLLECTIVE(MPI_Alltoall, MPI_Ialltoall, MPIX_Alltoall_init, ALLTOALL, alltoall,
           (KIND_ALLTOALL, SENT_SAME, RECEIVED_SAME, comm));
COLLECTIVE(MPI_Alltoallv, MPI_Ialltoallv, MPIX_Alltoallv_init, ALLTOALLV, alltoall,
           (KIND_ALLTOALLV, SENT_VARIED, RECEIVED_VARIED, comm));
COLLECTIVE(MPI_Alltoallw, MPI_Ialltoallw, MPIX_Alltoallw_init, ALLTOALLW, alltoall,
           (KIND_ALLTOALLW, SENT_TYPED, RECEIVED_TYPED, comm));
