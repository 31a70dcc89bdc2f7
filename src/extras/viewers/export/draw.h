/* The space-time diagram of a trace as an SVG: a line a process, time to the right, a dot an event,
 * an arrow an edge of happened-before.
 *
 * What happens after a recovery is drawn below, in lines that begin where the snapshot was
 * recorded: logical time went back to that, too. The clock's values that no event has take no
 * room. */
#ifndef CAIRN_TRACE_DRAW_H
#define CAIRN_TRACE_DRAW_H

#include "extras/viewers/export/text.h"

#include <stdio.h>

typedef struct cairn_trace_window {
    uint64_t from, to; /* Lamport clocks, both included */
} cairn_trace_window;

cairn_trace_window cairn_trace_window_all(const cairn_past *h);
/* `most` clocks: those around the newest failure, or else the last ones. *whole: these are all. */
cairn_trace_window cairn_trace_window_default(const cairn_past *h, uint64_t most, bool *whole);

/* CAIRN_E_NOT_FOUND: nothing happened there that an SVG shows. */
CAIRN_MUST_CHECK cairn_status cairn_trace_find_drawn(const cairn_past *h, cairn_trace_window window,
                                                     cairn_error *error);
/* CAIRN_E_NOT_FOUND: nothing happened there. CAIRN_E_NOMEM. Errors of `out` are the caller's to
 * see. */
CAIRN_MUST_CHECK cairn_status cairn_trace_draw(const cairn_trace_set *set, const cairn_past *h,
                                               cairn_trace_window window, FILE *out, cairn_error *error);

#endif
