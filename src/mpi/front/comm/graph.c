/* Graphs of processes: MPI_Graph_*, which every process knows as a whole, and MPI_Dist_graph_*, of
 * which it knows its own neighbours. */
#include "mpi/front/coll/check.h"
#include "mpi/front/coll/route.h"
#include "mpi/front/comm/communicator.h"
#include "mpi/front/comm/topology.h"

#include <stdlib.h>
#include <string.h>

typedef struct graph {
    bool distributed, weighted;
    int first_count;  /* distributed: of sources; else of nodes */
    int second_count; /* distributed: of destinations; else of edges */
    int *first;       /* distributed: ranks of sources; else where the edges of each node end */
    int *second;      /* distributed: ranks of destinations; else those of all edges */
    int *weights;     /* of sources, then of destinations */
    int numbers[];
} graph;

static graph *room(bool distributed, int first_count, int second_count)
{
    const size_t total = (size_t)first_count + (size_t)second_count;
    graph *g = memory_zeroed(sizeof *g + 2 * total * sizeof g->numbers[0]);

    g->distributed = distributed;
    g->first_count = first_count;
    g->second_count = second_count;
    g->first = g->numbers;
    g->second = g->numbers + first_count;
    g->weights = g->numbers + total;
    return g;
}

static void copy(int *to, const int *from, int count)
{
    if (count > 0) {
        memcpy(to, from, (size_t)count * sizeof *to);
    }
}

static int fewer(int a, int b)
{
    return a < b ? a : b;
}

/* The edges of a node: their number, and the first. */
static int edges_of(const graph *g, int node, const int **first)
{
    const int begin = node == 0 ? 0 : g->first[node - 1];

    *first = g->second + begin;
    return g->first[node] - begin;
}

/* ---------------------------------------------------------------- for others */

int topology_room(const communicator *c)
{
    return c->grid != NULL ? grid_room(c->grid) : 0;
}

bool topology_neighbours(const communicator *c, int *ranks, neighbours *out)
{
    const graph *g = c->graph;

    if (c->grid != NULL) {
        const int count = grid_room(c->grid);

        grid_neighbours(c, ranks);
        *out = (neighbours){.sources = count, .destinations = count, .from = ranks, .to = ranks, .paired = true};
    } else if (g != NULL && g->distributed) {
        *out =
            (neighbours){.sources = g->first_count, .destinations = g->second_count, .from = g->first, .to = g->second};
    } else if (g != NULL) {
        out->paired = false;
        out->sources = out->destinations = edges_of(g, c->rank, &out->from);
        out->to = out->from;
    }
    return c->grid != NULL || g != NULL;
}

void topology_copy(const communicator *from, communicator *to)
{
    const graph *g = from->graph;

    to->grid = grid_copy(from->grid);
    if (g != NULL) {
        to->graph = room(g->distributed, g->first_count, g->second_count);
        to->graph->weighted = g->weighted;
        copy(to->graph->numbers, g->numbers, 2 * (g->first_count + g->second_count));
    }
}

int MPI_Topo_test(MPI_Comm comm, int *kind)
{
    ENTER;
    const communicator *c = communicator_of(comm, "MPI_Topo_test");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (kind == NULL) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    *kind = MPI_UNDEFINED;
    if (c->grid != NULL) {
        *kind = MPI_CART;
    } else if (c->graph != NULL) {
        *kind = c->graph->distributed ? MPI_DIST_GRAPH : MPI_GRAPH;
    }
    return MPI_SUCCESS;
}

/* ---------------------------------------------------------------- known as a whole */

static bool is_graph(int nodes, const int *index, const int *edges)
{
    if (index == NULL || LACKS_ARRAY(edges, index[nodes - 1])) {
        return false;
    }
    for (int i = 0; i < nodes; i++) {
        if (index[i] < (i == 0 ? 0 : index[i - 1])) {
            return false;
        }
    }
    for (int i = 0; i < index[nodes - 1]; i++) {
        if (edges[i] < 0 || edges[i] >= nodes) {
            return false;
        }
    }
    return true;
}

int MPI_Graph_create(MPI_Comm comm, int nodes, const int *index, const int *edges, int reorder, MPI_Comm *out)
{
    ENTER;
    communicator *c = communicator_within(comm, "MPI_Graph_create");
    int code;
    graph *g;

    (void)reorder;
    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    if (nodes < 0 || nodes > c->size || (nodes > 0 && !is_graph(nodes, index, edges))) {
        return communicator_error(c, MPI_ERR_ARG, "MPI_Graph_create");
    }
    check_arguments(c, nodes, index, NULL);
    check_arguments(c, nodes > 0 ? index[nodes - 1] : 0, edges, NULL);
    code = communicator_create("MPI_Graph_create", c, c->rank < nodes ? nodes : 0, c->members, out);
    if (*out != MPI_COMM_NULL) {
        g = room(false, nodes, index[nodes - 1]);
        copy(g->first, index, nodes);
        copy(g->second, edges, index[nodes - 1]);
        communicator_of(*out, "MPI_Graph_create")->graph = g;
    }
    return code;
}

