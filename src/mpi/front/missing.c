/* Functions of MPI that this layer does not have. MPI's own would see a communicator of one
 * process where the program has more, and give a wrong answer without a word. So each stops the
 * program, and says its name.
 *
 * Their arguments do not matter, and mpi.h, which declares them, is not read here. What is
 * neither here nor in another file of this folder is left to MPI: tests/mpi/libcairnmpi/layer.sh has that
 * list. */
#include "mpi/front/missing.h"

#include "foundation/base/array.h"
#include "mpi/back.h"

#include <dlfcn.h>
#include <fnmatch.h>

/* Without their MPI_. */
// clang-format off
#define MISSING(X) \
    X(Close_port) X(Comm_accept) X(Comm_connect) X(Comm_join) \
    X(Comm_spawn) X(Comm_spawn_multiple) X(Group_from_session_pset) \
    X(Lookup_name) X(Open_port) \
    X(Parrived) X(Pready) X(Pready_list) X(Pready_range) X(Precv_init) X(Psend_init) \
    X(Publish_name) X(Session_call_errhandler) X(Session_create_errhandler) \
    X(Session_finalize) X(Session_get_errhandler) X(Session_get_info) \
    X(Session_get_nth_pset) X(Session_get_num_psets) X(Session_get_pset_info) X(Session_init) \
    X(Session_set_errhandler) X(Session_set_info) X(Unpublish_name) \
    X(Session_attach_buffer) X(Session_attach_buffer_c) X(Session_detach_buffer) X(Session_detach_buffer_c) \
    X(Session_flush_buffer) X(Session_iflush_buffer)

/* Open MPI 5 and MPICH let a program recover by itself, without Cairn. */
#define MISSING_RECOVERY(X) \
    X(Comm_ack_failed) X(Comm_agree) X(Comm_failure_ack) X(Comm_failure_get_acked) X(Comm_get_failed) \
    X(Comm_iagree) X(Comm_is_revoked) X(Comm_ishrink) X(Comm_revoke) X(Comm_shrink)

/* MPICH's extensions that take a communicator, a window or a request, or that make one. */
#define MISSING_OF_MPICH(X) \
    X(Allreduce_enqueue) X(Allreduce_enqueue_c) X(Irecv_enqueue) X(Irecv_enqueue_c) X(Isend_enqueue) \
    X(Isend_enqueue_c) X(Recv_enqueue) X(Recv_enqueue_c) X(Send_enqueue) X(Send_enqueue_c) X(Wait_enqueue) \
    X(Waitall_enqueue) X(Comm_get_stream) X(Stream_comm_create) X(Stream_comm_create_multiplex) X(Stream_create) \
    X(Stream_free) X(Stream_irecv) X(Stream_irecv_c) X(Stream_isend) X(Stream_isend_c) X(Stream_progress) \
    X(Stream_recv) X(Stream_recv_c) X(Stream_send) X(Stream_send_c) X(Start_progress_thread) \
    X(Stop_progress_thread) X(Async_get_state) X(Async_spawn) X(Async_start) X(Comm_test_threadcomm) \
    X(Threadcomm_finish) X(Threadcomm_free) X(Threadcomm_init) X(Threadcomm_start) X(Grequest_class_allocate) \
    X(Grequest_class_create) X(Grequest_start) X(Request_is_complete) X(Session_create_errhandler_x) \
    X(Get_notify) X(Get_notify_c) X(Put_notify) X(Put_notify_c) X(Win_create_notify) X(Win_free_notify) \
    X(Win_get_notify) X(Win_get_notify_request) X(Win_set_notify)
// clang-format on

static const char *cure_for(const char *name)
{
    static const struct {
        const char *pattern;
        const char *symbol; /* only a process that has it gets this cure; or NULL */
        const char *cure;
    } cures[] = {
        {"MPI_Comm_spawn*", "Py_IsInitialized",
         "Start the workers as ranks. With mpi4py.futures, that is: mpiexec -n N python -m mpi4py.futures SCRIPT"},
        {"MPI_Comm_spawn*", NULL, "Start the workers as ranks, as in: mpiexec -n 1 MANAGER : -n N WORKER"},
        {"MPI_@(Comm_accept|Comm_connect|Comm_join|*_port|Lookup_name|Publish_name|Unpublish_name)", NULL,
         "Start both programs with one launcher, and join them with MPI_Intercomm_create"},
        {"MPI_*[Ss]ession_*", NULL, "Use MPI_Init and MPI_COMM_WORLD instead of a session"},
        {"MPI_P@(arrived|ready*|recv_init|send_init)", NULL,
         "Use MPI_Send_init and MPI_Recv_init instead of partitioned messages"},
        {"MPIX_Comm_@(*fail*|*agree|*revoke*|*shrink)", NULL,
         "Switch off the program's own recovery from failed ranks, since Cairn does that"},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(cures); i++) {
        if (fnmatch(cures[i].pattern, name, FNM_EXTMATCH) == 0 &&
            (cures[i].symbol == NULL || dlsym(RTLD_DEFAULT, cures[i].symbol) != NULL)) {
            return cures[i].cure;
        }
    }
    return "If the program needs it, it can only run with its own MPI, as `cairn mpirun` tries";
}

void missing_function(const char *name)
{
    back_report_missing(name);
    back_refuse("Cairn does not have the function %s. %s", name, cure_for(name));
}

/* The supervisor tells by the section that a function is missing. */
#define DEFINE(name)                                                                                                   \
    __attribute__((visibility("default"), section("cairn_missing"))) void name(void);                                  \
    void name(void)                                                                                                    \
    {                                                                                                                  \
        missing_function(#name);                                                                                       \
    }
#define DEFINE_MPI(name)  DEFINE(MPI_##name)
#define DEFINE_MPIX(name) DEFINE(MPIX_##name)

MISSING(DEFINE_MPI)
MISSING_RECOVERY(DEFINE_MPIX)
MISSING_OF_MPICH(DEFINE_MPIX)
