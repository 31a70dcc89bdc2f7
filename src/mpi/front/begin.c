/* Beginning and ending, and what a program asks about that. */
#include "mpi/front/claims.h"
#include "mpi/front/finding.h"
#include "mpi/front/fortran/fortran.h"
#include "mpi/front/front.h"
#include "mpi/front/p2p/audit.h"
#include "mpi/front/p2p/await.h"
#include "mpi/front/rma/window.h"
#include "mpi/front/waits.h"

static enum { BEFORE, DURING, AFTER } time_of_life;
static int level; /* of threads */

static void rolled_back(void)
{
    await_pending = 0; /* only the windows remain, and they raise it again */
    claims_forget();
    message_undone();
    communicator_undone();
    windows_undone();
    files_undone();
    waits_undone();
    threads_undone();
}

static void restarted(void)
{
    claims_forget();
    message_restarted();
    windows_restarted();
}

int MPI_Init_thread(int *argc, char ***argv, int required, int *provided)
{
    static const back_events events = {.poll = await_take,
                                       .setup_ended = communicator_started,
                                       .restarted = restarted,
                                       .rolled_back = rolled_back,
                                       .exclusive = threads_alone,
                                       .is_single_threaded = threads_are_one,
                                       .release_sends = message_release_sends,
                                       .save = message_save,
                                       .load = message_load,
                                       .describe = waits_describe,
                                       .describe_queued = message_describe_queued};
    back_library_join *const join_library = back_find_library();
    const int needed = join_library != nullptr ? MPI_THREAD_MULTIPLE : required;
    int available = MPI_THREAD_SINGLE;

    if (time_of_life != BEFORE) {
        finding_error(CAIRN_EXIT_FAILURE, "MPI_Init", "called more than once", "", NULL);
    }
    fortran_redirect(); /* for what was loaded since the program began */
    back_init(argc, argv, needed == MPI_THREAD_MULTIPLE, &events);
    finding_begin();
    communicator_begin();
    message_begin();
    time_of_life = DURING;
    (void)PMPI_Query_thread(&available);
    level = needed == MPI_THREAD_MULTIPLE && available != MPI_THREAD_MULTIPLE ? MPI_THREAD_SERIALIZED : needed;
    threads_begin(level);
    communicator_meet(threads_many);
    if (join_library != nullptr) {
        join_library(argc, argv);
        level = required;
    }
    *provided = level;
    return MPI_SUCCESS;
}

int MPI_Init(int *argc, char ***argv)
{
    int provided;

    return MPI_Init_thread(argc, argv, MPI_THREAD_SINGLE, &provided);
}

int MPI_Finalize(void)
{
    if (finding_checks_mpi()) {
        threads_check_last();
    }
    communicator_delete_last_attributes();
    windows_finalize();
    if (finding_checks_mpi()) {
        audit_finalize();
    }
    request_finalize();
    back_finalize();
    threads_end();
    time_of_life = AFTER;
    return MPI_SUCCESS;
}

/* Any thread may ask at any time, so only a wrong call enters the front. */
static int answer(const char *call, int *out, int value, bool is_late)
{
    if (out == NULL || is_late) {
        ENTER_AS(call);

        return fault_null(MPI_ERR_ARG);
    }
    *out = value;
    return MPI_SUCCESS;
}

int MPI_Initialized(int *flag)
{
    return answer(__func__, flag, time_of_life != BEFORE, false);
}

int MPI_Finalized(int *flag)
{
    return answer(__func__, flag, time_of_life == AFTER, false);
}

int MPI_Query_thread(int *provided)
{
    return answer(__func__, provided, level, time_of_life == AFTER);
}

int MPI_Abort(MPI_Comm comm, int code)
{
    (void)comm;
    back_abort(code, NULL);
}
