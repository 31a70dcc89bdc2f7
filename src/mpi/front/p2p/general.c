/* Generalized requests (MPI 3.1, 12.2): the program says when they are complete, maybe in another
 * thread. Their callbacks are written in C or in Fortran. */
#include "mpi/front/fortran/fortran.h"
#include "mpi/front/front.h"

typedef void fortran_query(void *extra, MPI_Fint *status, MPI_Fint *error);
typedef void fortran_release(void *extra, MPI_Fint *error);
typedef void fortran_cancel(void *extra, MPI_Fint *complete, MPI_Fint *error);
typedef void (*callback)(void);

struct general {
    callback query, release, cancel; /* NULL: there is none; `release` also once it was called */
    bool is_fortran;
    void *extra;
    unsigned state; /* read and written atomically */
};

enum { COMPLETE = 1, FORGOTTEN = 2 }; /* bits of the state */

int MPI_Grequest_start(MPI_Grequest_query_function *query, MPI_Grequest_free_function *release,
                       MPI_Grequest_cancel_function *cancel, void *extra, MPI_Request *out)
{
    ENTER;

    if (out == NULL) {
        return fault_null(MPI_ERR_REQUEST);
    }
    request *req =
        request_new(REQUEST_GENERAL, communicator_of(MPI_COMM_WORLD, __func__), NULL, 0, MPI_BYTE, MPI_PROC_NULL, 0);

    req->general = memory_alloc(sizeof *req->general);
    *req->general = (struct general){
        .query = (callback)query, .release = (callback)release, .cancel = (callback)cancel, .extra = extra};
    req->active = true;
    req->source = MPI_ANY_SOURCE;
    req->got_tag = MPI_ANY_TAG;
    *out = request_handle(req);
    return MPI_SUCCESS;
}

void general_set_fortran(MPI_Request handle)
{
    ENTER_AS("MPI_Grequest_start");

    request_of(handle)->general->is_fortran = true;
}

/* The later of MPI_Grequest_complete and MPI_Request_free frees the request. */
static int reach(request *req, unsigned state, const char *call)
{
    int code;

    if ((__atomic_fetch_or(&req->general->state, state, __ATOMIC_ACQ_REL) | state) != (COMPLETE | FORGOTTEN)) {
        return MPI_SUCCESS;
    }
    code = general_release(req->general);
    request_free(req);
    return code == MPI_SUCCESS ? code : fault_without_object(code, call);
}

int MPI_Grequest_complete(MPI_Request handle)
{
    ENTER;
    const char *call = "MPI_Grequest_complete";
    request *req = request_of(handle);

    if (handle == MPI_REQUEST_NULL || req == NULL || req->kind != REQUEST_GENERAL) {
        return fault_without_object(MPI_ERR_REQUEST, call);
    }
    return reach(req, COMPLETE, call);
}

int general_forget(request *req)
{
    return reach(req, FORGOTTEN, "MPI_Request_free");
}

bool general_is_complete(const struct general *general)
{
    return (__atomic_load_n(&general->state, __ATOMIC_ACQUIRE) & COMPLETE) != 0;
}

int general_query(const struct general *general, MPI_Status *status)
{
    STEP_OUT;
    MPI_Status ignored = {0};
    MPI_Status *filled = status == MPI_STATUS_IGNORE ? &ignored : status;
    MPI_Fint fortran_status[sizeof(MPI_Status) / sizeof(MPI_Fint)];
    MPI_Fint error = MPI_SUCCESS;

    if (general->query != NULL && general->is_fortran) {
        (void)PMPI_Status_c2f(filled, fortran_status);
        ((fortran_query *)general->query)(general->extra, fortran_status, &error);
        (void)PMPI_Status_f2c(fortran_status, filled);
    } else if (general->query != NULL) {
        error = ((MPI_Grequest_query_function *)general->query)(general->extra, filled);
    }
    return error;
}

int general_cancel(const struct general *general)
{
    STEP_OUT;
    MPI_Fint complete = general_is_complete(general);
    MPI_Fint error = MPI_SUCCESS;

    if (general->cancel != NULL && general->is_fortran) {
        ((fortran_cancel *)general->cancel)(general->extra, &complete, &error);
    } else if (general->cancel != NULL) {
        error = ((MPI_Grequest_cancel_function *)general->cancel)(general->extra, complete);
    }
    return error;
}

int general_release(struct general *general)
{
    const callback release = general->release;
    MPI_Fint error = MPI_SUCCESS;

    if (release == NULL) {
        return MPI_SUCCESS;
    }
    STEP_OUT;

    general->release = NULL;
    if (general->is_fortran) {
        ((fortran_release *)release)(general->extra, &error);
    } else {
        error = ((MPI_Grequest_free_function *)release)(general->extra);
    }
    return error;
}
