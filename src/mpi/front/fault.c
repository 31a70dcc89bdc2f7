/* Error handlers of communicators and files.
 *
 * MPI's own MPI_ERRORS_ARE_FATAL kills all ranks without a word to `cairn run`, which would launch
 * them again. So every object has a handler of this file in its place, also for the errors that
 * MPI finds itself (in MPI_Type_size, MPI_File_seek, ...). The program never sees that handler. */
#include "mpi/front/comm/communicator.h"
#include "mpi/front/finding.h"
#include "mpi/front/types.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

static MPI_Errhandler comm_default = MPI_ERRHANDLER_NULL; /* fatal too, but the program has not set it */
static MPI_Errhandler comm_fatal = MPI_ERRHANDLER_NULL;
static MPI_Errhandler file_fatal = MPI_ERRHANDLER_NULL;
static MPI_Comm quiet = MPI_COMM_NULL;
/* With spares the back needs MPI_ERRORS_RETURN on Open MPI's MPI_COMM_SELF. For the program, errors
 * on it are fatal until it sets a handler. */
static bool self_has_default = true;

/* Of the error that this thread is about to raise. */
static _Thread_local struct {
    int code;
    char values[200];
    finding_call other; /* its function is NULL if there is none */
} cause;

/* ---------------------------------------------------------------- the values of an error */

int fault_because(int code, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(cause.values, sizeof cause.values, format, arguments);
    va_end(arguments);
    cause.other.function = NULL;
    cause.code = code;
    return code;
}

void fault_forget(void)
{
    cause.code = MPI_SUCCESS;
}

int fault_count(int64_t count)
{
    return fault_because(MPI_ERR_COUNT, "the count is %" PRId64, count);
}

int fault_tag(int tag)
{
    return fault_because(MPI_ERR_TAG, "the tag is %d", tag);
}

int fault_rank(int code, int rank, const communicator *c)
{
    char name[MPI_MAX_OBJECT_NAME];

    return fault_because(code, "the %s is %d, and the last rank of %s is %d", code == MPI_ERR_ROOT ? "root" : "rank",
                         rank, finding_communicator(c, name), c->peers - 1);
}

int fault_buffer(int code, int64_t count, MPI_Datatype type)
{
    char name[MPI_MAX_OBJECT_NAME];

    if (code != MPI_ERR_BUFFER && code != MPI_ERR_TRUNCATE) {
        return code;
    }
    return fault_because(code, "the buffer of %" PRId64 " %s is %s", count, types_name(type, name),
                         code == MPI_ERR_BUFFER ? "a null pointer" : "too short for the message");
}

static __attribute__((cold)) void explain_type(MPI_Datatype type)
{
    const finding_call *const freed = types_freed_by(type);

    if (freed != NULL) {
        (void)fault_because(MPI_ERR_TYPE, "the datatype has been freed");
        cause.other = *freed;
    } else if (type == MPI_DATATYPE_NULL || type == 0) {
        (void)fault_because(MPI_ERR_TYPE, "the datatype is %s", type == 0 ? "0" : "MPI_DATATYPE_NULL");
    } else {
        (void)fault_because(MPI_ERR_TYPE, "the datatype is not committed, or does not exist");
    }
}

/* ---------------------------------------------------------------- fatal errors */

_Noreturn void fault_end(int code, const char *call)
{
    const bool has_cause = cause.code == code || cause.code == FAULT_ANY;
    char why[MPI_MAX_ERROR_STRING];
    int length = 0;

    /* A callback may return any number, and MPI_Error_string reports those that it does not know. */
    (void)PMPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN);
    (void)PMPI_Comm_set_errhandler(MPI_COMM_SELF, MPI_ERRORS_RETURN);
    if (PMPI_Error_string(code, why, &length) != MPI_SUCCESS || length == 0) {
        (void)snprintf(why, sizeof why, "error code %d", code);
    }
    (void)PMPI_Error_class(code, &code);
    /* The exit status is the error class, as with Open MPI alone, unless Cairn uses that status. */
    finding_error(code > 0 && code < CAIRN_EXIT_DAMAGED ? code : CAIRN_EXIT_FAILURE, call, why,
                  has_cause ? cause.values : "", has_cause && cause.other.function != NULL ? &cause.other : NULL);
}

