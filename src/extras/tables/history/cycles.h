/* A directed graph, and its shortest cycle. */
#ifndef CAIRN_HISTORY_CYCLES_H
#define CAIRN_HISTORY_CYCLES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct edge {
    uint32_t from, to;
    uint32_t key, kind; /* the caller's */
} edge;

/* Sorts the edges. *count: of the edges in `cycle`, which has room for as many as there are nodes,
 * each beginning where the one before it ends; 0: there is no cycle. A graph whose cycles are many
 * is not searched to the end, so a shorter one may exist. false: no memory. */
bool cycles_shortest(edge *edges, size_t edge_count, uint32_t nodes, edge *cycle, size_t *count);

#endif
