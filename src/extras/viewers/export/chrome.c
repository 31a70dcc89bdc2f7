/* The formats that are text. */
#include "extras/viewers/export/chrome.h"

#include <inttypes.h>
#include <stdlib.h>

bool cairn_export_has(const trace_export *e, uint64_t id)
{
    uint64_t clock = e->h->clocks[id];

    return clock >= e->window.from && clock <= e->window.to;
}

uint64_t cairn_export_time(const trace_export *e, uint64_t id)
{
    uint64_t time = cairn_past_event(e->h, id)->time;

    return time > e->h->began ? time - e->h->began : 0;
}

void cairn_export_text(FILE *out, const char *text)
{
    (void)fputc('"', out);
    while (*text != '\0') {
        size_t bytes = cairn_trace_character(text);

        if (bytes == 0) {
            (void)fputc('?', out);
        } else {
            (void)fprintf(out, "%s%.*s", *text == '"' || *text == '\\' ? "\\" : "", (int)bytes, text);
        }
        text += bytes == 0 ? 1 : bytes;
    }
    (void)fputc('"', out);
}

/* "process 2", "consensus c2.1". */
static void name_line(const cairn_trace_line *l, char title[TRACE_NAME_BYTES])
{
    char name[TRACE_LINE_NAME_BYTES];

    cairn_trace_line_name(l, name);
    (void)snprintf(title, TRACE_NAME_BYTES, "%s %s", cairn_trace_role_name(l->role), name);
}

/* ---------------------------------------------------------------- Trace Event Format: Chrome,
 * Perfetto */

#define SLICE_NS 1000 /* an event takes no time; arrows end at what does */

/* When the slice of each event begins: at least 1 ns after the one before it in its line. Events
 * can have the same time, and an arrow finds its slice by the time alone. NULL: no memory. */
static uint64_t *begin_slices(const trace_export *e)
{
    uint64_t *begins = calloc((size_t)e->h->events + 1, sizeof *begins);

    for (uint32_t line = 0; begins != NULL && line < e->h->line_count; line++) {
        uint64_t free_from = 0;

        for (uint64_t id = e->h->first[line]; id < e->h->first[line + 1]; id++) {
            const uint64_t time = cairn_export_time(e, id);

            begins[id] = time > free_from ? time : free_from;
            free_from = begins[id] + 1;
        }
    }
    return begins;
}

/* One end of the arrow `flow`. */
static void put_flow(const trace_export *e, const uint64_t *begins, uint64_t id, uint64_t flow, cairn_edge_kind kind,
                     char phase)
{
    uint64_t time = begins[id];

    (void)fprintf(e->out,
                  ",\n{\"ph\":\"%c\",\"pid\":0,\"tid\":%" PRIu32 ",\"ts\":%" PRIu64 ".%03" PRIu64 ",\"id\":%" PRIu64
                  ",\"cat\":\"%s\",\"name\":\"%s\"%s}",
                  phase, cairn_past_line(e->h, id), time / 1000, time % 1000, flow, cairn_edge_name(kind),
                  cairn_edge_name(kind), phase == 'f' ? ",\"bp\":\"e\"" : "");
}

static void put_slice(const trace_export *e, const uint64_t *begins, uint64_t id)
{
    uint32_t line = cairn_past_line(e->h, id);
    uint64_t time = begins[id];
    uint64_t next = id + 1 < e->h->first[line + 1] ? begins[id + 1] : UINT64_MAX;
    uint64_t length = next - time < SLICE_NS ? next - time : SLICE_NS;
    char name[TRACE_NAME_BYTES];
    char text[TRACE_TEXT_BYTES];

    cairn_trace_name(e->h, id, name);
    cairn_trace_describe(e->set, e->h, id, text);
    (void)fprintf(e->out,
                  ",\n{\"ph\":\"X\",\"pid\":0,\"tid\":%" PRIu32 ",\"ts\":%" PRIu64 ".%03" PRIu64 ",\"dur\":%" PRIu64
                  ".%03" PRIu64 ",\"cat\":\"%s\",\"name\":",
                  line, time / 1000, time % 1000, length / 1000, length % 1000,
                  cairn_trace_kind_name((cairn_trace_kind)cairn_past_event(e->h, id)->kind));
    cairn_export_text(e->out, text);
    (void)fprintf(e->out, ",\"args\":{\"event\":\"%s\",\"clock\":%" PRIu64 "}}", name, e->h->clocks[id]);
}