_Noreturn static void end_in_handler(int code, va_list more)
{
    const char *call = abi_failing_call(more);

    fault_end(code, call == NULL ? "MPI" : call);
}

static void handle_comm(MPI_Comm *comm, int *code, ...)
{
    va_list more;

    (void)comm;
    va_start(more, code);
    end_in_handler(*code, more);
}

static void handle_file(MPI_File *file, int *code, ...)
{
    va_list more;

    (void)file;
    va_start(more, code);
    end_in_handler(*code, more);
}

/* The communicator whose handler gets the errors without an object. */
static MPI_Comm fallback(void)
{
    return ABI_ERRORS_FALL_BACK && !self_has_default ? MPI_COMM_SELF : MPI_COMM_WORLD;
}

void fault_begin(void)
{
    MPI_Errhandler of_self;

    back_mpi_begin();
    (void)PMPI_Comm_split(MPI_COMM_SELF, 0, 0, &quiet);
    back_mpi_end();
    (void)PMPI_Comm_set_errhandler(quiet, MPI_ERRORS_RETURN);
    (void)PMPI_Comm_create_errhandler(handle_comm, &comm_default);
    (void)PMPI_Comm_create_errhandler(handle_comm, &comm_fatal);
    (void)PMPI_File_create_errhandler(handle_file, &file_fatal);
    (void)PMPI_Comm_set_errhandler(MPI_COMM_WORLD, comm_default);
    (void)PMPI_Comm_get_errhandler(MPI_COMM_SELF, &of_self);
    if (of_self == MPI_ERRORS_ARE_FATAL) {
        (void)PMPI_Comm_set_errhandler(MPI_COMM_SELF, comm_default);
    }
    (void)PMPI_Errhandler_free(&of_self);
    abi_begin(fault_end, fallback);
}

MPI_Comm fault_quiet(void)
{
    return quiet;
}

/* Open MPI checks a datatype even when there is nothing to pack. */
bool fault_is_bad_type(MPI_Datatype type)
{
    char nothing = 0;
    const bool is_bad =
        type == MPI_DATATYPE_NULL ||
        (types_known_flat(type) == 0 && PMPI_Pack(&nothing, 0, type, &nothing, 0, &(int){0}, quiet) != MPI_SUCCESS);

    if (is_bad) {
        explain_type(type);
    }
    return is_bad;
}

/* A reference to a handler of communicators. Open MPI counts those to its own handlers, too. */
static MPI_Errhandler reference_to(MPI_Errhandler handler)
{
    (void)PMPI_Comm_set_errhandler(quiet, handler);
    (void)PMPI_Comm_get_errhandler(quiet, &handler);
    (void)PMPI_Comm_set_errhandler(quiet, MPI_ERRORS_RETURN);
    return handler;
}

/* Exchanges a reference to a handler of this file for what the program has set. */
static void show_to_program(MPI_Errhandler *handler)
{
    if (*handler == comm_default || *handler == comm_fatal || *handler == file_fatal) {
        (void)PMPI_Errhandler_free(handler);
        *handler = reference_to(MPI_ERRORS_ARE_FATAL);
    }
}

/* ---------------------------------------------------------------- communicators */

/* The caller frees the reference. */
static MPI_Errhandler handler_of(MPI_Comm comm)
{
    MPI_Errhandler handler;

    if (comm == MPI_COMM_SELF && self_has_default) {
        return reference_to(comm_default);
    }
    (void)PMPI_Comm_get_errhandler(comm, &handler);
    return handler;
}

void fault_inherit(MPI_Comm parent, MPI_Comm child)
{
    MPI_Errhandler handler = handler_of(parent);

    (void)PMPI_Comm_set_errhandler(child, handler);
    (void)PMPI_Errhandler_free(&handler);
}

/* The handler may not return, so the reference is freed first. The object still has one. */
static MPI_Errhandler prepare(MPI_Errhandler handler, int code, const char *call)
{
    if (handler == comm_default || handler == comm_fatal || handler == file_fatal) {
        fault_end(code, call);
    }
    fault_forget();
    (void)PMPI_Errhandler_free(&(MPI_Errhandler){handler});
    return handler;
}

