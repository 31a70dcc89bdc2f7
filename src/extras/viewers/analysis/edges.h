/* Happened-before. A pure core, and the only place that says what orders two events.
 *
 * The relation is the transitive closure of the order within each line (past.h) and of the edges
 * below. Every command reads the edges through cairn_causes.
 *
 * No edge leads from the consensus to a program. Every write passes through the leader, so Paxos
 * messages would order nearly all writes, though no program can rely on that order, and would hide
 * their races. What a program learns through the store is EDGE_VALUE, EDGE_LOCK and EDGE_BARRIER. */
#ifndef CAIRN_TRACE_EDGES_H
#define CAIRN_TRACE_EDGES_H

#include "extras/viewers/analysis/past.h"

/* The first ones are the most doubtful: the trace has an access when its response came, which for an
 * asynchronous request may be after its effects. Such an edge is dropped if it closes a cycle. */
typedef enum cairn_edge_kind {
    EDGE_VALUE,    /* a write, and a read or a conditional write that found its value */
    EDGE_CLIENT,   /* two successive requests of outside clients, which count as one process */
    EDGE_LOCK,     /* a release of a lock or a permit, and the next grant */
    EDGE_BARRIER,  /* each arrival at a barrier, and each departure */
    EDGE_CHOSEN,   /* a member knows that a slot is chosen, and another one learns it from that */
    EDGE_PAXOS,    /* a prepare, promise, accept or accepted message */
    EDGE_RANK,     /* an event of a program, and the next one of the consensus in the same rank */
    EDGE_MESSAGE,  /* a send and its receive */
    EDGE_RECOVERY, /* a line's origin and its first event */
    EDGE_KINDS
} cairn_edge_kind;

/* Edges to one event. Messages and recoveries are not stored so: the past has them already. */
typedef struct cairn_edge {
    uint64_t to;
    uint64_t first; /* of cairn_past.causes */
    uint32_t count; /* 0: dropped */
    cairn_edge_kind kind;
} cairn_edge;

/* An event of the store that others can follow: a write, a release, or an arrival at a barrier. */
typedef struct cairn_source {
    uint64_t id;
    uint32_t key, number;
    bool write;
} cairn_source;

/* Finds the edges of a past whose messages are paired. false: no memory. */
bool cairn_past_find_edges(cairn_past *h);

/* The number that all lines have for the key, lock or barrier of an access. */
uint32_t cairn_past_key(const cairn_past *h, uint32_t line, const cairn_trace_event *e);
/* The first write to a key with a higher revision, or NULL. */
const cairn_source *cairn_past_next_write(const cairn_past *h, uint32_t key, uint32_t revision);
/* "message", "lock" ... */
const char *cairn_edge_name(cairn_edge_kind kind);

/* The events directly before one, except its predecessor in the line:
 *
 *     for (cairn_causes c = cairn_causes_of(h, line, id); cairn_causes_next(&c);) ... c.from ... */
typedef struct cairn_causes {
    uint64_t from;
    cairn_edge_kind kind;
    size_t edge; /* of cairn_past.edges, if the kind is stored there */
    /* Private. */
    const cairn_past *h;
    uint32_t line, taken;
    uint64_t id, origin, send;
} cairn_causes;

size_t cairn_past_first_edge(const cairn_past *h, uint64_t id); /* to this event or a later one */
bool cairn_causes_next_stored(cairn_causes *c);

static inline cairn_causes cairn_causes_of(const cairn_past *h, uint32_t line, uint64_t id)
{
    const cairn_trace_event *e = &h->lines[line].events[id - h->first[line]];
    const bool has_edges = line >= h->programs || cairn_trace_is_access(e);

    return (cairn_causes){.edge = has_edges ? cairn_past_first_edge(h, id) : h->edge_count,
                          .h = h,
                          .line = line,
                          .id = id,
                          .origin = id == h->first[line] ? h->origin[line] : TRACE_NOWHERE,
                          .send = e->kind == TRACE_RECEIVE ? h->sender[id] : TRACE_NOWHERE};
}

static inline bool cairn_causes_next(cairn_causes *c)
{
    if (c->origin != TRACE_NOWHERE) {
        c->from = c->origin;
        c->kind = EDGE_RECOVERY;
        c->origin = TRACE_NOWHERE;
        return true;
    }
    if (c->send != TRACE_NOWHERE) {
        c->from = c->send;
        c->kind = EDGE_MESSAGE;
        c->send = TRACE_NOWHERE;
        return true;
    }
    return c->edge < c->h->edge_count && cairn_causes_next_stored(c);
}

#endif
