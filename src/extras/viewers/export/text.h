/* Events in words. An event is called PROCESS:NUMBER, as 2:17 for the 17th of process 2; after a
 * recovery PROCESS.INCARNATION:NUMBER, as 2.1:17. Those of the rank's consensus begin with c, as
 * c2:17, and those of its outside clients with k. */
#ifndef CAIRN_TRACE_TEXT_H
#define CAIRN_TRACE_TEXT_H

#include "extras/viewers/analysis/check.h"
#include "extras/viewers/analysis/clocks.h"
#include "extras/viewers/read/read.h"

#define TRACE_LINE_NAME_BYTES 24
#define TRACE_NAME_BYTES      48
#define TRACE_TEXT_BYTES      160

/* "2", "2.1", "c2". */
void cairn_trace_line_name(const cairn_trace_line *l, char name[TRACE_LINE_NAME_BYTES]);
/* "process", "consensus", "clients". */
const char *cairn_trace_role_name(cairn_trace_role role);
/* Of a Paxos message: "prepare", "promise", "accept", "accepted". */
const char *cairn_trace_phase_name(const cairn_trace_event *e);
void cairn_trace_name(const cairn_past *h, uint64_t id, char name[TRACE_NAME_BYTES]);
/* The event of this name: false, and `why` says what is wrong with it. */
bool cairn_trace_named(const cairn_past *h, const char *name, uint64_t *id, char why[TRACE_TEXT_BYTES]);
/* "sends message 7 to 1". */
void cairn_trace_describe(const cairn_trace_set *set, const cairn_past *h, uint64_t id, char text[TRACE_TEXT_BYTES]);
/* "FIFO: message 8 of this channel is due": what is wrong with the event v->at. */
void cairn_trace_blame(const cairn_past *h, const cairn_violation *v, char text[2 * TRACE_TEXT_BYTES]);

/* How many bytes the UTF-8 character takes; 0: it is none, or one that controls something. */
size_t cairn_trace_character(const char *text);

#endif
