/* The formats that are text. */
#include "trace/export/chrome.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

bool cairn_export_has(const trace_export *e, uint64_t id)
{
    uint64_t clock = cairn_past_event(e->h, id)->lamport;

    return clock >= e->window.from && clock <= e->window.to;
}

uint64_t cairn_export_time(const trace_export *e, uint64_t id)
{
    uint64_t time = cairn_past_event(e->h, id)->time;

    return time > e->h->began ? time - e->h->began : 0;
}

void cairn_export_line(const trace_export *e, uint32_t line, char name[TRACE_NAME_BYTES])
{
    const cairn_trace_line *l = &e->h->lines[line];

    (void)snprintf(name, TRACE_NAME_BYTES, l->incarnation == 0 ? "%" PRIu32 : "%" PRIu32 ".%" PRIu32, l->process,
                   l->incarnation);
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

/* The send of a receive, if both are in the window; else TRACE_NOWHERE. */
static uint64_t send_of(const trace_export *e, uint64_t id)
{
    uint64_t send = cairn_past_event(e->h, id)->kind == TRACE_RECEIVE ? e->h->sender[id] : TRACE_NOWHERE;

    return send != TRACE_NOWHERE && cairn_export_has(e, send) ? send : TRACE_NOWHERE;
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

static void put_flow(const trace_export *e, const uint64_t *begins, uint64_t id, uint64_t receive, char phase)
{
    uint64_t time = begins[id];

    (void)fprintf(e->out,
                  ",\n{\"ph\":\"%c\",\"pid\":0,\"tid\":%" PRIu32 ",\"ts\":%" PRIu64 ".%03" PRIu64 ",\"id\":%" PRIu64
                  ",\"cat\":\"message\",\"name\":\"message\"%s}",
                  phase, cairn_past_line(e->h, id), time / 1000, time % 1000, receive,
                  phase == 'f' ? ",\"bp\":\"e\"" : "");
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
    (void)fprintf(e->out, ",\"args\":{\"event\":\"%s\",\"clock\":%" PRIu64 "}}", name,
                  cairn_past_event(e->h, id)->lamport);
}

cairn_status cairn_export_chrome(const trace_export *e, cairn_error *error)
{
    uint64_t *begins = begin_slices(e);

    if (begins == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "slices of %" PRIu64 " events", e->h->events);
    }
    (void)fputs("{\"displayTimeUnit\":\"ns\",\"traceEvents\":[\n"
                "{\"ph\":\"M\",\"pid\":0,\"name\":\"process_name\",\"args\":{\"name\":\"job\"}}",
                e->out);
    for (uint32_t line = 0; line < e->h->line_count; line++) {
        char name[TRACE_NAME_BYTES];

        cairn_export_line(e, line, name);
        (void)fprintf(e->out,
                      ",\n{\"ph\":\"M\",\"pid\":0,\"tid\":%" PRIu32
                      ",\"name\":\"thread_name\",\"args\":{\"name\":\"process %s\"}}",
                      line, name);
    }
    for (uint64_t id = 0; id < e->h->events; id++) {
        uint64_t send;

        if (!cairn_export_has(e, id)) {
            continue;
        }
        put_slice(e, begins, id);
        send = send_of(e, id);
        if (send != TRACE_NOWHERE) {
            put_flow(e, begins, send, id, 's');
            put_flow(e, begins, id, id, 'f');
        }
    }
    (void)fputs("\n]}\n", e->out);
    free(begins);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- Graphviz */

/* A process is a row of its events; arrows between rows are messages. */
cairn_status cairn_export_dot(const trace_export *e, cairn_error *error)
{
    (void)error;
    (void)fputs("digraph trace {\n  rankdir=LR; newrank=true;\n  node [shape=box, fontsize=10];\n", e->out);
    for (uint32_t line = 0; line < e->h->line_count; line++) {
        char name[TRACE_NAME_BYTES];
        uint64_t last = TRACE_NOWHERE;

        cairn_export_line(e, line, name);
        (void)fprintf(e->out, "  subgraph \"cluster %s\" {\n    label=\"process %s\";\n", name, name);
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
        uint64_t send = cairn_export_has(e, id) ? send_of(e, id) : TRACE_NOWHERE;

        if (send != TRACE_NOWHERE) {
            (void)fprintf(e->out, "  e%" PRIu64 " -> e%" PRIu64 " [color=blue, constraint=%s];\n", send, id,
                          cairn_past_line(e->h, send) == cairn_past_line(e->h, id) ? "false" : "true");
        }
    }
    (void)fputs("}\n", e->out);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- ShiViz */

/* ShiViz wants vectors whose own entry counts all events of a line without a gap. So they are
 * worked out here, and a trace needs none: each event once those before it are done. */
typedef struct counting {
    const trace_export *e;
    uint32_t **vectors; /* [events] of sends and records, when they are done */
    uint32_t *now;      /* [lines][lines] */
    uint64_t *next;     /* [lines] */
} counting;

/* What was before an event besides the one before it in the line; TRACE_NOWHERE: nothing else. */
static uint64_t other_before(const trace_export *e, uint32_t line, uint64_t id)
{
    uint64_t origin = id == e->h->first[line] ? e->h->origin[line] : TRACE_NOWHERE;

    return origin != TRACE_NOWHERE && cairn_export_has(e, origin) ? origin : send_of(e, id);
}

/* false: no memory. */
static bool count_event(counting *c, uint32_t line, uint64_t id, uint64_t before)
{
    uint32_t lines = c->e->h->line_count;
    uint32_t *now = c->now + (size_t)line * lines;
    uint8_t kind = cairn_past_event(c->e->h, id)->kind;
    char name[TRACE_NAME_BYTES];
    char text[TRACE_TEXT_BYTES];
    const char *between = "";

    for (uint32_t i = 0; i < lines && before != TRACE_NOWHERE; i++) {
        now[i] = c->vectors[before][i] > now[i] ? c->vectors[before][i] : now[i];
    }
    now[line]++;
    cairn_trace_name(c->e->h, id, name);
    cairn_trace_describe(c->e->set, c->e->h, id, text);
    (void)fprintf(c->e->out, "%s %s\n", name, text);
    cairn_export_line(c->e, line, name);
    (void)fprintf(c->e->out, "%s {", name);
    for (uint32_t i = 0; i < lines; i++) {
        if (now[i] > 0) {
            cairn_export_line(c->e, i, name);
            (void)fprintf(c->e->out, "%s\"%s\":%" PRIu32, between, name, now[i]);
            between = ", ";
        }
    }
    (void)fputs("}\n", c->e->out);
    if (kind == TRACE_SEND || kind == TRACE_RECORD) {
        c->vectors[id] = malloc(lines * sizeof *now);
        if (c->vectors[id] == NULL) {
            return false;
        }
        memcpy(c->vectors[id], now, lines * sizeof *now);
    }
    return true;
}

/* All of a line that can be done now. *done: some was. */
static bool count_line(counting *c, uint32_t line, bool *done)
{
    const cairn_past *h = c->e->h;

    for (; c->next[line] < h->first[line + 1]; c->next[line]++) {
        uint64_t id = c->next[line];
        uint64_t before = other_before(c->e, line, id);

        if (!cairn_export_has(c->e, id)) {
            continue;
        }
        if (before != TRACE_NOWHERE && c->vectors[before] == NULL) {
            return true;
        }
        if (!count_event(c, line, id, before)) {
            return false;
        }
        *done = true;
    }
    return true;
}

cairn_status cairn_export_shiviz(const trace_export *e, cairn_error *error)
{
    const cairn_past *h = e->h;
    size_t lines = h->line_count;
    counting c = {.e = e,
                  .vectors = calloc((size_t)h->events + 1, sizeof *c.vectors),
                  .now = calloc(lines * lines + 1, sizeof *c.now),
                  .next = calloc(lines + 1, sizeof *c.next)};
    bool good = c.vectors != NULL && c.now != NULL && c.next != NULL;
    bool done = true;

    if (good) {
        memcpy(c.next, h->first, lines * sizeof *c.next);
    }
    while (good && done) {
        done = false;
        for (uint32_t line = 0; line < h->line_count && good; line++) {
            good = count_line(&c, line, &done);
        }
    }
    for (uint64_t id = 0; c.vectors != NULL && id < h->events; id++) {
        free(c.vectors[id]);
    }
    free(c.vectors);
    free(c.now);
    free(c.next);
    return good ? CAIRN_OK
                : cairn_fail(error, CAIRN_E_NOMEM, "vectors of %" PRIu64 " events; --from and --to choose fewer",
                             h->events);
}
