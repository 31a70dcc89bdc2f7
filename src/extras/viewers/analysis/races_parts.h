/* What the files of races share: the past of each event that a race may end with. */
#ifndef CAIRN_TRACE_RACES_PARTS_H
#define CAIRN_TRACE_RACES_PARTS_H

#include "extras/viewers/analysis/clocks.h"
#include "extras/viewers/analysis/races.h"

/* A vector has an entry for each rank, and one for each line of clients. That is 1 + the id of its
 * newest event in the past that a race may begin with. These are few, so most vectors are equal. */
typedef struct race_search {
    const cairn_past *h;
    bool all; /* receives and reads, too */
    cairn_races *races;
    cairn_race_told *tell;
    void *context;
    uint32_t first_client; /* line */
    size_t width;
    uint64_t *vectors; /* [][width] */
    size_t vector_count, vector_capacity;
    uint32_t *vector_of; /* [events] of a write or a send */
    uint32_t *newest;    /* [line_count] 1 + the line's last one of `vectors`; 0: none */
    bool has_failed;
} race_search;

static inline size_t race_entry(const race_search *r, uint32_t line)
{
    return line < r->first_client ? r->h->lines[line].process : r->h->count + (line - r->first_client);
}

/* Whether a happened before b. a: a write, a read, or a receive from any source; b: a write, or a
 * send; not of a later incarnation than a. */
static inline bool race_is_before(const race_search *r, uint64_t a, uint64_t b)
{
    return r->vectors[(r->vector_of[b] * r->width) + race_entry(r, cairn_past_line(r->h, a))] > a;
}

/* races_matches.c: the receives of an MPI program. false: no memory. */
bool cairn_races_judge_matches(const race_search *r, uint32_t line);

#endif
