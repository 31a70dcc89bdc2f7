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
    X(Close_port) X(Comm_accept) X(Comm_connect) X(Comm_create_from_group) X(Comm_join) \
    X(Comm_spawn) X(Comm_spawn_multiple) X(Group_from_session_pset) \
    X(Intercomm_create_from_groups) X(Isendrecv) X(Isendrecv_replace) X(Lookup_name) X(Open_port) \
    X(Parrived) X(Pready) X(Pready_list) X(Pready_range) X(Precv_init) X(Psend_init) \
    X(Publish_name) X(Session_c2f) X(Session_call_errhandler) X(Session_create_errhandler) \
    X(Session_f2c) X(Session_finalize) X(Session_get_errhandler) X(Session_get_info) \
    X(Session_get_nth_pset) X(Session_get_num_psets) X(Session_get_pset_info) X(Session_init) \
    X(Session_set_errhandler) X(Session_set_info) X(Unpublish_name)

/* Open MPI 5 lets a program recover by itself, without Cairn. */
#define MISSING_RECOVERY(X) \
    X(Comm_ack_failed) X(Comm_agree) X(Comm_failure_ack) X(Comm_failure_get_acked) X(Comm_get_failed) \
    X(Comm_iagree) X(Comm_is_revoked) X(Comm_ishrink) X(Comm_revoke) X(Comm_shrink)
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