int MPI_Graph_map(MPI_Comm comm, int nodes, const int *index, const int *edges, int *rank)
{
    ENTER;
    const communicator *c = communicator_within(comm, "MPI_Graph_map");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (rank == NULL || nodes < 1 || nodes > c->size || !is_graph(nodes, index, edges)) {
        return communicator_error(c, MPI_ERR_ARG, "MPI_Graph_map");
    }
    *rank = c->rank < nodes ? c->rank : MPI_UNDEFINED;
    return MPI_SUCCESS;
}

/* NULL: *code is what the program gets. */
static const graph *check(const char *call, MPI_Comm comm, bool distributed, int *code)
{
    const communicator *c = communicator_of(comm, call);

    *code = c == NULL ? MPI_ERR_COMM : MPI_SUCCESS;
    if (c != NULL && (c->graph == NULL || c->graph->distributed != distributed)) {
        *code = communicator_error(c, MPI_ERR_TOPOLOGY, call);
        return NULL;
    }
    return c == NULL ? NULL : c->graph;
}

int MPI_Graphdims_get(MPI_Comm comm, int *nodes, int *edges)
{
    ENTER;
    int code;
    const graph *g = check("MPI_Graphdims_get", comm, false, &code);

    if (g != NULL && (nodes == NULL || edges == NULL)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (g != NULL) {
        *nodes = g->first_count;
        *edges = g->second_count;
    }
    return code;
}

int MPI_Graph_get(MPI_Comm comm, int most_nodes, int most_edges, int *index, int *edges)
{
    ENTER;
    int code;
    const graph *g = check("MPI_Graph_get", comm, false, &code);

    if (g != NULL && (LACKS_ARRAY(index, fewer(most_nodes, g->first_count)) ||
                      LACKS_ARRAY(edges, fewer(most_edges, g->second_count)))) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (g != NULL) {
        copy(index, g->first, fewer(most_nodes, g->first_count));
        copy(edges, g->second, fewer(most_edges, g->second_count));
    }
    return code;
}

/* The edges of a rank; -1: *code is what the program gets. */
static int edges_of_rank(const char *call, MPI_Comm comm, int rank, const int **edges, int *code)
{
    const graph *g = check(call, comm, false, code);

    if (g == NULL) {
        return -1;
    }
    if (rank < 0 || rank >= g->first_count) {
        *code = communicator_error(communicator_of(comm, call), MPI_ERR_RANK, call);
        return -1;
    }
    return edges_of(g, rank, edges);
}

int MPI_Graph_neighbors_count(MPI_Comm comm, int rank, int *count)
{
    ENTER;
    int code;
    const int *edges;
    const int found = edges_of_rank("MPI_Graph_neighbors_count", comm, rank, &edges, &code);

    if (found >= 0 && count == NULL) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (found >= 0) {
        *count = found;
    }
    return code;
}

int MPI_Graph_neighbors(MPI_Comm comm, int rank, int most, int *ranks)
{
    ENTER;
    int code;
    const int *edges;
    const int found = edges_of_rank("MPI_Graph_neighbors", comm, rank, &edges, &code);

    if (LACKS_ARRAY(ranks, fewer(most, found))) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (found >= 0) {
        copy(ranks, edges, fewer(most, found));
    }
    return code;
}

/* ---------------------------------------------------------------- each knows its neighbours */

static bool are_ranks(const communicator *c, int count, const int *ranks)
{
    for (int i = 0; i < count; i++) {
        if (ranks == NULL || ranks[i] < 0 || ranks[i] >= c->size) {
            return false;
        }
    }
    return count >= 0;
}

static int make(const char *call, communicator *c, graph *g, MPI_Comm *out)
{
    const int code = communicator_create(call, c, c->size, c->members, out);

    if (code == MPI_SUCCESS) {
        communicator_of(*out, call)->graph = g;
    } else {
        free(g);
    }
    return code;
}

int MPI_Dist_graph_create_adjacent(MPI_Comm comm, int source_count, const int *sources, const int *source_weights,
                                   int destination_count, const int *destinations, const int *destination_weights,
                                   MPI_Info info, int reorder, MPI_Comm *out)
{
    ENTER;
    const char *call = "MPI_Dist_graph_create_adjacent";
    communicator *c = communicator_within(comm, call);
    const bool is_weighted = !abi_is_unweighted(source_weights) && !abi_is_unweighted(destination_weights);
    graph *g;

    (void)info;
    (void)reorder;
    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (!are_ranks(c, source_count, sources) || !are_ranks(c, destination_count, destinations) || out == NULL ||
        (is_weighted &&
         (LACKS_ARRAY(source_weights, source_count) || LACKS_ARRAY(destination_weights, destination_count)))) {
        return communicator_error(c, MPI_ERR_ARG, call);
    }
    g = room(true, source_count, destination_count);
    g->weighted = is_weighted;
    copy(g->first, sources, source_count);
    copy(g->second, destinations, destination_count);
    if (g->weighted) {
        copy(g->weights, source_weights, source_count);
        copy(g->weights + source_count, destination_weights, destination_count);
    }
    return make(call, c, g, out);
}

typedef struct edge {
    int from, to, weight;
    int origin, index; /* the rank that has named it, and its index there */
} edge;

static int by_origin(const void *left, const void *right)
{
    const edge *a = left;
    const edge *b = right;

    return a->origin != b->origin ? a->origin - b->origin : a->index - b->index;
}

/* Sends each edge to the ranks at its ends. Returns this rank's, in memory that the caller frees. */
static edge *distribute_edges(communicator *c, const edge *mine, int count, int *total)
{
    bundle parcels = {0};
    edge *own;

    for (int i = 0; i < count; i++) {
        *(edge *)bundle_add(&parcels, mine[i].from, 0, sizeof(edge)) = mine[i];
        if (mine[i].to != mine[i].from) {
            *(edge *)bundle_add(&parcels, mine[i].to, 0, sizeof(edge)) = mine[i];
        }
    }
    route_parcels(c, &parcels, "MPI_Dist_graph_create");
    own = memory_alloc(parcels.bytes);
    *total = 0;
    for (const parcel *one = NULL; (one = bundle_next(&parcels, one)) != NULL;) {
        own[(*total)++] = *(const edge *)parcel_contents(one);
    }
    qsort(own, (size_t)*total, sizeof *own, by_origin);
    free(parcels.data);
    return own;
}

/* The part of a graph that is this process's. */
static graph *own_part(const communicator *c, const edge *all, int total)
{
    int sources = 0;
    int destinations = 0;
    graph *g;

    for (int i = 0; i < total; i++) {
        sources += all[i].to == c->rank;
        destinations += all[i].from == c->rank;
    }
    g = room(true, sources, destinations);
    sources = destinations = 0;
    for (int i = 0; i < total; i++) {
        if (all[i].to == c->rank) {
            g->weights[sources] = all[i].weight;
            g->first[sources++] = all[i].from;
        }
        if (all[i].from == c->rank) {
            g->weights[g->first_count + destinations] = all[i].weight;
            g->second[destinations++] = all[i].to;
        }
    }
    return g;
}

int MPI_Dist_graph_create(MPI_Comm comm, int count, const int *sources, const int *degrees, const int *destinations,
                          const int *weights, MPI_Info info, int reorder, MPI_Comm *out)
{
    ENTER;
    const char *call = "MPI_Dist_graph_create";
    communicator *c = communicator_within(comm, call);
    const bool weighted = !abi_is_unweighted(weights);
    int total = 0;
    int at = 0;
    edge *mine;
    edge *all;
    graph *g;

    (void)info;
    (void)reorder;
    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (LACKS_ARRAY(degrees, count)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    for (int i = 0; i < count; i++) {
        total = degrees[i] < 0 || total < 0 ? -1 : total + degrees[i];
    }
    if (!are_ranks(c, count, sources) || !are_ranks(c, total, destinations) || out == NULL ||
        (weighted && LACKS_ARRAY(weights, total))) {
        return communicator_error(c, MPI_ERR_ARG, call);
    }
    mine = memory_alloc((size_t)total * sizeof *mine);
    for (int i = 0; i < count; i++) {
        for (int k = 0; k < degrees[i]; k++, at++) {
            mine[at] = (edge){sources[i], destinations[at], weighted ? weights[at] : 1, c->rank, at};
        }
    }
    all = distribute_edges(c, mine, total, &total);
    g = own_part(c, all, total);
    g->weighted = weighted;
    free(mine);
    free(all);
    return make(call, c, g, out);
}

int MPI_Dist_graph_neighbors_count(MPI_Comm comm, int *sources, int *destinations, int *weighted)
{
    ENTER;
    int code;
    const graph *g = check("MPI_Dist_graph_neighbors_count", comm, true, &code);

    if (g != NULL && (sources == NULL || destinations == NULL || weighted == NULL)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (g != NULL) {
        *sources = g->first_count;
        *destinations = g->second_count;
        *weighted = g->weighted;
    }
    return code;
}

int MPI_Dist_graph_neighbors(MPI_Comm comm, int most_sources, int *sources, int *source_weights, int most_destinations,
                             int *destinations, int *destination_weights)
{
    ENTER;
    int code;
    const graph *g = check("MPI_Dist_graph_neighbors", comm, true, &code);

    if (g == NULL) {
        return code;
    }
    const int in = fewer(most_sources, g->first_count);
    const int out = fewer(most_destinations, g->second_count);
    const int in_weights = g->weighted && !abi_is_unweighted(source_weights) ? in : 0;
    const int out_weights = g->weighted && !abi_is_unweighted(destination_weights) ? out : 0;

    if (LACKS_ARRAY(sources, in) || LACKS_ARRAY(destinations, out) || LACKS_ARRAY(source_weights, in_weights) ||
        LACKS_ARRAY(destination_weights, out_weights)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    copy(sources, g->first, in);
    copy(destinations, g->second, out);
    copy(source_weights, g->weights, in_weights);
    copy(destination_weights, g->weights + g->first_count, out_weights);
    return MPI_SUCCESS;
}
