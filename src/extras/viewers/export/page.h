/* The diagram as a page for the browser, which has all events and the program that draws them. Its
 * source is in page/. */
#ifndef CAIRN_TRACE_PAGE_H
#define CAIRN_TRACE_PAGE_H

#include "extras/viewers/export/draw.h"

#define TRACE_PAGE_EVENTS 200000000 /* more do not fit into the memory of a browser */

/* For the Content-Security-Policy of a page that shows this one inside: what the browser may take from it, and from the
 * server. */
extern const char cairn_trace_page_sources[];

/* window: what is shown first, or NULL: all. CAIRN_E_INVALID: too many events; CAIRN_E_NOMEM.
 * Errors of `out` are the caller's to see. */
CAIRN_MUST_CHECK cairn_status cairn_trace_draw_page(const cairn_trace_set *set, const cairn_past *h, const char *title,
                                                    const cairn_trace_window *window, FILE *out, cairn_error *error);
/* The same page, which opens on a deadlock. page/deadlock.js has the members of that JSON. */
CAIRN_MUST_CHECK cairn_status cairn_trace_draw_deadlock(const cairn_trace_set *set, const cairn_past *h,
                                                        const char *title, const char *deadlock, FILE *out,
                                                        cairn_error *error);

#endif