cairn_status cairn_export_chrome(const trace_export *e, cairn_error *error)
{
    uint64_t *begins = begin_slices(e);
    uint64_t flows = 0;

    if (begins == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "slices of %" PRIu64 " events", e->h->events);
    }
    (void)fputs("{\"displayTimeUnit\":\"ns\",\"traceEvents\":[\n"
                "{\"ph\":\"M\",\"pid\":0,\"name\":\"process_name\",\"args\":{\"name\":\"job\"}}",
                e->out);
    for (uint32_t line = 0; line < e->h->line_count; line++) {
        char name[TRACE_NAME_BYTES];

        name_line(&e->h->lines[line], name);
        (void)fprintf(e->out,
                      ",\n{\"ph\":\"M\",\"pid\":0,\"tid\":%" PRIu32
                      ",\"name\":\"thread_name\",\"args\":{\"name\":\"%s\"}}",
                      line, name);
    }
    for (uint64_t id = 0; id < e->h->events; id++) {
        if (!cairn_export_has(e, id)) {
            continue;
        }
        put_slice(e, begins, id);
        for (cairn_causes c = cairn_causes_of(e->h, cairn_past_line(e->h, id), id); cairn_causes_next(&c);) {
            if (cairn_export_has(e, c.from)) {
                put_flow(e, begins, c.from, ++flows, c.kind, 's');
                put_flow(e, begins, id, flows, c.kind, 'f');
            }
        }
    }
    (void)fputs("\n]}\n", e->out);
    free(begins);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- Graphviz */

/* A process is a row of its events; arrows between rows are the edges of happened-before. */
cairn_status cairn_export_dot(const trace_export *e, cairn_error *error)
{
    (void)error;
    (void)fputs("digraph trace {\n  rankdir=LR; newrank=true;\n  node [shape=box, fontsize=10];\n", e->out);
    for (uint32_t line = 0; line < e->h->line_count; line++) {
        char name[TRACE_NAME_BYTES];
        uint64_t last = TRACE_NOWHERE;

        name_line(&e->h->lines[line], name);
        (void)fprintf(e->out, "  subgraph \"cluster %s\" {\n    label=\"%s\";\n", name, name);
        for (uint64_t id = e->h->first[line]; id < e->h->first[line + 1]; id++) {
            char text[TRACE_TEXT_BYTES];

            if (!cairn_export_has(e, id)) {
                continue;
            }
            cairn_trace_name(e->h, id, name);
            cairn_trace_describe(e->set, e->h, id, text);
            (void)fprintf(e->out, "    e%" PRIu64 " [label=\"%s\", tooltip=", id, name);
            cairn_export_text(e->out, text);
            (void)fputs("];\n", e->out);
            if (last != TRACE_NOWHERE) {
                (void)fprintf(e->out, "    e%" PRIu64 " -> e%" PRIu64 " [weight=10, arrowhead=none];\n", last, id);
            }
            last = id;
        }
        (void)fputs("  }\n", e->out);
    }
    for (uint64_t id = 0; id < e->h->events; id++) {
        const uint32_t line = cairn_past_line(e->h, id);

        for (cairn_causes c = cairn_causes_of(e->h, line, id); cairn_export_has(e, id) && cairn_causes_next(&c);) {
            if (cairn_export_has(e, c.from)) {
                (void)fprintf(e->out, "  e%" PRIu64 " -> e%" PRIu64 " [color=%s, constraint=%s, tooltip=\"%s\"];\n",
                              c.from, id, c.kind == EDGE_MESSAGE ? "blue" : "darkgreen",
                              cairn_past_line(e->h, c.from) == line ? "false" : "true", cairn_edge_name(c.kind));
            }
        }
    }
    (void)fputs("}\n", e->out);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- ShiViz */

/* ShiViz wants vectors whose own entry counts all events of a line without a gap. */
static void put_vector(void *context, uint32_t line, uint64_t id, uint64_t *vector)
{
    const trace_export *e = context;
    char name[TRACE_NAME_BYTES];
    char text[TRACE_TEXT_BYTES];
    const char *between = "";

    if (!cairn_export_has(e, id)) {
        return;
    }
    vector[line]++;
    cairn_trace_name(e->h, id, name);
    cairn_trace_describe(e->set, e->h, id, text);
    (void)fprintf(e->out, "%s %s\n", name, text);
    cairn_trace_line_name(&e->h->lines[line], name);
    (void)fprintf(e->out, "%s {", name);
    for (uint32_t i = 0; i < e->h->line_count; i++) {
        if (vector[i] > 0) {
            cairn_trace_line_name(&e->h->lines[i], name);
            (void)fprintf(e->out, "%s\"%s\":%" PRIu64, between, name, vector[i]);
            between = ", ";
        }
    }
    (void)fputs("}\n", e->out);
}

cairn_status cairn_export_shiviz(const trace_export *e, cairn_error *error)
{
    trace_export context = *e;

    return cairn_past_walk(e->h, e->h->line_count, put_vector, &context)
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_NOMEM, "vectors of %" PRIu64 " events", e->h->events);
}
