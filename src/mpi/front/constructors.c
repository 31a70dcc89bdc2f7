/* The commonest constructors of datatypes. MPI does their work and decides what is an error, but
 * its errors do not say which value is wrong. */
#include "mpi/front/comm/communicator.h"

static void explain_block(int length, MPI_Datatype old)
{
    if (length < 0) {
        (void)fault_because(FAULT_ANY, "a block's length is %d", length);
    } else if (old == MPI_DATATYPE_NULL || old == 0) {
        (void)fault_because(FAULT_ANY, "the old datatype is %s", old == 0 ? "0" : "MPI_DATATYPE_NULL");
    }
}

static void explain(int count, int length, MPI_Datatype old, const MPI_Datatype *out)
{
    if (count < 0) {
        (void)fault_because(FAULT_ANY, "the count is %d", count);
    } else if (out == NULL) {
        (void)fault_because(FAULT_ANY, "the pointer for the new datatype is null");
    } else {
        explain_block(length, old);
    }
}

static int finish(int code)
{
    fault_forget();
    return code;
}

int MPI_Type_contiguous(int count, MPI_Datatype old, MPI_Datatype *out)
{
    ENTER;

    explain(count, 0, old, out);
    return finish(PMPI_Type_contiguous(count, old, out));
}

int MPI_Type_vector(int count, int length, int stride, MPI_Datatype old, MPI_Datatype *out)
{
    ENTER;

    explain(count, length, old, out);
    return finish(PMPI_Type_vector(count, length, stride, old, out));
}

int MPI_Type_create_struct(int count, const int *lengths, const MPI_Aint *places, const MPI_Datatype *types,
                           MPI_Datatype *out)
{
    ENTER;

    for (int i = 0; lengths != NULL && types != NULL && i < count; i++) {
        explain_block(lengths[i], types[i]);
    }
    explain(count, 0, MPI_BYTE, out);
    return finish(PMPI_Type_create_struct(count, lengths, places, types, out));
}
