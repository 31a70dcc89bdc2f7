/* A wrapper of the program's own around a function of MPI, by the profiling interface. */
#include "calls.h"

static int calls;

int MPI_Exscan(const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, MPI_Comm comm)
{
    calls++;
    return PMPI_Exscan(in, out, count, type, op, comm);
}

void profiling(void)
{
    const int one = 1;
    int got = 0;
    MPI_Request request;

    calls = 0;
    MPI_Exscan(&one, &got, 1, MPI_INT, MPI_SUM, on);
    add_int(rank == 0 ? 0 : got);
    add_int(calls);
    PMPI_Comm_size(on, &got);
    add_int(got);
    PMPI_Iallreduce(&one, &got, 1, MPI_INT, MPI_SUM, on, &request);
    PMPI_Wait(&request, MPI_STATUS_IGNORE);
    add_int(got);
    say("the profiling interface");
}
