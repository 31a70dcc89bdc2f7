/* Error handlers. */
#include "foundation/os/notify.h"
#include "mpi/local/object/object.h"

#include <cairn/status.h>
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef void handler_function(void);
typedef void state_destructor(void *state);
/* The form of MPIX_Comm_create_errhandler_x and its kin. */
typedef void stateful_function(MPI_Comm handle, int code, void *state);
typedef void stateful_file_function(MPI_File handle, int code, void *state);

typedef struct error_handler {
    object_kind kind;
    size_t references;
    handler_function *function;
    local_handler_proxy *proxy;
    bool has_state;
    void *state;
    state_destructor *destructor;
} error_handler;

static handle_table handlers;
static void (*end_run)(int code, const char *call);
static MPI_Comm (*without_object)(void);

static error_handler *handler_of(MPI_Errhandler handle)
{
    return handle_object(&handlers, HANDLE_ERRHANDLER, handle);
}

static bool is_predefined(MPI_Errhandler handle)
{
    return handle == MPI_ERRORS_ARE_FATAL || handle == MPI_ERRORS_RETURN || handle == MPI_ERRORS_ABORT ||
           handle == ABI_ERRORS_THROW;
}

/* The caller has the lock. */
static MPI_Errhandler hold(MPI_Errhandler handle)
{
    error_handler *handler = handler_of(handle);

    if (handler != NULL) {
        handler->references++;
    }
    return handle;
}

static void release(MPI_Errhandler handle)
{
    error_handler *handler = handler_of(handle);

    if (handler == NULL) {
        return;
    }
    object_lock();
    const bool was_last = --handler->references == 0;

    object_unlock();
    if (was_last) {
        handle_drop(&handlers, HANDLE_ERRHANDLER, handle);
        if (handler->destructor != NULL) {
            handler->destructor(handler->state);
        }
        free(handler);
    }
}

/* ---------------------------------------------------------------- calling */

void local_begin(void (*fatal)(int code, const char *call), MPI_Comm (*fallback)(void))
{
    end_run = fatal;
    without_object = fallback;
}

_Noreturn static void end_fatally(int code, const char *call)
{
    char why[MPI_MAX_ERROR_STRING];

    if (end_run != NULL) {
        end_run(code, call);
    }
    codes_describe(code, why);
    cairn_notify(CAIRN_ERROR, "%s: %s", call, why);
    exit(code > 0 && code < CAIRN_EXIT_DAMAGED ? code : CAIRN_EXIT_FAILURE);
}

/* The C++ library creates its handlers with a proxy, or with a function of its own and a state. */
static bool is_of_cxx(const error_handler *handler)
{
    Dl_info library;

    return handler->proxy != NULL ||
           (handler->has_state && dladdr((void *)(uintptr_t)handler->function, &library) != 0 &&
            strstr(library.dli_fname, "cxx.so") != NULL);
}

/* The C++ library passes the result of a failed call to MPI_Comm_call_errhandler and its kin. MPICH
 * avoids that second call of the handler by returning MPI_SUCCESS, which the front must not get. */
static bool is_repeated(MPI_Errhandler handler, int code, const char *call)
{
    static _Thread_local MPI_Errhandler last_handler;
    static _Thread_local int last_code;
    const bool is_explicit = call != NULL && strstr(call, "_call_errhandler") != NULL;
    const bool is_same = handler == last_handler && code == last_code;

    last_handler = is_explicit ? 0 : handler;
    last_code = code;
    return is_explicit && is_same;
}

/* Returns the code as the function leaves it. */
static int call_function(const error_handler *handler, void *handle, int code, const char *call)
{
    if (handler->proxy != NULL) {
        handler->proxy((int)handler->kind, handle, &code, handler->function);
    } else if (handler->has_state && handler->kind == OBJECT_FILE) {
        ((stateful_file_function *)handler->function)(*(MPI_File *)handle, code, handler->state);
    } else if (handler->has_state) {
        ((stateful_function *)handler->function)(*(MPI_Comm *)handle, code, handler->state);
    } else if (handler->kind == OBJECT_FILE) {
        ((MPI_File_errhandler_function *)handler->function)(handle, &code, call, NULL);
    } else {
        ((MPI_Comm_errhandler_function *)handler->function)(handle, &code, call, NULL);
    }
    return code;
}

/* The function may leave by an exception or a long jump, so no reference is held across it. */
static int invoke(const MPI_Errhandler *slot, void *handle, int code, const char *call)
{
    object_lock();
    const MPI_Errhandler chosen = *slot;
    const error_handler *found = handler_of(chosen);
    const error_handler copy = found != NULL ? *found : (error_handler){0};

    object_unlock();
    if (copy.function != NULL) {
        return is_of_cxx(&copy) && is_repeated(chosen, code, call) ? code : call_function(&copy, handle, code, call);
    }
    if (chosen != MPI_ERRORS_RETURN && chosen != ABI_ERRORS_THROW) {
        end_fatally(code, call);
    }
    return code;
}

