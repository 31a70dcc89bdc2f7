/* The parts of `cairn trace`: trace.c reads the command line and the trace, and calls one of
 * these. */
#ifndef CAIRN_CLI_TRACE_PARTS_H
#define CAIRN_CLI_TRACE_PARTS_H

#include "extras/viewers/analysis/races.h"
#include "extras/viewers/export/draw.h"

#define CLOCKS_DRAWN 100

typedef struct trace_options {
    uint64_t process; /* UINT64_MAX: all */
    const char *output;
    const char *format;
    bool json, races;
    bool has_from, has_to;
    cairn_trace_window window;
} trace_options;

/* What a command does with the trace of `dir`. Returns the exit status. */
typedef int trace_action(const char *dir, const cairn_trace_set *set, const cairn_past *h, const trace_options *o);

trace_action cairn_trace_cli_check;                        /* check.c */
trace_action cairn_trace_cli_list;                         /* events.c */
trace_action cairn_trace_cli_draw, cairn_trace_cli_export; /* draw.c */
int cairn_trace_cli_why(const cairn_trace_set *set, const cairn_past *h, char *const names[2]);

/* All ranks have a trace, and no event was overwritten. */
bool cairn_trace_cli_is_whole(const cairn_past *h);

#endif
