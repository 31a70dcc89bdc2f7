/* Reading the tail of a trace (trace/tail.h). It is only a help: whatever is wrong with it, the
 * trace is read without it. */
#ifndef CAIRN_TRACE_READ_TAIL_H
#define CAIRN_TRACE_READ_TAIL_H

#include "protocols/trace/packed.h"
#include "protocols/trace/tail.h"

typedef struct cairn_tail_copy {
    cairn_trace_tail head;
    uint64_t bytes;          /* of events that the trace does not have */
    cairn_trace_piece piece; /* the last one, from cairn_tail_until */
} cairn_tail_copy;

/* Copies the bytes that follow the `written` ones of the trace `path` to `to`, which has space for
 * a ring. false: there is no such tail. */
bool cairn_tail_read(cairn_tail_copy *tail, const char *path, uint64_t written, uint64_t piece_bytes, uint8_t *to);
/* The `until` of cairn_trace_unpack for the last piece. */
cairn_trace_piece cairn_tail_until(cairn_tail_copy *tail, const uint8_t *piece);
/* Appends the last receive and the unmatched messages. false: the unpacked events are not those
 * that the tail ends with, or there is no memory. */
bool cairn_tail_finish(const cairn_tail_copy *tail, cairn_trace_unpacked *all, uint32_t processes);

#endif