int local_call_handler(MPI_Errhandler handler, void *handle, int code, const char *call)
{
    return invoke(&handler, handle, code, call);
}

int object_error(const object *owner, void *handle, int code, const char *call)
{
    (void)invoke(&owner->handler, handle, code, call);
    return code; /* the front must not take a failure for success */
}

int local_error(int code, const char *call)
{
    return local_error_on(without_object != NULL ? without_object() : MPI_COMM_SELF, code, call);
}

/* ---------------------------------------------------------------- the handler of an object */

int object_set_handler(object *owner, MPI_Errhandler handler)
{
    const error_handler *found = handler_of(handler);

    if (found != NULL ? found->kind != owner->kind : !is_predefined(handler)) {
        return MPI_ERR_ARG;
    }
    object_lock();
    const MPI_Errhandler former = owner->handler;

    owner->handler = hold(handler);
    object_unlock();
    release(former);
    return MPI_SUCCESS;
}

int object_get_handler(const object *owner, MPI_Errhandler *out)
{
    if (out == NULL) {
        return MPI_ERR_ARG;
    }
    object_lock();
    *out = hold(owner->handler);
    object_unlock();
    return MPI_SUCCESS;
}

void object_clear(object *owner)
{
    release(owner->handler);
    info_clear(&owner->hints);
}

/* ---------------------------------------------------------------- creating and freeing */

static int create(error_handler model, MPI_Errhandler *out, const char *call)
{
    if (model.function == NULL || out == NULL) {
        return local_error(MPI_ERR_ARG, call);
    }
    error_handler *handler = malloc(sizeof *handler);
    const MPI_Errhandler handle = handler == NULL ? 0 : handle_new(&handlers, HANDLE_ERRHANDLER, handler);

    if (handle == 0) {
        free(handler);
        return local_error(MPI_ERR_NO_MEM, call);
    }
    *handler = model;
    handler->references = 1;
    *out = handle;
    return MPI_SUCCESS;
}

static int create_plain(object_kind kind, handler_function *function, MPI_Errhandler *out, const char *call)
{
    return create((error_handler){.kind = kind, .function = function}, out, call);
}

LOCAL(Comm_create_errhandler, MPI_Comm_errhandler_function *function, MPI_Errhandler *out)
{
    return create_plain(OBJECT_COMMUNICATOR, (handler_function *)function, out, LOCAL_CALL);
}

LOCAL(Errhandler_create, MPI_Comm_errhandler_function *function, MPI_Errhandler *out)
{
    return create_plain(OBJECT_COMMUNICATOR, (handler_function *)function, out, LOCAL_CALL);
}

LOCAL(Win_create_errhandler, MPI_Win_errhandler_function *function, MPI_Errhandler *out)
{
    return create_plain(OBJECT_WINDOW, (handler_function *)function, out, LOCAL_CALL);
}

LOCAL(File_create_errhandler, MPI_File_errhandler_function *function, MPI_Errhandler *out)
{
    return create_plain(OBJECT_FILE, (handler_function *)function, out, LOCAL_CALL);
}

/* The Fortran library of MPICH 4.3 and later creates its handlers with these. */
#define CREATE_WITH_STATE(name, of_kind, type)                                                                         \
    LOCAL_EXTENSION(name, type function, state_destructor *destructor, void *state, MPI_Errhandler *out)               \
    {                                                                                                                  \
        const error_handler model = {.kind = (of_kind),                                                                \
                                     .function = (handler_function *)function,                                         \
                                     .has_state = true,                                                                \
                                     .state = state,                                                                   \
                                     .destructor = destructor};                                                        \
                                                                                                                       \
        return create(model, out, LOCAL_CALL);                                                                         \
    }
CREATE_WITH_STATE(Comm_create_errhandler_x, OBJECT_COMMUNICATOR, stateful_function *)
CREATE_WITH_STATE(Win_create_errhandler_x, OBJECT_WINDOW, stateful_function *)
CREATE_WITH_STATE(File_create_errhandler_x, OBJECT_FILE, stateful_file_function *)

void local_handler_set_proxy(MPI_Errhandler handler, local_handler_proxy *proxy)
{
    error_handler *found = handler_of(handler);

    if (found != NULL) {
        found->proxy = proxy;
    }
}

LOCAL(Errhandler_free, MPI_Errhandler *handle)
{
    if (handle == NULL || (!is_predefined(*handle) && handler_of(*handle) == NULL)) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    release(*handle);
    *handle = MPI_ERRHANDLER_NULL;
    return MPI_SUCCESS;
}
