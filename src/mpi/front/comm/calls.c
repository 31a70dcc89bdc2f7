/* What a program asks of a communicator, and what Open MPI keeps of it: hints and names. */
#include "mpi/front/comm/communicator.h"
#include "mpi/front/large.h"

#include <stdio.h>
#include <string.h>

int MPI_Comm_rank(MPI_Comm handle, int *rank)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_rank");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (rank == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    *rank = c->rank;
    return MPI_SUCCESS;
}

int MPI_Comm_size(MPI_Comm handle, int *size)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_size");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (size == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    *size = c->size;
    return MPI_SUCCESS;
}

/* Whoever asks wants to know whether MPI_Comm_spawn has begun it. A spare that came later was begun
 * so, but that is Cairn's affair. */
int MPI_Comm_get_parent(MPI_Comm *parent)
{
    ENTER;

    if (parent == NULL) {
        return fault_null(MPI_ERR_ARG);
    }
    *parent = MPI_COMM_NULL;
    return MPI_SUCCESS;
}

/* Two lists of processes. */
static int compare(const communicator *x, const communicator *y)
{
    if (x->peers != y->peers) {
        return MPI_UNEQUAL;
    }
    if (memcmp(x->members, y->members, (size_t)x->peers * sizeof *x->members) == 0) {
        return MPI_CONGRUENT;
    }
    for (int i = 0; i < x->peers; i++) {
        if (roster_rank(y->roster, x->members[i]) == MPI_UNDEFINED) {
            return MPI_UNEQUAL;
        }
    }
    return MPI_SIMILAR;
}

int MPI_Comm_compare(MPI_Comm a, MPI_Comm b, int *result)
{
    ENTER;
    const communicator *x = communicator_of(a, "MPI_Comm_compare");
    const communicator *y = communicator_of(b, "MPI_Comm_compare");

    if (x == NULL || y == NULL) {
        return MPI_ERR_COMM;
    }
    if (result == NULL) {
        return communicator_error(x, MPI_ERR_ARG, __func__);
    }
    *result = x == y ? MPI_IDENT : (x->local == NULL) != (y->local == NULL) ? MPI_UNEQUAL : compare(x, y);
    if (x != y && x->local != NULL && y->local != NULL) {
        const int local = compare(x->local, y->local);

        *result = *result == MPI_UNEQUAL || local == MPI_CONGRUENT ? *result : local;
    }
    return MPI_SUCCESS;
}

/* All that MPI wants of it is done by then: sends need no receive to be complete. */
int MPI_Comm_disconnect(MPI_Comm *handle)
{
    ENTER;
    const int code = MPI_Barrier(*handle);

    return code == MPI_SUCCESS ? MPI_Comm_free(handle) : code;
}

/* ---------------------------------------------------------------- hints */

int MPI_Comm_set_info(MPI_Comm handle, MPI_Info info)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_set_info");

    return c == NULL ? MPI_ERR_COMM : PMPI_Comm_set_info(c->own, info);
}

int MPI_Comm_get_info(MPI_Comm handle, MPI_Info *info)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_get_info");

    return c == NULL ? MPI_ERR_COMM : PMPI_Comm_get_info(c->own, info);
}

int MPI_Comm_dup_with_info(MPI_Comm handle, MPI_Info info, MPI_Comm *out)
{
    ENTER;
    const int code = MPI_Comm_dup(handle, out);

    return code == MPI_SUCCESS && info != MPI_INFO_NULL ? MPI_Comm_set_info(*out, info) : code;
}

NEWER_FUNCTION(MPI_Comm_idup_with_info, MPI_Comm handle, MPI_Info info, MPI_Comm *out, MPI_Request *done)
{
    ENTER;
    const int code = MPI_Comm_idup(handle, out, done);

    return code == MPI_SUCCESS && info != MPI_INFO_NULL ? MPI_Comm_set_info(*out, info) : code;
}

/* ---------------------------------------------------------------- names */

int MPI_Comm_set_name(MPI_Comm handle, const char *name)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_set_name");

    return c == NULL ? MPI_ERR_COMM : PMPI_Comm_set_name(c->own, name);
}

int MPI_Comm_get_name(MPI_Comm handle, char *name, int *length)
{
    ENTER;

    if (handle == MPI_COMM_NULL && name != NULL && length != NULL) { /* MPI 4.1 */
        *length = sprintf(name, "MPI_COMM_NULL");
        return MPI_SUCCESS;
    }
    const communicator *c = communicator_of(handle, "MPI_Comm_get_name");

    return c == NULL ? MPI_ERR_COMM : PMPI_Comm_get_name(c->own, name, length);
}
