#include "extras/viewers/export/draw.h"

#include <inttypes.h>
#include <stdlib.h>

#define LEFT   84.0 /* names of processes */
#define TOP    22.0
#define COLUMN 18.0
#define ROW    46.0
#define BLOCK  20.0 /* between two incarnations */
#define BESIDE 0.45 /* of a column: marks behind the event whose clock they carry */
#define AXIS   5    /* columns between two clocks that are written */

typedef struct drawing {
    const cairn_trace_set *set;
    const cairn_past *h;
    FILE *out;
    uint64_t *clocks; /* that events in the window have, in order: the columns */
    size_t columns;
    uint64_t *first, *last; /* [line_count] of each line, the ids in the window; first is TRACE_NOWHERE: none are */
    double *y;              /* [line_count] */
    double bottom;
    bool *kept; /* [events] a send whose message is in the channel state of a snapshot */
    bool cuts, channels, kills, paxos, store;
} drawing;

/* ---------------------------------------------------------------- places */

static bool ticks(const cairn_past *h, uint64_t id)
{
    return cairn_past_ticks(&h->lines[cairn_past_line(h, id)], cairn_past_event(h, id));
}

static bool is_drawn(const cairn_trace_line *l, const cairn_trace_event *e)
{
    return cairn_past_ticks(l, e) || e->kind == TRACE_RECORD || e->kind == TRACE_RECOVERY;
}

