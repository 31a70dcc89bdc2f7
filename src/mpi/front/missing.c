/* Functions of MPI that this layer does not have. MPI's own would see a communicator of one
 * process where the program has more, and give a wrong answer without a word. So each stops the
 * program, and says its name.
 *
 * Their arguments do not matter, and mpi.h, which declares them, is not read here. What is
 * neither here nor in another file of this folder is left to MPI: tests/mpi/libcairnmpi/layer.sh has that
 * list. */
#include "mpi/back.h"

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

_Noreturn static void stop(const char *name)
{
    back_report_missing(name);
    back_abort(CAIRN_EXIT_JOB_USAGE, "%s: libcairnmpi does not have this function", name);
}

/* `cairn run --mpi` tells by the section that a function is missing. */
#define DEFINE(name)                                                                                                   \
    __attribute__((visibility("default"), section("cairn_missing"))) void name(void);                                  \
    void name(void)                                                                                                    \
    {                                                                                                                  \
        stop(#name);                                                                                                   \
    }
#define DEFINE_MPI(name)  DEFINE(MPI_##name)
#define DEFINE_MPIX(name) DEFINE(MPIX_##name)

MISSING(DEFINE_MPI)
MISSING_RECOVERY(DEFINE_MPIX)
MISSING_OF_MPICH(DEFINE_MPIX)
