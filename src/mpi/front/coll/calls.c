/* MPI's collective calls that move data. Each comes twice: MPI_Bcast carries out the schedule that
 * MPI_Ibcast begins. */
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"

static bool is_root(const communicator *c, int root)
{
    return (root >= 0 && root < c->peers) || (c->local != NULL && (root == MPI_ROOT || root == MPI_PROC_NULL));
}

schedule *collective_begin(const char *call, MPI_Comm comm, int count, int root, int *code)
{
    communicator *c = communicator_of(comm, call);

    *code = c == NULL ? MPI_ERR_COMM : count < 0 ? MPI_ERR_COUNT : !is_root(c, root) ? MPI_ERR_ROOT : 0;
    if (*code == MPI_SUCCESS) {
        back_trace_call(call);
        return schedule_new(c);
    }
    if (c != NULL) {
        *code = communicator_error(c, *code, call);
    }
    return NULL;
}

schedule *collective_begin_within(const char *call, MPI_Comm comm, int count, int *code)
{
    *code = MPI_ERR_COMM;
    return communicator_within(comm, call) == NULL ? NULL : collective_begin(call, comm, count, 0, code);
}

/* A datatype that the call does not look at. */
#define UNUSED_TYPE MPI_BYTE

/* collective_begin for a call in which each process has `own` as its datatype, and the root has
 * `roots` as well. The root of an intercommunicator has `roots` alone. */
