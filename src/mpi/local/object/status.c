/* The fields of a status. Its count is with the datatypes. */
#include "mpi/local/local.h"

#include <stdbool.h>

static bool is_valid(const MPI_Status *status)
{
    return status != NULL && status != MPI_STATUS_IGNORE;
}

#define ACCESSORS(name, field)                                                                                         \
    static int get_##name(const MPI_Status *status, int *out)                                                          \
    {                                                                                                                  \
        if (!is_valid(status) || out == NULL) {                                                                        \
            return local_error(MPI_ERR_ARG, "MPI_Status_get_" #name);                                                  \
        }                                                                                                              \
        *out = status->field;                                                                                          \
        return MPI_SUCCESS;                                                                                            \
    }                                                                                                                  \
    LOCAL_ALIAS(Status_get_##name, get_##name); /* some releases declare it without const */                           \
    LOCAL(Status_set_##name, MPI_Status *status, int value)                                                            \
    {                                                                                                                  \
        if (!is_valid(status)) {                                                                                       \
            return local_error(MPI_ERR_ARG, LOCAL_CALL);                                                               \
        }                                                                                                              \
        status->field = value;                                                                                         \
        return MPI_SUCCESS;                                                                                            \
    }
ACCESSORS(source, MPI_SOURCE)
ACCESSORS(tag, MPI_TAG)
ACCESSORS(error, MPI_ERROR)

LOCAL(Test_cancelled, const MPI_Status *status, int *flag)
{
    if (!is_valid(status) || flag == NULL) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    *flag = status_is_cancelled(status);
    return MPI_SUCCESS;
}

LOCAL(Status_set_cancelled, MPI_Status *status, int flag)
{
    if (!is_valid(status)) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    status_set(status, status_bytes(status), flag != 0);
    return MPI_SUCCESS;
}
