/* Whole collective calls that the front makes for itself. */
#include "mpi/front/coll/collective.h"

#include "foundation/os/host.h"
#include "mpi/front/coll/schedule.h"

/* A replacement rank must send what its predecessor did, and keep the map that all others have. So
 * the number passes through the record of the setup phase, as a message to the rank itself. */
static uint32_t own_host(communicator *world)
{
    const uint64_t place = cairn_place();
    uint32_t host = (uint32_t)(place ^ place >> 32); /* two hosts with one number only cost some time */
    const int tag = (int)schedule_next_tag(world);
    const uint32_t context = world->context + 1;

    if (back_is_replaying()) {
        (void)message_receive_now(world, context, &host, 1, MPI_UINT32_T, world->rank, tag, MPI_STATUS_IGNORE);
        message_post(back_rank(), context, (uint32_t)tag, &host, sizeof host);
    } else if (back_is_recorded()) {
        message_post(back_rank(), context, (uint32_t)tag, &host, sizeof host);
        (void)message_receive_now(world, context, &host, 1, MPI_UINT32_T, world->rank, tag, MPI_STATUS_IGNORE);
    }
    return host;
}

/* A gather and a broadcast use the same edges, and so open fewer channels than an allgather. These
 * messages are the same in all releases. Returns whether a neighbour is of an earlier one. */
static bool learn_hosts(communicator *world)
{
    const uint32_t own = own_host(world);
    uint32_t *hosts = memory_alloc((size_t)world->size * sizeof *hosts);
    schedule *s = schedule_new(world);
    const placement apart = placement_apart(world->size);
    bool has_met_old = false;
    tree t;

    schedule_greet(s, &has_met_old);
    collective_gather(s, &own, 1, MPI_UINT32_T, &(pieces){.buffer = hosts, .type = MPI_UINT32_T, .count = 1}, 0);
    schedule_then(s);
    tree_by_halves(&apart, span_of_hosts(&apart, 0, apart.hosts), 0, world->rank, &t);
    collective_pass_down(s, &t, hosts, world->size, MPI_UINT32_T);
    (void)schedule_do(s, "MPI_Init");
    placement_set_hosts(hosts);
    return has_met_old;
}

/* A rank that starts its program after a resume may meet ranks that an earlier release has started.
 * Those ranks take any bit for THREADS, so all others must do so too. */
bool collective_meet(communicator *world, bool has_threads)
{
    enum { THREADS = 1, OLD_RANKS = 2, OLDEST_RANKS = 4 };
    uint64_t found = (has_threads ? THREADS : 0U) | (learn_hosts(world) ? OLD_RANKS : 0U);

    found |= back_has_met_oldest() ? OLDEST_RANKS : 0U;
    collective_union(world, &found, 1);
    collective_has_old_ranks = (found & OLD_RANKS) != 0;
    collective_has_oldest_ranks = (found & OLDEST_RANKS) != 0;
    return found != 0;
}

void collective_union(communicator *c, uint64_t *words, int count)
{
    schedule *s = schedule_new(c);

    collective_allreduce(s, MPI_IN_PLACE, words, count, MPI_UINT64_T, MPI_BOR);
    (void)schedule_do(s, "making a communicator");
}

void collective_tell(communicator *c, const int *mine, int count, int *all)
{
    schedule *s = schedule_new(c);

    collective_allgather(s, mine, count, MPI_INT, &(pieces){.buffer = all, .type = MPI_INT, .count = count});
    (void)schedule_do(s, "making a communicator");
}
