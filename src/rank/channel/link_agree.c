/* What all processes agree on, by MPI's collectives. A wait for it ends when somebody has ended. */
#include "rank/channel/launched.h"
#include "rank/channel/link_parts.h"

#include <math.h>
#include <string.h>

#define ENDED_ROUNDS  64 /* of an agreement, between two looks whether somebody has ended */
#define ENDED_SECONDS 0.5
/* Pauses grow with the wait, since the ranks that are late may need the cores. */
#define PAUSE_SECONDS     20e-6
#define PAUSE_SECONDS_MAX 4e-3
#define PAUSE_SHARE       32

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
    const double begun = cairn_attended();
    const double longest = cairn_launched_is_crowded() ? CAIRN_CROWDED_SECONDS : PAUSE_SECONDS_MAX;
    double end = begun + seconds;
    uint32_t ended = UINT32_MAX;
    int done = 0;

    for (uint32_t rounds = 1;; rounds++) {
        if (MPI_Test(request, &done, MPI_STATUS_IGNORE) != MPI_SUCCESS) {
            return cairn_fail(error, CAIRN_E_MPI, "%s: MPI failed", what);
        }
        if (done) {
            return CAIRN_OK;
        }
        if (cairn_attended() > end && ended != UINT32_MAX) {
            return cairn_fail(error, CAIRN_E_PEER, "rank %u has ended: %s", ended, what);
        }
        if (cairn_attended() > end) {
            return cairn_fail(error, CAIRN_E_TIMEOUT, "waited %.0f s for all ranks: %s", seconds, what);
        }
        if (link->ended != NULL && ended == UINT32_MAX && rounds % ENDED_ROUNDS == 0 &&
            (ended = link->ended(link->ended_context)) != UINT32_MAX && cairn_attended() + ENDED_SECONDS < end) {
            end = cairn_attended() + ENDED_SECONDS; /* it may have done its share before */
        }
        if (link->idle != NULL) {
            link->idle(link->idle_context);
        }
        const double pause = PAUSE_SECONDS + ((cairn_attended() - begun) / PAUSE_SHARE);

        cairn_sleep(pause < longest ? pause : longest);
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

    if (link->is_alone) {
        return CAIRN_OK;
    }
    if (MPI_Ibcast(data, (int)bytes, MPI_BYTE, 0, agreeing(link), &request) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "%s: MPI_Ibcast failed", what);
    }
    return finish(link, &request, seconds, what, error);
}

static cairn_status reduce(cairn_link *link, uint64_t *values, size_t count, MPI_Op how, double seconds,
                           const char *what, cairn_error *error)
{
    MPI_Request request;

    if (link->is_alone) {
        return CAIRN_OK;
    }
    if (MPI_Iallreduce(MPI_IN_PLACE, values, (int)count, MPI_UINT64_T, how, agreeing(link), &request) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "%s: MPI_Iallreduce failed", what);
    }
    return finish(link, &request, seconds, what, error);
}

cairn_status cairn_link_max(cairn_link *link, uint64_t *value, double seconds, const char *what, cairn_error *error)
{
    return reduce(link, value, 1, MPI_MAX, seconds, what, error);
}

cairn_status cairn_link_max_each(cairn_link *link, uint64_t *values, size_t count, double seconds, const char *what,
                                 cairn_error *error)
{
    return reduce(link, values, count, MPI_MAX, seconds, what, error);
}

cairn_status cairn_link_max_unlimited(cairn_link *link, uint64_t *values, size_t count, double seconds,
                                      void (*is_late)(void *context), void *context, cairn_error *error)
{
    static const char what[] = "meeting at a safe point";
    MPI_Request request;

    if (link->is_alone) {
        return CAIRN_OK;
    }
    if (MPI_Iallreduce(MPI_IN_PLACE, values, (int)count, MPI_UINT64_T, MPI_MAX, agreeing(link), &request) !=
        MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "%s: MPI_Iallreduce failed", what);
    }
    const cairn_status status = finish(link, &request, seconds, what, error);

    if (status != CAIRN_E_TIMEOUT) {
        return status;
    }
    is_late(context);
    return finish(link, &request, HUGE_VAL, what, error);
}

cairn_status cairn_link_sum(cairn_link *link, uint64_t *value, double seconds, const char *what, cairn_error *error)
{
    return reduce(link, value, 1, MPI_SUM, seconds, what, error);
}

cairn_status cairn_link_gather(cairn_link *link, uint64_t value, uint64_t *values, double seconds, const char *what,
                               cairn_error *error)
{
    int rank = 0;
    int count = 1;

    if (!link->is_alone) {
        (void)MPI_Comm_rank(agreeing(link), &rank);
        (void)MPI_Comm_size(agreeing(link), &count);
    }
    memset(values, 0, (size_t)count * sizeof *values);
    values[rank] = value;
    /* This uses a tree. Open MPI's MPI_Iallgather would connect every rank to every other. */
    return reduce(link, values, (size_t)count, MPI_BOR, seconds, what, error);
}