static size_t column_of(const drawing *d, uint64_t clock)
{
    size_t low = 0;
    size_t high = d->columns;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (d->clocks[middle] < clock) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static double x_of(const drawing *d, uint64_t id)
{
    return LEFT + COLUMN * ((double)column_of(d, d->h->clocks[id]) + (ticks(d->h, id) ? 0.5 : 0.5 + BESIDE));
}

static double y_of(const drawing *d, uint64_t id)
{
    return d->y[cairn_past_line(d->h, id)];
}

static bool is_seen(const drawing *d, uint64_t id)
{
    uint32_t line = id == TRACE_NOWHERE ? 0 : cairn_past_line(d->h, id);

    return id != TRACE_NOWHERE && d->first[line] != TRACE_NOWHERE && id >= d->first[line] && id <= d->last[line];
}

static int compare_clocks(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a;
    uint64_t y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static bool find_columns(drawing *d, cairn_trace_window window)
{
    size_t count = 0;

    d->clocks = malloc((size_t)(d->h->events + 1) * sizeof *d->clocks);
    d->first = malloc((size_t)(d->h->line_count + 1) * sizeof *d->first);
    d->last = malloc((size_t)(d->h->line_count + 1) * sizeof *d->last);
    if (d->clocks == NULL || d->first == NULL || d->last == NULL) {
        return false;
    }
    for (uint32_t line = 0; line < d->h->line_count; line++) {
        const cairn_trace_line *l = &d->h->lines[line];

        d->first[line] = TRACE_NOWHERE;
        for (uint64_t i = 0; i < l->event_count; i++) {
            const uint64_t clock = d->h->clocks[d->h->first[line] + i];

            if (is_drawn(l, &l->events[i]) && clock >= window.from && clock <= window.to) {
                d->clocks[count++] = clock;
                d->last[line] = d->h->first[line] + i;
                d->first[line] = d->first[line] == TRACE_NOWHERE ? d->last[line] : d->first[line];
            }
        }
    }
    qsort(d->clocks, count, sizeof *d->clocks, compare_clocks);
    for (size_t i = 0; i < count; i++) {
        if (d->columns == 0 || d->clocks[d->columns - 1] != d->clocks[i]) {
            d->clocks[d->columns++] = d->clocks[i];
        }
    }
    return true;
}

/* By incarnation, then by role and process. */
static bool find_rows(drawing *d)
{
    const cairn_past *h = d->h;
    double y = TOP + ROW / 2;
    int64_t done = -1; /* incarnations up to this one have their rows */

    d->y = calloc((size_t)h->line_count + 1, sizeof *d->y);
    for (;;) {
        int64_t next = INT64_MAX;

        for (uint32_t line = 0; line < h->line_count; line++) {
            int64_t incarnation = h->lines[line].incarnation;

            if (d->first[line] != TRACE_NOWHERE && incarnation > done && incarnation < next) {
                next = incarnation;
            }
        }
        if (next == INT64_MAX || d->y == NULL) {
            d->bottom = y - ROW / 2;
            return d->y != NULL;
        }
        y += done >= 0 ? BLOCK : 0.0;
        for (uint32_t line = 0; line < h->line_count; line++) {
            if (d->first[line] != TRACE_NOWHERE && h->lines[line].incarnation == next) {
                d->y[line] = y;
                y += ROW;
            }
        }
        done = next;
    }
}

/* ---------------------------------------------------------------- texts */

static void put_text(FILE *out, const char *text)
{
    while (*text != '\0') {
        size_t bytes = cairn_trace_character(text);

        if (bytes == 0) {
            (void)fputc('?', out);
            text++;
            continue;
        }
        switch (*text) {
        case '<':
            (void)fputs("&lt;", out);
            break;
        case '>':
            (void)fputs("&gt;", out);
            break;
        case '&':
            (void)fputs("&amp;", out);
            break;
        default:
            (void)fwrite(text, 1, bytes, out);
            break;
        }
        text += bytes;
    }
}

/* What a reader sees who points at it. */
static void put_title(const drawing *d, uint64_t id)
{
    char name[TRACE_NAME_BYTES];
    char text[TRACE_TEXT_BYTES];

    cairn_trace_name(d->h, id, name);
    cairn_trace_describe(d->set, d->h, id, text);
    (void)fprintf(d->out, "<title>%s ", name);
    put_text(d->out, text);
    (void)fprintf(d->out, ", clock %" PRIu64 "</title>", d->h->clocks[id]);
}

/* ---------------------------------------------------------------- lines */

/* Nothing that is drawn is before what is seen of it. A new launch begins with other marks. */
static bool is_whole_before(const drawing *d, uint32_t line)
{
    const cairn_trace_event *events = d->h->lines[line].events;
    uint64_t i = d->first[line] - d->h->first[line];

    while (i > 0 && !is_drawn(&d->h->lines[line], &events[i - 1])) {
        i--;
    }
    return i == 0;
}

static void draw_line(drawing *d, uint32_t line)
{
    const cairn_trace_line *l = &d->h->lines[line];
    bool begins = is_whole_before(d, line);
    bool ends = d->h->clocks[d->last[line]] == d->h->clocks[d->h->first[line + 1] - 1];
    double from = begins ? x_of(d, d->first[line]) - COLUMN * 0.5 : LEFT;
    double to = ends ? x_of(d, d->last[line]) + COLUMN * 0.6 : LEFT + COLUMN * (double)d->columns;
    double y = d->y[line];
    uint64_t origin = d->h->origin[line];

    if (begins && is_seen(d, origin)) {
        from = x_of(d, origin);
        (void)fprintf(d->out, "<path class=\"back\" d=\"M%.1f %.1fV%.1f\"/>\n", from, y_of(d, origin), y);
    }
    (void)fprintf(d->out, "<text class=\"process\" x=\"%.1f\" y=\"%.1f\">%s %" PRIu32 "</text>\n", LEFT - 10, y + 4,
                  l->incarnation > 0 && l->role == ROLE_PROGRAM ? "again" : cairn_trace_role_name(l->role), l->process);
    (void)fprintf(d->out, "<path class=\"line\" d=\"M%.1f %.1fH%.1f\"/>\n", from, y, to);
    if (ends && cairn_past_killed(d->h, line)) {
        d->kills = true;
        (void)fprintf(d->out,
                      "<path class=\"kill\" d=\"M%.1f %.1fl10 10m0 -10l-10 10\"><title>process %" PRIu32
                      " was killed</title></path>\n",
                      to - 5, y - 5, l->process);
    }
}

/* ---------------------------------------------------------------- messages */

static void draw_message(drawing *d, uint64_t send, uint64_t receive)
{
    double from = x_of(d, send);
    double to = x_of(d, receive);
    bool kept = d->kept[send];

    d->channels = d->channels || kept;
    (void)fprintf(d->out, "<path class=\"%s%s\" marker-end=\"url(#%s)\" d=\"M%.1f %.1f", kept ? "kept" : "message",
                  cairn_past_undone(d->h, receive) ? " undone" : "", kept ? "tip-kept" : "tip", from, y_of(d, send));
    if (cairn_past_line(d->h, send) == cairn_past_line(d->h, receive)) { /* to itself: over its line */
        (void)fprintf(d->out, "Q%.1f %.1f ", (from + to) / 2, y_of(d, send) - ROW * 0.45);
    } else {
        (void)fputc('L', d->out);
    }
    (void)fprintf(d->out, "%.1f %.1f\">", to, y_of(d, receive));
    put_title(d, receive);
    (void)fputs("</path>\n", d->out);
}

/* A message that did not arrive, as far as the trace goes. */
static void draw_open(drawing *d, uint64_t send)
{
    uint32_t line = cairn_past_line(d->h, send);
    uint32_t to = cairn_past_find(d->h, cairn_past_event(d->h, send)->peer, d->h->lines[line].incarnation);

    if (to == UINT32_MAX || d->first[to] == TRACE_NOWHERE || to == line) {
        return;
    }
    (void)fprintf(d->out, "<path class=\"open\" d=\"M%.1f %.1fl%.1f %.1f\">", x_of(d, send), d->y[line], COLUMN * 0.4,
                  (d->y[to] - d->y[line]) * 0.4);
    put_title(d, send);
    (void)fputs("</path>\n", d->out);
}

/* The other edges that lead to an event. Of those of a barrier only the one from the last arrival. */
static void draw_edges(drawing *d, uint32_t line, uint64_t id)
{
    cairn_causes last = {.from = TRACE_NOWHERE};

    for (cairn_causes c = cairn_causes_of(d->h, line, id); cairn_causes_next(&c);) {
        if (c.kind <= EDGE_PAXOS && c.kind != EDGE_CLIENT && is_seen(d, c.from) &&
            (last.from == TRACE_NOWHERE || d->h->clocks[c.from] > d->h->clocks[last.from])) {
            last = c;
        }
    }
    if (last.from == TRACE_NOWHERE) {
        return;
    }
    const bool is_paxos = last.kind == EDGE_PAXOS || last.kind == EDGE_CHOSEN;

    d->paxos = d->paxos || is_paxos;
    d->store = d->store || !is_paxos;
    (void)fprintf(d->out, "<path class=\"%s%s\" marker-end=\"url(#tip-%s)\" d=\"M%.1f %.1fL%.1f %.1f\">",
                  is_paxos ? "paxos" : "store", last.kind == EDGE_CHOSEN ? " learned" : "",
                  is_paxos ? "paxos" : "store", x_of(d, last.from), y_of(d, last.from), x_of(d, id), d->y[line]);
    put_title(d, id);
    (void)fputs("</path>\n", d->out);
}

static void draw_messages(drawing *d)
{
    for (uint32_t line = 0; line < d->h->line_count; line++) {
        for (uint64_t id = d->first[line]; id != TRACE_NOWHERE && id <= d->last[line]; id++) {
            const cairn_trace_event *e = cairn_past_event(d->h, id);
            uint64_t other = d->h->sender[id];

            if (e->kind == TRACE_RECEIVE && is_seen(d, other)) {
                draw_message(d, other, id);
            } else if (e->kind == TRACE_SEND && other == TRACE_NOWHERE) {
                draw_open(d, id);
            }
            draw_edges(d, line, id);
        }
    }
}

/* ---------------------------------------------------------------- cuts and dots */

/* Of a snapshot that was committed, from the first process down. */
static void draw_cut(drawing *d, uint32_t incarnation, uint64_t snapshot)
{
    const cairn_past *h = d->h;
    bool committed = false;
    uint32_t points = 0;

    for (uint32_t line = 0; line < h->line_count; line++) {
        committed = committed || (h->lines[line].incarnation == incarnation &&
                                  cairn_past_mark(h, line, TRACE_COMMIT, snapshot) != TRACE_NOWHERE);
    }
    for (uint32_t line = 0; line < h->line_count && committed; line++) {
        uint64_t record = h->lines[line].incarnation != incarnation ? TRACE_NOWHERE
                                                                    : cairn_past_mark(h, line, TRACE_RECORD, snapshot);

        if (!is_seen(d, record)) {
            continue;
        }
        if (points++ == 0) {
            (void)fprintf(d->out,
                          "<text class=\"cut-name\" x=\"%.1f\" y=\"%.1f\">snapshot %" PRIu64
                          "</text>\n<path class=\"cut\" d=\"M%.1f %.1f",
                          x_of(d, record), d->y[line] - ROW * 0.5 + 2, snapshot, x_of(d, record),
                          d->y[line] - ROW * 0.4);
        }
        (void)fprintf(d->out, "L%.1f %.1f", x_of(d, record), d->y[line]);
    }
    if (points > 0) {
        (void)fprintf(d->out, "v%.1f\"/>\n", ROW * 0.4);
        d->cuts = true;
    }
}

static void draw_cuts(drawing *d)
{
    const cairn_past *h = d->h;

    for (uint64_t i = 0; i < h->mark_count; i++) {
        const cairn_trace_event *e = cairn_past_event(h, h->marks[i]);
        uint32_t line = cairn_past_line(h, h->marks[i]);

        if (e->kind == TRACE_RECORD && h->lines[line].process == 0 && is_seen(d, h->marks[i])) {
            draw_cut(d, h->lines[line].incarnation, e->number);
        }
    }
}

/* What is written at the dot of the event i, or "". A message to several members has one label. */
static const char *label_of(const drawing *d, uint32_t line, uint64_t i, char text[TRACE_TEXT_BYTES])
{
    const cairn_trace_event *e = &d->h->lines[line].events[i];
    const bool is_repeated = i > 0 && e[-1].kind == e->kind && e[-1].stream == e->stream && e[-1].number == e->number;

    if (e->kind == TRACE_LOCAL) {
        return d->set->labels[line][e->number];
    }
    if (cairn_trace_is_access(e)) {
        return cairn_trace_kind_name(e->kind);
    }
    if ((e->kind != TRACE_PAXOS_SEND || is_repeated) && e->kind != TRACE_CHOSEN) {
        return "";
    }
    (void)snprintf(text, TRACE_TEXT_BYTES, "%s %" PRIu32,
                   e->kind == TRACE_CHOSEN ? "chosen" : cairn_trace_phase_name(e), e->number);
    return text;
}

static void draw_dots(drawing *d, uint32_t line)
{
    for (uint64_t id = d->first[line]; id != TRACE_NOWHERE && id <= d->last[line]; id++) {
        char text[TRACE_TEXT_BYTES];
        const char *label = label_of(d, line, id - d->h->first[line], text);

        if (!ticks(d->h, id)) {
            continue;
        }
        (void)fprintf(d->out, "<circle%s cx=\"%.1f\" cy=\"%.1f\" r=\"3\">",
                      cairn_past_undone(d->h, id) ? " class=\"undone\"" : "", x_of(d, id), d->y[line]);
        put_title(d, id);
        (void)fputs("</circle>\n", d->out);
        if (label[0] != '\0') {
            (void)fprintf(d->out, "<text class=\"label\" transform=\"translate(%.1f %.1f)rotate(-30)\">",
                          x_of(d, id) + 2, d->y[line] - 6);
            put_text(d->out, label);
            (void)fputs("</text>\n", d->out);
        }
    }
}

/* ---------------------------------------------------------------- the whole */

static const char style[] =
    "<style>text{font:11px sans-serif;fill:#222}.process{text-anchor:end}.label{font-size:9px}"
    ".axis{font-size:9px;text-anchor:middle;fill:#666}.cut-name{font-size:9px;text-anchor:middle;fill:#1f6fb4}"
    "path{fill:none}.line{stroke:#222;stroke-width:1.2}.message{stroke:#555}.kept{stroke:#d9730d;stroke-width:1.6}"
    ".open{stroke:#999;stroke-dasharray:2 2}.cut{stroke:#1f6fb4;stroke-width:1.6;stroke-dasharray:6 3}"
    ".back{stroke:#222;stroke-dasharray:1 3}.kill{stroke:#c00;stroke-width:2.4}circle{fill:#222}"
    ".paxos{stroke:#7a3fb0}.learned{stroke-dasharray:2 2}.store{stroke:#1a8049}"
    ".undone{opacity:.35}</style>\n"
    "<defs><marker id=\"tip\" viewBox=\"0 0 8 8\" refX=\"11\" refY=\"4\" markerWidth=\"7\" markerHeight=\"7\" "
    "orient=\"auto\"><path d=\"M0 1L8 4L0 7z\" style=\"fill:#555\"/></marker>"
    "<marker id=\"tip-kept\" viewBox=\"0 0 8 8\" refX=\"10\" refY=\"4\" markerWidth=\"5\" markerHeight=\"5\" "
    "orient=\"auto\"><path d=\"M0 1L8 4L0 7z\" style=\"fill:#d9730d\"/></marker>"
    "<marker id=\"tip-paxos\" viewBox=\"0 0 8 8\" refX=\"11\" refY=\"4\" markerWidth=\"7\" markerHeight=\"7\" "
    "orient=\"auto\"><path d=\"M0 1L8 4L0 7z\" style=\"fill:#7a3fb0\"/></marker>"
    "<marker id=\"tip-store\" viewBox=\"0 0 8 8\" refX=\"11\" refY=\"4\" markerWidth=\"7\" markerHeight=\"7\" "
    "orient=\"auto\"><path d=\"M0 1L8 4L0 7z\" style=\"fill:#1a8049\"/></marker></defs>\n";

static void draw_axis(const drawing *d)
{
    (void)fprintf(d->out, "<text class=\"process\" x=\"%.1f\" y=\"%.1f\">clock</text>\n", LEFT - 10, d->bottom + 14);
    for (size_t i = 0; i < d->columns; i += AXIS) {
        (void)fprintf(d->out, "<text class=\"axis\" x=\"%.1f\" y=\"%.1f\">%" PRIu64 "</text>\n",
                      LEFT + COLUMN * ((double)i + 0.5), d->bottom + 14, d->clocks[i]);
    }
}

static void draw_legend(const drawing *d)
{
    if (d->cuts || d->channels || d->kills || d->paxos || d->store) {
        (void)fprintf(d->out, "<text class=\"label\" x=\"10\" y=\"%.1f\">%s%s%s%s%s</text>\n", d->bottom + 32,
                      d->cuts ? "Blue: a snapshot's cut. " : "", d->channels ? "Orange: messages that cross one. " : "",
                      d->paxos ? "Purple: Paxos. " : "", d->store ? "Green: locks, barriers and values. " : "",
                      d->kills ? "Cross: a process was killed; pale: what was undone." : "");
    }
}

static void draw(drawing *d)
{
    double width = LEFT + COLUMN * ((double)d->columns + 1.5);
    double height = d->bottom + 40;

    width = width < 420 ? 420 : width; /* the legend */
    (void)fprintf(d->out,
                  "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%.0f\" height=\"%.0f\" viewBox=\"0 0 %.0f "
                  "%.0f\">\n<rect width=\"100%%\" height=\"100%%\" fill=\"#fff\"/>\n%s",
                  width, height, width, height, style);
    for (uint32_t line = 0; line < d->h->line_count; line++) {
        if (d->first[line] != TRACE_NOWHERE) {
            draw_line(d, line);
        }
    }
    draw_cuts(d);
    draw_messages(d);
    for (uint32_t line = 0; line < d->h->line_count; line++) {
        draw_dots(d, line);
    }
    draw_axis(d);
    draw_legend(d);
    (void)fputs("</svg>\n", d->out);
}

static bool find_kept(drawing *d)
{
    d->kept = calloc((size_t)d->h->events + 1, sizeof *d->kept);
    for (uint32_t line = 0; line < d->h->line_count && d->kept != NULL; line++) {
        for (uint64_t i = 0; i < d->h->lines[line].event_count; i++) {
            uint64_t send = d->h->sender[d->h->first[line] + i];

            if (d->h->lines[line].events[i].kind == TRACE_STATE && send != TRACE_NOWHERE) {
                d->kept[send] = true;
            }
        }
    }
    return d->kept != NULL;
}

/* The clocks of the first `events`. */
static cairn_trace_window window_of(const cairn_past *h, uint64_t events)
{
    cairn_trace_window window = {.from = UINT64_MAX, .to = 0};

    for (uint64_t id = 0; id < events; id++) {
        window.from = h->clocks[id] < window.from ? h->clocks[id] : window.from;
        window.to = h->clocks[id] > window.to ? h->clocks[id] : window.to;
    }
    return window;
}

cairn_trace_window cairn_trace_window_all(const cairn_past *h)
{
    return window_of(h, h->events);
}

/* The programs choose the window, since the clocks of the consensus may be far ahead of theirs. */
cairn_trace_window cairn_trace_window_default(const cairn_past *h, uint64_t most, bool *whole)
{
    const cairn_trace_window all = cairn_trace_window_all(h);
    const cairn_trace_window programs = window_of(h, h->first[h->programs]);
    const uint64_t failure = cairn_past_last_failure(h);

    *whole = all.from > all.to || all.to - all.from < most;
    if (*whole) {
        return all;
    }
    const uint64_t end = programs.to > all.from + most - 1 ? programs.to : all.from + most - 1;
    const cairn_trace_window last = {end - most + 1, end};

    if (failure == TRACE_NOWHERE) {
        return last;
    }
    const uint64_t clock = h->clocks[failure];
    const uint64_t before = most - (most / 4) - 1; /* more, since the recovery goes back to there */
    const uint64_t from = clock > before ? clock - before : 0;

    return from < last.from ? (cairn_trace_window){from, from + most - 1} : last;
}

cairn_status cairn_trace_find_drawn(const cairn_past *h, cairn_trace_window window, cairn_error *error)
{
    for (uint32_t line = 0; line < h->line_count; line++) {
        for (uint64_t i = 0; i < h->lines[line].event_count; i++) {
            const uint64_t clock = h->clocks[h->first[line] + i];

            if (is_drawn(&h->lines[line], &h->lines[line].events[i]) && clock >= window.from && clock <= window.to) {
                return CAIRN_OK;
            }
        }
    }
    return cairn_fail(error, CAIRN_E_NOT_FOUND, "no event has a clock from %" PRIu64 " to %" PRIu64, window.from,
                      window.to);
}

cairn_status cairn_trace_draw(const cairn_trace_set *set, const cairn_past *h, cairn_trace_window window, FILE *out,
                              cairn_error *error)
{
    drawing d = {.set = set, .h = h, .out = out};
    cairn_status status = cairn_trace_find_drawn(h, window, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (!find_columns(&d, window) || !find_rows(&d) || !find_kept(&d)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "a diagram of %" PRIu64 " events", h->events);
    } else {
        draw(&d);
    }
    free(d.clocks);
    free(d.first);
    free(d.last);
    free(d.y);
    free(d.kept);
    return status;
}
