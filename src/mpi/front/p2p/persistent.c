/* Persistent collective calls: begun by MPI_Start, as often as the program likes. Each is its
 * nonblocking twin, whose steps are kept. Open MPI 5 has them as MPI_..., and 4.1 as MPIX_... */
#include "mpi/front/coll/schedule.h"

#define EXPORT __attribute__((visibility("default")))

#define PERSISTENT(name, twin, parameters, arguments)                                                                  \
    EXPORT int MPI_##name##_init parameters;                                                                           \
    int MPI_##name##_init parameters                                                                                   \
    {                                                                                                                  \
        ENTER;                                                                                                         \
        int code;                                                                                                      \
                                                                                                                       \
        (void)info; /* hints */                                                                                        \
        schedule_keep_next(true);                                                                                      \
        code = MPI_##twin arguments;                                                                                   \
        schedule_keep_next(false);                                                                                     \
        return code;                                                                                                   \
    }                                                                                                                  \
    EXPORT int MPIX_##name##_init parameters __attribute__((alias("MPI_" #name "_init")));

// clang-format off
PERSISTENT(Barrier, Ibarrier,
    (MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (comm, later))
PERSISTENT(Bcast, Ibcast,
    (void *buffer, int count, MPI_Datatype type, int root, MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (buffer, count, type, root, comm, later))
PERSISTENT(Gather, Igather,
    (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type, int
     root, MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_count, in_type, out, out_count, out_type, root, comm, later))
PERSISTENT(Gatherv, Igatherv,
    (const void *in, int in_count, MPI_Datatype in_type, void *out, const int *out_counts, const int
     *out_places, MPI_Datatype out_type, int root, MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_count, in_type, out, out_counts, out_places, out_type, root, comm, later))
PERSISTENT(Scatter, Iscatter,
    (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type, int
     root, MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_count, in_type, out, out_count, out_type, root, comm, later))
PERSISTENT(Scatterv, Iscatterv,
    (const void *in, const int *in_counts, const int *in_places, MPI_Datatype in_type, void *out, int
     out_count, MPI_Datatype out_type, int root, MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_counts, in_places, in_type, out, out_count, out_type, root, comm, later))
PERSISTENT(Allgather, Iallgather,
    (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
     MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_count, in_type, out, out_count, out_type, comm, later))
PERSISTENT(Allgatherv, Iallgatherv,
    (const void *in, int in_count, MPI_Datatype in_type, void *out, const int *out_counts, const int
     *out_places, MPI_Datatype out_type, MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_count, in_type, out, out_counts, out_places, out_type, comm, later))
PERSISTENT(Alltoall, Ialltoall,
    (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
     MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_count, in_type, out, out_count, out_type, comm, later))
PERSISTENT(Alltoallv, Ialltoallv,
    (const void *in, const int *in_counts, const int *in_places, MPI_Datatype in_type, void *out, const int
     *out_counts, const int *out_places, MPI_Datatype out_type, MPI_Comm comm, MPI_Info info, MPI_Request
     *later),
    (in, in_counts, in_places, in_type, out, out_counts, out_places, out_type, comm, later))
PERSISTENT(Alltoallw, Ialltoallw,
    (const void *in, const int *in_counts, const int *in_places, const MPI_Datatype *in_types, void *out,
     const int *out_counts, const int *out_places, const MPI_Datatype *out_types, MPI_Comm comm, MPI_Info
     info, MPI_Request *later),
    (in, in_counts, in_places, in_types, out, out_counts, out_places, out_types, comm, later))
PERSISTENT(Reduce, Ireduce,
    (const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, int root, MPI_Comm comm, MPI_Info
     info, MPI_Request *later),
    (in, out, count, type, op, root, comm, later))
PERSISTENT(Allreduce, Iallreduce,
    (const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm, MPI_Info info,
     MPI_Request *later),
    (in, out, count, type, op, comm, later))
PERSISTENT(Scan, Iscan,
    (const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm, MPI_Info info,
     MPI_Request *later),
    (in, out, count, type, op, comm, later))
PERSISTENT(Exscan, Iexscan,
    (const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm, MPI_Info info,
     MPI_Request *later),
    (in, out, count, type, op, comm, later))
PERSISTENT(Reduce_scatter, Ireduce_scatter,
    (const void *in, void *out, const int *counts, MPI_Datatype type, MPI_Op op, MPI_Comm comm, MPI_Info info,
     MPI_Request *later),
    (in, out, counts, type, op, comm, later))
PERSISTENT(Reduce_scatter_block, Ireduce_scatter_block,
    (const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm, MPI_Info info,
     MPI_Request *later),
    (in, out, count, type, op, comm, later))
PERSISTENT(Neighbor_allgather, Ineighbor_allgather,
    (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
     MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_count, in_type, out, out_count, out_type, comm, later))
PERSISTENT(Neighbor_allgatherv, Ineighbor_allgatherv,
    (const void *in, int in_count, MPI_Datatype in_type, void *out, const int *out_counts, const int
     *out_places, MPI_Datatype out_type, MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_count, in_type, out, out_counts, out_places, out_type, comm, later))
PERSISTENT(Neighbor_alltoall, Ineighbor_alltoall,
    (const void *in, int in_count, MPI_Datatype in_type, void *out, int out_count, MPI_Datatype out_type,
     MPI_Comm comm, MPI_Info info, MPI_Request *later),
    (in, in_count, in_type, out, out_count, out_type, comm, later))
PERSISTENT(Neighbor_alltoallv, Ineighbor_alltoallv,
    (const void *in, const int *in_counts, const int *in_places, MPI_Datatype in_type, void *out, const int
     *out_counts, const int *out_places, MPI_Datatype out_type, MPI_Comm comm, MPI_Info info, MPI_Request
     *later),
    (in, in_counts, in_places, in_type, out, out_counts, out_places, out_type, comm, later))
PERSISTENT(Neighbor_alltoallw, Ineighbor_alltoallw,
    (const void *in, const int *in_counts, const MPI_Aint *in_places, const MPI_Datatype *in_types, void *out,
     const int *out_counts, const MPI_Aint *out_places, const MPI_Datatype *out_types, MPI_Comm comm, MPI_Info
     info, MPI_Request *later),
    (in, in_counts, in_places, in_types, out, out_counts, out_places, out_types, comm, later))
// clang-format on