static void call_comm_handler(MPI_Errhandler handler, MPI_Comm handle, int code, const char *call)
{
    STEP_OUT;

    abi_invoke_on_comm(handler, handle, code, call);
}

int communicator_error(const communicator *comm, int code, const char *call)
{
    MPI_Comm handle = comm->own != MPI_COMM_NULL ? comm->own : MPI_COMM_WORLD;
    MPI_Errhandler handler = handler_of(handle);

    if (ABI_ERRORS_FALL_BACK && handler == comm_default) {
        (void)PMPI_Errhandler_free(&handler);
        handle = fallback();
        handler = handler_of(handle);
    }
    call_comm_handler(prepare(handler, code, call), handle, code, call);
    return code;
}

int fault_without_object(int code, const char *call)
{
    return communicator_error(communicator_of(fallback(), call), code, call);
}

int fault_null_on(MPI_Comm comm, int code)
{
    const communicator *const on = communicator_of(comm, threads_call);

    if (on == NULL) {
        return MPI_ERR_COMM;
    }
    return communicator_error(on, fault_because(ABI_CLASS_OF_NULL(code), FAULT_NULL_POINTER), threads_call);
}

int fault_null(int code)
{
    return fault_null_on(fallback(), code);
}

int MPI_Comm_set_errhandler(MPI_Comm handle, MPI_Errhandler handler)
{
    ENTER;
    int code;

    if (communicator_of(handle, "MPI_Comm_set_errhandler") == NULL) {
        return MPI_ERR_COMM;
    }
    code = PMPI_Comm_set_errhandler(handle, handler == MPI_ERRORS_ARE_FATAL ? comm_fatal : handler);
    if (code == MPI_SUCCESS && handle == MPI_COMM_SELF) {
        self_has_default = false;
    }
    return code;
}

int MPI_Comm_get_errhandler(MPI_Comm handle, MPI_Errhandler *handler)
{
    ENTER;
    const communicator *comm = communicator_of(handle, "MPI_Comm_get_errhandler");

    if (comm == NULL) {
        return MPI_ERR_COMM;
    }
    if (handler == NULL) {
        return communicator_error(comm, MPI_ERR_ARG, "MPI_Comm_get_errhandler");
    }
    *handler = handler_of(handle);
    show_to_program(handler);
    return MPI_SUCCESS;
}

int MPI_Comm_call_errhandler(MPI_Comm handle, int code)
{
    ENTER;

    if (communicator_of(handle, __func__) == NULL) {
        return MPI_ERR_COMM;
    }
    call_comm_handler(prepare(handler_of(handle), code, __func__), handle, code, __func__);
    return MPI_SUCCESS;
}

/* Names of MPI-1, instead of which mpi.h has messages. */
#undef MPI_Errhandler_set
#undef MPI_Errhandler_get
__attribute__((visibility("default"))) int MPI_Errhandler_set(MPI_Comm handle, MPI_Errhandler handler);
int MPI_Errhandler_set(MPI_Comm handle, MPI_Errhandler handler)
{
    return MPI_Comm_set_errhandler(handle, handler);
}

__attribute__((visibility("default"))) int MPI_Errhandler_get(MPI_Comm handle, MPI_Errhandler *handler);
int MPI_Errhandler_get(MPI_Comm handle, MPI_Errhandler *handler)
{
    return MPI_Comm_get_errhandler(handle, handler);
}

/* ---------------------------------------------------------------- files */

int fault_on_file(MPI_File file, int code, const char *call)
{
    MPI_Errhandler handler;

    (void)PMPI_File_get_errhandler(file, &handler);
    handler = prepare(handler, code, call);
    STEP_OUT;

    abi_invoke_on_file(handler, file, code, call);
    return code;
}

int MPI_File_set_errhandler(MPI_File file, MPI_Errhandler handler)
{
    ENTER;

    return PMPI_File_set_errhandler(file, handler == MPI_ERRORS_ARE_FATAL ? file_fatal : handler);
}

int MPI_File_get_errhandler(MPI_File file, MPI_Errhandler *handler)
{
    ENTER;
    const int code = PMPI_File_get_errhandler(file, handler);

    if (code == MPI_SUCCESS) {
        show_to_program(handler);
    }
    return code;
}
