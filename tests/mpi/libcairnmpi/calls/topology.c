/* Graphs of processes, and collective calls among neighbours. */
#include "calls.h"

#include <stdlib.h>

/* All that the neighbours of a communicator can do, `sources` and `destinations` of them. */
static void exchange(MPI_Comm comm, int sources, int destinations)
{
    int out[64];
    int in[64] = {0};
    int counts[16];
    int places[16];
    MPI_Aint offsets[16];
    MPI_Datatype types[16];
    MPI_Request requests[5];

    for (int i = 0; i < 64; i++) {
        out[i] = rank * 100 + i;
    }
    for (int i = 0; i < 16; i++) {
        counts[i] = 1 + i % 2;
        places[i] = 3 * i;
        offsets[i] = (MPI_Aint)sizeof(int) * 3 * i;
        types[i] = i % 2 == 0 ? MPI_INT : MPI_FLOAT;
    }
    MPI_Neighbor_allgather(out, 2, MPI_INT, in, 2, MPI_INT, comm);
    add(in, sizeof in);
    MPI_Neighbor_alltoall(out, 2, MPI_INT, in, 2, MPI_INT, comm);
    add(in, sizeof in);
    for (int i = 0; i < 16; i++) {
        counts[i] = 1;
    }
    MPI_Neighbor_allgatherv(out, 1, MPI_INT, in, counts, places, MPI_INT, comm);
    add(in, sizeof in);
    MPI_Neighbor_alltoallv(out, counts, places, MPI_INT, in, counts, places, MPI_INT, comm);
    add(in, sizeof in);
    for (int i = 0; i < 16; i++) { /* all are of four bytes */
        types[i] = sources == destinations ? types[i] : MPI_INT;
    }
    MPI_Neighbor_alltoallw(out, counts, offsets, types, in, counts, offsets, types, comm);
    add(in, sizeof in);
    MPI_Ineighbor_allgather(out, 1, MPI_INT, in, 1, MPI_INT, comm, &requests[0]);
    MPI_Ineighbor_allgatherv(out, 1, MPI_INT, in + 16, counts, places, MPI_INT, comm, &requests[1]);
    MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);
    add(in, sizeof in);
}

/* Open MPI's nonblocking ones take no heed of the side in a grid with one process at both. */
static void exchange_later(MPI_Comm comm)
{
    int out[16];
    int in[3][32] = {{0}};
    const int counts[8] = {1, 1, 1, 1, 1, 1, 1, 1};
    const int places[8] = {0, 2, 4, 6, 8, 10, 12, 14};
    MPI_Aint offsets[8];
    MPI_Datatype types[8];
    MPI_Request requests[3];

    for (int i = 0; i < 16; i++) {
        out[i] = rank * 1000 + i;
    }
    for (int i = 0; i < 8; i++) {
        offsets[i] = (MPI_Aint)sizeof(int) * places[i];
        types[i] = MPI_INT;
    }
    MPI_Ineighbor_alltoall(out, 1, MPI_INT, in[0], 1, MPI_INT, comm, &requests[0]);
    MPI_Ineighbor_alltoallv(out, counts, places, MPI_INT, in[1], counts, places, MPI_INT, comm, &requests[1]);
    MPI_Ineighbor_alltoallw(out, counts, offsets, types, in[2], counts, offsets, types, comm, &requests[2]);
    MPI_Waitall(3, requests, MPI_STATUSES_IGNORE);
    add(in, sizeof in);
}

static void neighbours_in_grids(void)
{
    int sizes[2] = {0, 0};
    MPI_Comm grid;
    int to;

    MPI_Dims_create(size, 2, sizes);
    for (int periodic = 0; periodic < 2; periodic++) {
        MPI_Cart_create(on, 2, sizes, (int[]){periodic, periodic}, 0, &grid);
        exchange(grid, 4, 4);
        if (!periodic) {
            exchange_later(grid);
        }
        MPI_Comm_free(&grid);
    }
    MPI_Cart_map(on, 2, sizes, (int[]){0, 0}, &to);
    add_int(to);
    say("neighbours in grids");
}

