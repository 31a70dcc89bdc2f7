/* The private functions and variables of libmpi that the Fortran and C++ libraries of MPICH's
 * family use for local objects. front/mpich/fortran.c has those for the front's objects. */
#include "foundation/os/rank/loaded.h"
#include "mpi/local/operation/operation.h"

/* Fortran's MPI_STATUS_IGNORE and MPI_STATUSES_IGNORE: libmpi's variables that hold their
 * addresses. */
static const char *const ignored_names[] = {"MPI_F_STATUS_IGNORE", "MPI_F_STATUSES_IGNORE", "MPI_F08_STATUS_IGNORE",
                                            "MPI_F08_STATUSES_IGNORE"};
enum { IGNORED_COUNT = sizeof ignored_names / sizeof ignored_names[0] };
static void *const *ignored[IGNORED_COUNT];

bool local_is_ignored_status(const void *status)
{
    for (size_t i = 0; i < IGNORED_COUNT; i++) {
        if (ignored[i] != NULL && *ignored[i] == status) {
            return true;
        }
    }
    return status == MPI_STATUS_IGNORE;
}

static void set_variable(const char *name, void *value)
{
    void **variable = (void **)cairn_loaded_symbol(name);

    if (variable != NULL) {
        *variable = value;
    }
}

static void *get_variable(const char *name)
{
    void **variable = (void **)cairn_loaded_symbol(name);

    return variable == NULL ? NULL : *variable;
}

void local_begin_bindings(void)
{
    /* It notes where Fortran has MPI_IN_PLACE and the like. The Fortran library of MPICH 3 calls it
     * only if MPI_Init comes from Fortran. */
    void (*note_constants)(void) = (void (*)(void))(uintptr_t)cairn_loaded_symbol("mpirinitf_");

    if (note_constants != NULL) {
        note_constants();
    }
    /* C's constants for mpi_f08, up to MPICH 4.0 and in Intel MPI */
    set_variable("MPIR_C_MPI_UNWEIGHTED", get_variable("MPI_UNWEIGHTED"));
    set_variable("MPIR_C_MPI_WEIGHTS_EMPTY", get_variable("MPI_WEIGHTS_EMPTY"));
    set_variable("MPIR_C_MPI_STATUS_IGNORE", MPI_STATUS_IGNORE);
    set_variable("MPIR_C_MPI_STATUSES_IGNORE", MPI_STATUSES_IGNORE);
    for (size_t i = 0; i < IGNORED_COUNT; i++) {
        ignored[i] = (void *const *)cairn_loaded_symbol(ignored_names[i]);
    }
}

/* ---------------------------------------------------------------- attributes and callbacks */

BINDING(int, MPII_Type_set_attr, MPI_Datatype type, int key, void *value, attribute_type as)
{
    return local_type_set_attr(type, key, attribute_from_proxy(as, value));
}

BINDING(int, MPII_Type_get_attr, MPI_Datatype type, int key, void *value, int *found, attribute_type as)
{
    return local_type_get_attr(type, key, as, value, found);
}

BINDING(void, MPII_Errhandler_set_cxx, MPI_Errhandler handler, local_handler_proxy *proxy)
{
    local_handler_set_proxy(handler, proxy);
}

BINDING(void, MPII_Op_set_cxx, MPI_Op op, operation_proxy *proxy)
{
    local_op_set_proxy(op, proxy);
}

/* Intel's compiler passes the two arguments of TYPE(C_PTR), VALUE by reference. */
static void call_intel_f08(void *in, void *inout, int count, MPI_Datatype type, MPI_User_function *function)
{
    function((void *)&in, (void *)&inout, &count, &type);
}

BINDING(void, MPII_Op_set_f08, MPI_Op op)
{
    local_op_set_proxy(op, call_intel_f08);
}

/* ---------------------------------------------------------------- errors */

/* With these two MPICH 3 and Intel MPI report an address that does not fit into an INTEGER. */
BINDING(int, MPIR_Err_create_code, int cause, int is_fatal, const char *call, int line, int error_class, ...)
{
    (void)cause;
    (void)is_fatal;
    (void)call;
    (void)line;
    return error_class;
}

BINDING(int, MPIR_Err_return_comm, void *comm, const char *call, int code)
{
    (void)comm; /* always NULL */
    return local_error(code, call);
}
