/* The events of all ranks, with each receive paired to its send. A pure core: no files, no clocks.
 *
 * A line is what one sequential process did in one incarnation, that is, between two recoveries. A
 * program that goes back to a snapshot begins a new line, whose past is the older line up to where
 * that snapshot was recorded; what the older line did after that is undone. edges.h says what orders
 * the events of different lines.
 *
 * A message is known by its channel, stream and number. Its send is in the incarnation in which it
 * is received, or, when it was in a channel of the snapshot, in the past of that incarnation. */
#ifndef CAIRN_TRACE_PAST_H
#define CAIRN_TRACE_PAST_H

#include "protocols/trace/event.h"

#include <stddef.h>

#define TRACE_NOWHERE UINT64_MAX /* no such event, or nobody knows */

/* The sequential processes within a rank. Only a program rolls back. */
typedef enum cairn_trace_role {
    ROLE_PROGRAM,
    ROLE_CONSENSUS, /* the rank's member of the Paxos group */
    ROLE_CLIENTS    /* requests to the store that the rank serves for clients outside of the job */
} cairn_trace_role;

typedef struct cairn_trace_line {
    cairn_trace_role role;
    uint32_t version; /* of its file */
    uint32_t process, incarnation;
    uint32_t count;    /* processes of the job */
    uint64_t snapshot; /* that it began from; 0: from nothing */
    uint64_t dropped;  /* older events that were overwritten */
    bool cut_off;      /* it was killed: its last events may be missing */
    bool has_tail;     /* ... but they were found (trace/tail.h) */
    uint64_t event_count;
    const cairn_trace_event *events;
    const uint64_t *vectors; /* [event_count][count], or NULL */
    const uint8_t *any;      /* [event_count] 1: this receive took a message of whomever; NULL: none did */
    const uint64_t *after;   /* [event_count] of the consensus: so many events of the program came before */
    const uint32_t *keys;    /* [TRACE_LABELS] equal for equal texts in all lines; NULL: the labels are */
} cairn_trace_line;

/* An event's id is its place in all lines, one behind the other. */
typedef struct cairn_past {
    const cairn_trace_line *lines; /* borrowed; by role, process and incarnation */
    uint32_t line_count;
    uint32_t programs; /* the first lines, of ROLE_PROGRAM */
    uint32_t count;    /* processes, as many as any line has */
    uint64_t events;
    uint64_t began;   /* the time of the first event */
    uint64_t *first;  /* [line_count + 1] id of a line's first event */
    uint64_t *origin; /* [line_count] the event that it continues, or TRACE_NOWHERE */
    uint64_t *alive;  /* [line_count] its events from this id on are undone */
    uint64_t *sender; /* [events] of a receive, and of a message in a recorded channel: its send; of a send: its first
                       * receive; or TRACE_NOWHERE */
    uint64_t *slots;  /* where in `moves` a channel's sends and receives in a line begin */
    uint64_t *moves;  /* sends and receives by line, channel and order */
    uint64_t *marks;  /* records, commits and deaths */
    uint64_t mark_count;
    /* From edges.c. */
    struct cairn_edge *edges;     /* by the event that they lead to */
    uint64_t *causes;             /* the events that they come from */
    struct cairn_source *sources; /* writes first; by key and number */
    size_t edge_count, source_count;
    uint64_t *clocks; /* [events] Lamport clocks, from clocks.c */
} cairn_past;

/* The lines are borrowed until cairn_past_free, which is safe on zeros. false: no memory. */
bool cairn_past_build(cairn_past *h, const cairn_trace_line *lines, uint32_t line_count); /* clocks.c */
/* Its first step, without edges and clocks. */
bool cairn_past_pair(cairn_past *h, const cairn_trace_line *lines, uint32_t line_count);
void cairn_past_free(cairn_past *h);

uint32_t cairn_past_line(const cairn_past *h, uint64_t id);
const cairn_trace_event *cairn_past_event(const cairn_past *h, uint64_t id);
/* The event before it in the life of its process, or TRACE_NOWHERE. */
uint64_t cairn_past_previous(const cairn_past *h, uint64_t id);
/* The line of a program in an incarnation, or UINT32_MAX. */
uint32_t cairn_past_find(const cairn_past *h, uint32_t process, uint32_t incarnation);
/* Its process went back to a snapshot from before this event. */
bool cairn_past_undone(const cairn_past *h, uint64_t id);
/* The process of a line was killed at its end. */
bool cairn_past_killed(const cairn_past *h, uint32_t line);
/* The last event before the newest failure, or TRACE_NOWHERE. If the launcher has ended the other
 * processes too, it is that of the process which ended first. */
uint64_t cairn_past_last_failure(const cairn_past *h);
/* Where a line has this mark of a snapshot, or TRACE_NOWHERE. */
uint64_t cairn_past_mark(const cairn_past *h, uint32_t line, cairn_trace_kind kind, uint64_t snapshot);
/* The send of a message that a line has received from `peer`, or TRACE_NOWHERE. */
uint64_t cairn_past_send(const cairn_past *h, uint32_t line, uint32_t peer, uint32_t stream, uint32_t number);
/* The number of the last message that went to a peer (kind TRACE_SEND) or came from it
 * (TRACE_RECEIVE) before the event `before` of a line. 0: none; TRACE_NOWHERE: nobody knows. */
uint64_t cairn_past_last(const cairn_past *h, uint32_t line, uint64_t before, cairn_trace_kind kind, uint32_t peer,
                         uint32_t stream);

/* The next message from the event `id` on that was sent, not undone, and not received; or
 * TRACE_NOWHERE. */
uint64_t cairn_past_open(const cairn_past *h, uint64_t id);

#endif
