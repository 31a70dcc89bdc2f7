/* MPI's neighbourhood collective calls, in pairs as in calls.c. */
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"

/* The schedule, or NULL after an error: there are no neighbours, or an argument is bad. */
static schedule *checked(const char *call, schedule *s, bool has_neighbours, int *code)
{
    if (!has_neighbours) {
        *code = communicator_error(schedule_on(s), MPI_ERR_TOPOLOGY, call);
        schedule_free(s);
        return NULL;
    }
    return schedule_checked(s, call, code);
}

static schedule *allgather(const char *call, const void *in, int in_count, MPI_Datatype in_type, void *out,
                           int out_count, MPI_Datatype out_type, MPI_Comm comm, int *code)
{
    schedule *s = collective_begin(call, comm, in_count, 0, code);

    return s == NULL
               ? NULL
               : checked(call, s,
                         collective_neighbours_same(s, in, in_count, in_type,
                                                    &(pieces){.buffer = out, .type = out_type, .count = out_count}),
                         code);
}

int MPI_Neighbor_allgather(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count,
                           MPI_Datatype out_type, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = allgather("MPI_Neighbor_allgather", in, in_count, in_type, out, out_count, out_type, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Neighbor_allgather");
}

int MPI_Ineighbor_allgather(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count,
                            MPI_Datatype out_type, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = allgather("MPI_Ineighbor_allgather", in, in_count, in_type, out, out_count, out_type, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *allgatherv(const char *call, const void *in, int in_count, MPI_Datatype in_type, void *out,
                            const int *counts, const int *places, MPI_Datatype out_type, MPI_Comm comm, int *code)
{
    schedule *s = collective_begin(call, comm, in_count, 0, code);

    return s == NULL ? NULL
                     : checked(call, s,
                               collective_neighbours_same(
                                   s, in, in_count, in_type,
                                   &(pieces){.buffer = out, .type = out_type, .counts = counts, .places = places}),
                               code);
}

int MPI_Neighbor_allgatherv(const void *in, int in_count, MPI_Datatype in_type, void *out, const int *counts,
                            const int *places, MPI_Datatype out_type, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s =
        allgatherv("MPI_Neighbor_allgatherv", in, in_count, in_type, out, counts, places, out_type, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Neighbor_allgatherv");
}

int MPI_Ineighbor_allgatherv(const void *in, int in_count, MPI_Datatype in_type, void *out, const int *counts,
                             const int *places, MPI_Datatype out_type, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s =
        allgatherv("MPI_Ineighbor_allgatherv", in, in_count, in_type, out, counts, places, out_type, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *alltoall(const char *call, const void *in, int in_count, MPI_Datatype in_type, void *out,
                          int out_count, MPI_Datatype out_type, MPI_Comm comm, int *code)
{
    schedule *s = collective_begin(call, comm, in_count, 0, code);

    return s == NULL ? NULL
                     : checked(call, s,
                               collective_neighbours(
                                   s, &(pieces){.buffer = (void *)(uintptr_t)in, .type = in_type, .count = in_count},
                                   &(pieces){.buffer = out, .type = out_type, .count = out_count}),
                               code);
}

int MPI_Neighbor_alltoall(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count,
                          MPI_Datatype out_type, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = alltoall("MPI_Neighbor_alltoall", in, in_count, in_type, out, out_count, out_type, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Neighbor_alltoall");
}

int MPI_Ineighbor_alltoall(const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count,
                           MPI_Datatype out_type, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = alltoall("MPI_Ineighbor_alltoall", in, in_count, in_type, out, out_count, out_type, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *alltoallv(const char *call, const void *in, const int *in_counts, const int *in_places,
                           MPI_Datatype in_type, void *out, const int *out_counts, const int *out_places,
                           MPI_Datatype out_type, MPI_Comm comm, int *code)
{
    schedule *s = collective_begin(call, comm, 0, 0, code);

    return s == NULL
               ? NULL
               : checked(call, s,
                         collective_neighbours(
                             s,
                             &(pieces){.buffer = (void *)(uintptr_t)in,
                                       .type = in_type,
                                       .counts = in_counts,
                                       .places = in_places},
                             &(pieces){.buffer = out, .type = out_type, .counts = out_counts, .places = out_places}),
                         code);
}

int MPI_Neighbor_alltoallv(const void *in, const int *in_counts, const int *in_places, MPI_Datatype in_type, void *out,
                           const int *out_counts, const int *out_places, MPI_Datatype out_type, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = alltoallv("MPI_Neighbor_alltoallv", in, in_counts, in_places, in_type, out, out_counts, out_places,
                            out_type, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Neighbor_alltoallv");
}

int MPI_Ineighbor_alltoallv(const void *in, const int *in_counts, const int *in_places, MPI_Datatype in_type, void *out,
                            const int *out_counts, const int *out_places, MPI_Datatype out_type, MPI_Comm comm,
                            MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = alltoallv("MPI_Ineighbor_alltoallv", in, in_counts, in_places, in_type, out, out_counts, out_places,
                            out_type, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}

static schedule *alltoallw(const char *call, const void *in, const int *in_counts, const MPI_Aint *in_places,
                           const MPI_Datatype *in_types, void *out, const int *out_counts, const MPI_Aint *out_places,
                           const MPI_Datatype *out_types, MPI_Comm comm, int *code)
{
    schedule *s = collective_begin(call, comm, 0, 0, code);

    return s == NULL
               ? NULL
               : checked(call, s,
                         collective_neighbours(
                             s,
                             &(pieces){.buffer = (void *)(uintptr_t)in,
                                       .types = in_types,
                                       .counts = in_counts,
                                       .offsets = in_places},
                             &(pieces){.buffer = out, .types = out_types, .counts = out_counts, .offsets = out_places}),
                         code);
}

int MPI_Neighbor_alltoallw(const void *in, const int *in_counts, const MPI_Aint *in_places,
                           const MPI_Datatype *in_types, void *out, const int *out_counts, const MPI_Aint *out_places,
                           const MPI_Datatype *out_types, MPI_Comm comm)
{
    ENTER;
    int code;
    schedule *s = alltoallw("MPI_Neighbor_alltoallw", in, in_counts, in_places, in_types, out, out_counts, out_places,
                            out_types, comm, &code);

    return s == NULL ? code : schedule_do(s, "MPI_Neighbor_alltoallw");
}

int MPI_Ineighbor_alltoallw(const void *in, const int *in_counts, const MPI_Aint *in_places,
                            const MPI_Datatype *in_types, void *out, const int *out_counts, const MPI_Aint *out_places,
                            const MPI_Datatype *out_types, MPI_Comm comm, MPI_Request *handle)
{
    ENTER;
    int code;
    schedule *s = alltoallw("MPI_Ineighbor_alltoallw", in, in_counts, in_places, in_types, out, out_counts, out_places,
                            out_types, comm, &code);

    return s == NULL ? code : schedule_begin(s, handle);
}