/* A ring with an edge to the process itself. */
static void graphs(void)
{
    int *index = malloc((size_t)size * sizeof *index);
    int *edges = malloc(3 * (size_t)size * sizeof *edges);
    int kind;
    int counts[2];
    int found[3] = {0};
    MPI_Comm graph;
    MPI_Comm twin;
    MPI_Request request;

    for (int i = 0; i < size; i++) {
        index[i] = 3 * (i + 1);
        edges[3 * i] = (i + 1) % size;
        edges[3 * i + 1] = i;
        edges[3 * i + 2] = (i + size - 1) % size;
    }
    MPI_Graph_create(on, size, index, edges, 0, &graph);
    MPI_Comm_idup(graph, &twin, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    MPI_Topo_test(twin, &kind);
    add_int(kind == MPI_GRAPH);
    MPI_Graphdims_get(twin, &counts[0], &counts[1]);
    add(counts, sizeof counts);
    MPI_Graph_neighbors_count(graph, next, &counts[0]);
    MPI_Graph_neighbors(graph, next, 3, found);
    add_int(counts[0]);
    add(found, sizeof found);
    MPI_Graph_get(twin, size, 3 * size, index, edges);
    add(index, (size_t)size * sizeof *index);
    exchange(size > 2 ? twin : graph, 3, 3);
    exchange_later(twin);
    MPI_Comm_free(&graph);
    MPI_Comm_free(&twin);
    free(index);
    free(edges);
    say("graphs");
}

/* Each sends to the next one twice, and one of them says so for its neighbour. */
static void distributed_graphs(void)
{
    const int from[2] = {before, before};
    const int to[2] = {next, next};
    const int weights[2] = {rank, rank + 1};
    int got[8] = {0};
    int got_weights[8] = {0};
    int counts[3];
    MPI_Comm graph;

    MPI_Dist_graph_create_adjacent(on, 2, from, weights, 2, to, weights, MPI_INFO_NULL, 0, &graph);
    MPI_Dist_graph_neighbors_count(graph, &counts[0], &counts[1], &counts[2]);
    add(counts, sizeof counts);
    MPI_Dist_graph_neighbors(graph, 2, got, got_weights, 2, got + 2, got_weights + 2);
    add(got, sizeof got);
    add(got_weights, sizeof got_weights);
    exchange(graph, 2, 2);
    exchange_later(graph);
    MPI_Comm_free(&graph);
    MPI_Dist_graph_create(on, 1, &before, (int[]){1}, &rank, &rank, MPI_INFO_NULL, 0, &graph);
    MPI_Dist_graph_neighbors_count(graph, &counts[0], &counts[1], &counts[2]);
    add(counts, sizeof counts);
    MPI_Dist_graph_neighbors(graph, 1, got, got_weights, 1, got + 1, got_weights + 1);
    add(got, sizeof got);
    add(got_weights, sizeof got_weights);
    exchange(graph, 1, 1);
    MPI_Comm_free(&graph);
    say("distributed graphs");
}

/* While one is made, its processes wait for each other. */
static void later_duplicates(void)
{
    MPI_Comm twins[2];
    MPI_Request requests[2];
    int got[2] = {0};

    MPI_Comm_idup(on, &twins[0], &requests[0]);
    if (rank > 0) {
        MPI_Recv(&got[0], 1, MPI_INT, before, 0, on, MPI_STATUS_IGNORE);
    }
    if (rank < size - 1) {
        MPI_Send(&rank, 1, MPI_INT, next, 0, on);
    }
    MPI_Wait(&requests[0], MPI_STATUS_IGNORE);
    MPI_Comm_idup(on, &twins[1], &requests[1]);
    MPI_Wait(&requests[1], MPI_STATUS_IGNORE);
    for (int i = 0; i < 2; i++) {
        MPI_Isend(&size, 1, MPI_INT, next, 0, twins[1 - i], &requests[i]);
    }
    for (int i = 0; i < 2; i++) {
        MPI_Recv(&got[i], 1, MPI_INT, before, 0, twins[i], MPI_STATUS_IGNORE);
    }
    MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);
    add(got, sizeof got);
    MPI_Allreduce(&rank, &got[0], 1, MPI_INT, MPI_SUM, twins[1]);
    add_int(got[0]);
    MPI_Comm_disconnect(&twins[0]);
    MPI_Comm_free(&twins[1]);
    add_int(twins[0] == MPI_COMM_NULL);
    say("duplicates that are not waited for");
}

void topologies(void)
{
    neighbours_in_grids();
    graphs();
    distributed_graphs();
    later_duplicates();
}
