/* A trace in the formats of other tools. Only the command has this, and what it needs of theirs. */
#ifndef CAIRN_CLI_TRACE_EXPORT_H
#define CAIRN_CLI_TRACE_EXPORT_H

#include "extras/viewers/export/draw.h"

typedef struct trace_export {
    const cairn_trace_set *set;
    const cairn_past *h;
    cairn_trace_window window; /* other events are left out, and messages of which one end is */
    FILE *out;                 /* NULL: `path` is a folder to be made */
    const char *path;
    const char *title; /* the folder's name */
} trace_export;

typedef cairn_status export_format(const trace_export *e, cairn_error *error);

export_format cairn_export_chrome, cairn_export_dot, cairn_export_shiviz, cairn_export_otf2;

/* Whether the event is in the window. */
bool cairn_export_has(const trace_export *e, uint64_t id);
/* Nanoseconds since the first event of the trace. */
uint64_t cairn_export_time(const trace_export *e, uint64_t id);
/* A text between quotes, as JSON and C have it. */
void cairn_export_text(FILE *out, const char *text);

#endif
