/* MPI_Alltoallw from Fortran, and its nonblocking and persistent kin.
 *
 * Open MPI's own read out of its communicator how many datatypes they have to turn into handles of
 * C. But MPI has most communicators as one of this process alone, and would turn the first one
 * only. So these come before them: mpi_NAME_ for mpif.h and `use mpi`, and ompi_NAME_f, which
 * `use mpi_f08` calls. Others of the kind ask MPI_Comm_size, which is the layer's. */
#include "mpi/front/fortran/fortran.h"
#include "mpi/front/front.h"

#include <stdlib.h>

#define EXPORT __attribute__((visibility("default")))

// NOLINTBEGIN(readability-identifier-naming): these names are Fortran's

/* Their addresses are MPI_BOTTOM and MPI_IN_PLACE in Fortran. They are in MPI, if it has Fortran. */
extern MPI_Fint mpi_fortran_bottom_ __attribute__((weak));
extern MPI_Fint mpi_fortran_in_place_ __attribute__((weak));

/* What both sides give, as C has it. */
typedef struct given {
    MPI_Comm on;
    void *in, *out;
    MPI_Datatype *in_types, *out_types;
} given;

static void *buffer_of(void *fortran)
{
    if (fortran == &mpi_fortran_in_place_) {
        return MPI_IN_PLACE;
    }
    return fortran == &mpi_fortran_bottom_ ? MPI_BOTTOM : fortran;
}

static MPI_Datatype *types_of(const MPI_Fint *fortran, int count)
{
    MPI_Datatype *types = memory_alloc((size_t)count * sizeof(MPI_Datatype));

    for (int i = 0; i < count; i++) {
        types[i] = MPI_Type_f2c(fortran[i]);
    }
    return types;
}

static given take(void *in, const MPI_Fint *in_types, void *out, const MPI_Fint *out_types, const MPI_Fint *comm)
{
    given g = {.on = MPI_Comm_f2c(*comm), .in = buffer_of(in), .out = buffer_of(out)};
    int between = 0;
    int count = 0;

    (void)MPI_Comm_test_inter(g.on, &between);
    (void)(between ? MPI_Comm_remote_size(g.on, &count) : MPI_Comm_size(g.on, &count));
    g.in_types = g.in == MPI_IN_PLACE ? NULL : types_of(in_types, count);
    g.out_types = types_of(out_types, count);
    return g;
}

static void end(const given *g, int code, MPI_Fint *error)
{
    free(g->in_types);
    free(g->out_types);
    if (error != NULL) {
        *error = code;
    }
}

/* The parameters that all three have. */
#define BOTH                                                                                                           \
    void *in, const MPI_Fint *in_counts, const MPI_Fint *in_places, const MPI_Fint *in_types, void *out,               \
        const MPI_Fint *out_counts, const MPI_Fint *out_places, const MPI_Fint *out_types, const MPI_Fint *comm
#define ALIAS(name) EXPORT __attribute__((alias(name)))

EXPORT void mpi_alltoallw_(BOTH, MPI_Fint *error);
void mpi_alltoallw_(BOTH, MPI_Fint *error)
{
    const given g = take(in, in_types, out, out_types, comm);

    end(&g, MPI_Alltoallw(g.in, in_counts, in_places, g.in_types, g.out, out_counts, out_places, g.out_types, g.on),
        error);
}
ALIAS("mpi_alltoallw_") void ompi_alltoallw_f(BOTH, MPI_Fint *error);

EXPORT void mpi_ialltoallw_(BOTH, MPI_Fint *later, MPI_Fint *error);
void mpi_ialltoallw_(BOTH, MPI_Fint *later, MPI_Fint *error)
{
    const given g = take(in, in_types, out, out_types, comm);
    MPI_Request handle = MPI_REQUEST_NULL;
    const int code = MPI_Ialltoallw(g.in, in_counts, in_places, g.in_types, g.out, out_counts, out_places, g.out_types,
                                    g.on, &handle);

    *later = MPI_Request_c2f(handle);
    end(&g, code, error);
}
ALIAS("mpi_ialltoallw_") void ompi_ialltoallw_f(BOTH, MPI_Fint *later, MPI_Fint *error);

/* coll/define.h; not every Open MPI declares it. */
int MPI_Alltoallw_init(const void *in, const int *in_counts, const int *in_places, const MPI_Datatype *in_types,
                       void *out, const int *out_counts, const int *out_places, const MPI_Datatype *out_types,
                       MPI_Comm comm, MPI_Info info, MPI_Request *later);

EXPORT void mpi_alltoallw_init_(BOTH, const MPI_Fint *info, MPI_Fint *later, MPI_Fint *error);
void mpi_alltoallw_init_(BOTH, const MPI_Fint *info, MPI_Fint *later, MPI_Fint *error)
{
    const given g = take(in, in_types, out, out_types, comm);
    MPI_Request handle = MPI_REQUEST_NULL;
    const int code = MPI_Alltoallw_init(g.in, in_counts, in_places, g.in_types, g.out, out_counts, out_places,
                                        g.out_types, g.on, MPI_Info_f2c(*info), &handle);

    *later = MPI_Request_c2f(handle);
    end(&g, code, error);
}
#define INIT_ALIAS(name)                                                                                               \
    ALIAS("mpi_alltoallw_init_") void name(BOTH, const MPI_Fint *info, MPI_Fint *later, MPI_Fint *error)
INIT_ALIAS(ompi_alltoallw_init_f);
INIT_ALIAS(mpix_alltoallw_init_); /* Open MPI 4.1 */
INIT_ALIAS(ompix_alltoallw_init_f);

// NOLINTEND(readability-identifier-naming)
