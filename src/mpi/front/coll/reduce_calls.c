/* MPI's collective calls that compute, in pairs as in calls.c. */
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/types.h"

/* Else some processes would get an error, and some none: those that have nothing to add up. */
static bool is_right(const char *call, MPI_Datatype type, MPI_Op op, MPI_Comm comm, int *code)
{
    const int error = fault_is_bad_type(type) ? MPI_ERR_TYPE : types_reducible(type, op) ? MPI_SUCCESS : MPI_ERR_OP;
    const communicator *c;

    if (error == MPI_SUCCESS) {
        return true;
    }
    c = communicator_of(comm, call);
    *code = c == NULL ? MPI_ERR_COMM : communicator_error(c, error, call);
    return false;
}

static schedule *reduce(const char *call, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, int root,
                        MPI_Comm comm, int *code)
{
    schedule *s = (root == MPI_PROC_NULL || is_right(call, type, op, comm, code))
                      ? collective_begin(call, comm, count, root, code)
                      : NULL;

    if (s != NULL) {
        collective_reduce(s, in, out, count, type, op, root);
    }
    return s;
}

int MPI_Reduce(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, int root, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = reduce("MPI_Reduce", in, out, count, type, op, root, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Reduce");
}

int MPI_Ireduce(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, int root, MPI_Comm comm,
                MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = reduce("MPI_Ireduce", in, out, count, type, op, root, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *allreduce(const char *call, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op,
                           MPI_Comm comm, int *code)
{
    schedule *s = is_right(call, type, op, comm, code) ? collective_begin(call, comm, count, 0, code) : NULL;

    if (s != NULL) {
        collective_allreduce(s, in, out, count, type, op);
    }
    return s;
}

int MPI_Allreduce(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm)
{
    ENTER;
    int code = MPI_ERR_COMM;
    communicator *c = communicator_of(comm, "MPI_Allreduce");
    schedule *s;

    if (c == NULL || !is_right("MPI_Allreduce", type, op, comm, &code) ||
        collective_allreduce_now("MPI_Allreduce", in, out, count, type, op, c, &code)) {
        return code;
    }
    s = allreduce("MPI_Allreduce", in, out, count, type, op, comm, &code);
    return s == NULL ? code : schedule_do(s, "MPI_Allreduce");
}

int MPI_Iallreduce(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm,
                   MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = allreduce("MPI_Iallreduce", in, out, count, type, op, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *scan(const char *call, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op,
                      MPI_Comm comm, int *code)
{
    schedule *s = is_right(call, type, op, comm, code) ? collective_begin_within(call, comm, count, code) : NULL;

    if (s != NULL) {
        collective_scan(s, in, out, count, type, op, false);
    }
    return s;
}

int MPI_Scan(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = scan("MPI_Scan", in, out, count, type, op, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Scan");
}

int MPI_Iscan(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = scan("MPI_Iscan", in, out, count, type, op, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *exscan(const char *call, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op,
                        MPI_Comm comm, int *code)
{
    schedule *s = is_right(call, type, op, comm, code) ? collective_begin_within(call, comm, count, code) : NULL;

    if (s != NULL) {
        collective_scan(s, in, out, count, type, op, true);
    }
    return s;
}

int MPI_Exscan(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = exscan("MPI_Exscan", in, out, count, type, op, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Exscan");
}

int MPI_Iexscan(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = exscan("MPI_Iexscan", in, out, count, type, op, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *reduce_scatter(const char *call, const void *in, void *out, const int *counts, MPI_Datatype type,
                                MPI_Op op, MPI_Comm comm, int *code)
{
    schedule *s = is_right(call, type, op, comm, code) ? collective_begin(call, comm, 0, 0, code) : NULL;

    if (s != NULL) {
        collective_reduce_scatter(s, in, out, counts, 0, type, op);
    }
    return s;
}

int MPI_Reduce_scatter(const void *in, void *out, const int *counts, MPI_Datatype type, MPI_Op op, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = reduce_scatter("MPI_Reduce_scatter", in, out, counts, type, op, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Reduce_scatter");
}

int MPI_Ireduce_scatter(const void *in, void *out, const int *counts, MPI_Datatype type, MPI_Op op, MPI_Comm comm,
                        MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = reduce_scatter("MPI_Ireduce_scatter", in, out, counts, type, op, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *reduce_scatter_block(const char *call, const void *in, void *out, int count, MPI_Datatype type,
                                      MPI_Op op, MPI_Comm comm, int *code)
{
    schedule *s = is_right(call, type, op, comm, code) ? collective_begin(call, comm, count, 0, code) : NULL;

    if (s != NULL) {
        collective_reduce_scatter(s, in, out, NULL, count, type, op);
    }
    return s;
}

int MPI_Reduce_scatter_block(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = reduce_scatter_block("MPI_Reduce_scatter_block", in, out, count, type, op, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Reduce_scatter_block");
}

int MPI_Ireduce_scatter_block(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm,
                              MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = reduce_scatter_block("MPI_Ireduce_scatter_block", in, out, count, type, op, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}
