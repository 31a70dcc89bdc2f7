/* What all processes agree on, by MPI's collectives. A wait for it ends when somebody has ended. */
#include "channel/link_parts.h"

#define ENDED_ROUNDS  64 /* of an agreement, between two looks whether somebody has ended */
#define ENDED_SECONDS 0.5
#define PAUSE_SECONDS 20e-6

void cairn_link_set_idle(cairn_link *link, void (*idle)(void *context), void *context)
{
    link->idle = idle;
    link->idle_context = context;
}

void cairn_link_set_ended(cairn_link *link, uint32_t (*ended)(void *context), void *context)
{
    link->ended = ended;
    link->ended_context = context;
}

static cairn_status finish(cairn_link *link, MPI_Request *request, double seconds, const char *what, cairn_error *error)
{
    double end = cairn_monotonic() + seconds;
    uint32_t ended = UINT32_MAX;
    int done = 0;

    for (uint32_t rounds = 1;; rounds++) {
        if (MPI_Test(request, &done, MPI_STATUS_IGNORE) != MPI_SUCCESS) {
            return cairn_fail(error, CAIRN_E_MPI, "%s: MPI failed", what);
        }
        if (done) {
            return CAIRN_OK;
        }
        if (cairn_monotonic() > end && ended != UINT32_MAX) {
            return cairn_fail(error, CAIRN_E_PEER, "rank %u has ended: %s", ended, what);
        }
        if (cairn_monotonic() > end) {
            return cairn_fail(error, CAIRN_E_TIMEOUT, "waited %.0f s for all processes: %s", seconds, what);
        }
        if (link->ended != NULL && ended == UINT32_MAX && rounds % ENDED_ROUNDS == 0 &&
            (ended = link->ended(link->ended_context)) != UINT32_MAX && cairn_monotonic() + ENDED_SECONDS < end) {
            end = cairn_monotonic() + ENDED_SECONDS; /* it may have done its share before */
        }
        if (link->idle != NULL) {
            link->idle(link->idle_context);
        }
        cairn_sleep(PAUSE_SECONDS);
    }
}

static MPI_Comm agreeing(const cairn_link *link)
{
    return link->processes_only ? link->agreeing : link->comm;
}

cairn_status cairn_link_broadcast(cairn_link *link, void *data, size_t bytes, double seconds, const char *what,
                                  cairn_error *error)
{
    MPI_Request request;

    if (MPI_Ibcast(data, (int)bytes, MPI_BYTE, 0, agreeing(link), &request) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "%s: MPI_Ibcast failed", what);
    }
    return finish(link, &request, seconds, what, error);
}

cairn_status cairn_link_max(cairn_link *link, uint64_t *value, double seconds, const char *what, cairn_error *error)
{
    uint64_t mine = *value;
    MPI_Request request;

    if (MPI_Iallreduce(&mine, value, 1, MPI_UINT64_T, MPI_MAX, agreeing(link), &request) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "%s: MPI_Iallreduce failed", what);
    }
    return finish(link, &request, seconds, what, error);
}

cairn_status cairn_link_gather(cairn_link *link, uint64_t value, uint64_t *values, double seconds, const char *what,
                               cairn_error *error)
{
    MPI_Request request;

    if (MPI_Iallgather(&value, 1, MPI_UINT64_T, values, 1, MPI_UINT64_T, agreeing(link), &request) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "%s: MPI_Iallgather failed", what);
    }
    return finish(link, &request, seconds, what, error);
}
