/* Error handlers of windows. MPI keeps and calls them, but its own MPI_ERRORS_ARE_FATAL would end
 * the ranks in a way that `cairn run` takes for a failure to restart from. A handler of this file
 * stands in for it. */
#include "mpi/front/claims.h"
#include "mpi/front/rma/window.h"

#include <stdarg.h>

static MPI_Errhandler fatal = MPI_ERRHANDLER_NULL;
static _Thread_local const char *failing_call;

static void end_run(MPI_Win *handle, int *code, ...)
{
    va_list more;
    const char *call;

    (void)handle;
    va_start(more, code);
    call = abi_failing_call(more);
    va_end(more);
    call = failing_call != NULL ? failing_call : call;
    fault_end(*code, call != NULL ? call : "one-sided call");
}

void window_errors_are_fatal(MPI_Win handle)
{
    if (fatal == MPI_ERRHANDLER_NULL) {
        (void)PMPI_Win_create_errhandler(end_run, &fatal);
    }
    (void)PMPI_Win_set_errhandler(handle, fatal);
}

static bool is_fatal(MPI_Win handle)
{
    MPI_Errhandler handler;

    (void)PMPI_Win_get_errhandler(handle, &handler);
    (void)PMPI_Errhandler_free(&(MPI_Errhandler){handler});
    return handler == fatal;
}

int window_error(const window *w, int code, const char *call)
{
    if (ABI_ERRORS_FALL_BACK && !w->has_handler) {
        return fault_without_object(code, call);
    }
    failing_call = call;
    if (is_fatal(w->handle)) {
        abi_invoke_on_window(w->handle, code, call);
    } else {
        STEP_OUT;

        abi_invoke_on_window(w->handle, code, call);
    }
    failing_call = NULL;
    fault_forget();
    return code;
}

int window_null(MPI_Win handle)
{
    const window *const w = window_of(handle, threads_call);

    return w == NULL ? MPI_ERR_WIN : window_error(w, fault_because(MPI_ERR_ARG, FAULT_NULL_POINTER), threads_call);
}

void window_check_complete(const window *w, const char *call)
{
    const finding_call *const open = claims_find(w);

    if (open != NULL) {
        const finding_call own = finding_this_call(threads_call);

        finding_report("access-not-completed", open, &own, "rank %u calls %s, but nothing has completed its %s",
                       own.rank, call, open->function);
        claims_end(w, CLAIMS_ALL, false);
    }
}

int MPI_Win_set_errhandler(MPI_Win handle, MPI_Errhandler handler)
{
    ENTER;
    window *w = window_of(handle, __func__);

    if (w == NULL) {
        return MPI_ERR_WIN;
    }
    const int code = PMPI_Win_set_errhandler(handle, handler == MPI_ERRORS_ARE_FATAL ? fatal : handler);

    w->has_handler = w->has_handler || code == MPI_SUCCESS;
    return code;
}

int MPI_Win_get_errhandler(MPI_Win handle, MPI_Errhandler *handler)
{
    ENTER;
    const int code = window_of(handle, __func__) == NULL ? MPI_ERR_WIN : PMPI_Win_get_errhandler(handle, handler);

    if (code == MPI_SUCCESS && *handler == fatal) { /* the program may free it, so MPI must count it */
        (void)PMPI_Errhandler_free(handler);
        (void)PMPI_Win_set_errhandler(handle, MPI_ERRORS_ARE_FATAL);
        (void)PMPI_Win_get_errhandler(handle, handler);
        window_errors_are_fatal(handle);
    }
    return code;
}
