/* Lamport and vector clocks of happened-before (edges.h). A pure core.
 *
 * Ranks keep clocks for their messages only. These are worked out from the whole relation. They
 * equal the recorded ones in a program that does not use the store. */
#ifndef CAIRN_TRACE_CLOCKS_H
#define CAIRN_TRACE_CLOCKS_H

#include "extras/viewers/analysis/edges.h"

/* Whether the event counts in a clock. The others are marks, with the clock of the event before. */
static inline bool cairn_past_ticks(const cairn_trace_line *line, const cairn_trace_event *e)
{
    return cairn_trace_moves_clock(e) || cairn_trace_is_access(e) ||
           (line->role == ROLE_CONSENSUS && e->kind != TRACE_VALUE);
}

/* Gets the greatest entries of the vectors directly before an event, and makes them the event's. */
typedef void cairn_past_visitor(void *context, uint32_t line, uint64_t id, uint64_t *vector);

/* Visits all events by Lamport clock and then by line, which is an order of causes before effects.
 * width: the entries of a vector. false: no memory. */
bool cairn_past_walk(const cairn_past *h, size_t width, cairn_past_visitor *visit, void *context);

/* A vector clock has an entry for the program of each rank, then one for the consensus in each
 * rank, then one for all outside clients. */
size_t cairn_vector_width(const cairn_past *h);
/* The step of a visitor that makes these. */
void cairn_vector_tick(const cairn_past *h, uint32_t line, uint64_t id, uint64_t *vector);
/* The width without the groups of entries at the end that are all 0. */
size_t cairn_vector_used(const cairn_past *h, const uint64_t *vector);

#endif
