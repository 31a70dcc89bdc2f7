/* Why an event happened before another one. A pure core. */
#ifndef CAIRN_TRACE_PATH_H
#define CAIRN_TRACE_PATH_H

#include "extras/viewers/analysis/edges.h"

/* The chain from a to b with the fewest edges. *path gets a, both ends of each edge, and b; free
 * it. *length is 0: a was not before b. false: no memory. */
bool cairn_past_path(const cairn_past *h, uint64_t a, uint64_t b, uint64_t **path, size_t *length);
/* The edge that leads from a to b in another process, or EDGE_KINDS. */
cairn_edge_kind cairn_past_edge_between(const cairn_past *h, uint64_t a, uint64_t b);

#endif
