/* What MPI_Finalize does for the operations that the program has left open.
 *
 * A program may free a request that is active, and MPI must still carry it out. For a send that is
 * a wait like any other. A receive may never get a message, though, and a program that merely forgot
 * to cancel one must not hang. So it waits only until its sender has called MPI_Finalize too. */
#include "mpi/front/coll/collective.h"
#include "mpi/front/p2p/await.h"
#include "mpi/front/p2p/message_parts.h"

/* A receive from any source waits only if the program has freed it. Many programs leave one behind
 * in each rank, and each rank would then have to connect to all others. */
static bool may_get_message_of(const request *r, uint32_t rank)
{
    if (r->peer == MPI_ANY_SOURCE) {
        return r->is_freed && roster_rank(r->on->roster, rank) != MPI_UNDEFINED;
    }
    return r->receive.envelope.from == rank;
}

static bool has_receive_for(uint32_t rank)
{
    const match_receive *posted = match_next_posted(message_core, NULL);

    while (posted != NULL && !may_get_message_of((const request *)(const void *)posted, rank)) {
        posted = match_next_posted(message_core, posted);
    }
    return posted != NULL;
}

void request_finalize(void)
{
    ENTER_AS("MPI_Finalize");

    request_finish_freed_sends();
    if (collective_has_oldest_ranks) { /* they do not tell of their end */
        return;
    }
    for (uint32_t rank = 0; rank < back_size() && match_posted(message_core) > 0; rank++) {
        while (has_receive_for(rank) && await_message_or_end(rank)) {
        }
    }
}
