/* The steps of collective calls among the neighbours of a topology. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/schedule.h"
#include "mpi/front/comm/topology.h"

static bool find_neighbours(schedule *s, neighbours *n)
{
    const communicator *c = schedule_on(s);

    return topology_neighbours(c, schedule_room(s, topology_room(c), MPI_INT), n);
}

/* What came from one process is for its receives in their order. */
static void receive_of_neighbours(schedule *s, const neighbours *n, const pieces *out)
{
    for (int i = 0; i < n->sources; i++) {
        const int at = n->paired ? i ^ 1 : i;

        if (n->from[at] != MPI_PROC_NULL && pieces_check_one(s, out, at)) {
            pieces_receive(s, out, at, n->from[at]);
        }
    }
}

bool collective_neighbours(schedule *s, const pieces *in, const pieces *out)
{
    neighbours n;

    if (!find_neighbours(s, &n)) {
        return false;
    }
    if (!pieces_check_pointers(s, in, n.destinations, MPI_ERR_ARG, MPI_ERR_ARG) ||
        !pieces_check_pointers(s, out, n.sources, MPI_ERR_ARG, MPI_ERR_ARG)) {
        return true;
    }
    for (int i = 0; i < n.destinations; i++) {
        if (n.to[i] != MPI_PROC_NULL && pieces_check_one(s, in, i)) {
            pieces_send(s, in, i, n.to[i]);
        }
    }
    receive_of_neighbours(s, &n, out);
    return true;
}

bool collective_neighbours_same(schedule *s, const pieces *in, const pieces *out)
{
    neighbours n;

    if (!find_neighbours(s, &n)) {
        return false;
    }
    if (!pieces_check_pointers(s, in, n.destinations, MPI_ERR_ARG, MPI_ERR_ARG) ||
        !pieces_check_pointers(s, out, n.sources, MPI_ERR_ARG, MPI_ERR_BUFFER)) {
        return true;
    }
    for (int i = 0; i < n.destinations; i++) {
        if (n.to[i] != MPI_PROC_NULL && pieces_check_one(s, in, 0)) {
            pieces_send(s, in, 0, n.to[i]);
        }
    }
    receive_of_neighbours(s, &n, out);
    return true;
}
