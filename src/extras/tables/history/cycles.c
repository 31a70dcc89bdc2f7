/* Strongly connected components (Tarjan, 1972) without recursion; each cycle is within one of them.
 * Then a search in breadth from each node of such a component back to itself. */
#include "extras/tables/history/cycles.h"

#include <stdlib.h>

#define STEPS (UINT64_C(100) * 1000 * 1000) /* edges looked at for a shorter cycle */

typedef struct graph {
    const edge *edges; /* by from */
    size_t *first;     /* of each node, and one behind */
    uint32_t nodes;
    uint32_t *part; /* the component of each node, from 1; 0: none yet */
    uint32_t *size; /* of each component */
    uint64_t steps;
} graph;

static int by_from(const void *left, const void *right)
{
    const edge *a = left;
    const edge *b = right;

    return a->from != b->from ? (a->from > b->from) - (a->from < b->from) : (a->to > b->to) - (a->to < b->to);
}

static void index_edges(graph *g, size_t edge_count)
{
    size_t at = 0;

    for (uint32_t node = 0; node <= g->nodes; node++) {
        while (at < edge_count && g->edges[at].from < node) {
            at++;
        }
        g->first[node] = at;
    }
}

/* --- components --- */

typedef struct visit {
    uint32_t order, low; /* order from 1; 0: not visited */
    uint32_t caller;
    size_t next; /* edge */
} visit;

typedef struct tarjan {
    visit *visits;
    uint32_t *open; /* nodes whose component is not known */
    uint32_t open_count, order, parts;
} tarjan;

static void enter(const graph *g, tarjan *t, uint32_t node, uint32_t caller)
{
    t->order++;
    t->visits[node] = (visit){t->order, t->order, caller, g->first[node]};
    t->open[t->open_count++] = node;
}

static void close_part(graph *g, tarjan *t, uint32_t root)
{
    uint32_t node;

    t->parts++;
    do {
        node = t->open[--t->open_count];
        g->part[node] = t->parts;
        g->size[t->parts]++;
    } while (node != root);
}

static void walk(graph *g, tarjan *t, uint32_t root)
{
    uint32_t node = root;

    enter(g, t, root, UINT32_MAX);
    while (node != UINT32_MAX) {
        visit *here = &t->visits[node];

        if (here->next < g->first[node + 1]) {
            uint32_t to = g->edges[here->next++].to;

            if (t->visits[to].order == 0) {
                enter(g, t, to, node);
                node = to;
            } else if (g->part[to] == 0 && t->visits[to].order < here->low) {
                here->low = t->visits[to].order;
            }
            continue;
        }
        if (here->low == here->order) {
            close_part(g, t, node);
        }
        node = here->caller;
        if (node != UINT32_MAX && here->low < t->visits[node].low) {
            t->visits[node].low = here->low;
        }
    }
}

static bool find_parts(graph *g)
{
    tarjan t = {.visits = calloc(g->nodes + 1U, sizeof *t.visits), .open = calloc(g->nodes + 1U, sizeof *t.open)};
    bool good = t.visits != NULL && t.open != NULL;

    for (uint32_t node = 0; good && node < g->nodes; node++) {
        if (t.visits[node].order == 0) {
            walk(g, &t, node);
        }
    }
    free(t.visits);
    free(t.open);
    return good;
}

/* --- the shortest cycle --- */

typedef struct reach {
    uint32_t from; /* the start of the search that came here, + 1 */
    uint32_t depth;
    size_t by; /* edge */
} reach;

static size_t trace_back(const graph *g, const reach *reached, uint32_t start, size_t last, edge *cycle)
{
    size_t count = 0;
    size_t at = last;

    for (;; at = reached[g->edges[at].from].by) {
        cycle[count++] = g->edges[at];
        if (g->edges[at].from == start) {
            break;
        }
    }
    for (size_t i = 0; i < count / 2; i++) {
        edge swapped = cycle[i];

        cycle[i] = cycle[count - 1 - i];
        cycle[count - 1 - i] = swapped;
    }
    return count;
}

/* Edges of the shortest way from start to itself, if it has fewer than `best` (0: any). */
static size_t search_from(graph *g, uint32_t start, reach *reached, uint32_t *queue, size_t best, edge *cycle)
{
    size_t head = 0;
    size_t tail = 0;

    queue[tail++] = start;
    reached[start] = (reach){start + 1, 0, 0};
    while (head < tail && g->steps > 0) {
        uint32_t node = queue[head++];

        if (best > 0 && reached[node].depth + 1 >= best) {
            break;
        }
        for (size_t at = g->first[node]; at < g->first[node + 1] && g->steps > 0; at++, g->steps--) {
            uint32_t to = g->edges[at].to;

            if (to == start) {
                return trace_back(g, reached, start, at, cycle);
            }
            if (g->part[to] == g->part[start] && reached[to].from != start + 1) {
                reached[to] = (reach){start + 1, reached[node].depth + 1, at};
                queue[tail++] = to;
            }
        }
    }
    return 0;
}

static bool find_shortest(graph *g, edge *cycle, size_t *count)
{
    reach *reached = calloc(g->nodes + 1U, sizeof *reached);
    uint32_t *queue = calloc(g->nodes + 1U, sizeof *queue);
    bool good = reached != NULL && queue != NULL;

    *count = 0;
    for (uint32_t node = 0; good && node < g->nodes && *count != 2; node++) {
        if (g->size[g->part[node]] > 1) {
            /* The first search ends with a cycle: there is one through each of these nodes. */
            g->steps = *count == 0 ? UINT64_MAX : g->steps;
            size_t found = search_from(g, node, reached, queue, *count, cycle);

            g->steps = *count == 0 ? STEPS : g->steps;
            *count = found > 0 ? found : *count;
        }
    }
    free(reached);
    free(queue);
    return good;
}

bool cycles_shortest(edge *edges, size_t edge_count, uint32_t nodes, edge *cycle, size_t *count)
{
    graph g = {.edges = edges,
               .first = calloc(nodes + 2U, sizeof *g.first),
               .nodes = nodes,
               .part = calloc(nodes + 1U, sizeof *g.part),
               .size = calloc(nodes + 2U, sizeof *g.size)};
    bool good = g.first != NULL && g.part != NULL && g.size != NULL;

    *count = 0;
    if (good) {
        if (edge_count > 1) {
            qsort(edges, edge_count, sizeof *edges, by_from);
        }
        index_edges(&g, edge_count);
        good = find_parts(&g) && find_shortest(&g, cycle, count);
    }
    free(g.first);
    free(g.part);
    free(g.size);
    return good;
}
