/* Who is whose neighbour, in a grid or in a graph of processes. */
#ifndef CAIRN_MPI_TOPOLOGY_H
#define CAIRN_MPI_TOPOLOGY_H

#include "mpi/front/front.h"

typedef struct neighbours {
    int sources, destinations; /* how many */
    const int *from, *to;      /* their ranks, or MPI_PROC_NULL */
    /* In a grid: they come in pairs, one at each side. What was sent to one side comes from the
     * other, also if one process is at both. */
    bool paired;
} neighbours;

/* How many ranks topology_neighbours needs room for. */
int topology_room(const communicator *c);
/* Of this process. false: it has no topology. ranks: for those of a grid. */
bool topology_neighbours(const communicator *c, int *ranks, neighbours *out);
/* A duplicate has the topology of what it is a duplicate of. */
void topology_copy(const communicator *from, communicator *to);

/* grid.c: two for each dimension. */
int grid_room(const struct grid *g);
void grid_neighbours(const communicator *c, int *ranks);
struct grid *grid_copy(const struct grid *g);

#endif