static schedule *begin_rooted(const char *call, MPI_Comm comm, int count, MPI_Datatype own, MPI_Datatype roots,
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
static schedule *begin_mutual(const char *call, MPI_Comm comm, int count, const void *in, MPI_Datatype in_type,
                              MPI_Datatype out_type, int *code)
{
    const bool lacks_in_type = in != MPI_IN_PLACE && fault_is_bad_type(in_type);

    return begin_rooted(call, comm, count, lacks_in_type ? in_type : out_type, UNUSED_TYPE, 0, code);
}

static schedule *barrier(const char *call, MPI_Comm comm, int *code)
{
    schedule *s = collective_begin(call, comm, 0, 0, code);

    if (s != NULL) {
        collective_barrier(s);
    }
    return s;
}

int MPI_Barrier(MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = barrier("MPI_Barrier", comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Barrier");
}

int MPI_Ibarrier(MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = barrier("MPI_Ibarrier", comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *bcast(const char *call, void *buffer, int count, MPI_Datatype type, int root, MPI_Comm comm, int *code)
{
    schedule *s = begin_rooted(call, comm, count, type, type, root, code);

    if (s != NULL) {
        collective_broadcast(s, buffer, count, type, root);
    }
    return s;
}

int MPI_Bcast(void *buffer, int count, MPI_Datatype type, int root, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = bcast("MPI_Bcast", buffer, count, type, root, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Bcast");
}

int MPI_Ibcast(void *buffer, int count, MPI_Datatype type, int root, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = bcast("MPI_Ibcast", buffer, count, type, root, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *gather(const char *call, const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count,
                        MPI_Datatype out_type, int root, MPI_Comm comm, int *code)
{
    schedule *s = begin_rooted(call, comm, in == MPI_IN_PLACE ? 0 : in_count,
                               in == MPI_IN_PLACE ? UNUSED_TYPE : in_type, out_type, root, code);

    if (s != NULL) {
        collective_gather(s, in, in_count, in_type, &(pieces){.buffer = out, .type = out_type, .count = out_count},
                          root);
    }
    return s;
}

int MPI_Gather(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
               int root, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = gather("MPI_Gather", in, in_count, in_type, out, out_count, out_type, root, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Gather");
}

int MPI_Igather(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
                int root, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = gather("MPI_Igather", in, in_count, in_type, out, out_count, out_type, root, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *gatherv(const char *call, const void *in, int in_count, MPI_Datatype in_type, void *out,
                         const int *counts, const int *places, MPI_Datatype out_type, int root, MPI_Comm comm,
                         int *code)
{
    schedule *s = begin_rooted(call, comm, in == MPI_IN_PLACE ? 0 : in_count,
                               in == MPI_IN_PLACE ? UNUSED_TYPE : in_type, out_type, root, code);

    if (s != NULL) {
        collective_gather(s, in, in_count, in_type,
                          &(pieces){.buffer = out, .type = out_type, .counts = counts, .places = places}, root);
    }
    return s == NULL ? NULL : schedule_checked(s, call, code);
}

int MPI_Gatherv(const void *in, int in_count, MPI_Datatype in_type, void *out, const int *counts, const int *places,
                MPI_Datatype out_type, int root, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = gatherv("MPI_Gatherv", in, in_count, in_type, out, counts, places, out_type, root, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Gatherv");
}

int MPI_Igatherv(const void *in, int in_count, MPI_Datatype in_type, void *out, const int *counts, const int *places,
                 MPI_Datatype out_type, int root, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = gatherv("MPI_Igatherv", in, in_count, in_type, out, counts, places, out_type, root, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *scatter(const char *call, const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count,
                         MPI_Datatype out_type, int root, MPI_Comm comm, int *code)
{
    schedule *s = begin_rooted(call, comm, out == MPI_IN_PLACE ? 0 : out_count,
                               out == MPI_IN_PLACE ? UNUSED_TYPE : out_type, in_type, root, code);

    if (s != NULL) {
        collective_scatter(s, &(pieces){.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count}, out,
                           out_count, out_type, root);
    }
    return s;
}

int MPI_Scatter(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
                int root, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = scatter("MPI_Scatter", in, in_count, in_type, out, out_count, out_type, root, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Scatter");
}

int MPI_Iscatter(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
                 int root, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = scatter("MPI_Iscatter", in, in_count, in_type, out, out_count, out_type, root, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *scatterv(const char *call, const void *in, const int *counts, const int *places, MPI_Datatype in_type,
                          void *out, int out_count, MPI_Datatype out_type, int root, MPI_Comm comm, int *code)
{
    schedule *s = begin_rooted(call, comm, out == MPI_IN_PLACE ? 0 : out_count,
                               out == MPI_IN_PLACE ? UNUSED_TYPE : out_type, in_type, root, code);

    if (s != NULL) {
        collective_scatter(
            s, &(pieces){.buffer = (void *)(uintptr_t)in, .type = in_type, .counts = counts, .places = places}, out,
            out_count, out_type, root);
    }
    return s == NULL ? NULL : schedule_checked(s, call, code);
}

int MPI_Scatterv(const void *in, const int *counts, const int *places, MPI_Datatype in_type, void *out, int out_count,
                 MPI_Datatype out_type, int root, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = scatterv("MPI_Scatterv", in, counts, places, in_type, out, out_count, out_type, root, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Scatterv");
}

int MPI_Iscatterv(const void *in, const int *counts, const int *places, MPI_Datatype in_type, void *out, int out_count,
                  MPI_Datatype out_type, int root, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = scatterv("MPI_Iscatterv", in, counts, places, in_type, out, out_count, out_type, root, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *allgather(const char *call, const void *in, int in_count, MPI_Datatype in_type, void *out,
                           int out_count, MPI_Datatype out_type, MPI_Comm comm, int *code)
{
    schedule *s = begin_mutual(call, comm, out_count, in, in_type, out_type, code);

    if (s != NULL) {
        collective_allgather(s, in, in_count, in_type, &(pieces){.buffer = out, .type = out_type, .count = out_count});
    }
    return s;
}

int MPI_Allgather(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
                  MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = allgather("MPI_Allgather", in, in_count, in_type, out, out_count, out_type, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Allgather");
}

int MPI_Iallgather(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
                   MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = allgather("MPI_Iallgather", in, in_count, in_type, out, out_count, out_type, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *allgatherv(const char *call, const void *in, int in_count, MPI_Datatype in_type, void *out,
                            const int *counts, const int *places, MPI_Datatype out_type, MPI_Comm comm, int *code)
{
    schedule *s = begin_mutual(call, comm, 0, in, in_type, out_type, code);

    if (s != NULL) {
        collective_allgather(s, in, in_count, in_type,
                             &(pieces){.buffer = out, .type = out_type, .counts = counts, .places = places});
    }
    return s == NULL ? NULL : schedule_checked(s, call, code);
}

int MPI_Allgatherv(const void *in, int in_count, MPI_Datatype in_type, void *out, const int *counts, const int *places,
                   MPI_Datatype out_type, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = allgatherv("MPI_Allgatherv", in, in_count, in_type, out, counts, places, out_type, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Allgatherv");
}

int MPI_Iallgatherv(const void *in, int in_count, MPI_Datatype in_type, void *out, const int *counts, const int *places,
                    MPI_Datatype out_type, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = allgatherv("MPI_Iallgatherv", in, in_count, in_type, out, counts, places, out_type, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *alltoall(const char *call, const void *in, int in_count, MPI_Datatype in_type, void *out,
                          int out_count, MPI_Datatype out_type, MPI_Comm comm, int *code)
{
    schedule *s = begin_mutual(call, comm, out_count, in, in_type, out_type, code);

    if (s != NULL) {
        collective_alltoall(s, &(pieces){.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count},
                            &(pieces){.buffer = out, .type = out_type, .count = out_count});
    }
    return s;
}

int MPI_Alltoall(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
                 MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = alltoall("MPI_Alltoall", in, in_count, in_type, out, out_count, out_type, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Alltoall");
}

int MPI_Ialltoall(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
                  MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = alltoall("MPI_Ialltoall", in, in_count, in_type, out, out_count, out_type, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *alltoallv(const char *call, const void *in, const int *in_counts, const int *in_places,
                           MPI_Datatype in_type, void *out, const int *out_counts, const int *out_places,
                           MPI_Datatype out_type, MPI_Comm comm, int *code)
{
    schedule *s = begin_mutual(call, comm, 0, in, in_type, out_type, code);

    if (s != NULL) {
        collective_alltoall(
            s, &(pieces){.buffer = (void *)(uintptr_t)in, .type = in_type, .counts = in_counts, .places = in_places},
            &(pieces){.buffer = out, .type = out_type, .counts = out_counts, .places = out_places});
    }
    return s == NULL ? NULL : schedule_checked(s, call, code);
}

int MPI_Alltoallv(const void *in, const int *in_counts, const int *in_places, MPI_Datatype in_type, void *out,
                  const int *out_counts, const int *out_places, MPI_Datatype out_type, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = alltoallv("MPI_Alltoallv", in, in_counts, in_places, in_type, out, out_counts, out_places, out_type,
                            comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Alltoallv");
}

int MPI_Ialltoallv(const void *in, const int *in_counts, const int *in_places, MPI_Datatype in_type, void *out,
                   const int *out_counts, const int *out_places, MPI_Datatype out_type, MPI_Comm comm,
                   MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = alltoallv("MPI_Ialltoallv", in, in_counts, in_places, in_type, out, out_counts, out_places, out_type,
                            comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *alltoallw(const char *call, const void *in, const int *in_counts, const int *in_places,
                           const MPI_Datatype *in_types, void *out, const int *out_counts, const int *out_places,
                           const MPI_Datatype *out_types, MPI_Comm comm, int *code)
{
    schedule *s = collective_begin(call, comm, 0, 0, code);

    if (s != NULL) {
        collective_alltoall(
            s, &(pieces){.buffer = (void *)(uintptr_t)in, .types = in_types, .counts = in_counts, .places = in_places},
            &(pieces){.buffer = out, .types = out_types, .counts = out_counts, .places = out_places});
    }
    return s == NULL ? NULL : schedule_checked(s, call, code);
}

int MPI_Alltoallw(const void *in, const int *in_counts, const int *in_places, const MPI_Datatype *in_types, void *out,
                  const int *out_counts, const int *out_places, const MPI_Datatype *out_types, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = alltoallw("MPI_Alltoallw", in, in_counts, in_places, in_types, out, out_counts, out_places, out_types,
                            comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Alltoallw");
}

int MPI_Ialltoallw(const void *in, const int *in_counts, const int *in_places, const MPI_Datatype *in_types, void *out,
                   const int *out_counts, const int *out_places, const MPI_Datatype *out_types, MPI_Comm comm,
                   MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = alltoallw("MPI_Ialltoallw", in, in_counts, in_places, in_types, out, out_counts, out_places,
                            out_types, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}
